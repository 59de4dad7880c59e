package import ConclaveClusterState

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

    /// Of an encoded job, and of the message for its outcome. A server of release 0.3.0 needs the rest of a call.
    var jobLimitBytes: Int { min(JobLimit.bytes, messageLimitBytes - 4096) }
}
