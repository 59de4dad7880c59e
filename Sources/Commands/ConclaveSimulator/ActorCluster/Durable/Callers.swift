import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Runs the calls of the durable workload as tasks on the servers.
final class Callers: Sendable {
    /// One attempt of a call, through a server's references. It throws unless the call is answered.
    typealias Attempt = @Sendable (DurableProgram, _ timeout: Duration) async throws -> Void

    /// A call with a request id.
    private final class Request: Sendable {
        let attempt: Attempt
        /// No attempt begins from then on.
        let end: Duration

        init(attempt: @escaping Attempt, end: Duration) {
            self.attempt = attempt
            self.end = end
        }
    }

    private struct State {
        var random: SimulationRandom
        var programs: [DurableProgram] = []
        /// The requests that may be retried, with the process of their latest attempt.
        var open: [(request: Request, process: SimulatedProcess)] = []
    }

    static let usualTimeout = Duration.seconds(4)

    private let runState: RunState
    private let retention: Duration
    private let state: Mutex<State>

    init(_ runState: RunState, _ limits: SmallLimits) {
        self.runState = runState
        retention = limits.retention
        state = Mutex(State(random: runState.simulation.makeRandom()))
    }

    func add(_ program: DurableProgram) {
        state.withLock { $0.programs = $0.programs.filter { runState.isRunning($0.process) } + [program] }
    }

    /// Makes one attempt, and ignores its error.
    func call(on program: DurableProgram, _ attempt: @escaping Attempt) { launch(on: program, counted(attempt)) }

    private func counted(_ attempt: @escaping Attempt) -> Attempt {
        { [runState] program, timeout in
            try await attempt(program, timeout)
            runState.recordAnswer(in: program.process)
        }
    }

    private func launch(on program: DurableProgram, _ attempt: @escaping Attempt) {
        let timeout = state.withLock { Self.timeout(&$0.random) }
        runState.launch("an ask of a durable actor", on: program.cluster, in: program.process) {
            try? await attempt(program, timeout)
        }
    }

    func callOnAnyServer(_ attempt: @escaping Attempt) {
        let program = state.withLock { state in
            state.random.pick(state.programs.filter { runState.isRunning($0.process) })
        }
        if let program { call(on: program, attempt) }
    }

    /// Retries through other servers, as long as request ids are kept. Also repeats some calls that have succeeded.
    func callAndRetry(on program: DurableProgram, _ attempt: @escaping Attempt) {
        begin(Request(attempt: counted(attempt), end: runState.simulation.time + retention), on: program)
    }

    /// Forgets the requests, which refer to the loads that refer to this object.
    func end() { state.withLock { $0.open = [] } }

    /// Retries the requests whose server has crashed.
    ///
    /// Their own tasks must not do that: a crash fails its asks in an order that the seed does not decide.
    func retryAfterCrashes() {
        let lost = state.withLock { $0.open.filter { !runState.isRunning($0.process) } }
        for (request, process) in lost { retry(request, after: process) }
    }

    private func begin(_ request: Request, on program: DurableProgram) {
        state.withLock { $0.open.append((request, program.process)) }
        launch(on: program) { [self] program, timeout in
            guard runState.simulation.time < request.end else { return close(request) }
            let hasFailed = (try? await request.attempt(program, timeout)) == nil
            guard runState.isRunning(program.process) else { return }
            let (isRepeated, pause) = state.withLock { ($0.random.oneIn(4), $0.random.milliseconds(20...3_000)) }
            guard hasFailed || isRepeated else { return close(request) }
            await runState.simulation.sleepIgnoringCancellation(for: hasFailed ? pause / 20 : pause)
            if runState.isRunning(program.process) { retry(request, after: program.process) }
        }
    }

    private func retry(_ request: Request, after process: SimulatedProcess) {
        close(request)
        let next = state.withLock { state in
            let running = state.programs.filter { runState.isRunning($0.process) }
            return state.random.pick(running.filter { $0.process != process }) ?? running.first
        }
        if let next { begin(request, on: next) }
    }

    private func close(_ request: Request) { state.withLock { $0.open.removeAll { $0.request === request } } }

    /// Some callers give up early, and some wait longer than request ids are kept.
    private static func timeout(_ random: inout SimulationRandom) -> Duration {
        switch random.number(1...8) {
        case 1...3: random.milliseconds(50...1_500)
        case 4...7: usualTimeout
        default: .seconds(20)
        }
    }
}
