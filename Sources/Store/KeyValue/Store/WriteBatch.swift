import ConclaveBytes

/// Several writes as one entry of the replicated log, in the order in which they are applied.
///
/// Layout: a version byte, a `BatchStamp`, then the writes. A write is its code, then its fields; see `BatchField`.
/// Version 1 has no stamp.
package struct WriteBatch: Hashable, Sendable {
    /// The first byte of every encoding. Change it when the layout changes.
    package static let version: UInt8 = 2

    /// The encoded writes. Valid at any time.
    package private(set) var bytes: [UInt8] = []
    package private(set) var count = 0
    /// Whether a write names a time of day.
    var hasAbsoluteDeadline = false

    /// - Parameter reservingBytes: memory to reserve. The size of the received commands is a good estimate.
    package init(reservingBytes: Int = 0) {
        bytes.reserveCapacity(reservingBytes)
        bytes.append(Self.version)
        bytes.append(contentsOf: repeatElement(0, count: BatchStamp.sizeBytes))
    }

    package init(_ writes: [KeyValueWrite]) {
        self.init()
        for write in writes { append(write) }
    }

    package var isEmpty: Bool { count == 0 }

    package mutating func append(_ write: KeyValueWrite) {
        count += 1
        switch write {
        case .set(let key, let value, let rule):
            bytes.append(Code.set(rule))
            put(bytes: key)
            put(bytes: value)
        case .delete(let keys): put(Code.delete, keys)
        case .add(let key, let amount):
            Code.add.encode(into: &self)
            put(bytes: key)
            amount.encode(into: &self)
        case .setAll(let pairs): put(Code.setAll, pairs)
        case .append(let key, let suffix): put(Code.append, key, suffix)
        case .deleteAll: put(Code.deleteAll)
        case .extendedSet(let key, let value, let rule, let comparison, let expiry):
            put(Code.extendedSet, key, value, rule, comparison, expiry)
        case .setAllIfAbsent(let pairs): put(Code.setAllIfAbsent, pairs)
        case .addFloat(let key, let amount): put(Code.addFloat, key, amount)
        case .overwrite(let key, let offset, let part): put(Code.overwrite, key, offset, part)
        case .deleteIf(let key, let comparison): put(Code.deleteIf, key, comparison)
        case .getAndDelete(let key): put(Code.getAndDelete, key)
        case .expire(let key, let expiry, let conditions): put(Code.expire, key, expiry, conditions)
        case .getAndExpire(let key, let expiry): put(Code.getAndExpire, key, expiry)
        case .rename(let key, let target, let replaces): put(Code.rename, key, target, replaces)
        case .copy(let key, let target, let replaces): put(Code.copy, key, target, replaces)
        case .publish(let channel, let message): put(Code.publish, channel, message)
        case .read(let read): put(Code.read, read)
        case .requireUnchanged(let watches): put(Code.requireUnchanged, watches)
        case .repairTime(let timeOfDay): put(Code.repairTime, TimeRepair.field(timeOfDay))
        case .selectKeyEvents(let selection): put(Code.selectKeyEvents, selection)
        }
    }

    mutating func append(contentsOf other: WriteBatch) {
        count += other.count
        if other.hasAbsoluteDeadline { hasAbsoluteDeadline = true }
        bytes.append(contentsOf: other.bytes[(1 + BatchStamp.sizeBytes)...])
    }

    /// The code of the first write of an encoded batch.
    static func firstCode(of bytes: some RandomAccessCollection<UInt8>) -> Code? {
        bytes.first == version ? bytes.dropFirst(1 + BatchStamp.sizeBytes).first.flatMap(Code.init(rawValue:)) : nil
    }

    mutating func put<each Field: BatchField>(_ fields: repeat each Field) {
        repeat (each fields).encode(into: &self)
    }

    mutating func put(bytes content: Bytes) {
        put(number: UInt64(content.count))
        bytes.append(contentsOf: content)
    }

    mutating func put(number: UInt64) { Varint.write(number) { bytes.append($0) } }

    /// The code of each kind of write. The code of SET includes its rule, since SET is by far the most frequent.
    /// Logs contain the raw values, so add new cases only at the end. A new case needs a new
    /// `KeyValueMachine.machineVersion`.
    enum Code: UInt8, BatchField {
        case delete = 1
        case add, setAll, append, deleteAll
        case extendedSet = 0x20
        case setAllIfAbsent, addFloat, overwrite, deleteIf, getAndDelete, expire, getAndExpire, rename, copy
        case publish, read, requireUnchanged, repairTime, selectKeyEvents

        /// Bits 0 and 1: the condition. Bit 2: whether to return the old value.
        private static let set: UInt8 = 0x10

        static func set(_ rule: KeyValueWrite.SetRule) -> UInt8 {
            set | rule.condition.rawValue | (rule.returnsOldValue ? 4 : 0)
        }

        static func rule(_ code: UInt8) -> KeyValueWrite.SetRule? {
            guard code & 0xF8 == set, let condition = KeyValueWrite.SetRule.Condition(rawValue: code & 3) else {
                return nil
            }
            return KeyValueWrite.SetRule(condition, returnsOldValue: code & 4 != 0)
        }
    }
}

package enum WriteBatchError: Error, Hashable, Sendable {
    /// The first byte is not a known version. Nil for an empty payload.
    case unknownVersion(UInt8?)
    case unknownCode(UInt8)
    /// A length exceeds the payload, or the payload ends within a write.
    case truncated
    /// A number that is out of range or is not in its shortest form.
    case invalidNumber
}
