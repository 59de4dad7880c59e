package import ConclaveRaftLog
package import RaftCore

extension RaftNodeOptions {
    var clusterID: ClusterID { internals.clusterID ?? ClusterID(name: cluster) }

    /// Opens the node's log, or creates one.
    ///
    /// - Throws: `LogError`, or `UnconfirmedFounder` and `TermWithoutData` for a node without data that must not take
    ///   part in elections.
    package func openLog(
        on disk: any Disk,
        options: WriteAheadLog.Options = WriteAheadLog.Options()
    ) throws -> (log: WriteAheadLog, recovered: Recovered) {
        var (log, recovered) = try WriteAheadLog.openServer(id, of: clusterID, on: disk, options: options)
        try UnconfirmedFounder.check(id, founders: members.sorted(), isNewCluster: isNewCluster, recovered)
        guard let term = adoptedTerm, term > recovered.hardState.term else { return (log, recovered) }
        precondition(term <= .latest, "no cluster can be in \(term)")
        guard !recovered.isUnused else { throw TermWithoutData(id: id) }
        (recovered.hardState.term, recovered.hardState.vote) = (term, nil)
        try log.append(hardState: recovered.hardState)
        try log.sync()
        return (log, recovered)
    }
}

/// Adopting a term lets a node take part in elections. If it has lost its data, it could vote twice (rule P28).
package struct TermWithoutData: Error, CustomStringConvertible {
    package let id: NodeID

    package var description: String { "\(id) has no data, so it must not adopt a term. Leave adoptedTerm nil" }
}

extension ClusterID {
    /// 128-bit FNV-1a of the UTF-8 bytes. Stable across processes and builds.
    init(name: String) {
        let prime = UInt128(1) << 88 + 0x13B
        var hash = UInt128(0x6C62_272E_07BB_0142) << 64 | UInt128(0x62B8_2175_6295_C58D)
        for byte in name.utf8 { hash = (hash ^ UInt128(byte)) &* prime }
        self.init(hash)
    }
}
