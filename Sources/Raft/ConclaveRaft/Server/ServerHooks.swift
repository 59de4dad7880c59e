package import Conclave
package import RaftCore

/// All that simulations and tests add to a server.
package struct ServerHooks: Sendable {
    /// Observes and may change the messages to the server's actors.
    package var probe: (any ServerProbe)?
    /// Called when `RaftServer.simulatedReplica` may have changed.
    package var onReplicaChange: (@Sendable () -> Void)?
    /// Called after each batch and restore, and for each snapshot.
    package var onState: StateObserver?
    /// Called with each command that a `RaftClient` submits to this server, as its caller has passed it.
    package var onSubmit: (@Sendable (Any) -> Void)?
    /// Called when a session's command is first applied.
    package var onResponse: ResponseObserver?
    /// Whether `writeSnapshot` gets no thread of its own.
    package var writesSnapshotsInline = false
    /// Draws the time between preparing a snapshot and writing it, because a simulated handler takes no time.
    package var snapshotDelay: (@Sendable () -> Duration)?
    /// Lets the syncs of the log take time. It needs a probe.
    package var slowSync: SlowSync?

    package init(probe: (any ServerProbe)? = nil) { self.probe = probe }
}

/// Begins a sync for the log's writer, and calls `done` at its end. Returns false instead if it takes no time.
package typealias SlowSync = @Sendable (_ writer: ActorHandle, _ done: @escaping @Sendable () -> Void) -> Bool

/// Receives an encoded response and its entry. Returns false to lose the response, so that the client repeats.
package typealias ResponseObserver = @Sendable ([UInt8], LogIndex, _ isAwaited: Bool) -> Bool
