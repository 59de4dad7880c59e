import Conclave
import ConclaveProgram
import ConclaveStoreNode
import ConclaveText
import RaftCore

/// Decides how to keep the servers of a plan running. `ClusterShell` executes the decisions.
///
/// Each event comes with the time since a fixed instant.
struct ClusterLauncher {
    /// How long servers may take to stop before they are killed, and then to exit after SIGKILL.
    static let stopTimeout = Duration.seconds(5)
    /// A second stop request within this time is ignored. Programs such as `timeout` signal both a process and its
    /// group, so one request can arrive twice.
    static let stopEcho = Duration.milliseconds(500)

    enum ServerState: Equatable {
        /// There is no process yet, or `spawn` has not been answered yet.
        case notStarted
        /// The process runs but does not listen yet.
        case starting(pid: Int32, since: Duration)
        case running(pid: Int32, since: Duration)
        /// Crashed and waiting for the restart timer.
        case restarting(after: Duration)
        /// The server exited for a reason that a restart cannot fix.
        case failed(ChildExit)
        /// The server exited while the cluster was stopping.
        case stopped
        /// The page killed the server. It stays down until the page restarts it.
        case killed

        var pid: Int32? {
            switch self {
            case .starting(let pid, _), .running(let pid, _): pid
            case .notStarted, .restarting, .failed, .stopped, .killed: nil
            }
        }

        var startedAt: Duration? {
            switch self {
            case .starting(_, let since), .running(_, let since): since
            case .notStarted, .restarting, .failed, .stopped, .killed: nil
            }
        }
    }

    struct Server: Equatable {
        let plan: ServerPlan
        var state = ServerState.notStarted
        /// What the running process last reported. Nil before its first report.
        var role: ServerRole?
        var term: Term?
        var backoff = Backoff.servers
        var isPaused = false
        /// Set while a process that the page killed has not exited yet.
        var sequel: Sequel?
    }

    /// What to do after the page has killed a server.
    enum Sequel { case stayDown, restart, restartEmpty }

    private enum Phase: Equatable {
        case serving
        /// SIGTERM was sent to all running servers.
        case stopping(since: Duration)
        case killing
        /// `exit` was returned. Later events are ignored.
        case over
    }

    private(set) var servers: [Server]
    private var phase = Phase.serving
    /// Invariant: the highest term in which a server reported that it leads.
    private var leaderTerm = Term.zero
    private(set) var isReplacing = false
    /// Why the last replacement has failed.
    private(set) var replacementFailure: String?
    private var announcedReady = false
    private var exitCode = ExitCode.success

    init(_ plan: ClusterPlan) { servers = plan.servers.map { Server(plan: $0) } }

    /// A server that loses its majority reports within an election timeout that it no longer leads.
    var hasLeader: Bool { phase == .serving && servers.contains { $0.role == .leader && !$0.isPaused } }

    var rows: [ClusterTable.Row] { servers.map(ClusterTable.Row.init) }

    mutating func handle(_ event: LauncherEvent, at now: Duration) -> [LauncherAction] {
        guard phase != .over else { return [] }
        switch event {
        case .begin: return servers.map { .spawn($0.plan.id) }
        case .spawned(let id, let pid): return spawned(index(of: id), pid: pid, at: now)
        case .spawnFailed(let id, let reason): return spawnFailed(index(of: id), reason: reason)
        case .wrote(let id, let line): return NodeEvent(jsonLine: line).map { heard($0, from: index(of: id)) } ?? []
        case .exited(let id, let status, let hasOtherVersion):
            return exited(index(of: id), status, isFinal: status.isPermanent && !hasOtherVersion, at: now)
        case .timerFired(.restart(let id)): return restart(index(of: id))
        case .timerFired(.stopTimeout): return stopTimedOut()
        case .timerFired(.killTimeout): return killTimedOut()
        case .stopRequested: return stopRequested(at: now)
        case .fault(let fault, let id): return phase == .serving ? inject(fault, index(of: id)) : []
        case .replacementRequested(let id): return phase == .serving ? beginReplacement(id) : []
        case .membershipChanged(let step, let id, let failure):
            return phase == .serving ? continueReplacement(id, after: step, failure: failure) : []
        case .outputClosed:
            guard phase == .serving else { return [] }
            exitCode = .ioError
            return stopRequested(at: now)
        }
    }

    private func index(of id: NodeID) -> Int {
        guard let index = servers.firstIndex(where: { $0.plan.id == id }) else {
            preconditionFailure("an event of server \(id), which is not in the plan")
        }
        return index
    }

    // MARK: Starting

    private mutating func spawned(_ index: Int, pid: Int32, at now: Duration) -> [LauncherAction] {
        let plan = servers[index].plan
        servers[index].state = .starting(pid: pid, since: now)
        return [
            .writeProcessID(plan.id, pid: pid),
            .announce(.nodeStarted(id: plan.id, pid: pid, clientPort: plan.clientPort, peerPort: plan.peerPort)),
        ]
    }

    private mutating func spawnFailed(_ index: Int, reason: String) -> [LauncherAction] {
        let id = servers[index].plan.id
        let delay = servers[index].backoff.next()
        servers[index].state = .restarting(after: delay)
        return [
            .announce(.error("server \(id.rawValue) cannot start: \(reason)")),
            .schedule(.restart(id), after: delay),
        ]
    }

    private mutating func restart(_ index: Int) -> [LauncherAction] {
        guard phase == .serving, case .restarting = servers[index].state else { return [] }
        servers[index].state = .notStarted
        return [.spawn(servers[index].plan.id)]
    }

    // MARK: What servers say

    private mutating func heard(_ event: NodeEvent, from index: Int) -> [LauncherAction] {
        var actions: [LauncherAction] = []
        let id = servers[index].plan.id
        switch event {
        case .standing: return []
        case .ready:
            guard case .starting(let pid, let since) = servers[index].state else { return [] }
            servers[index].state = .running(pid: pid, since: since)
            actions.append(.announce(.nodeReady(id: id)))
        case .role(_, let role, let term, _):
            let changed = servers[index].role != role
            servers[index].role = role
            servers[index].term = term
            if role == .leader {
                if term > leaderTerm {
                    leaderTerm = term
                    actions.append(.announce(.leader(id: id, term: term)))
                }
            } else if changed {
                actions.append(.announce(.roleChanged(id: id, role: role, term: term)))
            }
        case .quarantined(_, let entries):
            actions.append(.announce(.nodeQuarantined(id: id, entries: entries)))
        case .repaired:
            actions.append(.announce(.nodeRepaired(id: id)))
        }
        if phase == .serving, !announcedReady, isReady {
            announcedReady = true
            actions.append(.announce(.clusterReady))
        }
        return actions
    }

    private var isReady: Bool {
        servers.contains { $0.role == .leader }
            && servers.allSatisfy { if case .running = $0.state { true } else { false } }
    }

    // MARK: Dying

    /// - Parameter isFinal: a restart would end in the same way.
    private mutating func exited(
        _ index: Int,
        _ status: ChildExit,
        isFinal: Bool,
        at now: Duration
    ) -> [LauncherAction] {
        guard let pid = servers[index].state.pid, let startedAt = servers[index].state.startedAt else {
            preconditionFailure("server \(servers[index].plan.id) exited in state \(servers[index].state)")
        }
        servers[index].role = nil
        servers[index].term = nil
        servers[index].isPaused = false
        let plan = servers[index].plan
        var actions = [LauncherAction.removeProcessID(plan.id)]
        guard phase == .serving else {
            servers[index].state = .stopped
            actions.append(.announce(.nodeExited(id: plan.id, pid: pid, status: status, restartIn: nil)))
            return actions + exitWhenAllAreGone()
        }
        if let sequel = servers[index].sequel.take() {
            servers[index].state = .killed
            actions.append(.announce(.nodeExited(id: plan.id, pid: pid, status: status, restartIn: nil)))
            return actions + kill(index, then: sequel)
        }
        if isFinal {
            servers[index].state = .failed(status)
            actions += [
                .announce(.nodeExited(id: plan.id, pid: pid, status: status, restartIn: nil)),
                .announce(.error("server \(plan.id.rawValue) \(status.description); see \(plan.logFile)")),
            ]
            return actions + giveUpWhenAllHaveFailed()
        }
        let delay = servers[index].backoff.next(afterLifetime: now - startedAt)
        servers[index].state = .restarting(after: delay)
        actions += [
            .announce(.nodeExited(id: plan.id, pid: pid, status: status, restartIn: delay)),
            .schedule(.restart(plan.id), after: delay),
        ]
        return actions
    }

    private mutating func giveUpWhenAllHaveFailed() -> [LauncherAction] {
        let codes = servers.compactMap { server -> ExitCode? in
            guard case .failed(.code(let code)) = server.state else { return nil }
            return ExitCode(rawValue: code)
        }
        guard codes.count == servers.count, let first = codes.first else { return [] }
        phase = .over
        return [.announce(.error("all servers have failed")), .exit(first)]
    }

    // MARK: Faults from the page

    private mutating func inject(_ fault: ProcessFault, _ index: Int) -> [LauncherAction] {
        let isKilled = servers[index].state == .killed || servers[index].sequel != nil
        return switch fault {
        case .kill: kill(index, then: .stayDown)
        case .restart: kill(index, then: .restart)
        case .pause: setPaused(true, index)
        case .resume: isKilled ? kill(index, then: .restart) : setPaused(false, index)
        case .start: isKilled || servers[index].state.pid == nil ? kill(index, then: .restart) : []
        case .stop: stop(index)
        }
    }

    private mutating func stop(_ index: Int) -> [LauncherAction] {
        guard let pid = servers[index].state.pid else { return kill(index, then: .stayDown) }
        if servers[index].sequel != .restartEmpty { servers[index].sequel = .stayDown }
        return [.terminate(pid: pid)] + setPaused(false, index)
    }

    private mutating func setPaused(_ isPaused: Bool, _ index: Int) -> [LauncherAction] {
        guard let pid = servers[index].state.pid, servers[index].isPaused != isPaused else { return [] }
        servers[index].isPaused = isPaused
        let id = servers[index].plan.id
        if isPaused { return [.pause(pid: pid), .announce(.nodePaused(id: id))] }
        return [.resume(pid: pid), .announce(.nodeResumed(id: id))]
    }

    /// If the server has a process, `sequel` takes effect after that process exits.
    private mutating func kill(_ index: Int, then sequel: Sequel) -> [LauncherAction] {
        if let pid = servers[index].state.pid {
            if servers[index].sequel != .restartEmpty { servers[index].sequel = sequel }
            return [.kill(pid: pid)]
        }
        let id = servers[index].plan.id
        servers[index].state = sequel == .stayDown ? .killed : .notStarted
        return switch sequel {
        case .stayDown: []
        case .restart: [.spawn(id)]
        case .restartEmpty: [.setDataAside(id), .spawn(id), .changeMembership(.add, id)]
        }
    }

    private mutating func beginReplacement(_ id: NodeID) -> [LauncherAction] {
        guard servers.count >= 3 else { return [.announce(.error("to replace a server, start at least three"))] }
        guard !isReplacing else { return [.announce(.error("a server is being replaced. Try again afterwards"))] }
        isReplacing = true
        return [.changeMembership(.remove, id)]
    }

    /// A server loses its data only after its removal is committed (rule P28).
    private mutating func continueReplacement(
        _ id: NodeID,
        after step: ServerReplacement.Step,
        failure: String?
    ) -> [LauncherAction] {
        isReplacing = step == .remove && failure == nil
        replacementFailure = failure
        if let failure {
            return [.announce(.error("cannot \(step) server \(id.rawValue): \(failure). Replace it again"))]
        }
        guard isReplacing else { return [.announce(.notice("server \(id.rawValue) was added to the cluster"))] }
        let notice = "server \(id.rawValue) was removed from the cluster, and restarts without data"
        return [.announce(.notice(notice))] + kill(index(of: id), then: .restartEmpty)
    }

    // MARK: Stopping

    private mutating func stopRequested(at now: Duration) -> [LauncherAction] {
        switch phase {
        case .serving:
            phase = .stopping(since: now)
            var actions: [LauncherAction] = [.announce(.stopping)]
            for index in servers.indices {
                if let pid = servers[index].state.pid {
                    actions.append(.terminate(pid: pid))
                    actions += setPaused(false, index)
                } else {
                    servers[index].state = .stopped
                }
            }
            actions.append(.schedule(.stopTimeout, after: Self.stopTimeout))
            return actions + exitWhenAllAreGone()
        case .stopping(let since):
            return now - since < Self.stopEcho ? [] : killTheRest()
        case .killing, .over:
            return []
        }
    }

    private mutating func stopTimedOut() -> [LauncherAction] {
        guard case .stopping = phase else { return [] }
        let slow = servers.filter { $0.state.pid != nil }.map { String($0.plan.id.rawValue) }.joined(separator: ", ")
        let message = "killing servers that did not stop within \(Self.stopTimeout.secondsText) s: \(slow)"
        return [.announce(.error(message))] + killTheRest()
    }

    private mutating func killTheRest() -> [LauncherAction] {
        phase = .killing
        return servers.compactMap(\.state.pid).map { .kill(pid: $0) }
            + [.schedule(.killTimeout, after: Self.stopTimeout)]
    }

    private mutating func killTimedOut() -> [LauncherAction] {
        guard phase == .killing else { return [] }
        phase = .over
        let left = servers.compactMap(\.state.pid).map(String.init).joined(separator: ", ")
        return [.announce(.error("these processes are still running after SIGKILL: \(left)")), .exit(.software)]
    }

    private mutating func exitWhenAllAreGone() -> [LauncherAction] {
        guard servers.allSatisfy({ $0.state.pid == nil }) else { return [] }
        phase = .over
        return [.announce(.stopped), .exit(exitCode)]
    }
}

extension Backoff {
    /// The delay before a server restarts, so that a server that cannot run does not hog the machine.
    static let servers = Backoff(minimum: .milliseconds(100), maximum: .seconds(5), quietTime: .seconds(10))
}
