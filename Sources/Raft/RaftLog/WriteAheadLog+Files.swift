extension WriteAheadLog {
    /// While a directory has one of these names in it, a recovery is exchanging its files, and the log does not open.
    package static let exchangeNames = (ready: "recovery.ready", moving: "recovery.moving")

    static func isBeingExchanged(_ names: [String]) -> Bool {
        names.contains(exchangeNames.ready) || names.contains(exchangeNames.moving)
    }

    /// Whether a file with this name is part of a server's data. The lock is not.
    package static func isDataFile(_ name: String) -> Bool {
        SpareSegments.isSpare(name) || SnapshotFormat.parse(name) != nil || isEndMark(name) || isMembershipMark(name)
            || SegmentHeader.id(fromFileName: name.hasSuffix(".tmp") ? String(name.dropLast(4)) : name) != nil
            || [IdentityFile.name, LossFile.name].contains { name == $0 || name == $0 + ".tmp" }
    }

    private static func isMembershipMark(_ name: String) -> Bool {
        ClusterMark(name: name) != nil || JoinerMark.isMark(name)
    }

    package static func isEndMark(_ name: String) -> Bool { EndMark(name: name) != nil }

    /// The name of the newest segment that a directory with these names should have, or a pattern if that is unknown.
    package static func expectedSegment(among names: [String]) -> String {
        EndMark.latest(among: names).map { SegmentHeader.fileName($0.segment) } ?? "segment-*.wal"
    }

    /// Whether a `SalvagedLog` can keep data of a directory with these names, even without any segment.
    package static func hasRecoverableSnapshot(_ names: [String]) -> Bool {
        names.contains(IdentityFile.name) && names.contains { SnapshotFormat.parse($0)?.1.isEmpty == true }
    }

    /// Whether a directory with these names once had a log, and has none now.
    package static func hasLostItsLog(_ names: [String]) -> Bool {
        !names.contains { SegmentHeader.id(fromFileName: $0) != nil }
            && names.contains { isDataFile($0) && !isMembershipMark($0) && $0 != SegmentHeader.temporaryName(1) }
    }

    /// Says what a restart would not find. Nil if all files that the log needs are in place. Changes nothing.
    package func missingData() -> String? {
        guard disk.isAtLocation else { return "\(disk.location) was deleted or moved" }
        if files.isActiveFileGone { return "\(disk.location)/\(files.active.file.name) was deleted or replaced" }
        for name in files.names + [snapshot?.fileName].compactMap({ $0 }) {
            do { _ = try disk.inode(of: name) } catch { return "\(error)" }
        }
        return nil
    }
}
