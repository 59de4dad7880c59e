package enum StoreSnapshotError: Error, Hashable {
    case truncated
    case unknownVersion(UInt8)
    /// A number is out of range, or a key occurs twice.
    case invalidContent
}

/// The format: a version byte, then the pairs. A pair is the lengths of key and value (4 each), its revision (8), its
/// deadline or 0 (8), then the bytes of key and value. Numbers are little endian. The order of the pairs has no meaning
/// and differs between servers.
///
/// The first pair describes the store: its deadline is the store's time, and its value is `WriteHistory.numbers`.
/// Version 1 has no such pair, no revisions and no deadlines. Version 3 has the store's `timeShift` as the first pair's
/// revision. It is written only after a `TimeRepair`, which all members can read. Version 4 also has
/// `keyEvents` as that pair's key, and is written only while some are selected.
enum StoreSnapshotFormat {
    static let version: UInt8 = 2
    static let shiftedVersion: UInt8 = 3
    static let notifyingVersion: UInt8 = 4
    static let chunkSizeBytes = 64 << 10
}

extension [UInt8] {
    fileprivate mutating func append(littleEndian number: some FixedWidthInteger) {
        Swift.withUnsafeBytes(of: number.littleEndian) { append(contentsOf: $0) }
    }

    fileprivate mutating func appendPair(_ key: Bytes, _ value: Bytes, revision: UInt64, deadline: UnixMilliseconds) {
        append(littleEndian: UInt32(key.count))
        append(littleEndian: UInt32(value.count))
        append(littleEndian: revision)
        append(littleEndian: deadline)
        append(contentsOf: key)
        append(contentsOf: value)
    }
}

extension UnsafeRawBufferPointer {
    /// Little endian.
    func number<Number: FixedWidthInteger & BitwiseCopyable>(_: Number.Type, at offset: Int) -> Number {
        Number(littleEndian: loadUnaligned(fromByteOffset: offset, as: Number.self))
    }
}

extension KeyValueStore {
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        var chunk = [timeShift > 0 ? StoreSnapshotFormat.shiftedVersion : StoreSnapshotFormat.version]
        if !keyEvents.text.isEmpty { chunk = [StoreSnapshotFormat.notifyingVersion] }
        chunk.reserveCapacity(StoreSnapshotFormat.chunkSizeBytes * 2)
        var numbers: [UInt8] = []
        for number in history.numbers { numbers.append(littleEndian: number) }
        chunk.appendPair(keyEvents.text, numbers[...], revision: UInt64(timeShift), deadline: time)
        try pairs.forEachInNoOrder { record in
            chunk.appendPair(record.key, record.value, revision: record.revision, deadline: record.deadline ?? 0)
            guard chunk.count >= StoreSnapshotFormat.chunkSizeBytes else { return }
            try chunk.withUnsafeBytes(write)
            chunk.removeAll(keepingCapacity: true)
        }
        if !chunk.isEmpty { try chunk.withUnsafeBytes(write) }
    }
}

/// Reads a store from chunks of any size.
struct StoreSnapshotReader {
    private var pairs = Keyspace()
    /// Nil until the first pair is read.
    private var history: WriteHistory?
    private var time: UnixMilliseconds = 0
    private var timeShift: Int64 = 0
    /// Nil if the first pair has invalid letters.
    private var keyEvents: KeyEventSelection? = KeyEventSelection()
    private var isValid = true
    /// The bytes of an incomplete pair.
    private var rest: [UInt8] = []
    private var version: UInt8?

    private var headerSizeBytes: Int { version == 1 ? 8 : 24 }

    mutating func take(_ chunk: UnsafeRawBufferPointer) throws(StoreSnapshotError) {
        var chunk = chunk
        if version == nil {
            guard let version = chunk.first else { return }
            guard (1...StoreSnapshotFormat.notifyingVersion).contains(version) else { throw .unknownVersion(version) }
            self.version = version
            if version == 1 { history = WriteHistory() }
            chunk = UnsafeRawBufferPointer(rebasing: chunk.dropFirst())
        }
        // Only a pair that spans two chunks is copied.
        while !rest.isEmpty {
            let missing = missingBytes(rest)
            rest.append(contentsOf: chunk.prefix(missing))
            chunk = UnsafeRawBufferPointer(rebasing: chunk.dropFirst(missing))
            guard missingBytes(rest) == 0 else {
                if chunk.isEmpty { return }
                continue
            }
            let whole = rest
            rest = []
            _ = whole.withUnsafeBytes { takePairs($0) }
        }
        let taken = takePairs(chunk)
        rest.append(contentsOf: chunk.dropFirst(taken))
    }

    consuming func finish() throws(StoreSnapshotError) -> KeyValueStore {
        guard isValid, let keyEvents else { throw .invalidContent }
        guard let history, rest.isEmpty else { throw .truncated }
        var store = KeyValueStore(pairs: pairs, history: history, time: time, timeShift: timeShift)
        store.keyEvents = keyEvents
        return store
    }

    /// The minimum bytes that the pair still needs. Until its header is complete, counts only the header.
    private func missingBytes(_ pair: [UInt8]) -> Int {
        guard pair.count >= headerSizeBytes else { return headerSizeBytes - pair.count }
        return pair.withUnsafeBytes { max(0, sizeBytes(ofPair: $0, at: 0) - $0.count) }
    }

    /// Adds the complete pairs to the store. Returns the number of bytes they take.
    private mutating func takePairs(_ bytes: UnsafeRawBufferPointer) -> Int {
        var position = 0
        while bytes.count - position >= headerSizeBytes {
            let end = position + sizeBytes(ofPair: bytes, at: position)
            guard end <= bytes.count else { break }
            isValid = isValid && takePair(UnsafeRawBufferPointer(rebasing: bytes[position..<end]))
            position = end
        }
        return position
    }

    /// Returns false if the pair is invalid.
    private mutating func takePair(_ pair: UnsafeRawBufferPointer) -> Bool {
        let keyEnd = headerSizeBytes + Int(pair.number(UInt32.self, at: 0))
        let key = UnsafeRawBufferPointer(rebasing: pair[headerSizeBytes..<keyEnd])
        let value = UnsafeRawBufferPointer(rebasing: pair[keyEnd...])
        let revision = version == 1 ? 0 : pair.number(UInt64.self, at: 8)
        let deadline = version == 1 ? 0 : pair.number(Int64.self, at: 16)
        guard deadline >= 0, key.count <= Int32.max else { return false }
        guard history != nil else {
            history = WriteHistory(numbers: (0..<value.count / 8).map { value.number(UInt64.self, at: 8 * $0) })
            time = deadline
            if version != StoreSnapshotFormat.version { timeShift = Int64(clamping: revision) }
            if version == StoreSnapshotFormat.notifyingVersion { keyEvents = KeyEventSelection(Bytes(key)) }
            return history != nil && time <= BatchStamp.latestTime && timeShift <= time
        }
        let place = pairs.find(key)
        guard !place.isOccupied else { return false }
        let record = PairRecord(key: key, value: value, revision: revision, deadline: deadline == 0 ? nil : deadline)
        pairs.insert(record, at: place)
        return true
    }

    private func sizeBytes(ofPair bytes: UnsafeRawBufferPointer, at position: Int) -> Int {
        let key = bytes.number(UInt32.self, at: position)
        let value = bytes.number(UInt32.self, at: position + 4)
        return headerSizeBytes + Int(key) + Int(value)
    }
}
