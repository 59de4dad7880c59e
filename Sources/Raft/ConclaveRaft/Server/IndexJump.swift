import ConclaveRaftLog
package import RaftCore

/// Moves the end of a restored or recovered log to `lowestIndex`, so that no index of the old cluster is used again.
///
/// A log has no gaps, and its entries must be applied with their old indexes. So the jump applies them, and replaces
/// the log with a snapshot at the new index. Only a cluster's sole member may do that, because it commits all it has.
package struct IndexJump {
    /// Keeps a wrong clock from exhausting the indexes.
    static let highestIndex = LogIndex(1 << 62)

    /// Where a log that ends at `last` continues after a restore at `time`, in microseconds since 1970.
    ///
    /// A cluster appends less than one entry per microsecond, so the time exceeds all its indexes. If the time does
    /// not, the clock is behind, and the log skips at least 2^32 indexes. The rest of that step depends on the time,
    /// so that two restores of one backup are unlikely to use the same indexes.
    static func target(after last: LogIndex, time: UInt64) -> UInt64 {
        let step: UInt64 = 1 << 32
        return time > last.rawValue ? time : min(last, highestIndex).rawValue + step + time % step
    }

    /// The same for a restore at this moment.
    package static func target(after last: LogIndex) -> LogIndex {
        LogIndex(target(after: last, time: UInt64(max(AgreedClock().now, 1))))
    }

    private let log: WriteAheadLog
    private let recovered: Recovered
    private let configuration: RaftServerConfiguration

    /// Nil unless the jump is due.
    init?(_ log: WriteAheadLog, _ recovered: Recovered, _ configuration: RaftServerConfiguration) {
        guard log.lastIndex < configuration.lowestIndex, recovered.missing == nil,
            let entry = recovered.intactEntries.last(where: { $0.kind == .configuration }),
            Configuration(decoding: entry.payload)?.members == [configuration.id]
        else { return nil }
        self.log = log
        self.recovered = recovered
        self.configuration = configuration
    }

    /// Returns whether the log has changed.
    ///
    /// A node must start even if its snapshots fail, so that a command can correct the state. Such a failure is logged.
    func run<Machine: StateMachine>(with fresh: Machine) throws -> Bool {
        // A machine may keep its state behind a reference. After a failure, this or the log's snapshot resets it.
        var initialState: [UInt8] = []
        do {
            if recovered.snapshot == nil { try (fresh.snapshotCopy() ?? fresh).writeSnapshot { initialState += $0 } }
        } catch {
            report(error)
            return false
        }
        var state =
            try recovered.snapshot.map { try AppliedState(fresh, snapshot: $0, from: log.snapshotFiles) }
            ?? AppliedState(machine: fresh, configuration: .unknown)
        let sealed: SealedSnapshot
        do {
            try applyLog(to: &state)
            sealed = try writeSnapshot(of: state)
        } catch {
            report(error)
            if recovered.snapshot == nil { try state.machine.restoreSnapshot { try initialState.withUnsafeBytes($0) } }
            return false
        }
        try log.adopt(sealed, replacingLog: true)
        return true
    }

    private func applyLog<Machine>(to state: inout AppliedState<Machine>) throws {
        let status = StatusCache(RaftStatus(id: configuration.id, configuration: .unknown))
        for entry in recovered.intactEntries where entry.index > state.last.index {
            try state.apply(entry, nil, status)
        }
        try state.machine.batchEnded()
    }

    private func writeSnapshot<Machine>(of state: AppliedState<Machine>) throws -> SealedSnapshot {
        let machine = try state.machine.snapshotCopy() ?? state.machine
        let position = LogPosition(index: configuration.lowestIndex, term: state.last.term)
        let job = SnapshotJob(
            metadata: SnapshotMetadata(last: position, configuration: state.configuration),
            sessions: state.sessions.encoded(),
            writeState: { try machine.writeSnapshot($0) },
            release: {}
        )
        return try SnapshotService.write(job, to: log.snapshotFiles.write(at:), on: SnapshotThread())
    }

    private func report(_ error: any Error) {
        let text = "the node cannot take the snapshot that raises its indexes after a restore or a recovery: \(error)"
        let advice = "Indexes of the old cluster may be used again. Correct the cause, and restore or recover again"
        configuration.onEvent(.error("\(text). \(advice)"))
    }
}
