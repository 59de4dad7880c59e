/// The outgoing bytes of one connection, with a limit.
///
/// Bytes that would exceed the limit are refused as a whole, so the buffer always ends where a frame or a reply ends.
/// The caller decides what a refusal means: a link drops the frame and counts it, and a client connection is closed.
package struct SendBuffer: ~Copyable {
    /// The most bytes that may wait.
    package let limitBytes: Int
    @usableFromInline var queue = ByteQueue()

    /// - Parameter limitBytes: the default is 64 MB and a frame header, so that the largest frame fits.
    package init(limitBytes: Int = FrameCodec.defaultMaximumSizeBytes + FrameCodec.headerSizeBytes) {
        precondition(limitBytes > 0, "a send buffer needs space for at least one byte")
        self.limitBytes = limitBytes
    }

    @inlinable package var count: Int { queue.count }
    @inlinable package var isEmpty: Bool { queue.isEmpty }
    package var allocatedBytes: Int { queue.allocatedBytes }

    /// The unsent bytes, oldest first. Valid until the buffer changes.
    @inlinable package var bytes: UnsafeRawBufferPointer { queue.bytes }

    @inlinable func hasCapacity(for size: Int) -> Bool { size <= limitBytes - queue.count }

    /// Returns false and adds nothing if there is no space.
    @inlinable package mutating func append(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard hasCapacity(for: bytes.count) else { return false }
        queue.append(bytes)
        return true
    }

    @inlinable package mutating func append(_ bytes: [UInt8]) -> Bool {
        bytes.withUnsafeBytes { append($0) }
    }

    @inlinable package mutating func append(_ text: StaticString) -> Bool {
        guard hasCapacity(for: text.utf8CodeUnitCount) else { return false }
        queue.append(text)
        return true
    }

    /// Appends `size` bytes, all written by `encode`. If there is no space, returns false without calling `encode`.
    @inlinable package mutating func append(
        sizeBytes size: Int,
        _ encode: (UnsafeMutableRawBufferPointer) -> Void
    ) -> Bool {
        guard hasCapacity(for: size) else { return false }
        encode(UnsafeMutableRawBufferPointer(rebasing: queue.reserve(size)[..<size]))
        queue.commit(size)
        return true
    }

    /// For an owner that applies the limit itself.
    mutating func appendBeyondLimit(_ bytes: [UInt8]) { bytes.withUnsafeBytes { queue.append($0) } }

    package mutating func removeAll() { queue.removeAll() }

    package mutating func freeIfEmpty() { queue.freeIfEmpty() }

    package enum Flush: Equatable, Sendable {
        case drained
        /// The kernel's buffer is full. Flush again when the socket is writable.
        case pending
        /// The connection is lost. The bytes stay in the buffer.
        case failed(SocketError)
    }

    /// Writes until the buffer is empty or the kernel takes no more.
    package mutating func flush(to socket: some ByteStream) -> Flush {
        while !queue.isEmpty {
            switch socket.send(queue.bytes) {
            case .bytes(let count): queue.removeFirst(count)
            case .wouldBlock: return .pending
            case .endOfStream: preconditionFailure("sending has no end of stream")
            case .failed(let error): return .failed(error)
            }
        }
        return .drained
    }
}
