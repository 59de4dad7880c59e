import ConclaveFaultLanguage
import ConclaveText
import Dispatch
public import RaftCore

extension ProcessCluster {
    // MARK: Processes

    /// Kills a server's process with SIGKILL, and returns when it has ended. Its directory stays.
    ///
    /// ```swift
    /// let leader = try await cluster.leader()
    /// try await cluster.kill(leader)
    /// try await cluster.restart(leader)
    /// ```
    public func kill(_ server: NodeID) async throws { try await inject(.kill(server)) }

    /// Sends SIGTERM to a server's process, and returns when it has ended.
    ///
    /// ```swift
    /// for server in cluster.servers {
    ///     try await cluster.stop(server)
    ///     try await cluster.restart(server)
    /// }
    /// ```
    ///
    /// Any end other than exit code 0, exit code 143 or that signal counts as a crash.
    public func stop(_ server: NodeID) async throws { try await inject(.stop(server)) }

    /// Starts a server from its directory, unless it is running. Returns when it listens.
    ///
    /// A server may need a majority before it listens, as in `requireCompatibleTypes`. If it cannot reach one, this
    /// call returns earlier, and the call that restores the majority waits for the server.
    public func restart(_ server: NodeID) async throws { try await inject(.restart(server)) }

    /// Pauses a server's process with SIGSTOP, and returns when all its threads have stopped.
    ///
    /// ```swift
    /// try await cluster.pause(leader)
    /// print("the next leader is \(try await cluster.leader())")
    /// try await cluster.resume(leader)
    /// ```
    ///
    /// - Parameters:
    ///   - server: nothing happens if it is down.
    ///   - duration: more than a day counts as a day. If nil, the pause lasts until ``resume(_:)``.
    public func pause(_ server: NodeID, for duration: Duration? = nil) async throws {
        try await inject(duration.map { .pause(server, $0.asFaultLength) } ?? .suspend(server))
    }

    /// Ends a server's pause, or starts it if it is down.
    public func resume(_ server: NodeID) async throws { try await inject(.resume(server)) }

    // MARK: The network

    /// Holds back all that one server sends to another until ``heal()``. Neither gets an error from the proxy.
    ///
    /// ```swift
    /// try await cluster.cut(from: NodeID(1), to: NodeID(2))
    /// ```
    ///
    /// That includes its replies on connections that the other has opened, which may therefore time out.
    public func cut(from: NodeID, to: NodeID) async throws { try await inject(.cut(from: from, to: to)) }

    /// Cuts all links to and from a server until ``heal()``.
    ///
    /// ```swift
    /// try await cluster.isolate(cluster.leader())
    /// let second = try await cluster.ask(cluster.leader(), "bob", timeout: .seconds(60))
    /// ```
    public func isolate(_ server: NodeID) async throws { try await inject(.isolate(server)) }

    /// Cuts the links between these servers and all others until ``heal()``. Neither side may be empty.
    ///
    /// ```swift
    /// try await cluster.partition([leader])
    /// print("the majority follows \(try await cluster.leader())")
    /// try await cluster.heal()
    /// ```
    public func partition(_ side: Set<NodeID>) async throws {
        guard !side.isEmpty else { throw ProcessClusterError(.invalid, "a partition needs a server on each side") }
        try await inject(.split(side.sorted()))
    }

    /// Delays what one server sends to another until ``heal()``, by at most a day. It replaces a cut of that link.
    ///
    /// ```swift
    /// try await cluster.slow(from: NodeID(1), to: NodeID(2), by: .milliseconds(200))
    /// ```
    public func slow(from: NodeID, to: NodeID, by delay: Duration) async throws {
        try await inject(.slowLink(from: from, to: to, delay.asFaultLength))
    }

    /// Repairs all links.
    public func heal() async throws { try await inject(.heal) }

    // MARK: Any fault

    /// Injects a fault in the words of a plan, such as `deafen leader`, and returns when it is in effect.
    ///
    /// ```swift
    /// try await cluster.inject("deafen leader")
    /// ```
    ///
    /// - Throws: ``ProcessClusterError``, with `invalid` if real processes have no such fault.
    public func inject(_ text: String) async throws {
        let words = text.commandWords
        guard let fault = Fault(words) else { throw ProcessClusterError(.invalid, Fault.refusal(of: words)) }
        try await inject(fault)
    }

    private func inject(_ fault: Fault) async throws {
        if let mistake = fault.mistake(amongProcesses: servers.count) { throw ProcessClusterError(.invalid, mistake) }
        try await apply([fault], leader: fault.aimsAtLeader ? try await leader() : nil, origin: .test)
    }

    func apply(_ faults: [Fault], leader: NodeID?, origin: ClusterDriver.Origin) async throws {
        try check()
        try await checkRoutesBeforeFirstFault()
        let driver = ClusterDriver(cluster: self, origin: origin)
        let started = await withTaskCancellationHandler {
            await runBlocking { Result { try driver.apply(faults, leader: leader) } }
        } onCancel: {
            driver.cancellation.signal()
        }
        for id in try started.get() { try await awaitStart(of: member(id)) }
        for server in members where server.isStartPostponed { try await awaitStart(of: server) }
        try check()
    }
}
