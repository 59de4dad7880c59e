public import ConclaveNet
public import RaftCore

/// The role of a new member.
public enum MemberPart: Hashable, Sendable {
    /// The node becomes a voter once it has caught up.
    case voter
    /// The node replicates all data and answers queries, but does not vote until it is promoted.
    case learner
}

/// One step in a membership change.
public enum MemberChange: Hashable, Sendable {
    /// See `RaftClient.add`.
    case add(NodeID, port: UInt16? = nil, as: MemberPart = .voter)
    /// See `RaftClient.promote`.
    case promote(NodeID)
    /// See `RaftClient.demote`.
    case demote(NodeID)
    /// See `RaftClient.remove`.
    case remove(NodeID)
}

/// Membership changes. Any node accepts them and the leader makes them. Each method returns when the change is
/// committed. A change waits while another one is in progress. After `OutcomeUnknown` it is safe to retry.
extension RaftClient {
    /// Adds a node to the cluster.
    ///
    /// ```swift
    /// try await client.add(NodeID(4), port: port.number)
    /// ```
    ///
    /// Start the node first, with `RaftNodeOptions(joining:id:)` and empty storage.
    ///
    /// - Parameters:
    ///   - node: an id that is not in use.
    ///   - port: over TCP, the node's port on 127.0.0.1 (`RaftPort.number`). Nil on an in-memory network.
    ///   - part: a `voter` is promoted once it catches up, after this method returns. Until then it does not count
    ///     toward a majority.
    ///   - timeout: the total time for all attempts.
    /// - Throws: `ChangeRefused`; `NotDone` if no leader was found in time; `OutcomeUnknown` if the change may have
    ///   been made.
    public func add(
        _ node: NodeID,
        port: UInt16? = nil,
        as part: MemberPart = .voter,
        timeout: Duration = .seconds(10)
    ) async throws {
        try await change([.add(node, port: port, as: part)], timeout: timeout)
    }

    /// Adds a node that listens at `address`, which may be on another machine. See `add(_:port:as:timeout:)`.
    ///
    /// ```swift
    /// try await client.add(NodeID(4), at: HostAddress("scores-4:7101"))
    /// ```
    ///
    /// The members connect to the node as soon as its name resolves. This method does not wait for that.
    ///
    /// - Throws: also `ChangeRefused` with `unreachable` if the address is a wildcard or has port 0, or if it is not a
    ///   loopback address and the cluster has no secret.
    public func add(
        _ node: NodeID,
        at address: HostAddress,
        as part: MemberPart = .voter,
        timeout: Duration = .seconds(10)
    ) async throws {
        try await change([.add(node, as: part)], addresses: [node: address], timeout: timeout)
    }

    /// Promotes a learner to voter once it has caught up; does nothing for a voter.
    ///
    /// - Throws: the same errors as `add`, and `ChangeRefused` with `notCaughtUp` after a timeout.
    public func promote(_ node: NodeID, timeout: Duration = .seconds(60)) async throws {
        try await change(.promote(node), timeout)
    }

    /// Demotes a voter to learner, first transferring leadership if necessary; does nothing for a learner.
    ///
    /// - Throws: the same errors as `add`.
    public func demote(_ node: NodeID, timeout: Duration = .seconds(10)) async throws {
        try await change(.demote(node), timeout)
    }

    /// Applies several membership changes atomically.
    ///
    /// ```swift
    /// try await client.change([.promote(NodeID(4)), .remove(NodeID(1))])
    /// ```
    ///
    /// During the change, decisions need a majority of both the old and the new voters (joint consensus, Raft
    /// dissertation §4.3). As with `add`, a new voter starts as a learner and is promoted later.
    ///
    /// To replace nodes, first add the new ones as learners. Then promote them and remove the old ones in one change.
    ///
    /// - Parameters:
    ///   - changes: 1 to 32 changes, each for a different node.
    ///   - addresses: those of the nodes that are added without a port.
    ///   - timeout: the total time for all attempts, including waiting for learners to catch up.
    /// - Throws: the same errors as `promote`, for the first change that is not possible. None of the changes is made.
    public func change(
        _ changes: [MemberChange],
        addresses: [NodeID: HostAddress] = [:],
        timeout: Duration = .seconds(60)
    ) async throws {
        precondition((1...AdminCommand.stepBound).contains(changes.count), "a change has 1 to 32 steps")
        try await change(.change(changes.map { try step($0, addresses) }), timeout)
    }

    private func step(_ change: MemberChange, _ addresses: [NodeID: HostAddress]) throws -> ConfigurationStep {
        switch change {
        case .add(let node, let port, let part):
            let address = port.map { HostAddress.loopback(port: $0) } ?? addresses[node]
            precondition(
                (address != nil) == usesAddresses,
                "a node is added with its port or address over TCP, and without one in memory"
            )
            if let address, address.isWildcard || address.port == 0 {
                throw ChangeRefused(.unreachable, "no node can connect to \(address). Pass the node's host and port")
            }
            return .add(MemberRecord(node, peerAddress: address?.description ?? "", isToBePromoted: part == .voter))
        case .promote(let node): return .promote(node)
        case .demote(let node): return .demote(node)
        case .remove(let node): return .remove(node)
        }
    }

    /// Removes a node from the cluster, first transferring leadership if necessary.
    ///
    /// ```swift
    /// try await client.remove(NodeID(1))
    /// ```
    ///
    /// Stop the node once its `RaftStatus.standing` is `removed`. Its id can be reused with empty storage.
    ///
    /// - Throws: the same errors as `add`.
    public func remove(_ node: NodeID, timeout: Duration = .seconds(10)) async throws {
        try await change(.remove(node), timeout)
    }

    /// Transfers leadership to another voter, delaying commands for less time than an election takes.
    ///
    /// - Parameters:
    ///   - node: a voter. Nil lets the leader choose.
    ///   - timeout: the total time for all attempts.
    /// - Throws: the same errors as `add`.
    public func transferLeadership(to node: NodeID? = nil, timeout: Duration = .seconds(10)) async throws {
        try await change(.transferLeadership(to: node), timeout)
    }

    private func change(_ command: AdminCommand, _ timeout: Duration) async throws {
        _ = try await requester.request { .change($0, command, timeout: timeout, $1) }
    }
}
