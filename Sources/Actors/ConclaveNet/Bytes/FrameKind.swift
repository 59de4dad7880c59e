/// What a frame's payload is.
///
/// The raw value replaces the upper 12 bits of the frame's length. No whole frame is that long.
package enum FrameKind: UInt32, Sendable {
    case whole = 0
    /// Part of a frame. Whole frames may arrive between its pieces, but no pieces of another frame.
    case piece = 0x800
    case lastPiece = 0x801
    /// A position in the stream, in 8 bytes. The receiver sends the frame back. See `SendWindow`.
    case mark = 0x802
}

extension FrameCodec {
    static let markSizeBytes = headerSizeBytes + 8

    /// Returns false and adds nothing if there is no space.
    func append(_ payload: ArraySlice<UInt8>, as kind: FrameKind, to buffer: inout SendBuffer) -> Bool {
        append(sizeBytes: payload.count, as: kind, to: &buffer) { memory in
            payload.withUnsafeBytes { memory.copyMemory(from: $0) }
        }
    }

    /// Returns false and adds nothing if there is no space.
    func append(mark position: UInt64, to buffer: inout SendBuffer) -> Bool {
        append(sizeBytes: 8, as: .mark, to: &buffer) { $0.storeBytes(of: position.littleEndian, as: UInt64.self) }
    }

    /// Nil if the payload has the wrong size.
    static func position(ofMark payload: UnsafeRawBufferPointer) -> UInt64? {
        payload.count == 8 ? UInt64(littleEndian: payload.loadUnaligned(as: UInt64.self)) : nil
    }
}
