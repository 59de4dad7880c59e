import ConclaveBytes

extension WriteBatch {
    /// The writes of a batch that this process encoded.
    static func writes(in bytes: [UInt8]) -> [KeyValueWrite] {
        var writes: [KeyValueWrite] = []
        do {
            var reader = try WriteBatchReader(Bytes(bytes))
            while let write = try reader.next() { writes.append(write) }
        } catch {
            preconditionFailure("a batch that cannot be read: \(error)")
        }
        return writes
    }
}

/// Reads the writes of an encoded batch one by one. The writes share the batch's storage.
///
/// Each length is checked against the remaining bytes before memory is allocated for it.
package struct WriteBatchReader: Sendable {
    private var reader: ByteReader<Bytes>
    /// Nil in a batch of version 1.
    let stamp: BatchStamp?

    package var time: UnixMilliseconds? { stamp?.time }

    /// - Throws: `unknownVersion` if the payload has another layout.
    package init(_ bytes: Bytes) throws(WriteBatchError) {
        guard bytes.first == WriteBatch.version || bytes.first == 1 else { throw .unknownVersion(bytes.first) }
        stamp = bytes.first == 1 ? nil : try BatchStamp(of: bytes)
        reader = ByteReader(bytes.dropFirst(1 + (stamp == nil ? 0 : BatchStamp.sizeBytes)))
    }

    package mutating func next() throws(WriteBatchError) -> KeyValueWrite? {
        guard let code = takeCode() else { return nil }
        if let rule = WriteBatch.Code.rule(code) {
            let key = try takeBytes()
            return .set(key: key, value: try takeBytes(), rule)
        }
        return try takeWrite(code)
    }

    private mutating func takeWrite(_ code: UInt8) throws(WriteBatchError) -> KeyValueWrite {
        switch WriteBatch.Code(rawValue: code) {
        case .delete: return try .delete(keys: take())
        case .add: return try .add(key: take(), amount: take())
        case .setAll: return try .setAll(take())
        case .append: return try .append(key: take(), suffix: take())
        case .deleteAll: return .deleteAll
        case .extendedSet: return try .extendedSet(key: take(), value: take(), take(), take(), take())
        case .setAllIfAbsent: return try .setAllIfAbsent(take())
        case .addFloat: return try .addFloat(key: take(), amount: take())
        case .overwrite: return try .overwrite(key: take(), offset: take(), part: take())
        case .deleteIf: return try .deleteIf(key: take(), take())
        case .getAndDelete: return try .getAndDelete(key: take())
        case .expire: return try .expire(key: take(), take(), take())
        case .getAndExpire: return try .getAndExpire(key: take(), take())
        case .rename: return try .rename(key: take(), to: take(), replaces: take())
        case .copy: return try .copy(key: take(), to: take(), replaces: take())
        case .publish: return try .publish(channel: take(), message: take())
        case .read: return try .read(take())
        case .requireUnchanged: return try .requireUnchanged(take())
        case .repairTime: return try .repairTime(timeOfDay: TimeRepair.timeOfDay(in: take()))
        case .selectKeyEvents: return try .selectKeyEvents(take())
        case nil: throw .unknownCode(code)
        }
    }

    /// Skips the next write. Fails exactly where `next` fails. Returns false at the end.
    mutating func skip() throws(WriteBatchError) -> Bool {
        guard let code = takeCode() else { return false }
        // The frequent writes with long fields are not decoded.
        if WriteBatch.Code.rule(code) != nil {
            _ = try takeRange()
            _ = try takeRange()
        } else if code == WriteBatch.Code.setAll.rawValue {
            for _ in 0..<(try 2 * takeCount()) { _ = try takeRange() }
        } else if code == WriteBatch.Code.delete.rawValue {
            for _ in 0..<(try takeCount()) { _ = try takeRange() }
        } else {
            _ = try takeWrite(code)
        }
        return true
    }

    /// The hashes of the keys of the plain SETs that come next, for `Keyspace.prefetch`. Does not advance.
    func hashesOfNextSets() throws(WriteBatchError) -> [UInt64] {
        var reader = self
        var hashes = [UInt64]()
        hashes.reserveCapacity(Keyspace.prefetchedKeys / 4)
        while hashes.count < Keyspace.prefetchedKeys, let code = reader.takeCode(), WriteBatch.Code.rule(code) != nil {
            hashes.append(try reader.takeBytes().withUnsafeBytes(Keyspace.hash))
            _ = try reader.takeRange()
        }
        return hashes
    }

    package static func all(_ bytes: Bytes) throws(WriteBatchError) -> [KeyValueWrite] {
        var reader = try WriteBatchReader(bytes)
        var writes: [KeyValueWrite] = []
        while let write = try reader.next() { writes.append(write) }
        return writes
    }
}

// MARK: - Fields

extension WriteBatchReader {
    mutating func take<Field: BatchField>() throws(WriteBatchError) -> Field { try Field(from: &self) }

    private mutating func takeCode() -> UInt8? { reader.byte() }

    /// The length of a list. Each element takes at least one byte, so a larger count is invalid.
    mutating func takeCount() throws(WriteBatchError) -> Int {
        let count = try takeNumber()
        guard count <= UInt64(reader.remaining) else { throw .truncated }
        return Int(count)
    }

    mutating func takeBytes() throws(WriteBatchError) -> Bytes {
        let range = try takeRange()
        return reader.bytes[range]
    }

    private mutating func takeRange() throws(WriteBatchError) -> Range<Int> {
        guard let range = reader.range(Int(clamping: try takeNumber())) else { throw .truncated }
        return range
    }

    mutating func takeNumber() throws(WriteBatchError) -> UInt64 {
        do { return try reader.varint(allowsPadding: false) } catch {
            throw error == .truncated ? .truncated : .invalidNumber
        }
    }
}
