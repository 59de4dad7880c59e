import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// One start of a server.
struct SimulatedProcess: Hashable, Sendable, CustomStringConvertible {
    let server: NodeID
    /// How often the server has crashed before.
    let life: Int

    var description: String { "\(server).\(life)" }
}

/// One of two versions of a workload's program.
enum Build { case old, new }

/// What the faults and the checkers of one run share: which processes run, and what they wait for.
final class RunState: Sendable {
    private struct State {
        var lives: [NodeID: Int] = [:]
        var pausedUntil: [NodeID: Duration] = [:]
        var waits: [Int: (what: String, process: SimulatedProcess, since: Duration)] = [:]
        var lastWait = 0
        var answerCount = 0
        var builds: [NodeID: Build] = [:]
        var hasWrongClocks = false
        var notes: ArraySlice<(time: Duration, text: String)> = []
    }

    private static let recordLimit = 2_000
    /// The time that a resumed process gets to notice that its lease has ended.
    private static let wakingTime = Duration.milliseconds(20)

    let simulation: Simulation
    private let state = Mutex(State())

    init(_ simulation: Simulation) { self.simulation = simulation }

    // MARK: Processes

    func process(on server: NodeID) -> SimulatedProcess {
        SimulatedProcess(server: server, life: state.withLock { $0.lives[server] ?? 0 })
    }

    /// Tasks of a crashed process may still finish. What they observe does not count.
    func isRunning(_ process: SimulatedProcess) -> Bool { self.process(on: process.server) == process }

    /// Whether the process runs, and is not excused by a pause.
    func isAwake(_ process: SimulatedProcess) -> Bool {
        let end = state.withLock { $0.pausedUntil[process.server] }
        return isRunning(process) && end.map { simulation.time > $0 + Self.wakingTime } ?? true
    }

    func recordCrash(of server: NodeID) {
        state.withLock { state in
            state.lives[server, default: 0] += 1
            state.pausedUntil[server] = nil
            state.waits = state.waits.filter { $0.value.process.server != server }
        }
    }

    func recordPause(of server: NodeID, for duration: Duration) {
        state.withLock { [end = simulation.time + duration] in
            $0.pausedUntil[server] = max(end, $0.pausedUntil[server] ?? end)
        }
    }

    var endedProcessCount: Int { state.withLock { $0.lives.values.reduce(0, +) } }

    /// The build of the server's next start. At first, two of three servers have the new one.
    func build(of server: NodeID) -> Build {
        state.withLock { $0.builds[server] } ?? ((simulation.seed &+ server.rawValue).isMultiple(of: 3) ? .old : .new)
    }

    func setBuild(_ build: Build, of server: NodeID) { state.withLock { $0.builds[server] = build } }

    // MARK: Clocks

    func recordWrongClock() { state.withLock { $0.hasWrongClocks = true } }

    /// How far the cluster's time may differ from the true time. Zero until a time of day is wrong.
    var clockTolerance: Duration { state.withLock { $0.hasWrongClocks } ? WorkloadSetting.allowedLead : .zero }

    // MARK: Waits

    /// Records something that must end exactly once, unless its process crashes. Returns the number for `endWait`.
    func beginWait(_ what: String, in process: SimulatedProcess) -> Int {
        let now = simulation.time
        let isRunning = isRunning(process)
        return state.withLock { state in
            state.lastWait += 1
            if isRunning { state.waits[state.lastWait] = (what, process, now) }
            return state.lastWait
        }
    }

    func endWait(_ number: Int, in process: SimulatedProcess) {
        guard state.withLock({ $0.waits.removeValue(forKey: number) }) == nil, isRunning(process) else { return }
        fail("everything ends", "a monitor, link or ask of \(process) has ended twice")
    }

    /// Runs `body` as a task on the server's machine. It must return.
    func launch(
        _ what: String,
        on cluster: ActorCluster,
        in process: SimulatedProcess,
        _ body: @escaping @Sendable () async -> Void
    ) {
        let wait = beginWait(what, in: process)
        Task(executorPreference: cluster.system.taskExecutor) { [self] in
            if isRunning(process) { await body() }
            endWait(wait, in: process)
        }
    }

    /// Includes what expects no answer, such as monitors.
    var operationCount: Int { state.withLock { $0.lastWait } }

    var answerCount: Int { state.withLock { $0.answerCount } }

    /// Counts an operation of the load that has got its reply.
    func recordAnswer(in process: SimulatedProcess) {
        if isRunning(process) { state.withLock { $0.answerCount += 1 } }
    }

    func requireNoWaits() throws(Unsettled) {
        guard let oldest = state.withLock({ $0.waits.min { $0.key < $1.key }?.value }) else { return }
        throw Unsettled(
            description: "\(oldest.what) of \(oldest.process) from \(Self.text(oldest.since)) has not ended"
        )
    }

    // MARK: Findings

    func fail(_ checker: String, _ finding: String) { simulation.fail("\(checker): \(finding)") }

    /// Fails the run if `body` throws.
    func check(_ body: () throws(Violation) -> Void) { do { try body() } catch { fail(error.checker, error.finding) } }

    func record(_ text: String) {
        state.withLock { [now = simulation.time] state in
            state.notes.append((now, text))
            if state.notes.count > Self.recordLimit { state.notes.removeFirst() }
        }
    }

    /// The last faults and log lines.
    var journal: String { state.withLock { $0.notes }.map { "\(Self.text($0.time))  \($0.text)\n" }.joined() }

    private static func text(_ time: Duration) -> String { "\(Int(time / .milliseconds(1))) ms" }
}
