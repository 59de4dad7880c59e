import ConclavePlatform

/// Writes frames, and finds them in a stream of bytes.
///
/// A frame begins with its `FrameKind` and the length of its payload, in 4 bytes. All numbers are little endian. Two
/// 4-byte CRC-32C values follow: one for the length and one for the payload. Then comes the payload.
///
/// The codec has no state. The bytes stay in the connection's `ByteQueue`, and memory is only used for bytes that have
/// arrived. A length above the limit is refused as soon as it arrives.
///
/// An empty frame is a keepalive frame, which `drain` skips.
package struct FrameCodec: Hashable, Sendable {
    @inlinable package static var headerSizeBytes: Int { 12 }
    package static let defaultMaximumSizeBytes = 64 * 1024 * 1024
    /// The longest payload of a frame that is not `FrameKind.whole`.
    package static let maximumPartBytes = (1 << 20) - 1

    /// The longest payload to accept or to send.
    package let maximumSizeBytes: Int

    package init(maximumSizeBytes: Int = FrameCodec.defaultMaximumSizeBytes) {
        precondition(
            maximumSizeBytes > 0 && maximumSizeBytes <= Int(Int32.max),
            "a frame's bound must be from 1 to 2^31 - 1 bytes"
        )
        self.maximumSizeBytes = maximumSizeBytes
    }

    /// The payload of the first frame, in place. Nil if it has not all arrived.
    ///
    /// - Throws: `FrameError` if the bytes are not a frame. Then the rest of the stream is useless.
    @inlinable package func firstFrame(in bytes: UnsafeRawBufferPointer) throws(FrameError) -> UnsafeRawBufferPointer? {
        guard bytes.count >= 4 else { return nil }
        let size = Int(Self.number(bytes, at: 0) - kind(ofFirstIn: bytes).rawValue << 20)
        guard size <= maximumSizeBytes else { throw .tooLong(sizeBytes: size, maximumSizeBytes: maximumSizeBytes) }
        guard bytes.count >= Self.headerSizeBytes else { return nil }
        // Check the length first: if it is corrupt, this side could wait for bytes that never arrive.
        guard Self.checksum(bytes, 0..<4) == Self.number(bytes, at: 4) else { throw .damaged }
        let end = Self.headerSizeBytes + size
        guard bytes.count >= end else { return nil }
        guard Self.checksum(bytes, Self.headerSizeBytes..<end) == Self.number(bytes, at: 8) else { throw .damaged }
        return UnsafeRawBufferPointer(rebasing: bytes[Self.headerSizeBytes..<end])
    }

    /// Requires at least 4 bytes.
    @inlinable func kind(ofFirstIn bytes: UnsafeRawBufferPointer) -> FrameKind {
        bytes[3] >= 0x80 ? FrameKind(rawValue: Self.number(bytes, at: 0) >> 20) ?? .whole : .whole
    }

    @usableFromInline static func checksum(_ bytes: UnsafeRawBufferPointer, _ range: Range<Int>) -> UInt32 {
        let part = UnsafeRawBufferPointer(rebasing: bytes[range])
        return conclave_crc32c(0, part.baseAddress, part.count)
    }

    @usableFromInline static func number(_ bytes: UnsafeRawBufferPointer, at offset: Int) -> UInt32 {
        UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
    }

    /// Calls `body` with the kind and payload of each complete frame, oldest first, and removes them from `queue`.
    ///
    /// The payload is the queue's own memory, so `body` must copy what it keeps. Frames before a bad one are delivered.
    ///
    /// - Parameter limit: the most frames to take. The rest stays in the queue.
    @inlinable @discardableResult package func drain(
        _ queue: inout ByteQueue,
        limit: Int = .max,
        _ body: (FrameKind, UnsafeRawBufferPointer) -> Void
    ) throws(FrameError) -> Int {
        let bytes = queue.bytes
        var offset = 0
        var frames = 0
        defer { queue.removeFirst(offset) }
        while frames < limit {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            guard let payload = try firstFrame(in: rest) else { break }
            if !payload.isEmpty { body(kind(ofFirstIn: rest), payload) }
            offset += Self.headerSizeBytes + payload.count
            frames += 1
        }
        return frames
    }

    /// Appends a frame. Returns false and adds nothing if there is no space.
    @inlinable package func append(_ payload: [UInt8], to buffer: inout SendBuffer) -> Bool {
        append(sizeBytes: payload.count, to: &buffer) { memory in
            payload.withUnsafeBytes { memory.copyMemory(from: $0) }
        }
    }

    /// Appends a frame. `encode` must write the whole payload. If there is no space, returns false without encoding.
    @inlinable package func append(
        sizeBytes size: Int,
        as kind: FrameKind = .whole,
        to buffer: inout SendBuffer,
        _ encode: (UnsafeMutableRawBufferPointer) -> Void
    ) -> Bool {
        precondition(size >= 0 && size <= maximumSizeBytes, "a frame must have at most maximumSizeBytes bytes")
        assert(kind == .whole || size <= Self.maximumPartBytes, "the peer could not read this part")
        return buffer.append(sizeBytes: Self.headerSizeBytes + size) { memory in
            let length = kind.rawValue << 20 | UInt32(truncatingIfNeeded: size)
            memory.storeBytes(of: length.littleEndian, as: UInt32.self)
            encode(UnsafeMutableRawBufferPointer(rebasing: memory[Self.headerSizeBytes...]))
            let written = UnsafeRawBufferPointer(memory)
            let payload = Self.checksum(written, Self.headerSizeBytes..<written.count)
            memory.storeBytes(of: Self.checksum(written, 0..<4).littleEndian, toByteOffset: 4, as: UInt32.self)
            memory.storeBytes(of: payload.littleEndian, toByteOffset: 8, as: UInt32.self)
        }
    }
}

package enum FrameError: Error, Hashable, Sendable, CustomStringConvertible {
    case tooLong(sizeBytes: Int, maximumSizeBytes: Int)
    /// A checksum mismatch: bytes were corrupted in transit.
    case damaged

    package var description: String {
        switch self {
        case .tooLong(let size, let maximum): "a frame of \(size) bytes is longer than the limit of \(maximum)"
        case .damaged: "a frame was damaged on the way: its checksum differs"
        }
    }
}
