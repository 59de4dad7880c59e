import ConclaveFaultLanguage
import ConclaveText
public import RaftCore
import Synchronization

extension ProcessCluster {
    // MARK: Processes

    /// Kills a server's process with SIGKILL, and returns when it has ended. Its directory stays.
    public func kill(_ server: NodeID) async throws { try await inject(.kill(server)) }

    /// Sends SIGTERM to a server's process, and returns when it has ended.
    ///
    /// Any end other than exit code 0, exit code 143 or that signal counts as a crash.
    public func stop(_ server: NodeID) async throws { try await inject(.stop(server)) }

    /// Starts a server from its directory, unless it is running. Returns when it listens.
    public func restart(_ server: NodeID) async throws { try await inject(.restart(server)) }

    /// Pauses a server's process with SIGSTOP, and returns when all its threads have stopped.
    ///
    /// - Parameters:
    ///   - server: nothing happens if it is down.
    ///   - duration: at most a day. If nil, the pause lasts until ``resume(_:)``.
    public func pause(_ server: NodeID, for duration: Duration? = nil) async throws {
        try await inject(duration.map { .pause(server, Self.checked($0)) } ?? .suspend(server))
    }

    /// Ends a server's pause, or starts it if it is down.
    public func resume(_ server: NodeID) async throws { try await inject(.resume(server)) }

    // MARK: The network

    /// Lets nothing pass on the connections from one server to another until ``heal()``. Neither gets an error.
    public func cut(from: NodeID, to: NodeID) async throws { try await inject(.cut(from: from, to: to)) }

    /// Cuts all links to and from a server until ``heal()``.
    public func isolate(_ server: NodeID) async throws { try await inject(.isolate(server)) }

    /// Cuts the links between these servers and all others until ``heal()``. Neither side may be empty.
    public func partition(_ side: Set<NodeID>) async throws {
        guard !side.isEmpty else { throw ProcessClusterError(.invalid, "a partition needs a server on each side") }
        try await inject(.split(side.sorted()))
    }

    /// Delays what one server sends to another until ``heal()``, by at most a day. It replaces a cut of that link.
    public func slow(from: NodeID, to: NodeID, by delay: Duration) async throws {
        try await inject(.slowLink(from: from, to: to, Self.checked(delay)))
    }

    /// Repairs all links.
    public func heal() async throws { try await inject(.heal) }

    // MARK: Any fault

    /// Injects a fault in the words of a plan, such as `deafen leader`, and returns when it is in effect.
    ///
    /// - Throws: ``ProcessClusterError``, with `invalid` if real processes have no such fault.
    public func inject(_ text: String) async throws {
        let words = text.commandWords
        guard let fault = Fault(words, .plan) else { throw ProcessClusterError(.invalid, Fault.refusal(of: words)) }
        try await inject(fault)
    }

    /// Injects random faults from now on, and returns at once. A repair follows each one.
    ///
    /// Servers are killed, stopped and paused. Links are cut, slowed and closed. Most faults hit the leader, and the
    /// first one cuts it off. A fault lasts up to a third of `duration`, and at most 4.5 s. A repair also ends your
    /// own pauses and repairs your links, but does not restart a server that you have ended.
    ///
    /// The seed repeats the faults, but not the timing of the processes. The time for starts and stops is added to
    /// `duration`, so wait for ``isInjectingFaults``. Faults that are left when the test ends are skipped.
    ///
    /// - Parameter duration: at most a day.
    public func injectFaults(for duration: Duration) {
        let duration = Self.checked(duration)
        state.withLock { state in
            let plan = RandomFaults(for: duration, servers: servers, using: &state.random)
            state.runningInjections += 1
            state.injections.append(Task { await self.follow(plan) })
        }
    }

    /// Whether ``injectFaults(for:)`` has faults or repairs left.
    public var isInjectingFaults: Bool { state.withLock { $0.runningInjections > 0 } }

    func endInjections() async {
        let tasks = state.withLock { exchange(&$0.injections, with: []) }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }

    private static func checked(_ duration: Duration) -> Duration {
        precondition((.zero ... .seconds(86_400)).contains(duration), "a fault lasts at most a day, not \(duration)")
        return duration
    }

    private func follow(_ plan: RandomFaults) async {
        defer { state.withLock { $0.runningInjections -= 1 } }
        do {
            for (number, episode) in plan.episodes.enumerated() {
                try await Task.sleep(for: episode.calm)
                // The test may have taken the majority away, and the program may report no roles.
                let leader = members.leader(behind: proxy) ?? servers[number % servers.count]
                try await apply(episode.fault, leader: leader, isRandom: true)
                try await Task.sleep(for: episode.length)
                try await apply(.repair, leader: nil, isRandom: true)
            }
        } catch let error as ProcessClusterError {
            state.withLock { if $0.failure == nil { $0.failure = error } }
        } catch {
            assert(error is CancellationError, "a fault has failed with \(error)")
        }
    }

    private func inject(_ fault: Fault) async throws {
        if let mistake = fault.mistake(amongProcesses: servers.count) { throw ProcessClusterError(.invalid, mistake) }
        try await apply(fault, leader: fault.aimsAtLeader ? try await leader() : nil, isRandom: false)
    }

    private func apply(_ fault: Fault, leader: NodeID?, isRandom: Bool) async throws {
        try check()
        try await checkRoutesBeforeFirstFault()
        let victims = fault.servers(among: servers, leader: leader)
        log.add(fault.text(on: victims))
        var started: [HarnessServer] = []
        for effect in fault.effects(on: victims, among: servers) {
            if case .process(let change, let id) = effect {
                guard !isRandom || !state.withLock({ $0.keptDown.contains(id) }) else { continue }
                if !isRandom { noteTestsChange(change, of: id) }
            }
            await runBlocking { effect.begin(behind: self.proxy, self.member) }
            if let awaited = effect.awaited(behind: proxy, member) {
                _ = try await wait(for: awaited) { effect.awaited(behind: proxy, member) == nil ? true : nil }
            }
            guard let id = effect.serverToStart else { continue }
            try spawn(member(id))
            started.append(member(id))
        }
        // A server may listen only when it has reached the others, so all start before any is awaited.
        for server in started { try await awaitStart(of: server) }
        try check()
    }

    private func noteTestsChange(_ change: ProcessFault, of id: NodeID) {
        switch change {
        case .kill, .stop: state.withLock { _ = $0.keptDown.insert(id) }
        case .resume, .restart, .start: state.withLock { _ = $0.keptDown.remove(id) }
        case .pause: break
        }
    }
}
