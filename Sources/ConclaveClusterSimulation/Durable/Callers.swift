import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Runs the calls of the durable workload as tasks on the servers.
final class Callers: Sendable {
    /// One attempt of a call, through a server's references.
    typealias Attempt = @Sendable (DurableProgram, _ timeout: Duration) async throws -> Void

    static let usualTimeout = Duration.seconds(4)

    private let stage: Stage
    private let retention: Duration
    private let state: Mutex<(programs: [DurableProgram], dice: SimulationRandom)>

    init(_ stage: Stage, _ limits: SmallLimits) {
        (self.stage, retention) = (stage, limits.retention)
        state = Mutex(([], stage.simulation.makeRandom()))
    }

    func add(_ program: DurableProgram) {
        state.withLock { $0.programs = $0.programs.filter { stage.isRunning($0.process) } + [program] }
    }

    /// Makes one attempt, and ignores its error.
    func call(on program: DurableProgram, _ attempt: @escaping Attempt) {
        let timeout = state.withLock { Self.timeout(&$0.dice) }
        stage.launch("an ask of a durable actor", on: program.cluster, in: program.process) {
            try? await attempt(program, timeout)
        }
    }

    /// Retries through other servers, as long as request ids are kept. Also repeats some calls that have succeeded.
    func callAndRetry(on program: DurableProgram, _ attempt: @escaping Attempt) {
        retry(on: program, until: stage.simulation.time + retention, attempt)
    }

    private func retry(on program: DurableProgram, until end: Duration, _ attempt: @escaping Attempt) {
        call(on: program) { [self] program, timeout in
            guard stage.simulation.time < end else { return }
            let hasFailed = (try? await attempt(program, timeout)) == nil
            let (isRepeated, pause) = state.withLock { ($0.dice.oneIn(4), $0.dice.milliseconds(20...3_000)) }
            guard hasFailed || isRepeated else { return }
            await stage.simulation.sleep(for: hasFailed ? pause / 20 : pause)
            let next = state.withLock { state in
                let running = state.programs.filter { stage.isRunning($0.process) }
                return state.dice.pick(running.filter { $0.process != program.process }) ?? running.first
            }
            if let next { retry(on: next, until: end, attempt) }
        }
    }

    /// Some callers give up early, and some wait longer than request ids are kept.
    private static func timeout(_ dice: inout SimulationRandom) -> Duration {
        switch dice.number(1...8) {
        case 1...3: dice.milliseconds(50...1_500)
        case 4...7: usualTimeout
        default: .seconds(20)
        }
    }
}
