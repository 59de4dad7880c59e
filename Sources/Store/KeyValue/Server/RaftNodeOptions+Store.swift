package import ConclaveRaft

extension RaftNodeOptions {
    /// Sets what the store's servers have in common, in `conclave node` and in its simulation.
    package mutating func configureForStore() {
        internals.memoryOption = "--memory"
        // Clients of Redis do not retry.
        internals.consensus.waitsForLeader = true
        // Nothing else ends a connection's wait for a hung disk.
        internals.consensus.callers = .untimed
        // All other actors of the process have short handlers.
        internals.hasStandby = false
    }
}
