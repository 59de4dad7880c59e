package import ConclaveClusterState

/// All that a simulation adds to durable actors.
package struct DurableHooks: Sendable {
    package typealias CallTime = @Sendable (_ kind: String) -> Duration?

    /// How long the turn of a call takes, because a simulated handler takes no time. Each is then a batch of its own.
    package var callTime: CallTime?
    /// Called with the actor's name if a handler sends a message without its `Turn`.
    package var onDirectSend: (@Sendable (String) -> Void)?
    /// If set, each turn of `receiveReadOnly` is checked. Called with the actor's name if the state has changed.
    package var onChangingRead: (@Sendable (String) -> Void)?
    /// If set, the replica recounts its table from time to time. Called with each `brokenInvariant`.
    package var onBrokenTable: (@Sendable (String) -> Void)?
    /// Whether a simulation sets `onBrokenTable`. A test that counts the costs of a server turns it off.
    package var recountsTable = true
    /// Decides which surprises happen.
    package var surprises: Surprise.Source?
    /// Chooses the moments at which a running attempt offers surprises. Nil outside of an exploration.
    package var surpriseSeed: UInt64?
    /// Turns the size of the replica into the size that counts toward the memory limit.
    package var countedBytes: (@Sendable (Int) -> Int)?
    package var observer: (any DurableObserver)?
    package var tableBug: TableBug?
    package var messageBug: MessageBug?
}
