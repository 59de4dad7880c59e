import ConclaveFaultSites

/// Bugs between a node and its state machine, which tests plant to prove that a `SimulatedCluster` finds them.
package enum NodeBug: FaultSite {
    /// Each attempt of a query runs, also after its caller has given up.
    case repeatsQueries
    /// A snapshot is written from the state machine itself, while that applies further commands.
    case snapshotsLiveState
}
