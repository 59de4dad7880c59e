import Conclave
package import ConclaveClusterState
import ConclaveRemote

/// The settings of durable actors that are not public.
package struct DurableOptions: Sendable {
    static let defaultRouterLimit = 10_000
    static let defaultKeyLimitBytes = 128 << 20

    /// Called with the actor's name if a handler sends a message without its `Turn`. Works only in a simulation.
    package var onDirectSend: (@Sendable (String) -> Void)?
    /// If set, each turn of `receiveReadOnly` is checked. Called with the actor's name if the state has changed.
    package var onChangingRead: (@Sendable (String) -> Void)?
    /// If set, the replica recounts its table from time to time. Called with each `brokenInvariant`.
    package var onBrokenTable: (@Sendable (String) -> Void)?
    /// Whether a simulation sets `onBrokenTable`. A test that counts the costs of a server turns it off.
    package var recountsTable = true
    package var feedLimits = FeedLimits()
    /// An actor stays decoded for one to two times this many ticks after its last turn.
    package var idleTicks = 300
    /// The items of one inbox. It decides what commands do, so it must be the same on all servers.
    package var inboxLimit = DurableLimit.inboxItems
    /// The small messages that a router has in flight. The counts of `CallBudget` follow from it.
    package var routerLimit = defaultRouterLimit
    /// Of the older states that a survey looks at before its kind is hosted, and in each later step.
    package var surveySliceBytes = 4 << 20
    /// The states in one commit of a migration.
    package var migrationBatchCount = 4096
    /// Of the calls that wait for one key.
    var keyLimitBytes = defaultKeyLimitBytes
    /// While this many actors have work, mail for further ones waits.
    var gateLimit = 4096
    /// False in a simulation, which can start no second system.
    var hasThreads = false
    /// Decides which surprises happen. Nil outside of simulations.
    package var surprises: Surprise.Source?
    /// Chooses the moments at which a running attempt offers surprises. Nil outside of an exploration.
    package var surpriseSeed: UInt64?
    /// Turns the size of the replica into the size that counts toward the memory limit. Nil outside of simulations.
    package var countedBytes: (@Sendable (Int) -> Int)?
    var instrument: (any DurableInstrument)?
    package var witness: (any DurableWitness)?
    /// Of a caller's message, and of its answers.
    var messageLimitBytes = DurableLimit.messageBytes

    func fitting(_ remote: RemoteOptions) -> DurableOptions {
        var options = self
        options.messageLimitBytes = min(messageLimitBytes, remote.messageLimitBytes - Packet.overheadBytes)
        return options
    }
}

/// The actors that one server needs for durable actors. They are idle until the first `host` or `run`.
struct DurableActors: Sendable {
    let owner: ActorRef<DurableOwner.Message>
    let router: ActorRef<DurableRouter.Message>
    let admission: CallAdmission

    /// Call this before the `HandoverStep` is spawned: after that has moved the shards, the owner answers the
    /// calls that are still on their way.
    init<Message>(_ parts: ClusterParts, _ options: SpawnOptions, under context: borrowing Context<Message>) throws {
        var buffer = options
        buffer.mailbox = .bounded(10_000, overflow: .rejectNewest)
        buffer.standby = .none
        let noticeSender = try context.spawn("durable-notices", options: buffer) { NoticeSender(parts: parts) }
        let admission = CallAdmission(parts)
        let owner = try context.spawn("durable", options: options) { DurableOwner(parts, noticeSender: noticeSender) }
        let router = try context.spawn("durable-router", options: options) {
            DurableRouter(parts, owner: owner, admission)
        }
        ActorHandle(router).watch { _ in admission.close() }
        let packetService = try context.spawn("durable-post", options: options) {
            PacketService(parts: parts, owner: owner, router: router)
        }
        context.link(owner)
        context.link(router)
        parts.remote.serve(packetService.mapping([UInt8].self) { .packet($0) }, as: Packet.service)
        parts.remoteEvents.subscribe(packetService) { .remote($0) }
        try Self.beforeStop("durable-farewell", parts, context) {
            try await owner.ask(timeout: $0) { .announceShutdown($0) }
        }
        self.owner = owner
        self.router = router
        self.admission = admission
    }

    /// Call this last, so that a stop first delivers the messages of this server's callers.
    func drainFirst<Message>(_ parts: ClusterParts, under context: borrowing Context<Message>) throws {
        // `DrainLimit` has the deadlines.
        try Self.beforeStop("durable-drain", parts, context) { _ in
            try await router.ask(timeout: .seconds(Int32.max)) { .drain($0) }
        }
    }

    private static func beforeStop<Message>(
        _ name: String,
        _ parts: ClusterParts,
        _ context: borrowing Context<Message>,
        _ step: @escaping @Sendable (_ timeout: Duration) async throws -> Void
    ) throws {
        try context.spawn(name, options: SpawnOptions(shutdown: .infinite)) { StopStep(parts: parts, step: step) }
    }
}

/// Delays the end of its parent and its earlier siblings by a step, whose timeout is one lease.
struct StopStep: AsyncBehavior {
    let parts: ClusterParts
    let step: @Sendable (_ timeout: Duration) async throws -> Void

    func receive(_ message: consuming Never, _ context: borrowing Context<Never>) async {}

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Never>) async throws {
        try? await step(.nanoseconds(parts.times.lease))
    }
}
