/// A part of an encoded write. Each takes at least one byte.
protocol BatchField {
    func encode(into batch: inout WriteBatch)
    init(from reader: inout WriteBatchReader) throws(WriteBatchError)
}

/// LEB128.
extension UInt64: BatchField {
    func encode(into batch: inout WriteBatch) { batch.put(number: self) }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) { self = try reader.takeNumber() }
}

/// Zigzag LEB128.
extension Int64: BatchField {
    func encode(into batch: inout WriteBatch) {
        batch.put(number: UInt64(bitPattern: self << 1) ^ UInt64(bitPattern: self >> 63))
    }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        let zigzag = try reader.takeNumber()
        self = Int64(bitPattern: zigzag >> 1) ^ -Int64(bitPattern: zigzag & 1)
    }
}

extension Bool: BatchField {
    func encode(into batch: inout WriteBatch) { batch.put(number: self ? 1 : 0) }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        let number = try reader.takeNumber()
        guard number <= 1 else { throw .invalidNumber }
        self = number == 1
    }
}

extension BatchField where Self: RawRepresentable<UInt8> {
    func encode(into batch: inout WriteBatch) { batch.put(number: UInt64(rawValue)) }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        guard let code = UInt8(exactly: try reader.takeNumber()) else { throw .invalidNumber }
        guard let value = Self(rawValue: code) else { throw .unknownCode(code) }
        self = value
    }
}

extension Expiry.Conditions: BatchField {}
extension KeyValueWrite.SetRule.Condition: BatchField {}

/// The length, then the bytes.
extension ArraySlice<UInt8>: BatchField {
    func encode(into batch: inout WriteBatch) { batch.put(bytes: self) }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) { self = try reader.takeBytes() }
}

/// The count, then the elements.
extension Array: BatchField where Element: BatchField {
    func encode(into batch: inout WriteBatch) {
        batch.put(number: UInt64(count))
        for element in self { element.encode(into: &batch) }
    }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        self = []
        for _ in 0..<(try reader.takeCount()) { append(try reader.take()) }
    }
}

extension Optional: BatchField where Wrapped: BatchField {
    func encode(into batch: inout WriteBatch) {
        if let self { batch.put(true, self) } else { batch.put(false) }
    }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        self = try Bool(from: &reader) ? .some(Wrapped(from: &reader)) : .none
    }
}

extension KeyValueWrite.Pair: BatchField {
    func encode(into batch: inout WriteBatch) {
        batch.put(bytes: key)
        batch.put(bytes: value)
    }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        try self.init(key: reader.take(), value: reader.take())
    }
}

extension KeyValueWrite.SetRule: BatchField {
    func encode(into batch: inout WriteBatch) { batch.put(condition, returnsOldValue) }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        try self.init(reader.take(), returnsOldValue: reader.take())
    }
}

/// The value, then a number. Bit 0 is `wantsEqual`, bit 1 is `isDigest`.
extension KeyValueWrite.Comparison: BatchField {
    func encode(into batch: inout WriteBatch) {
        let flags: UInt64 = (wantsEqual ? 1 : 0) | (isDigest ? 2 : 0)
        batch.put(value, flags)
    }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        let value = try reader.takeBytes()
        let flags = try reader.takeNumber()
        guard flags < 4 else { throw .invalidNumber }
        self.init(value: value, wantsEqual: flags & 1 != 0, isDigest: flags & 2 != 0)
    }
}

extension Watch: BatchField {
    func encode(into batch: inout WriteBatch) { batch.put(key, revision, existed) }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        try self.init(key: reader.take(), revision: reader.take(), existed: reader.take())
    }
}

extension Expiry: BatchField {
    private enum Code: UInt8, BatchField { case never, unchanged, after, at }

    func encode(into batch: inout WriteBatch) {
        switch self {
        case .never: batch.put(Code.never)
        case .unchanged: batch.put(Code.unchanged)
        case .after(let milliseconds): batch.put(Code.after, milliseconds)
        case .at(let deadline):
            batch.put(Code.at, deadline)
            batch.hasAbsoluteDeadline = true
        }
    }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        switch try Code(from: &reader) {
        case .never: self = .never
        case .unchanged: self = .unchanged
        case .after: self = .after(milliseconds: try reader.take())
        case .at: self = .at(try reader.take())
        }
    }
}

extension KeyValueRead: BatchField {
    /// Logs contain the raw values, so add new cases only at the end.
    private enum Code: UInt8, BatchField {
        case get, getAll, countPresent, length, type, count, range, deadline, keys, scan, randomKey, watch
        case digest, failIfPresent
    }

    func encode(into batch: inout WriteBatch) {
        switch self {
        case .get(let key): batch.put(Code.get, key)
        case .getAll(let keys): batch.put(Code.getAll, keys)
        case .countPresent(let keys): batch.put(Code.countPresent, keys)
        case .length(let key): batch.put(Code.length, key)
        case .type(let key): batch.put(Code.type, key)
        case .count: batch.put(Code.count)
        case .range(let key, let first, let last): batch.put(Code.range, key, first, last)
        case .deadline(let key, let isRelative, let inSeconds): batch.put(Code.deadline, key, isRelative, inSeconds)
        case .keys(let pattern): batch.put(Code.keys, pattern)
        case .scan(let cursor, let pattern, let count): batch.put(Code.scan, cursor, pattern, count)
        case .randomKey: batch.put(Code.randomKey)
        case .watch(let keys): batch.put(Code.watch, keys)
        case .digest(let key): batch.put(Code.digest, key)
        case .failIfPresent(let key, let message, let otherwise): batch.put(Code.failIfPresent, key, message, otherwise)
        }
    }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        switch try Code(from: &reader) {
        case .get: self = try .get(key: reader.take())
        case .getAll: self = try .getAll(keys: reader.take())
        case .countPresent: self = try .countPresent(keys: reader.take())
        case .length: self = try .length(key: reader.take())
        case .type: self = try .type(key: reader.take())
        case .count: self = .count
        case .range: self = try .range(key: reader.take(), first: reader.take(), last: reader.take())
        case .deadline: self = try .deadline(key: reader.take(), isRelative: reader.take(), inSeconds: reader.take())
        case .keys: self = try .keys(pattern: reader.take())
        case .scan: self = try .scan(cursor: reader.take(), pattern: reader.take(), count: reader.take())
        case .randomKey: self = .randomKey
        case .watch: self = try .watch(keys: reader.take())
        case .digest: self = try .digest(key: reader.take())
        case .failIfPresent:
            self = try .failIfPresent(key: reader.take(), message: reader.take(), otherwise: reader.take())
        }
    }
}
