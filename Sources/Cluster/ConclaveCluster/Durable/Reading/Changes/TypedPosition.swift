import ConclaveClusterState

/// The position of a reader that decodes the states. A pure value.
///
/// Readers store it as a `ChangePosition` whose cursor has the further fields in place of a key. That cursor is at or
/// just before the true one, so a reader without a type continues from it too. See Internals/Formats.md.
///
/// An old build may have skipped a field or a state that a new build can read. The new build needs those states again,
/// although they have not changed. So the position has two digests, which a reader compares when it starts:
///
/// - That of the type: the `version`, and the fields in the value of `init()`. If it differs, all states are repeated.
/// - That of `SkippedFields`. If it differs, the states from the first skipped one on are repeated.
///
/// Repeating old states needs no old records of deletions.
struct TypedPosition: Equatable, Sendable {
    /// No UTF-8 has the byte FF, so this sorts after all keys. The second byte is the version.
    private static let afterKeys: [UInt8] = [0xFF, 1]
    /// For the stamp 0, which has none before it. It sorts before all keys that do not begin with a zero byte.
    private static let beforeKeys: [UInt8] = [0] + afterKeys
    /// What fits into a name beside the other fields.
    private static let keyLimitBytes = 200

    private(set) var position: ChangePosition
    /// The hash of the cursor's key, if `position` has only its start.
    private(set) var keyHash: UInt64?
    /// The feed's `changedAt` at the moment of the page.
    let roundEnd: Microseconds
    /// See `ReaderType.digest`.
    let type: UInt64
    let unread: SkippedFields.Summary?

    init(_ position: ChangePosition, roundEnd: Microseconds, type: UInt64, unread: SkippedFields.Summary?) {
        self.position = position
        self.roundEnd = roundEnd
        self.type = type
        self.unread = unread
        guard let cursor = position.cursor, cursor.value.count > Self.keyLimitBytes else { return }
        let key = cursor.value.bytes
        keyHash = key.revision
        self.position.cursor = Timed(time: cursor.time, value: ClusterName(bytes: key.prefix(Self.keyLimitBytes))!)
    }

    /// Nil for the position of a reader without a type, and for a saved one that lacks the digests.
    init?(stored: ChangePosition) throws {
        guard let cursor = stored.cursor, case let bytes = cursor.value.bytes,
            let prefix = [Self.afterKeys, Self.beforeKeys].first(where: { bytes.starts(with: $0) })
        else { return nil }
        var from = FieldReader(bytes.dropFirst(prefix.count))
        do {
            roundEnd = try from.short()
            type = try from.number()
            unread = try from.byte() == 0 ? nil : SkippedFields.Summary(firstStamp: from.short(), digest: from.number())
            let time = prefix == Self.afterKeys ? cursor.time + 1 : cursor.time
            let key = try from.optionalName()
            position = ChangePosition(since: stored.since, cursor: key.map { Timed(time: time, value: $0) })
            if !from.isAtEnd { keyHash = try from.number() }
        } catch {
            throw ClusterError.malformedPosition
        }
    }

    var stored: ChangePosition {
        var fields = FieldWriter()
        fields.reserve(bytes: 64)
        fields.put(raw: position.cursor?.time == 0 ? Self.beforeKeys : Self.afterKeys)
        fields.put(short: roundEnd)
        fields.put(type)
        fields.put(byte: unread == nil ? 0 : 1)
        if let unread {
            fields.put(short: unread.firstStamp)
            fields.put(unread.digest)
        }
        fields.put(optional: position.cursor?.value)
        if let keyHash { fields.put(keyHash) }
        let time = position.cursor?.time.since(1) ?? position.since
        let cursor = Timed(time: time, value: ClusterName(bytes: fields.bytes)!)
        return ChangePosition(since: position.since, cursor: cursor)
    }
}
