public import RaftCore

/// Your program on each node of a ``SimulatedCluster``. See ``SimulatedCluster/startProgram(_:)``.
public struct SimulatedPrograms<Program: Sendable>: Sendable {
    let find: @Sendable (NodeID) -> Program?

    /// What the program returned at the node's last start; nil while the node is down.
    ///
    /// `SimulatedCluster.startProgram` has an example.
    public func program(on node: NodeID) -> Program? { find(node) }
}
