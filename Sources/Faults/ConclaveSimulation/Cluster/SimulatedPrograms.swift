public import RaftCore

/// Your program on each node of a ``SimulatedCluster``. See ``SimulatedCluster/startProgram(_:)``.
public struct SimulatedPrograms<Program: Sendable>: Sendable {
    let find: @Sendable (NodeID) -> Program?

    /// What the program returned at the node's last start; nil while the node is down.
    ///
    /// ```swift
    /// let clients = try cluster.startProgram { node, system in try RaftClient([node], in: system) }
    /// let grant = try simulation.run { try await clients.program(on: NodeID(1))?.query("printer") }
    /// ```
    public func program(on node: NodeID) -> Program? { find(node) }
}
