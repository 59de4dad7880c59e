import ConclaveNet
import SocketTestSupport

@testable import Conclave

/// The ways in which a program's code runs as an actor. A promise about an actor's life is tested on each.
enum ActorKind: CaseIterable, Sendable {
    case synchronous, asynchronous, ownThread, lentThread, keyed, poolWorker, agent, connection

    /// The kinds that a program spawns under its own supervisors. The others have a parent from the library.
    static let supervised: [ActorKind] = [.synchronous, .asynchronous, .ownThread, .lentThread, .agent]

    /// Whether the program's code gets `batchEnded` and `stopping`.
    var hasHooks: Bool { self != .poolWorker && self != .agent }

    /// A pool's worker is always permanent (pool-4), and a listener's connection is always temporary.
    func restart(wanted: RestartType) -> RestartType {
        switch self {
        case .poolWorker: .permanent
        case .connection: .temporary
        default: wanted
        }
    }
}

/// One actor of any kind on real threads, whose messages are closures.
final class Specimen: Sendable {
    typealias Work = @Sendable (borrowing Context<Never>) throws -> Void

    /// The code of the actor.
    struct Script: Sendable {
        let journal = Journal<String>()
        let cells = Journal<ActorCell>()
        var failsToStart = false

        func start() throws {
            if let actor = ActorHandle.current { cells.note(actor.cell) }
            if failsToStart { throw Planned() }
            journal.note("started")
        }

        /// An agent's action and a pool's job get no context, so this takes it from their thread.
        static func perform(_ work: Work) throws {
            guard let incarnation = ThreadState.current.pointee.current else { preconditionFailure("no actor runs") }
            try work(Context<Never>(incarnation))
        }
    }

    /// `reply` lets an asking task lend its thread.
    struct Order: Sendable {
        let work: Work
        var reply: Reply<Void>?
    }

    let kind: ActorKind
    let system: ActorSystem
    private let script: Script
    private let events = Journal<(path: String, text: String)>()
    private let sender = Guarded<(@Sendable (Order) async throws -> Void)?>(nil)
    private let client = Guarded<Socket?>(nil)

    init(_ kind: ActorKind, failsToStart: Bool = false, failureOutput: FailureOutput = .none) {
        self.kind = kind
        script = Script(failsToStart: failsToStart)
        system = ActorSystem("\(kind)", workers: 2, failureOutput: failureOutput)
        system.onEvent { [events] event in
            switch event {
            case .actorFailed(let path, _): events.note((path, "failed"))
            case .actorRestarted(let path, _): events.note((path, "restarted"))
            case .actorStopped(let path, let reason): events.note((path, "ended \(reason)"))
            default: break
            }
        }
    }

    /// A specimen that has started under the system's root.
    static func started(_ kind: ActorKind, _ options: SpawnOptions = SpawnOptions()) async throws -> Specimen {
        let specimen = Specimen(kind)
        try await specimen.start(options)
        return specimen
    }

    /// Has `started`, `flushed` and `stopping REASON`, as far as the kind has such hooks, and what the test notes.
    var journal: Journal<String> { script.journal }
    var actor: ActorRef<Never> { ActorRef(script.cells.entries[0]) }
    /// What the system has published about this actor: `failed`, `restarted` and `ended REASON`.
    var life: [String] { events.entries.filter { [path = actor.path] in $0.path == path }.map(\.text) }

    /// Waits until the actor has restarted or ended, and returns its `life`.
    func outcome() async throws -> [String] {
        try await waitUntil { life.contains { $0 != "failed" } }
        return life
    }

    // MARK: Starting

    func start(_ options: SpawnOptions = SpawnOptions()) async throws {
        switch kind {
        case .keyed:
            let keys = try system.spawn { [script] in
                KeyedActors(idleTime: .seconds(600), options: options) { (_: Int) in Synchronous(script: script) }
            }
            setSender { order in
                keys.send(order, to: 0)
                _ = try await keys.keys(timeout: .seconds(45))
            }
            try await send { _ in }
        case .poolWorker:
            // Older than the pool, so that it still awaits its jobs when the pool stops.
            let submitter = try system.spawn { Puppet() }
            let poolOptions = PoolOptions(shutdown: options.shutdown ?? .default)
            let pool = try WorkerPool(workers: 1, in: system, options: poolOptions) { [script] in try Worker(script) }
            setSender { order in
                submitter.act { $0.submit(order, to: pool, timeout: .seconds(45)) { _ in .note("result") } }
                try await submitter.settle()
            }
        case .connection:
            let socket = try Socket.listen(on: .loopback(port: 0))
            try system.spawn { [script] in Listener(on: socket) { Connected(connection: $0, script: script) } }
            guard let address = socket.localAddress else { throw Planned() }
            // A failed start resets the connection, perhaps before the client has seen it open.
            let connected = try script.failsToStart ? Socket.connect(to: address) : RawClient(to: address).socket
            client.withLock { $0 = connected }
            setSender { [script] in ActorRef<Order>(script.cells.entries[0]).send($0) }
        default: _ = try system.spawnSupervisor { try self.spawn(options, in: $0) }
        }
        _ = await script.cells.first(1)
        if !script.failsToStart { _ = await journal.first(kind == .agent ? 0 : 1) }
    }

    /// Only for the kinds in `ActorKind.supervised`.
    func spawn(_ options: SpawnOptions, in context: borrowing Context<Never>) throws {
        var options = options
        if kind == .ownThread { options.runsOn = .ownThread }
        if kind == .lentThread { options.borrowsTaskThreads = true }
        if kind == .agent {
            let rules = AgentRules<Int>(validator: { [script] _ in if script.failsToStart { throw Planned() } })
            let agent = try context.spawnAgent(0, name: "it", options: options, rules: rules)
            if let cell = agent.ref?.cell { script.cells.note(cell) }
            return setSender { order in agent.send { _ in try Script.perform(order.work) } }
        }
        let actor =
            try kind == .asynchronous
            ? context.spawn("it", options: options) { [script] in Asynchronous(script: script) }
            : context.spawn("it", options: options) { [script] in Synchronous(script: script) }
        script.cells.note(actor.cell)
        setSender { actor.send($0) }
    }

    private func setSender(_ send: @escaping @Sendable (Order) async throws -> Void) { sender.withLock { $0 = send } }

    // MARK: Messages

    /// When this returns, the message is in the actor's mailbox, or in its pool's.
    func send(_ work: @escaping Work) async throws { try await sender.withLock { $0 }?(Order(work: work)) }

    /// Like `send`, and waits until the handler has begun. An idle actor of the kind `lentThread` runs it in a task.
    func begin(_ work: @escaping Work) async throws {
        let begun = Journal<Void>()
        let noted: Work = { context in
            begun.note(())
            try work(context)
        }
        if kind == .lentThread {
            let actor = ActorRef<Order>(actor.cell)
            Task(executorPreference: system.taskExecutor) {
                try await actor.ask(timeout: .seconds(45)) { Order(work: noted, reply: $0) }
            }
        } else {
            try await send(noted)
        }
        _ = await begun.first(1)
    }

    func sendNote(_ text: String) async throws { try await send { [journal] _ in journal.note(text) } }
}

// MARK: - Behaviours

private protocol Scripted: Behavior where Message == Specimen.Order {
    var script: Specimen.Script { get }
}

extension Scripted {
    mutating func started(_ context: borrowing Context<Message>) throws { try script.start() }

    mutating func receive(_ order: consuming Message, _ context: borrowing Context<Message>) throws {
        try order.work(Context<Never>(context.incarnation))
        order.reply?()
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) { script.journal.note("flushed") }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        script.journal.note("stopping \(reason)")
    }
}

private struct Synchronous: Scripted {
    typealias Message = Specimen.Order
    let script: Specimen.Script
}

private struct Connected: Scripted, ConnectionBehavior {
    typealias Message = Specimen.Order
    let connection: Connection
    let script: Specimen.Script

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {}
}

/// Is suspended in each handler and hook.
private struct Asynchronous: AsyncBehavior {
    typealias Message = Specimen.Order
    let script: Specimen.Script

    mutating func started(_ context: borrowing Context<Message>) async throws {
        await Task.yield()
        try script.start()
    }

    mutating func receive(_ order: consuming Message, _ context: borrowing Context<Message>) async throws {
        await Task.yield()
        try order.work(Context<Never>(context.incarnation))
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) async {
        await Task.yield()
        script.journal.note("flushed")
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) async {
        await Task.yield()
        script.journal.note("stopping \(reason)")
    }
}

private struct Worker: PoolWorker {
    init(_ script: Specimen.Script) throws { try script.start() }

    func perform(_ order: Specimen.Order) throws { try Specimen.Script.perform(order.work) }
}
