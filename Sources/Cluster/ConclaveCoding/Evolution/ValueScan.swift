import ConclaveCollections

/// The bytes of a value, and what a type has made of each part of them.
///
/// A path is the digest of the names that lead to a field. All elements of a list or dictionary have the same path.
struct ValueScan {
    /// A value that the type did not read.
    struct Unread {
        enum Kind {
            case field
            /// An element of a list, or a payload without a label. Its path has its position.
            case positional
            /// The type tried to read it and caught the error, or skipped a dictionary's entry.
            case failed
        }

        let offset: Int
        let path: UInt64
        let kind: Kind
    }

    /// What is known about the value at an offset.
    struct Marks: OptionSet {
        let rawValue: UInt8

        static var read: Marks { Marks(rawValue: 1) }
        static var failed: Marks { Marks(rawValue: 2) }
        static var dictionary: Marks { Marks(rawValue: 4) }
        static var pairs: Marks { Marks(rawValue: 8) }
        static var lacksFields: Marks { Marks(rawValue: 16) }
    }

    let bytes: [UInt8]
    /// One for each byte.
    private(set) var marks: [Marks]
    /// In the order of the bytes.
    private(set) var unread: [Unread] = []
    /// The paths of the fields that the type asked for and did not find. They may repeat.
    private(set) var absent: [UInt64] = []
    private(set) var dictionaryPaths: Set<UInt64> = []

    /// `log` comes from decoding `bytes`.
    init(_ bytes: [UInt8], _ log: ReadLog) {
        self.bytes = bytes
        marks = Array(repeating: [], count: bytes.count)
        for offset in log.reads where offset >= 0 { marks[Int(offset)].insert(.read) }
        for offset in log.failures { marks[Int(offset)].insert(.failed) }
        for offset in log.dictionaries { marks[Int(offset)].insert(.dictionary) }
        for offset in log.pairLists { marks[Int(offset)].insert(.pairs) }
        for absence in log.absences { marks[absence.record].insert(.lacksFields) }
        var lacking: [(record: Int, path: UInt64)] = []
        bytes.withUnsafeBytes { bytes in
            let input = WireBytes(checked: bytes)
            for offset in log.reads where offset < 0 {
                for inner in input.content(at: Int(~offset)) { marks[inner].insert(.read) }
            }
            if isRead(0, in: input) { return visit(0, Digest.root, input, &lacking) }
            unread.append(Unread(offset: 0, path: Digest.root, kind: .failed))
        }
        for absence in log.absences {
            let index = lacking.indices.partitioningIndex { lacking[$0].record >= absence.record }
            guard index < lacking.count && lacking[index].record == absence.record else { continue }
            absent.append(Digest.join(lacking[index].path, absence.name))
        }
    }

    /// Bytes are read at once, or one by one up to the last.
    func isRead(_ offset: Int, in input: WireBytes) -> Bool {
        marks[offset].contains(.read)
            || (input[offset] == Tag.bytes && marks[input.end(at: offset) - 1].contains(.read))
    }

    /// The paths that `value` writes, including those of nil optionals. Its dictionaries are those of this scan.
    func paths(writtenBy value: some Encodable, context: AnyObject?, withPositions: Bool = true) throws -> Set<UInt64> {
        var listing = [UInt8]()
        var paths = Set<UInt64>()
        try WireFormat.encode(value, into: &listing, context: context, for: .listingFields)
        func collect(_ offset: Int, _ path: UInt64, _ input: WireBytes) {
            let isDictionary = dictionaryPaths.contains(path)
            for child in input.children(at: offset, isDictionary: isDictionary) {
                let isElement = isDictionary || child.field == nil
                if !isDictionary && (withPositions || !isElement) { paths.insert(Digest.join(path, child.name)) }
                collect(child.offset, Digest.join(path, isElement ? Digest.element : child.name), input)
            }
        }
        listing.withUnsafeBytes { collect(0, Digest.root, WireBytes(checked: $0)) }
        return paths
    }

    /// The paths of the fields that the type asked for, found or not, and a ``Digest/record`` for each record it read.
    var knownPaths: Set<UInt64> {
        var paths = Set(absent)
        func collect(_ offset: Int, _ path: UInt64, _ input: WireBytes) {
            let isDictionary = marks[offset].contains(.dictionary)
            let isRecord = input[offset] == Tag.record && !isDictionary
            if isRecord { paths.insert(Digest.join(path, Digest.record)) }
            for child in input.children(at: offset, isDictionary: isDictionary) where isRead(child.offset, in: input) {
                let childPath = Digest.join(path, isRecord ? child.name : Digest.element)
                if isRecord { paths.insert(childPath) }
                collect(child.offset, childPath, input)
            }
        }
        bytes.withUnsafeBytes { collect(0, Digest.root, WireBytes(checked: $0)) }
        return paths
    }

    /// The first 16 values as a short, escaped text, such as `items[2].colour, level`.
    func describe(_ values: some Sequence<Unread>) -> String { names(of: values).joined(separator: ", ") }

    func names(of values: some Sequence<Unread>) -> [String] {
        bytes.withUnsafeBytes { bytes in
            values.prefix(16).map { value in
                var steps = Int.max
                let path = WireBytes(checked: bytes).path(to: value.offset, steps: &steps)
                return path.isEmpty ? "self" : CodingFailure.describe(path)
            }
        }
    }

    private mutating func visit(
        _ offset: Int,
        _ path: UInt64,
        _ input: WireBytes,
        _ lacking: inout [(record: Int, path: UInt64)]
    ) {
        guard input[offset] >= Tag.list else { return }
        let isDictionary = marks[offset].contains(.dictionary)
        if isDictionary { dictionaryPaths.insert(path) }
        if marks[offset].contains(.lacksFields) { lacking.append((offset, path)) }
        // Most values are scalars that were read. They need no path.
        var isFlat = true
        func check(_ child: Int) { isFlat = isFlat && input[child] < Tag.list && marks[child].contains(.read) }
        if input[offset] == Tag.list {
            input.forEachElement(at: offset, check)
        } else {
            input.forEachWrittenField(at: offset) { check(Int($0.value)) }
        }
        if isFlat { return }
        for child in input.children(at: offset, isDictionary: isDictionary) {
            if isRead(child.offset, in: input) {
                let step = isDictionary || child.field == nil ? Digest.element : child.name
                visit(child.offset, Digest.join(path, step), input, &lacking)
                continue
            }
            let isNamed = child.field.map { Payloads.position(named: input[$0.name]) == nil } ?? false
            let isFailed = isDictionary || marks[child.offset].contains(.failed)
            let kind: Unread.Kind = isFailed ? .failed : isNamed ? .field : .positional
            let step = isDictionary ? Digest.element : child.name
            unread.append(Unread(offset: child.offset, path: Digest.join(path, step), kind: kind))
        }
    }
}

extension WireFormat {
    static func bytes(of value: some Encodable, for purpose: Draft.Purpose = .transport) throws -> [UInt8] {
        var bytes: [UInt8] = []
        try encode(value, into: &bytes, context: nil, for: purpose)
        return bytes
    }

    /// Reads a value like ``decode(_:from:context:)``, and fills `log`.
    static func decode<T: Decodable>(_ type: T.Type, from bytes: [UInt8], context: AnyObject?, log: ReadLog) throws
        -> T
    {
        try bytes.withUnsafeBytes { bytes in
            let input = try WireBytes(checking: bytes)
            log.expect(bytes: bytes.count)
            return try Reading(input, context: context, log: log).run(type)
        }
    }

    /// Reads a value like ``decode(_:from:context:)``, and sets `unread` to the paths of what the type did not read.
    ///
    /// It names the first 16 fields or elements, such as `items[2].colour`. A value counts as unread if reading it
    /// failed and the type caught the error. The paths are short and escaped.
    package static func decode<T: Decodable>(
        _ type: T.Type,
        from bytes: UnsafeRawBufferPointer,
        context: AnyObject?,
        unread: inout [String]
    ) throws -> T {
        let bytes = Array(bytes)
        let log = ReadLog(findsPairs: false)
        let value = try decode(type, from: bytes, context: context, log: log)
        let scan = ValueScan(bytes, log)
        unread = scan.names(of: scan.unread)
        return value
    }

    /// Reads a value, and throws a ``CodingFailure`` if it has a set field that the type neither reads nor writes.
    ///
    /// To find out what the type writes, the value may be encoded with `encodingContext`.
    package static func decodeWhole<T: Codable>(
        _ type: T.Type,
        from bytes: [UInt8],
        context: AnyObject?,
        encodingContext: @autoclosure () -> AnyObject?,
        audit: FieldAudit? = nil
    ) throws -> T {
        let log = ReadLog(findsPairs: false)
        let value: T
        do { value = try decode(type, from: bytes, context: context, log: log) } catch {
            audit?.recordFailure(error, in: bytes)
            throw error
        }
        if log.isPlainlyComplete(for: bytes) { return value }
        let scan = ValueScan(bytes, log)
        audit?.recordDropped(scan.unread.filter { $0.kind == .failed }, in: scan)
        var unknown = scan.unread.filter { $0.kind != .failed && bytes[$0.offset] != Tag.null }
        if unknown.isEmpty { return value }
        let own = try scan.paths(writtenBy: value, context: encodingContext())
        unknown.removeAll { own.contains($0.path) }
        if unknown.isEmpty { return value }
        audit?.recordUnknown(unknown, in: scan)
        throw CodingFailure(.mismatch, "it has fields that this build does not know: \(scan.describe(unknown))")
    }
}
