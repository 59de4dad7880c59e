/// Reads and rewrites a stored value that other builds of its type may have written.
///
/// A field is the build's own if the build reads or writes it. Missing fields get their defaults, and unknown ones are
/// kept. An unknown field, together with a missing one that the writer did not know, counts as a renaming.
/// ``FieldRule`` decides which fields go.
package struct StoredForm<Value: Codable> {
    package enum Problem: Error {
        /// The type cannot decode the bytes.
        case undecodable(any Error)
        /// The value has these unknown fields, and lacks others.
        case renamed(String)
        /// The new value has no certain place for these unknown fields.
        case wouldLose(String)
        /// The ``FieldRule`` refuses the loss of these fields.
        case unlisted([String])
    }

    /// What an unchanged value would store.
    package typealias Written = (value: Value, bytes: [UInt8])

    private struct Kept {
        let scan: ValueScan
        let unknown: [ValueScan.Unread]
        let note: WriterNote
        /// False if even the unchanged value has no place for them, as when `init(from:)` moves their record.
        var hasPlace = true
    }

    private struct Decoded {
        let value: Value
        /// The stored bytes, and the fields at the paths in `added`.
        let bytes: [UInt8]
        let added: [[[UInt8]]]
        let log: ReadLog
    }

    private static var mostDefaults: Int { 1000 }

    /// Nil if the build knows all stored fields.
    private var kept: Kept?
    /// See `FieldRule.Action.retain`.
    private var retained: Kept?
    /// False if the value that was last opened or rewritten decodes without an instance of a class.
    package private(set) var mayHoldObjects = true
    /// Whether the type has left a part of the opened bytes unread.
    package private(set) var hasUnread = false

    /// The form of a value that is not stored yet.
    package init() {}

    /// Decodes stored bytes, and applies the rule to each field that the type does not read, or does not write.
    ///
    /// - Parameters:
    ///   - willRewrite: If false, `rewrite` must not follow.
    ///   - audit: Is filled with the reasons for the result.
    ///   - defaults: Returns the encoded value that supplies missing fields. It is called only if one is missing.
    ///   - mayDrop: Whether the build may remove an unread field. It gets nil for a value that has no name, or
    ///     that the type failed to read.
    ///   - written: Encodes the decoded value. If it returns nil, fields that `encode(to:)` leaves out go unnoticed.
    /// - Throws: a ``Problem``, or what a closure throws.
    package mutating func open(
        _ stored: [UInt8],
        rule: @autoclosure () -> FieldRule = FieldRule(),
        willRewrite: Bool = true,
        audit: FieldAudit? = nil,
        defaults: () throws -> [UInt8],
        mayDrop: (FieldPath?) -> Bool,
        written: (Value) throws -> Written? = { _ in nil }
    ) throws -> Value {
        let decoded: Decoded
        do { decoded = try Self.decode(stored, readScalar: audit?.readScalar, defaults: defaults) } catch {
            if case Problem.undecodable(let cause) = error { audit?.recordFailure(cause, in: stored) }
            throw error
        }
        Self.recordAdded(decoded.added, in: decoded.bytes, decoded.log)
        audit?.recordDecoding(of: decoded.value, from: decoded.bytes, decoded.log, added: decoded.added, stored: stored)
        mayHoldObjects = decoded.log.hasObjects
        if !decoded.log.isPlainlyComplete(for: decoded.bytes) {
            try settleUnread(of: decoded, stored, rule: rule, willRewrite: willRewrite, audit, mayDrop: mayDrop)
        }
        guard let own = try written(decoded.value) else { return decoded.value }
        let unwritten = try Self.fields(of: stored, unwrittenBy: own.value, encodedAs: own.bytes)
        let refused = unwritten.filter { rule().refusesLoss(of: $0) }
        audit?.unwritten = unwritten
        audit?.refused = refused
        guard refused.isEmpty else { throw Problem.unlisted(refused) }
        return decoded.value
    }

    /// Keeps, retains, drops or refuses each value that the type has not read.
    private mutating func settleUnread(
        of decoded: Decoded,
        _ stored: [UInt8],
        rule: () -> FieldRule,
        willRewrite: Bool,
        _ audit: FieldAudit?,
        mayDrop: (FieldPath?) -> Bool
    ) throws {
        let scan = ValueScan(decoded.bytes, decoded.log)
        if scan.unread.isEmpty { return }
        hasUnread = true
        let note = stored.withUnsafeBytes { WriterNote(in: WireBytes(checked: $0)) }
        var unread = UnreadFields(scan, note, rule: rule(), mayDrop: mayDrop)
        let ignored = unread.all(to: .drop).count + (willRewrite ? 0 : unread.all(to: .retain).count)
        if audit == nil, ignored == unread.entries.count { return }
        unread.markOverwritten(try scan.paths(writtenBy: decoded.value, context: nil))
        audit?.record(unread, in: scan)
        if case let refused = unread.all(to: .refuse), !refused.isEmpty { throw Problem.unlisted(refused.names) }
        if willRewrite, case let values = unread.all(to: .retain).map(\.value), !values.isEmpty {
            let old = Kept(scan: scan, unknown: values, note: note)
            retained = old
            // A change finds an element by its content, so the values first move into this build's form of it.
            if unread.seemsReplaced || unread.lacksFields, let own = try Self.scan(of: decoded.value) {
                _ = add(old, to: own, WriterNote(own), limit: .max, mode: .retainingUnchanged)
            }
        }
        try keep(unread, scan, note, of: decoded.value, hasDefaults: !decoded.added.isEmpty, audit)
    }

    /// The paths that the type asks for in stored bytes, at every depth. Throws like `open`.
    package static func knownPaths(in stored: [UInt8], defaults: () throws -> [UInt8]) throws -> Set<UInt64> {
        let decoded = try decode(stored, defaults: defaults)
        return ValueScan(decoded.bytes, decoded.log).knownPaths
    }

    /// Like ``knownPaths(in:defaults:)``. It also adds the stored paths to `met`.
    ///
    /// - Parameter includesUnread: Whether the stored fields that the type does not read count as known.
    package static func knownPaths(
        in stored: [UInt8],
        defaults: () throws -> [UInt8],
        adding met: inout StoredPaths,
        includesUnread: Bool = false
    ) throws -> Set<UInt64> {
        let decoded = try decode(stored, defaults: defaults)
        let scan = ValueScan(decoded.bytes, decoded.log)
        met.add(scan)
        guard includesUnread else { return scan.knownPaths }
        let note = stored.withUnsafeBytes { WriterNote(in: WireBytes(checked: $0)) }
        let unread = scan.unread.filter { $0.kind == .field && !note.isRetained($0.path) }
        return scan.knownPaths.union(unread.map(\.path))
    }

    /// The fields of `old` that `new` lacks, and that the type does not ask for. Sorted. It decodes only `new`.
    ///
    /// `open` cannot answer this, because a repair may replace bytes that the type cannot decode.
    /// As in a turn, a field may go with the record or the enum case that holds it.
    package static func fields(of old: [UInt8], unknownIn new: [UInt8], defaults: () throws -> [UInt8]) throws
        -> [String]
    {
        let decoded = try decode(new, defaults: defaults)
        let scan = ValueScan(decoded.bytes, decoded.log)
        let known = scan.knownPaths.union(scan.unread.map(\.path))
        let own = new.withUnsafeBytes { WireBytes(checked: $0).nestedFields(dictionaries: scan.dictionaryPaths) }
        let enums = Set(own.filter(\.mayBeCase).map(\.parent))
        return old.withUnsafeBytes { old in
            // Malformed bytes have no fields.
            guard let input = try? WireBytes(checking: old) else { return [] }
            let note = WriterNote(in: input)
            let lost = input.nestedFields(dictionaries: scan.dictionaryPaths).filter { field in
                if known.contains(field.path) || input[field.offset] == Tag.null { return false }
                if note.isDerived(field.path) && !note.isRetained(field.path) { return false }
                if field.mayBeCase && enums.contains(field.parent) { return false }
                return known.contains(Digest.join(field.parent, Digest.record))
            }
            return Set(lost.map(\.name)).sorted()
        }
    }

    /// The stored fields that the type asks for in its own encoding too, but does not write. Sorted.
    ///
    /// - Parameters:
    ///   - value: What `open` has made of `stored`.
    ///   - bytes: The encoding of that value.
    private static func fields(of stored: [UInt8], unwrittenBy value: Value, encodedAs bytes: [UInt8]) throws
        -> [String]
    {
        func names(_ bytes: [UInt8]) -> UInt64 { bytes.withUnsafeBytes { WireBytes(checked: $0).digestOfNames() } }
        if stored == bytes || names(stored) == names(bytes) { return [] }
        let log = ReadLog(findsPairs: false)
        // `rewrite` refuses bytes that the type cannot decode.
        guard (try? check(bytes, log)) != nil, !log.absences.isEmpty else { return [] }
        let scan = ValueScan(bytes, log)
        let unwritten = Set(scan.absent).subtracting(try scan.paths(writtenBy: value, context: nil))
        guard !unwritten.isEmpty else { return [] }
        let fields = stored.withUnsafeBytes {
            WireBytes(checked: $0).nestedFields(dictionaries: scan.dictionaryPaths)
        }
        return Set(fields.filter { unwritten.contains($0.path) && stored[$0.offset] != Tag.null }.map(\.name)).sorted()
    }

    /// Returns the bytes to store for the encoding of a changed value. Throws a ``Problem``.
    ///
    /// - Parameter limit: The writer's note and the retained values are left out if the result would be larger with
    ///   them.
    package mutating func rewrite(_ bytes: [UInt8], limit: Int) throws -> [UInt8] {
        let log = ReadLog(findsPairs: false)
        let isComplete = try Self.check(bytes, log)
        mayHoldObjects = log.hasObjects
        if isComplete && kept == nil && retained == nil && log.absences.allSatisfy({ $0.record == 0 }) {
            return log.absences.isEmpty
                ? bytes : WriterNote(absentAtTop: log.absences).attached(to: bytes, limit: limit)
        }
        let retained = retained.take()
        var scan = ValueScan(bytes, log)
        var note = WriterNote(scan)
        if let old = kept {
            guard old.hasPlace,
                let merged = try? Graft.copy(old.unknown, from: old.scan, into: scan, mode: .changed)
            else { throw Problem.wouldLose(old.scan.describe(old.unknown)) }
            note.addNilFields(of: old.note)
            let log = ReadLog(findsPairs: true)
            _ = try Self.check(merged, log)
            let next = ValueScan(merged, log)
            let paths = Set(old.unknown.map(\.path))
            let unknown = next.unread.filter { paths.contains($0.path) }
            kept = unknown.isEmpty ? nil : Kept(scan: next, unknown: unknown, note: old.note)
            scan = next
        }
        if let retained, let stored = add(retained, to: scan, note, limit: limit, mode: .retaining) {
            return stored
        }
        return note.attached(to: scan.bytes, limit: limit)
    }

    /// The bytes to store with the retained values. Nil if those do not fit, or would change what the type reads.
    ///
    /// After a success, `retained` refers to the new bytes.
    private mutating func add(_ old: Kept, to scan: ValueScan, _ note: WriterNote, limit: Int, mode: Graft.Mode)
        -> [UInt8]?
    {
        let log = ReadLog(findsPairs: true)
        guard let merged = try? Graft.copy(old.unknown, from: old.scan, into: scan, mode: mode),
            (try? Self.check(merged, log)) != nil, case let next = ValueScan(merged, log), Graft.readsSame(scan, next)
        else { return nil }
        let others = Set(scan.unread.map(\.path))
        let values = next.unread.filter { !others.contains($0.path) }
        var note = note
        for value in values { note.addRetained(value.path) }
        // A corrected build must not take its nil optionals for renamed ones.
        note.addNilFields(of: old.note)
        let stored = note.attached(to: merged, limit: .max)
        guard !values.isEmpty, stored.count <= limit, values.allSatisfy({ note.isRetained($0.path) }) else {
            return nil
        }
        retained = Kept(scan: next, unknown: values, note: old.note)
        return stored
    }

    /// The paths of the fields that the type reads or writes for `value`, sorted. Dictionary keys are not fields.
    ///
    /// The first is the path of the whole value, so the result is never empty.
    package static func fields(of value: Value) -> [UInt64] {
        guard let scan = try? Self.scan(of: value) else { return [Digest.root] }
        let written = try? scan.paths(writtenBy: value, context: nil, withPositions: false)
        return (written ?? []).union(scan.absent + [Digest.root]).sorted()
    }

    /// Returns a scan of the value's own encoding. Nil if the type cannot decode that.
    private static func scan(of value: Value) throws -> ValueScan? {
        var bytes: [UInt8] = []
        let log = ReadLog(findsPairs: false)
        try WireFormat.encode(value, into: &bytes, context: nil, for: .transport)
        return (try? check(bytes, log)) == nil ? nil : ValueScan(bytes, log)
    }

    /// Takes each field that `stored` lacks from `defaults`.
    private static func decode(
        _ stored: [UInt8],
        readScalar: ScalarReader? = nil,
        defaults: () throws -> [UInt8]
    ) throws -> Decoded {
        var bytes = stored
        var added = [[[UInt8]]]()
        var source: [UInt8]?
        while true {
            let log = ReadLog(findsPairs: true, readScalar: readScalar)
            do {
                let value = try WireFormat.decode(Value.self, from: bytes, context: nil, log: log)
                return Decoded(value: value, bytes: bytes, added: added, log: log)
            } catch {
                guard added.count < mostDefaults, let path = WireFormat.missingField(in: error) else {
                    throw Problem.undecodable(error)
                }
                let all = try source ?? defaults()
                guard let completed = WireFormat.adding(path, from: all, to: bytes) else {
                    throw Problem.undecodable(error)
                }
                bytes = completed
                source = all
                added.append(path)
            }
        }
    }

    /// Decodes `bytes`, and returns whether the type plainly read everything.
    private static func check(_ bytes: [UInt8], _ log: ReadLog) throws -> Bool {
        do { _ = try WireFormat.decode(Value.self, from: bytes, context: nil, log: log) } catch {
            throw Problem.undecodable(error)
        }
        return log.isPlainlyComplete(for: bytes)
    }

    /// Logs the fields that were added to `bytes` as absent.
    private static func recordAdded(_ added: [[[UInt8]]], in bytes: [UInt8], _ log: ReadLog) {
        bytes.withUnsafeBytes { bytes in
            let input = WireBytes(checked: bytes)
            for path in added {
                var record: Int? = 0
                for name in path.dropLast() { record = record.flatMap { input.value(named: name, at: $0) } }
                if let record { path.last?.withUnsafeBytes { log.recordAbsent($0, in: record) } }
            }
        }
    }

    private mutating func keep(
        _ unread: UnreadFields,
        _ scan: ValueScan,
        _ note: WriterNote,
        of value: Value,
        hasDefaults: Bool,
        _ audit: FieldAudit?
    ) throws {
        let unknown = unread.all(to: .keep).map(\.value)
        if unknown.isEmpty { return }
        let candidates = unknown.filter { $0.kind == .field || hasDefaults }
        guard candidates.isEmpty || !unread.lacksFields else {
            throw Problem.renamed(scan.describe(candidates))
        }
        let own = try Self.scan(of: value)
        let hasPlace = own.flatMap { try? Graft.copy(unknown, from: scan, into: $0, mode: .unchanged) } != nil
        audit?.canKeepUnknown = hasPlace
        kept = Kept(scan: scan, unknown: unknown, note: note, hasPlace: hasPlace)
    }
}
