import ConclaveRaftLog
import Foundation
import RaftCore

/// The content of a log, to compare a recovered one with.
struct LogState: Hashable {
    var hardState = RaftHardState()
    /// The position before the entries. The log itself may start later, up to the snapshot.
    var start = LogPosition.start
    var entries: [LogEntry] = []
    var snapshot = LogPosition.start

    var lastIndex: LogIndex { start.index + entries.count }

    mutating func append(_ hardState: RaftHardState?, _ added: [LogEntry]) {
        if let hardState { self.hardState = hardState }
        guard let first = added.first else { return }
        entries.removeSubrange((first.index - start.index - 1)...)
        entries += added
    }

    mutating func adopt(_ position: LogPosition, replacingLog: Bool) {
        snapshot = position
        guard replacingLog else { return }
        start = position
        entries = []
    }

    /// Whether a recovered log has this content. It may lack entries that the snapshot covers.
    func isKept(by other: LogState) -> Bool {
        other.hardState == hardState && other.snapshot == snapshot && other.lastIndex == lastIndex
            && other.start.index >= start.index && other.start.index <= snapshot.index
            && areEqual(other.entries[...], entries.suffix(other.entries.count))
    }
}

extension Recovered {
    var state: LogState {
        LogState(hardState: hardState, start: start, entries: entries, snapshot: snapshot?.position ?? .start)
    }
}

/// Equivalent to `==`, but about a hundred times faster in debug builds.
func areEqual(_ some: ArraySlice<LogEntry>, _ others: ArraySlice<LogEntry>) -> Bool {
    guard some.count == others.count else { return false }
    return zip(some, others).allSatisfy {
        $0.index == $1.index && $0.term == $1.term && $0.kind == $1.kind && areEqual($0.payload, $1.payload)
    }
}

func areEqual(_ some: [UInt8], _ others: [UInt8]) -> Bool {
    some.count == others.count
        && some.withUnsafeBytes { one in
            others.withUnsafeBytes { one.count == 0 || memcmp(one.baseAddress!, $0.baseAddress!, one.count) == 0 }
        }
}

/// The state in the snapshot at this position. Sometimes larger than a chunk.
func machineState(at position: LogPosition) -> [UInt8] {
    let count = position.index.rawValue % 16 == 0 ? 300_000 : 700
    let byte = UInt8(truncatingIfNeeded: position.index.rawValue &+ position.term.rawValue)
    return [UInt8](unsafeUninitializedCapacity: count) { bytes, filled in
        memset(bytes.baseAddress!, Int32(byte), count)
        filled = count
    }
}

/// Writes the snapshot of a position, but does not adopt it.
func writeSnapshot(_ position: LogPosition, _ disk: any Disk) throws(LogError) -> SealedSnapshot {
    let writer = try SnapshotFiles(disk: disk, cluster: cluster).write(at: position)
    try writer.write(machineState(at: position))
    return try writer.finish(configuration: [1, 2, 3], sessions: [UInt8](repeating: 9, count: 40))
}

/// Describes what is wrong with the recovered snapshot; nil if it is right.
func snapshotFault(_ recovered: Recovered, _ disk: any Disk) -> String? {
    guard let info = recovered.snapshot else { return nil }
    do {
        let reader = try SnapshotFiles(disk: disk, cluster: cluster).read(info)
        var state: [UInt8] = []
        try reader.readState { state += $0 }
        let isRight =
            try areEqual(state, machineState(at: info.position)) && reader.configuration() == [1, 2, 3]
            && reader.sessions() == [UInt8](repeating: 9, count: 40)
        return isRight ? nil : "the snapshot at \(info.position) has another content"
    } catch {
        return "the snapshot at \(info.position) is unreadable: \(error)"
    }
}

/// What a recovered log may contain after a power failure.
struct Promise {
    /// The content when `sync` or `open` last returned.
    var acknowledged = LogState()
    /// The content that the interrupted sync was writing. All of it is durable, or nothing.
    var attempted = LogState()
    /// The acknowledged content without its last batch.
    var beforeLastBatch = LogState()
    /// The unacknowledged entries replace acknowledged ones.
    var isReplacing = false

    func allows(_ state: LogState) -> Bool { acknowledged.isKept(by: state) || attempted.isKept(by: state) }
}

extension Promise: CustomStringConvertible {
    var description: String {
        "\(acknowledged.lastIndex) and \(acknowledged.hardState) and \(acknowledged.snapshot) acknowledged, "
            + "\(attempted.lastIndex) and \(attempted.hardState) and \(attempted.snapshot) attempted"
    }
}
