import ConclavePlatform

/// CRC-32C (Castagnoli). Detects all burst errors of up to 32 bits, and misses one in 2³² of the rest.
package enum CRC32C {
    /// The checksum of `bytes`, or of the bytes that `previous` covers followed by `bytes`.
    package static func checksum(_ bytes: UnsafeRawBufferPointer, continuing previous: UInt32 = 0) -> UInt32 {
        conclave_crc32c(previous, bytes.baseAddress, bytes.count)
    }

    /// The same value, calculated without the CPU's CRC instructions.
    package static func tableChecksum(_ bytes: UnsafeRawBufferPointer, continuing previous: UInt32 = 0) -> UInt32 {
        conclave_crc32c_by_table(previous, bytes.baseAddress, bytes.count)
    }
}
