package import RaftCore

/// Why the log cannot be opened or written. The description says what to do.
package enum LogError: Error, Hashable, Sendable {
    case missing(location: String)
    /// The identity file or the mark exists, but no log, and no snapshot that a recovery could keep.
    case lost(location: String, file: String)
    case lostEnd(LostEnd)
    /// The directory may have a mix of old and recovered files.
    case incompleteRecovery(location: String)
    /// Another process, or another log in this process, uses the directory.
    case alreadyInUse(location: String, processID: Int32?)
    case wrongCluster(location: String, found: ClusterID, expected: ClusterID)
    case wrongNode(location: String, found: NodeID, expected: NodeID)
    case unknownVersion(file: String, found: UInt32, supported: UInt32)
    /// Acknowledged data is damaged or missing.
    case corrupt(Corruption)
    /// Only other servers could repair the damage, but this seems to be the only server of its cluster.
    case noServerToRepairFrom(Corruption)
    /// The log starts with entry `first`, and no snapshot covers the entries before it (rule P30).
    case gap(location: String, first: LogIndex, snapshot: LogIndex, missingFile: String)
    /// A snapshot file is damaged, or its content does not match its name.
    case snapshotDamaged(file: String, offset: Int)
    /// There is no space, or too many files are open. Buffered data stays buffered, and a later `sync` tries again.
    case diskFull(DiskError)
    case io(DiskError)
    /// A write or sync failed, now or earlier. Never retried, because the content of the disk is unknown until the log
    /// is opened again (rule P32).
    case failed(DiskError)
}

/// Damage that recovery must not repair silently.
package struct Corruption: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        /// Both copies of a segment's header are damaged.
        case segmentHeader
        /// A batch fails its checksums although a later batch exists.
        case batch
        case missingSegment
        case mixedIdentities
        /// A batch passes its checksums but does not continue the log before it.
        case discontinuity
        case unknownEntryKind(UInt8)
    }

    package var kind: Kind
    package var location: String
    package var file: String
    package var offset: Int
    /// The entries of the damaged batch, if its header is readable.
    package var entries: ClosedRange<LogIndex>?
    /// The entries with a damaged payload, if the batch's table is readable.
    package var damaged: [DamagedEntry] = []

    package init(kind: Kind, location: String, file: String, offset: Int) {
        self.kind = kind
        self.location = location
        self.file = file
        self.offset = offset
    }
}

extension LogError: CustomStringConvertible {
    private static let replaceServer =
        "If the cluster has other servers, remove this server, empty its directory, and add it again"

    /// What has happened to acknowledged data, without advice. Nil if the error is no loss of data.
    ///
    /// The way out depends on the cluster's members, which the log does not know. A server that starts adds it.
    package var damage: String? {
        switch self {
        case .lost(let location, let file): "the log in \(location) is missing: there is no \(file)"
        case .lostEnd(let loss): "\(loss)"
        case .corrupt(let corruption), .noServerToRepairFrom(let corruption): "\(corruption)"
        case .gap(let location, let first, let snapshot, let file):
            "the log in \(location) starts at entry \(first), but "
                + (snapshot == .zero ? "there is no snapshot" : "the snapshot ends at \(snapshot)")
                + ": \(file) is missing"
        case .snapshotDamaged(let file, let offset): "\(file) is damaged at byte \(offset)"
        case .missing, .incompleteRecovery, .alreadyInUse, .wrongCluster, .wrongNode, .unknownVersion, .diskFull, .io,
            .failed:
            nil
        }
    }

    /// - Parameter recoverable: the directory, if `conclave recover` can keep a part of it.
    private func advice(recoverable: String? = nil) -> String {
        let recovery = recoverable.map {
            ", or run: conclave recover --data \($0.shellQuoted), which loses the writes from the damage on"
        }
        return "\(damage ?? ""). Keep the directory for repair. \(Self.replaceServer). If this is the only server of "
            + "its cluster, restore a backup, which loses all later writes\(recovery ?? "")"
    }

    package var description: String {
        switch self {
        case .missing(let location):
            "there is no log in \(location); create one for a new server, or correct the path"
        case .lost, .corrupt, .gap, .snapshotDamaged: advice()
        case .lostEnd(let loss): advice(recoverable: loss.location)
        case .noServerToRepairFrom(let corruption): advice(recoverable: corruption.location)
        case .incompleteRecovery(let location):
            "the recovery of \(location) was interrupted. To complete it, run:\n"
                + "  conclave recover --data \(location.shellQuoted)"
        case .alreadyInUse(let location, let pid):
            "\(location) is in use by \(pid.map { "process \($0)" } ?? "another process"). "
                + "Stop that process first, because two servers must never share a directory"
        case .wrongCluster(let location, let found, let expected):
            "\(location) belongs to cluster \(found), not to \(expected). Use this server's own directory, "
                + "or start the server for the cluster that the data belongs to"
        case .wrongNode(let location, let found, let expected):
            "\(location) belongs to server \(found), not to \(expected). Give each server its own directory"
        case .unknownVersion(let file, let found, let supported):
            "\(file) is in format \(found), but this build reads format \(supported). Start the build that wrote it"
        case .diskFull(let error) where error.cause == .tooManyOpenFiles,
            .io(let error) where error.cause == .tooManyOpenFiles,
            .failed(let error) where error.cause == .tooManyOpenFiles:
            "\(error). Raise the limit of open files (`ulimit -n`), or let fewer clients connect"
        case .diskFull(let error):
            "\(error). Free some space. Until then writes are refused, but nothing acknowledged is lost"
        case .io(let error):
            "\(error). Check the disk and the directory's permissions"
        case .failed(let error) where error.cause == .deleted:
            "\(error). The server has lost its data, so it stops. \(Self.replaceServer)"
        case .failed(let error):
            "the log stopped after a failed write (\(error)). Restart the server so that it checks its data. "
                + "If it fails again, replace the disk"
        }
    }
}

extension Corruption: CustomStringConvertible {
    package var description: String {
        var text = "\(location)/\(file) at byte \(offset): "
        switch kind {
        case .segmentHeader: text += "the segment's header is damaged"
        case .batch: text += "a batch is damaged although later ones exist"
        case .missingSegment: text += "this segment is missing"
        case .mixedIdentities: text += "the identity differs from that of the other files"
        case .discontinuity: text += "a batch does not continue the log before it"
        case .unknownEntryKind(let kind): text += "an entry is of kind \(kind), which this build does not know"
        }
        if let entries { text += "; it contains entries \(entries.lowerBound) to \(entries.upperBound)" }
        if !damaged.isEmpty { text += "; damaged: \(damaged.map(\.description).joined(separator: " "))" }
        return text
    }
}
