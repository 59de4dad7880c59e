package import ConclaveRaftLog
package import RaftCore

extension WriteAheadLog {
    /// Opens a server's log. On an empty disk, creates one with a new incarnation (rule P28). A damaged log is
    /// quarantined, because other servers can repair it (rule P34).
    /// - Throws: `LogError` if the log cannot be used.
    package static func openServer(
        _ id: NodeID,
        of cluster: ClusterID,
        on disk: any Disk,
        newIncarnation: UInt64? = nil,
        options: Options = Options()
    ) throws(LogError) -> (log: WriteAheadLog, recovered: Recovered) {
        let incarnation = newIncarnation ?? UInt64.random(in: .min ... .max)
        let identity = LogIdentity(cluster: cluster, node: id, incarnation: incarnation)
        var (log, recovered) = try open(
            disk: disk,
            identity: identity,
            ifMissing: .create,
            ifDamaged: .quarantine,
            options: options
        )
        recovered.dropEntriesInSnapshot()
        return (log, recovered)
    }
}

extension Recovered {
    /// Whether the server has never taken part in a cluster, as far as its disk shows: it has no entries and no term.
    package var isUnused: Bool {
        hardState.term == .zero && entries.isEmpty && snapshot == nil && missing == nil
    }

    /// Lost entries that this server may have acknowledged, according to its disk or its leader.
    package var missing: ClosedRange<LogIndex>? {
        guard let end = [lost?.upperBound, hardState.lost?.index].compactMap({ $0 }).max() else { return nil }
        let last = max(start.index + intactEntries.count, snapshot?.position.index ?? .zero)
        return min(last.next, end)...end
    }

    /// Whether a damaged log belongs to its cluster's only voter. The core has only the entries before the damage, but
    /// a later entry or a vote can show that the cluster has grown.
    func showsNoVoter(but core: RaftCore) -> Bool {
        func isAlone(in members: Configuration) -> Bool {
            Set(members.voters + members.outgoing) == [core.id] && core.isNamed(in: members)
        }
        guard isAlone(in: core.configuration) else { return false }
        let last = entries.last { $0.kind == .configuration && $0.index > damaged.last?.index ?? .zero }
        if let newest = last.flatMap({ Configuration(decoding: $0.payload) }) { return isAlone(in: newest) }
        guard let vote = hardState.vote else { return true }
        return vote == core.id
    }

    /// Problems that were found in the log, for operators, one per element.
    package var notes: [String] {
        (tornTail.map { ["\($0)"] } ?? []) + corruptions.map { "\($0)" }
    }
}
