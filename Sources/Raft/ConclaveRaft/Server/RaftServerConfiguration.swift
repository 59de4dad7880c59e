package import Conclave
package import ConclaveRaftLog
package import RaftCore

/// The settings of a `RaftServer`, and the functions that it reports to.
package struct RaftServerConfiguration: Sendable {
    package var id: NodeID
    package var cluster: ClusterID
    /// The initial configuration: the same on all founders, `unknown` on a joining server. A configuration in the log
    /// takes precedence.
    package var founders: Configuration
    /// Skips waiting for all founders to confirm that they have no data either (rule P28).
    package var isNewCluster = false
    /// Whether a sole founder without data refuses to start unless `isNewCluster` is set. Otherwise it waits forever.
    package var refusesUnconfirmedFounder = true
    /// Whether the server has no network, and so refuses data that it shares with others. See `CannotRunAlone`.
    package var runsAlone = false
    /// See `RaftNodeOptions.adoptedTerm`.
    package var adoptedTerm: Term?
    /// See `IndexJump`.
    package var lowestIndex = LogIndex.zero
    /// The incarnation that an empty disk gets. Nil draws one.
    package var newIncarnation: UInt64?
    /// This server's record, or nil to skip introductions. Has no address if the transport routes by id. The server
    /// adds the incarnation of its disk.
    package var own: MemberRecord?
    package var options = ConsensusOptions()
    package var logOptions = WriteAheadLog.Options()
    /// Whether the server's actors run even if other actors occupy all workers.
    package var hasStandby = true
    /// Nil in production.
    package var hooks: ServerHooks?
    /// Called once with the content of the log, before the server's actors start.
    package var onOpen: @Sendable (Recovered) -> Void = { _ in }
    /// Called for each event. Must return quickly and never block.
    package var onEvent: @Sendable (RaftEvent) -> Void = { _ in }
    /// Called at the start and when this server's standing changes. Must return quickly and never block.
    package var onStanding: @Sendable (MemberStanding) -> Void = { _ in }
    /// Called with the state's size when that reaches three quarters of its limit. Must return quickly and never block.
    package var onNearStateLimit: @Sendable (Int) -> Void = { _ in }
    /// Called once if the server stops because one of its actors failed.
    package var onFailure: @Sendable (ExitReason) -> Void = { _ in }

    package init(id: NodeID, cluster: ClusterID, founders: Configuration) {
        self.id = id
        self.cluster = cluster
        self.founders = founders
    }

    /// Opens the server's log, or creates one.
    ///
    /// - Throws: `LogError`, or `UnconfirmedFounder` and `TermWithoutData` for a server without data that must not take
    ///   part in elections.
    package func openLog(on disk: any Disk) throws -> (log: WriteAheadLog, recovered: Recovered) {
        if runsAlone { try CannotRunAlone.check(filesOn: disk) }
        var (log, recovered) = try WriteAheadLog.openServer(
            id,
            of: cluster,
            on: disk,
            newIncarnation: newIncarnation,
            options: logOptions
        )
        if refusesUnconfirmedFounder, !isNewCluster, founders.voters == [id], recovered.isUnused {
            throw UnconfirmedFounder(id: id)
        }
        guard let term = adoptedTerm, term > recovered.hardState.term else { return (log, recovered) }
        precondition(term <= .latest, "no cluster can be in \(term)")
        guard !recovered.isUnused else { throw TermWithoutData(id: id) }
        recovered.hardState.term = term
        recovered.hardState.vote = nil
        try log.append(hardState: recovered.hardState)
        try log.sync()
        return (log, recovered)
    }
}

/// The only founder of a cluster has no data, and no other server can confirm that the cluster is new (rule P28).
///
/// Servers that were added later may have the data. If the founder started an empty cluster, its clients would use the
/// empty cluster instead.
package struct UnconfirmedFounder: Error, Hashable, CustomStringConvertible {
    package let id: NodeID

    package var description: String {
        """
        \(id) has no data and is the only founding member, so no other member can confirm that the cluster is new. If this is its \
        first start, set isNewCluster. If it is not, check the directory's path. If the data is lost and the cluster \
        has other members, remove this node, start it as a joining node, and add it again. If it has none, restore a \
        backup, which loses all later writes
        """
    }
}

/// Adopting a term lets a node take part in elections. If it has lost its data, it could vote twice (rule P28).
package struct TermWithoutData: Error, CustomStringConvertible {
    package let id: NodeID

    package var description: String { "\(id) has no data, so it must not adopt a term. Leave adoptedTerm nil" }
}
