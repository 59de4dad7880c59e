package import RaftCore

/// All servers apply the same commands in the same order (Raft §5.4.3).
package struct StateMachineSafetyChecker: Sendable {
    private var applied: [[UInt8]] = []
    package var count: Int { applied.count }

    package init() {}

    /// `place` counts the server's commands since the cluster was created, from 0.
    package mutating func applied(_ command: ArraySlice<UInt8>, at place: Int, by server: NodeID) -> String? {
        if place == applied.count {
            applied.append(Array(command))
            return nil
        }
        guard place < applied.count else {
            return "state-machine safety: server \(server) applied command \(place) before command \(applied.count)"
        }
        if applied[place].elementsEqual(command) { return nil }
        return "state-machine safety: server \(server) applied a different command at place \(place) than others"
    }
}
