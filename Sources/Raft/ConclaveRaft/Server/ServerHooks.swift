/// All that simulations and tests add to a server.
package struct ServerHooks: Sendable {
    /// Observes and may change the messages to the server's actors.
    package var probe: (any ServerProbe)?
    /// Called when `RaftServer.simulatedReplica` may have changed.
    package var onReplicaChange: (@Sendable () -> Void)?
    /// Called after each batch and restore, and for each snapshot.
    package var onState: StateObserver?
    /// Whether `writeSnapshot` gets no thread of its own.
    package var writesSnapshotsInline = false
    /// Draws the time between preparing a snapshot and writing it, because a simulated handler takes no time.
    package var snapshotDelay: (@Sendable () -> Duration)?

    package init(probe: (any ServerProbe)? = nil) { self.probe = probe }
}
