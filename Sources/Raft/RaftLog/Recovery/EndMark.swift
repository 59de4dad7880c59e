import RaftCore

/// A position that the log has reached. Without it, a log that has lost its end looks like a shorter log (rule P34).
///
/// The mark is the name of an empty file, so it changes atomically and needs no free space. It moves when the log
/// opens, with each new segment or snapshot, and when a server stops. It describes only what is durable already. So an
/// older mark stays true: after a crash, and if the log has grown without moving the mark.
struct EndMark: Hashable {
    private static let prefix = "END-1-"

    /// A directory may still have the mark of its log from before a recovery.
    var incarnation: UInt64
    /// The id of the newest segment.
    var segment: UInt64
    /// The size of that segment's file.
    var sizeBytes: UInt64
    var nextSequence: UInt64
    /// `LogRemains` tells the operator which entries are lost.
    var last: LogPosition
    /// The term of the hard state. No decision reads it, but a name of format 1 must have it.
    var term: Term

    var name: String {
        let numbers = [
            incarnation, segment, sizeBytes, nextSequence, last.index.rawValue, last.term.rawValue, term.rawValue,
        ]
        return Self.prefix + numbers.map { String($0, radix: 16) }.joined(separator: "-")
    }
}

extension EndMark {
    init?(name: String) {
        guard name.hasPrefix(Self.prefix) else { return nil }
        let numbers = name.dropFirst(Self.prefix.count).split(separator: "-").compactMap { UInt64($0, radix: 16) }
        guard numbers.count == 7, numbers[1...4].allSatisfy({ $0 <= Int64.max }) else { return nil }
        self.init(
            incarnation: numbers[0],
            segment: numbers[1],
            sizeBytes: numbers[2],
            nextSequence: numbers[3],
            last: LogPosition(index: LogIndex(numbers[4]), term: Term(numbers[5])),
            term: Term(numbers[6])
        )
        guard self.name == name else { return nil }
    }

    /// A crash or a repeated copy may leave several marks. With nil, those of all incarnations count.
    static func latest(among names: [String], of incarnation: UInt64? = nil) -> EndMark? {
        names.compactMap(EndMark.init).filter { incarnation == nil || $0.incarnation == incarnation }
            .max { ($0.segment, $0.nextSequence) < ($1.segment, $1.nextSequence) }
    }

    /// Does not sync.
    func write(replacing old: EndMark?, on disk: any Disk) throws(DiskError) {
        if let old {
            do { return try disk.rename(old.name, to: name) } catch {
                guard error.cause == .notFound else { throw error }
            }
        }
        disk.close(try disk.create(name))
    }

    /// Compares the mark with the log that recovery has read. Returns nil if no loss shows.
    func loss(in tail: Recovery.Tail, _ replay: Replay) -> LostEnd? {
        let location = tail.reader.disk.location
        let file = SegmentHeader.fileName(segment)
        if tail.header.id < segment { return LostEnd(kind: .missing, location: location, file: file) }
        // A file that has lost only unused space still shows where its batches end.
        let neededBytes = tail.stop.offset + (tail.stop.header?.lengthBytes ?? FrameHeader.sizeBytes)
        if tail.header.id == segment, tail.reader.sizeBytes < min(Int(sizeBytes), neededBytes), !isFull(tail, replay) {
            return LostEnd(kind: .shortened, location: location, file: file)
        }
        return replay.nextSequence < nextSequence ? LostEnd(kind: .outdated, location: location, file: file) : nil
    }

    /// Whether the log itself may have shortened the segment and then filled it, without moving the mark.
    ///
    /// `shortenActive` frees less than half of a file, and only batches without payload reach the end of a segment.
    private func isFull(_ tail: Recovery.Tail, _ replay: Replay) -> Bool {
        tail.stop.header == nil && tail.stop.lastFrame != nil && tail.reader.sizeBytes > sizeBytes / 2
            && replay.entries.suffix(tail.stop.lastEntryCount).allSatisfy(\.payload.isEmpty)
    }
}

/// A log ends before its `EndMark`.
package struct LostEnd: Hashable, Sendable, CustomStringConvertible {
    package enum Kind: String, Hashable, Sendable {
        case missing = "is missing"
        case unreadable = "is empty, or its header is damaged"
        case shortened = "is shorter than it was"
        case outdated = "lacks its last writes: it is damaged, or an older copy"
    }

    package var kind: Kind
    package var location: String
    package var file: String

    package var description: String { "\(location)/\(file), the newest file of the log, \(kind.rawValue)" }
}
