import ConclaveSystem

/// A key and its value in one allocation: the revision (8), the key's length (4), the key, the deadline (8) if there
/// is or was one, the value. A removed deadline is stored as 0, so that PERSIST need not move the value.
///
/// One allocation instead of two saves memory, and a lookup needs no key object.
struct PairRecord: Sendable {
    private static let headerSizeBytes = 12
    private static let lengthOffset = 8
    /// Set in the key's length if there is space for a deadline.
    private static let deadlineFlag: UInt32 = 1 << 31
    /// The header of an array, and of each `malloc` block.
    private static let allocationOverheadBytes = 32 + 8
    private var bytes: [UInt8]

    /// Marks a free slot of a table. Takes no heap memory.
    static let none = PairRecord(bytes: [])

    private init(bytes: [UInt8]) {
        self.bytes = bytes
    }

    init(key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, revision: UInt64, deadline: UnixMilliseconds?) {
        precondition(key.count < Self.deadlineFlag, "a key is shorter than 2 GiB")
        let keyEnd = Self.headerSizeBytes + key.count
        let valueStart = keyEnd + (deadline == nil ? 0 : 8)
        let length = UInt32(key.count) | (deadline == nil ? 0 : Self.deadlineFlag)
        bytes = [UInt8](unsafeUninitializedCapacity: valueStart + value.count) { buffer, count in
            let raw = UnsafeMutableRawBufferPointer(buffer)
            raw.storeBytes(of: revision, as: UInt64.self)
            raw.storeBytes(of: length, toByteOffset: Self.lengthOffset, as: UInt32.self)
            UnsafeMutableRawBufferPointer(rebasing: raw[Self.headerSizeBytes..<keyEnd]).copyMemory(from: key)
            if let deadline { raw.storeBytes(of: deadline, toByteOffset: keyEnd, as: Int64.self) }
            UnsafeMutableRawBufferPointer(rebasing: raw[valueStart...]).copyMemory(from: value)
            count = valueStart + value.count
        }
    }

    private var length: UInt32 { bytes.withUnsafeBytes { $0.load(fromByteOffset: Self.lengthOffset, as: UInt32.self) } }
    private var hasDeadlineField: Bool { length & Self.deadlineFlag != 0 }
    private var keyEnd: Int { Self.headerSizeBytes + Int(length & ~Self.deadlineFlag) }
    private var valueStart: Int { keyEnd + (hasDeadlineField ? 8 : 0) }

    /// The store's revision at the last write of this pair.
    var revision: UInt64 {
        get { bytes.withUnsafeBytes { $0.load(as: UInt64.self) } }
        set { bytes.withUnsafeMutableBytes { $0.storeBytes(of: newValue, as: UInt64.self) } }
    }

    /// The last millisecond in which the pair exists. Invariant: positive.
    var deadline: UnixMilliseconds? {
        get {
            guard hasDeadlineField else { return nil }
            let stored = bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: keyEnd, as: Int64.self) }
            return stored == 0 ? nil : stored
        }
        set {
            if hasDeadlineField {
                let offset = keyEnd
                bytes.withUnsafeMutableBytes { $0.storeBytes(of: newValue ?? 0, toByteOffset: offset, as: Int64.self) }
            } else if newValue != nil {
                self = key.withUnsafeBytes { key in
                    value.withUnsafeBytes { PairRecord(key: key, value: $0, revision: revision, deadline: newValue) }
                }
            }
        }
    }

    func isOverdue(at time: UnixMilliseconds) -> Bool { deadline ?? .max < time }

    var key: Bytes { bytes[Self.headerSizeBytes..<keyEnd] }

    /// The value. Shares the record's memory. A later write does not change this slice.
    var value: Bytes { bytes[valueStart...] }

    var valueCount: Int { bytes.count - valueStart }

    /// The pair's heap usage, in 16-byte blocks. Underestimates by at most an eighth; see `appendToValue`.
    /// Excludes the deadline's field, because a server that restored a snapshot has no unused ones.
    var memoryBytes: Int { (keyEnd + valueCount + Self.allocationOverheadBytes + 15) & ~15 }

    var spareBytes: Int { bytes.capacity - bytes.count }

    /// Reads the record's header, middle and end, and returns a number without meaning. See `Keyspace.prefetch`.
    func touch() -> Int { bytes.isEmpty ? 0 : Int(bytes[bytes.count / 2] ^ bytes[bytes.count - 1]) }

    func hasKey(_ key: UnsafeRawBufferPointer) -> Bool {
        bytes.withUnsafeBytes { record in
            key.hasSameBytes(as: UnsafeRawBufferPointer(rebasing: record[Self.headerSizeBytes..<keyEnd]))
        }
    }

    mutating func replaceValue(_ value: UnsafeRawBufferPointer, deadline: UnixMilliseconds?) {
        let start = valueStart
        if bytes.count - start == value.count {
            // The usual case: an equal size needs no new allocation unless a reader still shares the memory.
            bytes.withUnsafeMutableBytes {
                UnsafeMutableRawBufferPointer(rebasing: $0[start...]).copyMemory(from: value)
            }
            self.deadline = deadline
        } else {
            self = key.withUnsafeBytes { PairRecord(key: $0, value: value, revision: revision, deadline: deadline) }
        }
    }

    /// Pads the value with zeros if it is too short.
    mutating func overwriteValue(from offset: Int, with part: Bytes) {
        appendToValue(Bytes(repeating: 0, count: max(0, offset + part.count - valueCount)))
        let start = valueStart + offset
        bytes.replaceSubrange(start..<(start + part.count), with: part)
    }

    mutating func appendToValue(_ suffix: Bytes) {
        // Grow by only an eighth. If the array doubled its capacity, `memoryBytes` could be too low by half.
        let count = bytes.count + suffix.count
        if bytes.capacity < count { bytes.reserveCapacity(count + count / 8) }
        bytes.append(contentsOf: suffix)
    }
}
