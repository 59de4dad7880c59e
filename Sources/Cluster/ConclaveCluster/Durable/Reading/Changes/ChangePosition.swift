import ConclaveClusterState

/// The progress of a reader in a feed. A pure value.
struct ChangePosition: Equatable, Sendable {
    /// The reader needs no deletion up to this stamp: it has applied them, or its first load began after them.
    let since: Microseconds
    /// The last change that the reader has received. Nil if it has all changes up to `since`.
    ///
    /// In a first load, it may be much older than `since`.
    var cursor: Timed<ClusterName>?
    /// Whether the reader lacks the change at `cursor` too. The end of a page never does.
    var lacksCursor = false

    /// Whether the reader lacks this last change of a key.
    func lacks(_ change: KeyChange) -> Bool {
        !hasPassed(change.place) && (change.state != nil || change.place.time > since)
    }

    func hasPassed(_ place: Timed<ClusterName>) -> Bool {
        cursor.map { lacksCursor ? place < $0 : place <= $0 } ?? (place.time <= since)
    }

    /// Whether all changes that the reader lacks are later than this stamp.
    func lacksOnlyChanges(after stamp: Microseconds) -> Bool { cursor.map { $0.time > stamp } ?? (since >= stamp) }

    var latestStamp: Microseconds { max(since, cursor?.time ?? 0) }

    /// The position for a reader that needs the states from this stamp on again.
    func rewound(to stamp: Microseconds) -> Self {
        Self(since: since, cursor: Timed(time: stamp, value: ClusterName(bytes: [0])!), lacksCursor: true)
    }

    /// The position after a page that ends with this change. Further changes may have the same stamp.
    func advanced(to place: Timed<ClusterName>) -> Self { Self(since: max(since, place.time.since(1)), cursor: place) }
}

// A position as text. Readers store it, so the format stays: see Internals/Formats.md.
extension ChangePosition {
    private static let format: UInt8 = 1
    private static let limitBytes = 600
    private static let checkBytes = 4
    private static let digits = Array("0123456789abcdef".utf8)

    /// Names the history of a kind that a position belongs to. A restore begins another one.
    static func origin(ofFeed id: UInt64, kind: ClusterName, restoreTime: Microseconds?) -> UInt64 {
        var fields = FieldWriter()
        fields.put(kind)
        fields.put(id, restoreTime?.count ?? 0)
        return fields.bytes.revision
    }

    func text(origin: UInt64) -> String {
        var fields = FieldWriter()
        fields.put(byte: Self.format)
        fields.put(origin)
        fields.put(short: since)
        if let cursor {
            fields.put(short: cursor.time)
            fields.put(cursor.value)
        }
        fields.put(fields.bytes.revision.mixed)
        // A reader that stays current needs a text for each write.
        var text: [UInt8] = []
        text.reserveCapacity(2 * fields.bytes.count)
        for byte in fields.bytes.dropLast(8 - Self.checkBytes) {
            text.append(Self.digits[Int(byte >> 4)])
            text.append(Self.digits[Int(byte & 15)])
        }
        return String(decoding: text, as: UTF8.self)
    }

    static func read(_ text: String) throws(ClusterError) -> (position: Self, origin: UInt64) {
        let values = text.utf8.prefix(limitBytes).compactMap { digits.firstIndex(of: $0) }
        let bytes = stride(from: 1, to: values.count, by: 2).map { UInt8(16 * values[$0 - 1] + values[$0]) }
        guard let found = try? read(bytes.dropFirst().dropLast(checkBytes)),
            found.position.text(origin: found.origin).utf8.elementsEqual(text.utf8)
        else { throw .malformedPosition }
        return found
    }

    private static func read(_ bytes: ArraySlice<UInt8>) throws -> (position: Self, origin: UInt64) {
        var from = FieldReader(bytes)
        let origin = try from.number()
        var position = Self(since: try from.short())
        if !from.isAtEnd { position.cursor = try Timed(time: from.short(), value: from.name()) }
        return (position, origin)
    }
}

extension ClusterError.Reason {
    /// A feed of changes cannot continue from this position. Discard the copy, and start again without a position.
    public static let positionLost = Self(description: "positionLost")
}

extension ClusterError {
    private static let startAgain = "Discard the copy, and start again without a position"

    package static let malformedPosition = ClusterError(
        .invalid,
        "the position is not the end of a page of changes. \(startAgain)"
    )
    static let foreignPosition = ClusterError(
        .positionLost,
        "the position is of another cluster or kind, or from before a restore. \(startAgain)"
    )
    static let expiredPosition = ClusterError(
        .positionLost,
        "the position is older than the deletions that the cluster still knows. \(startAgain)"
    )
}
