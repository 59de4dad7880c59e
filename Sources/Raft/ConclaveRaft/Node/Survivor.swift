package import ConclaveRaftLog
package import RaftCore

/// The data of a stopped server, from which a new cluster starts. No other process can use it until `close`.
package struct Survivor {
    /// The storage has nothing to recover.
    package struct NoData: Error, CustomStringConvertible {
        let location: String
        /// Whether a server has used the storage, but has no entries.
        package let hasLog: Bool

        package var description: String { "\(location) has no data. Pass the storage of a node" }
    }

    package let identity: LogIdentity
    private let log: SalvagedLog
    private var recovered: Recovered { log.recovered }

    /// Accepts a damaged log, and keeps the entries before the damage.
    ///
    /// - Throws: `NoData`, `LogError` or `DiskError`.
    package init(_ storage: RaftStorage) throws {
        let disk = try storage.completeDisk(createIfMissing: false)
        guard let identity = try WriteAheadLog.identity(on: disk) else {
            throw NoData(location: disk.location, hasLog: false)
        }
        self.identity = identity
        log = try SalvagedLog(disk: disk, identity: identity)
        guard last.index > .zero else { throw NoData(location: disk.location, hasLog: true) }
    }

    package func close() { log.close() }

    /// The last entry that is kept.
    package var last: LogPosition { recovered.lastIntact }

    /// Entries that the server had, and has lost.
    package var missing: ClosedRange<LogIndex>? { recovered.missing }

    package var lostEnd: LostEnd? { recovered.lostEnd }

    /// Whether the remaining data shows no other member. Lost entries may have added some.
    ///
    /// See `CannotRunAlone` for a log without a configuration.
    package func wasAlone() throws -> Bool {
        let members = try configuration().members
        return members.isEmpty ? recovered.hardState.vote == identity.node : members == [identity.node]
    }

    /// The commands of the state machine in the entries that are kept.
    package func commands() throws -> [ArraySlice<UInt8>] {
        try recovered.intactEntries.filter { $0.kind == .command }.compactMap { entry in
            let (header, start) = try ProposalHeader.decode(entry.payload)
            switch header.purpose {
            case .command, .sessionCommand: return entry.payload[start...]
            case .registerSession, .keepSessionAlive, .endSession: return nil
            }
        }
    }

    /// Whether a machine that has applied nothing can read the snapshot. Nil without a snapshot.
    ///
    /// - Throws: `LogError` if the snapshot is damaged.
    package func isSnapshotReadable<Machine: StateMachine>(by fresh: Machine) throws -> Bool? {
        guard let snapshot = recovered.snapshot else { return nil }
        do { _ = try AppliedState(fresh, snapshot: snapshot, from: log.snapshotFiles) } catch {
            guard error is LogError else { return false }
            throw error
        }
        return true
    }

    /// The last configuration of the old cluster, committed or not.
    package func configuration() throws -> Configuration {
        let entry = recovered.intactEntries.last { $0.kind == .configuration }
        return try (entry?.payload ?? snapshot()?.configuration()).flatMap { Configuration(decoding: $0) } ?? .unknown
    }

    /// Fills empty storage with a cluster whose only member is `member`, under a new incarnation. Keeps all intact
    /// entries, including those that the old cluster may not have committed.
    @discardableResult
    package func beginCluster(
        _ cluster: ClusterID,
        of member: MemberRecord,
        in storage: RaftStorage,
        storesTime: Bool = false
    ) throws -> LogIdentity {
        try storage.begin(
            cluster,
            of: member,
            term: recovered.hardState.term,
            snapshot: snapshot(),
            entries: recovered.intactEntries,
            storesTime: storesTime
        )
    }

    private func snapshot() throws -> SnapshotReader? { try recovered.snapshot.map { try log.snapshotFiles.read($0) } }
}
