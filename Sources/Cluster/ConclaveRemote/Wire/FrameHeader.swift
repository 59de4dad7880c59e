/// One side of an association. A process takes a higher epoch whenever an association ends.
struct Endpoint: Hashable {
    var process: UInt64
    /// Never 0, except in `unknown`.
    var epoch: UInt64

    static let unknown = Endpoint(process: 0, epoch: 0)
}

/// The start of each frame. Records follow it, unless it is a hello.
///
/// Its fields are varints, after one byte each for the version and `isHello`.
struct FrameHeader: Hashable {
    /// Changes if an earlier release could get a frame, a record or a version of `WireFormat` that it cannot read.
    static let version: UInt8 = 1
    static let maximumSizeBytes = 72

    /// The sender has no association, and offers one.
    var isHello: Bool
    var sender: Endpoint
    var receiver: Endpoint
    /// Counts the association's frames in this direction, from 0.
    var sequence: UInt64 = 0
    /// The bytes of records that the sender has received in this association.
    var consumedBytes: UInt64 = 0
    /// The largest message that the sender accepts.
    var messageLimitBytes: Int

    func write(to bytes: inout [UInt8]) {
        bytes.append(Self.version)
        bytes.append(isHello ? 1 : 0)
        bytes.append(varint: sender.process)
        bytes.append(varint: sender.epoch)
        bytes.append(varint: receiver.process)
        bytes.append(varint: receiver.epoch)
        bytes.append(varint: sequence)
        bytes.append(varint: consumedBytes)
        bytes.append(varint: UInt64(messageLimitBytes))
    }
}

extension FrameHeader {
    init(from reader: inout RecordReader) throws(AssociationEnd) {
        let version = try reader.byte()
        guard version == Self.version else { throw .malformed("version \(version) is not supported") }
        isHello = try reader.size(atMost: 1) == 1
        sender = Endpoint(process: try reader.varint(), epoch: try reader.varint())
        receiver = Endpoint(process: try reader.varint(), epoch: try reader.varint())
        sequence = try reader.varint()
        consumedBytes = try reader.varint()
        messageLimitBytes = try reader.size(atMost: RemoteOptions.highestMessageLimitBytes)
    }
}

/// The sizes that both sides of an association rely on.
enum WireLimit {
    /// Larger messages travel in pieces of this size.
    static let pieceBytes = 64 << 10
    /// A frame has small records up to the first that exceeds `pieceBytes`, and one piece.
    static let frameBytes = 4 * pieceBytes
    /// A side sends no more records while this many bytes are not known to be consumed.
    static let windowBytes = 1 << 20
    /// Large messages that may be in transit at once.
    static let streams = 8
    /// A larger message is decoded beside the association's actor. Its sender's next message waits for a receipt.
    static let inlineBytes = 1 << 20
    static let repliesInMessage = 100_000
    /// Each reference may make a proxy, which takes far more memory than its address.
    static let referencesInMessage = 10_000
    /// The most that a message takes besides its payload: ten bytes for each reply.
    static let messageHeaderBytes = 1 << 20
    /// A reply of at most this size is never refused, because the refusal would save little.
    static let shortReplyBytes = 128
    /// Paths and the texts of errors are cut to this length.
    static let textBytes = 2 << 10
}
