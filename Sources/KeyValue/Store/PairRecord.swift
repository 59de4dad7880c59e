#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// A key and its value in one allocation: the key's length in four bytes, the key, the value.
///
/// One allocation instead of two saves memory, and a lookup needs no key object.
struct PairRecord: Sendable {
    private static let headerSizeBytes = 4
    /// The header of an array, and of each `malloc` block.
    private static let allocationOverheadBytes = 32 + 8
    private var bytes: [UInt8]

    /// Marks a free slot of a table. Takes no heap memory.
    static let none = PairRecord(bytes: [])

    private init(bytes: [UInt8]) {
        self.bytes = bytes
    }

    init(key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) {
        precondition(key.count <= UInt32.max, "a key is shorter than 4 GiB")
        let valueStart = Self.headerSizeBytes + key.count
        bytes = [UInt8](unsafeUninitializedCapacity: valueStart + value.count) { buffer, count in
            let raw = UnsafeMutableRawBufferPointer(buffer)
            raw.storeBytes(of: UInt32(truncatingIfNeeded: key.count), as: UInt32.self)
            UnsafeMutableRawBufferPointer(rebasing: raw[Self.headerSizeBytes..<valueStart]).copyMemory(from: key)
            UnsafeMutableRawBufferPointer(rebasing: raw[valueStart...]).copyMemory(from: value)
            count = valueStart + value.count
        }
    }

    private var valueStart: Int {
        bytes.withUnsafeBytes { Self.headerSizeBytes + Int($0.load(as: UInt32.self)) }
    }

    var key: Bytes { bytes[Self.headerSizeBytes..<valueStart] }

    /// The value. Shares the record's memory. A later write does not change this slice.
    var value: Bytes { bytes[valueStart...] }

    var valueCount: Int { bytes.count - valueStart }

    /// The pair's heap usage, in 16-byte blocks. Underestimates by at most an eighth; see `appendToValue`.
    var memoryBytes: Int { (bytes.count + Self.allocationOverheadBytes + 15) & ~15 }

    var spareBytes: Int { bytes.capacity - bytes.count }

    func hasKey(_ key: UnsafeRawBufferPointer) -> Bool {
        bytes.withUnsafeBytes { record in
            guard Int(record.load(as: UInt32.self)) == key.count else { return false }
            guard let mine = record.baseAddress, let other = key.baseAddress else { return true }
            // SAFETY: a record holds its header and as many key bytes as the header says, which was just compared.
            return memcmp(mine + Self.headerSizeBytes, other, key.count) == 0
        }
    }

    mutating func replaceValue(_ value: UnsafeRawBufferPointer) {
        let start = valueStart
        if bytes.count - start == value.count {
            // The usual case: an equal size needs no new allocation unless a reader still shares the memory.
            bytes.withUnsafeMutableBytes {
                UnsafeMutableRawBufferPointer(rebasing: $0[start...]).copyMemory(from: value)
            }
        } else {
            self = key.withUnsafeBytes { PairRecord(key: $0, value: value) }
        }
    }

    mutating func appendToValue(_ suffix: Bytes) {
        // Grow by only an eighth. If the array doubled its capacity, `memoryBytes` could be too low by half.
        let count = bytes.count + suffix.count
        if bytes.capacity < count { bytes.reserveCapacity(count + count / 8) }
        bytes.append(contentsOf: suffix)
    }
}
