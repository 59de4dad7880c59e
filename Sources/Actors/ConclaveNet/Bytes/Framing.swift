import ConclaveSystem

/// How a connection splits its input into frames, like the option `packet` of Erlang's `gen_tcp`.
///
/// ```swift
/// func started(_ context: borrowing Context<Never>) { connection.framing = .lengthPrefix(limitBytes: 1 << 20) }
///
/// func bytesReceived(_ frame: [UInt8], _ context: borrowing Context<Never>) throws { try connection.sendFrame(frame) }
/// ```
///
/// `bytesReceived` gets one frame in each call, without its line end or prefix. The limit does not count those either.
///
/// A frame above the limit ends the input, and so does a stream that ends within a frame. The actor gets all earlier
/// frames, and then `inputEnded` gets a ``SocketError/framingError``.
public struct Framing: Hashable, Sendable {
    enum Format: Hashable {
        case lines(sendsCRLF: Bool)
        case lengthPrefix(sizeBytes: Int)
    }

    let format: Format
    let limitBytes: Int

    private init(_ format: Format, limitBytes: Int) {
        precondition(limitBytes >= 0, "the limit of a frame must not be negative")
        self.format = format
        self.limitBytes = limitBytes
    }

    /// Lines that end with LF or CRLF.
    ///
    /// - Parameters:
    ///   - limitBytes: the longest line to receive.
    ///   - sendsCRLF: whether ``Connection/sendFrame(_:)`` ends a line with CRLF instead of LF.
    public static func lines(limitBytes: Int, sendsCRLF: Bool = false) -> Framing {
        Framing(.lines(sendsCRLF: sendsCRLF), limitBytes: limitBytes)
    }

    /// Frames that follow their length, an unsigned big-endian number that does not count itself.
    ///
    /// - Parameters:
    ///   - sizeBytes: the size of that number, from 1 to 4.
    ///   - limitBytes: the longest frame to receive.
    public static func lengthPrefix(sizeBytes: Int = 4, limitBytes: Int) -> Framing {
        precondition((1...4).contains(sizeBytes), "a length prefix must have from 1 to 4 bytes")
        return Framing(.lengthPrefix(sizeBytes: sizeBytes), limitBytes: limitBytes)
    }

    /// Returns `payload` with its line end or prefix.
    func frame(_ payload: [UInt8]) throws(FramingError) -> [UInt8] {
        var frame: [UInt8] = []
        frame.reserveCapacity(payload.count + 4)
        switch format {
        case .lines(let sendsCRLF):
            guard payload.lineFeed(from: 0) == nil else { throw .containsLineEnd }
            frame += payload
            if sendsCRLF { frame.append(UInt8(ascii: "\r")) }
            frame.append(UInt8(ascii: "\n"))
        case .lengthPrefix(let sizeBytes):
            let longest = 1 << (8 * sizeBytes) - 1
            guard payload.count <= longest else { throw .tooLong(limitBytes: longest) }
            for place in (0..<sizeBytes).reversed() {
                frame.append(UInt8(truncatingIfNeeded: payload.count >> (8 * place)))
            }
            frame += payload
        }
        return frame
    }
}

/// A frame cannot be received or sent.
public enum FramingError: Error, Hashable, Sendable, CustomStringConvertible {
    /// A received frame exceeds the limit of its ``Framing``, or a sent one is too long for its prefix.
    case tooLong(limitBytes: Int)
    /// The stream has ended within a frame. The count includes the prefix.
    case truncated(receivedBytes: Int)
    /// A line that the actor sends contains LF, so the other side would read two lines.
    case containsLineEnd

    /// A human-readable description.
    public var description: String {
        switch self {
        case .tooLong(let limit): "a frame is longer than the \(limit) bytes that the connection's framing allows"
        case .truncated(let count): "the stream has ended within a frame, after \(count) of its bytes"
        case .containsLineEnd: "a line contains LF. Pass each line to sendFrame without its line end"
        }
    }
}

extension [UInt8] {
    /// The index of the first LF at or after `start`.
    func lineFeed(from start: Int) -> Int? {
        // SAFETY: a part of this array, which is used only in the closure.
        withUnsafeBytes { UnsafeRawBufferPointer(rebasing: $0[start...]).offset(of: UInt8(ascii: "\n")) }
            .map { start + $0 }
    }
}
