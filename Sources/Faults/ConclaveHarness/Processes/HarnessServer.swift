import ConclaveNet
import ConclaveSystem
import Dispatch
package import RaftCore
import Synchronization

/// One server under faults: its ports, and its process if it has one. It restarts only on request.
package final class HarnessServer: Sendable {
    private static let longestLineBytes = 64 << 10
    /// How long to wait for the last output of a process that has ended. A process that has left its group may keep
    /// the pipe open.
    private static let outputTimeout = DispatchTimeInterval.seconds(5)
    /// A shell reports SIGTERM as code 143.
    private static let exitsAfterStop: [ChildExit] = [.code(0), .code(143), .signal(ProcessSignal.terminate.rawValue)]

    package let id: NodeID
    package let clientPort: UInt16
    package let peerPort: UInt16
    let actorPort: UInt16
    /// These sockets reserve the ports while the server is down.
    private let reservations: [Socket]
    private let state = Mutex(State())

    /// What one process has reported. The thread that reads its output writes it.
    private final class Reports: Sendable { let latest = Mutex(ServerReports()) }

    /// A process counts as running until its last output has been read.
    private struct Process {
        let child: ChildProcess
        let output = DispatchGroup()
        let reports = Reports()
        var isStartPostponed = false
        /// Set when the child is reaped. `failure` is nil if a fault explains the exit.
        var end: (failure: ChildExit?, outputDeadline: DispatchTime)?

        /// The pid of a reaped child may belong to another process.
        func send(_ signal: ProcessSignal) { if end == nil { child.send(signal) } }
    }

    private struct State {
        var process: Process?
        var hasStarted = false
        /// Whether a process that has ended had reported a role.
        var hadRole = false
        /// Whether the process was asked to stop.
        var isStopping = false
        /// The number of the current pause. Nil if the process may run.
        var pause: Int?
        var pauses = 0
        /// How a process has ended by itself or has failed to stop, until `takeExit`.
        var exit: ChildExit?
        var isClosed = false
    }

    package init(id: NodeID) throws {
        let ports = try (0..<3).map { _ in try Socket.reservePort() }
        self.id = id
        reservations = ports.map(\.socket)
        clientPort = ports[0].port
        peerPort = ports[1].port
        actorPort = ports[2].port
    }

    deinit { kill() }

    package var hasProcess: Bool { look { $0.process != nil } }

    var hasStarted: Bool { look { $0.hasStarted } }

    /// Whether the server has a process that is neither paused nor stopping.
    package var isServing: Bool { look { $0.process != nil && $0.pause == nil && !$0.isStopping } }

    /// Whether the call that started the current process has returned, although the process did not listen yet.
    var isStartPostponed: Bool {
        get { look { $0.process?.isStartPostponed == true } }
        set { look { state -> Void in state.process?.isStartPostponed = newValue } }
    }

    var isPaused: Bool { look { $0.pause != nil } }

    var isStopping: Bool { look { $0.isStopping } }

    /// Whether the process was asked to pause, and some of its threads still run.
    var isPausing: Bool {
        look { $0.pause != nil && $0.process?.end == nil && $0.process?.child.isPaused == false }
    }

    /// Whether the server has reported its removal from the cluster.
    var isRemoved: Bool { reports.isRemoved }

    /// Whether any process of this server has reported a role.
    var hasReportedRole: Bool { reports.hasReportedRole || look { $0.hadRole } }

    var role: RoleReport? { reports.role }

    var reports: ServerReports { look { $0.process?.reports }?.latest.withLock { $0 } ?? ServerReports() }

    /// Does nothing if the server has a process, or after `close`.
    ///
    /// - Parameter onLine: gets the process's output, on another thread. It must not call this server.
    package func start<Failure>(
        _ spawn: () throws(Failure) -> ChildProcess,
        onLine: @escaping @Sendable (_ line: String, _ forPeople: String) -> Void
    ) throws(Failure) {
        try state.withLock { (state) throws(Failure) in
            reap(&state, waits: false)
            guard state.process == nil, !state.isClosed else { return }
            let process = Process(child: try spawn())
            state.hasStarted = true
            state.process = process
            DispatchQueue(label: "conclave.server-\(id.rawValue)").async(group: process.output) {
                process.child.readLines(longestLineBytes: Self.longestLineBytes) { line in
                    // The timeline must have the report before the test acts on it.
                    process.reports.latest.withLock { onLine(line, $0.read(line)) }
                }
            }
        }
    }

    /// Kills the process, even a paused one. Blocks until it has ended.
    package func kill() {
        let killed: Process? = look { state in
            let process = state.process
            process?.send(.kill)
            reap(&state, waits: true)
            return state.process
        }
        guard let killed, let end = killed.end else { return }
        _ = killed.output.wait(timeout: end.outputDeadline)
        look { state in if state.process?.reports === killed.reports { forgetProcess(&state) } }
    }

    /// Kills the process, and prevents further starts.
    func close() {
        state.withLock { $0.isClosed = true }
        kill()
    }

    /// Sends SIGTERM, and ends a pause.
    package func stop() {
        look { state in
            guard let process = state.process else { return }
            state.isStopping = true
            state.pause = nil
            process.send(.terminate)
            process.send(.resume)
        }
    }

    /// Replaces an earlier pause. Without a duration, the pause lasts until `resume`.
    package func pause(for duration: Duration? = nil) {
        let number: Int? = look { state in
            guard let process = state.process, !state.isStopping else { return nil }
            state.pauses += 1
            state.pause = state.pauses
            process.send(.pause)
            return state.pauses
        }
        guard let number, let duration else { return }
        DispatchQueue(label: "conclave.pause").asyncAfter(deadline: .now() + duration / .seconds(1)) { [weak self] in
            self?.resume { $0 == number }
        }
    }

    package func resume() { resume { _ in true } }

    /// How a process has ended by itself, or has failed to stop, since the last call.
    package func takeExit() -> ChildExit? { look { $0.exit.take() } }

    private func resume(if isChosen: (_ pause: Int) -> Bool) {
        look { state in
            guard let pause = state.pause, isChosen(pause) else { return }
            state.pause = nil
            state.process?.send(.resume)
        }
    }

    /// Calls `body` with a state that knows whether the process has ended.
    private func look<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
        state.withLock { state in
            reap(&state, waits: false)
            return body(&state)
        }
    }

    /// - Parameter waits: only after SIGKILL.
    private func reap(_ state: inout State, waits: Bool) {
        guard var process = state.process else { return }
        if process.end == nil, let exit = process.child.reap(waits: waits) {
            let wasKilled = waits && exit == .signal(ProcessSignal.kill.rawValue)
            let hasStopped = state.isStopping && Self.exitsAfterStop.contains(exit)
            process.end = (wasKilled || hasStopped ? nil : exit, .now() + Self.outputTimeout)
            state.process = process
        }
        guard let end = process.end else { return }
        if process.output.wait(timeout: .now()) == .success || .now() >= end.outputDeadline { forgetProcess(&state) }
    }

    private func forgetProcess(_ state: inout State) {
        let reports = state.process?.reports.latest.withLock { $0 }
        if reports?.hasReportedRole == true { state.hadRole = true }
        if let failure = state.process?.end?.failure ?? reports?.crash { state.exit = failure }
        state.process = nil
        state.isStopping = false
        state.pause = nil
    }
}

extension [HarnessServer] {
    /// See `RoleReport.leader`.
    package func leader(behind proxy: FaultProxy) -> NodeID? {
        let members = filter { !$0.isRemoved }
        var reports: [NodeID: RoleReport] = [:]
        for server in members where server.isServing { reports[server.id] = server.role }
        return RoleReport.leader(among: reports, of: members.count) { proxy.condition(of: $0) == .cut }
    }
}
