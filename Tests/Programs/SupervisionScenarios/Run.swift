import Conclave
import ConclaveActorSimulation
import Synchronization

/// What the actors of one run share: the log, and their references.
final class Run: Sendable {
    private struct State {
        var log: [String] = []
        var stepStart = Duration.zero
        var loggedSecond: Int64 = 0
        var calls: [String: Int] = [:]
        var living: [String: Int] = [:]
        var actors: [String: ActorRef<Order>] = [:]
        var dynamics: [String: ActorRef<DynamicOrder>] = [:]
    }

    let nodes: [Node]
    /// Whether all workers are asynchronous. Those that take time always are.
    let awaits: Bool
    private let now: @Sendable () -> Duration
    private let state = Mutex(State())

    init(_ nodes: [Node], awaits: Bool, _ simulation: Simulation) {
        self.nodes = nodes
        self.awaits = awaits
        now = { [weak simulation] in simulation?.time ?? .zero }
    }

    func children(of node: Node) -> [Node] { nodes.filter { $0.parent == node.name } }
    func actor(_ name: String) -> ActorRef<Order>? { state.withLock { $0.actors[name] } }
    func dynamic(_ name: String) -> ActorRef<DynamicOrder>? { state.withLock { $0.dynamics[name] } }
    func isAlive(_ name: String) -> Bool { state.withLock { $0.living[name, default: 0] > 0 } }
    func countLives(of name: String, _ change: Int) { state.withLock { $0.living[name, default: 0] += change } }

    func register(_ name: String, _ actor: ActorRef<Order>) {
        let earlier = state.withLock { $0.actors.updateValue(actor, forKey: name) }
        if let earlier, earlier != actor { log("\(name) renewed") }
    }

    func register(_ name: String, dynamic: ActorRef<DynamicOrder>) { state.withLock { $0.dynamics[name] = dynamic } }

    /// Releases the references, which would keep their actors and so this run.
    func release() { _ = state.withLock { exchange(&$0, with: State()) } }

    /// What the hook does at this call.
    func nextOutcome(of hook: String, _ node: Node) -> Character? {
        guard let outcomes = node.settings[hook] else { return nil }
        return state.withLock { state in
            defer { state.calls[hook + node.name, default: 0] += 1 }
            return outcomes.dropFirst(state.calls[hook + node.name, default: 0]).first
        }
    }

    // MARK: The log

    var logLength: Int { state.withLock { $0.log.count } }

    func log(_ entry: String) {
        let now = now()
        state.withLock { state in
            let second = (now - state.stepStart + .milliseconds(500)).components.seconds
            if exchange(&state.loggedSecond, with: second) != second { state.log.append("@\(second)") }
            state.log.append(entry)
        }
    }

    /// Returns the log of the step, and begins the next one.
    func finishStep() -> String {
        let now = now()
        return state.withLock { state in
            state.stepStart = now
            state.loggedSecond = 0
            return exchange(&state.log, with: []).joined(separator: ",")
        }
    }
}

/// Logs the start and the end of an incarnation. One that is released without a reason was killed.
final class Life: Sendable {
    let run: Run
    let node: Node
    private let hasEnded = Mutex(false)

    init(_ run: Run, _ node: Node) {
        self.run = run
        self.node = node
        run.countLives(of: node.name, 1)
        log("start")
    }

    deinit { end("killed") }

    func log(_ entry: String) { run.log("\(node.name) \(entry)") }

    func end(_ reason: String) {
        if hasEnded.withLock({ exchange(&$0, with: true) }) { return }
        run.countLives(of: node.name, -1)
        log("end \(reason)")
    }
}

/// Logs a kill when the actor's timers end. A kill runs no hook, and a task may release the worker only later.
final class KillWitness: Sendable {
    private let life: Life

    init(_ life: Life) { self.life = life }

    deinit { life.end("killed") }
}

func word(for reason: ExitReason) -> String {
    switch reason {
    case .normal: "normal"
    case .shutdown: "shutdown"
    case .killed: "killed"
    case .noProcess: "noproc"
    default: "failed"
    }
}
