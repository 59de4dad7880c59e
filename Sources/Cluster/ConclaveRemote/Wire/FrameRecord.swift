import Conclave

/// The start of a message or of a reply's value. The encoded value follows it.
struct MessageHeader: Hashable {
    enum Kind: UInt8 {
        /// A full mailbox applies its overflow rule.
        case message
        /// The request of an ask, whose reply is the first. It waits for capacity if the rule is `suspendSender`.
        case request
        /// A message that waits for capacity in a bounded mailbox. It takes a credit, which `FrameRecord.credit`
        /// returns.
        case waitingSend
        /// The value of a reply.
        case value
    }

    var kind: Kind
    /// The number of an export, or of a reply.
    var target: UInt64
    /// The replies inside the value have consecutive numbers from this one. They are listed here so that a receiver
    /// that cannot read the value can fail their asks.
    var firstReply: UInt64 = 0
    /// For each of these replies, the nanoseconds until its ask times out.
    var replyTimes: [UInt64] = []
    var sizeBytes: Int
}

/// One item in a frame: a byte for its kind, then its fields.
enum FrameRecord {
    case message(MessageHeader)
    /// Part of a message of `totalBytes`. `sizeBytes` bytes follow.
    case piece(stream: UInt64, totalBytes: Int, sizeBytes: Int)
    /// A message of more than `WireLimit.inlineBytes` was delivered.
    case receipt(stream: UInt64)
    /// A waiting send no longer waits, so its credit returns.
    case credit(export: UInt64)
    /// The reply was called with an error.
    case thrown(reply: UInt64, TravelingError)
    /// The receiver's last copy of the reply was destroyed.
    case dropped(reply: UInt64, AskError)
    /// The asker no longer waits.
    case cancel(reply: UInt64)
    case watch(export: UInt64)
    case down(export: UInt64, ExitReason)
    case stop(export: UInt64, StopOrder)
    /// Link numbers are even if the record's sender has made the link, and odd otherwise.
    case link(UInt64, from: RemoteAddress, export: UInt64)
    case unlink(UInt64)
    case exit(link: UInt64, ExitReason)
    /// Returns the `Weight` of a mapped reference.
    case release(export: UInt64, weight: UInt64)

    fileprivate enum Tag: UInt8 {
        case message, piece, receipt, credit, thrown, dropped, cancel, watch, down, stop, link, unlink, exit, release
    }

    /// Whether it may exceed a piece. A message's header has less than 64 bytes, and at most ten more for each reply.
    var isLarge: Bool {
        guard case .message(let header) = self else { return false }
        return header.sizeBytes + 64 + 10 * header.replyTimes.count > WireLimit.pieceBytes
    }

    /// Errors inside the record must come from `Session.pack`, so that no user code runs here.
    func write(to bytes: inout [UInt8]) {
        func start(_ tag: Tag, _ number: UInt64) {
            bytes.append(tag.rawValue)
            bytes.append(varint: number)
        }
        switch self {
        case .message(let header):
            start(.message, header.target)
            bytes.append(header.kind.rawValue)
            bytes.append(varint: UInt64(header.sizeBytes))
            bytes.append(varint: UInt64(header.replyTimes.count))
            if !header.replyTimes.isEmpty { bytes.append(varint: header.firstReply) }
            for time in header.replyTimes { bytes.append(varint: time) }
        case .piece(let stream, let total, let size):
            start(.piece, stream)
            bytes.append(varint: UInt64(total))
            bytes.append(varint: UInt64(size))
        case .receipt(let stream): start(.receipt, stream)
        case .credit(let export): start(.credit, export)
        case .thrown(let reply, let error):
            start(.thrown, reply)
            bytes.append(error)
        case .dropped(let reply, let error):
            start(.dropped, reply)
            bytes.append(error)
        case .cancel(let reply): start(.cancel, reply)
        case .watch(let export): start(.watch, export)
        case .down(let export, let reason):
            start(.down, export)
            bytes.append(reason)
        case .stop(let export, let order):
            start(.stop, export)
            bytes.append(order.rawValue)
        case .link(let number, let address, let export):
            start(.link, number)
            address.write(to: &bytes)
            bytes.append(varint: export)
        case .unlink(let number): start(.unlink, number)
        case .exit(let number, let reason):
            start(.exit, number)
            bytes.append(reason)
        case .release(let export, let weight):
            start(.release, export)
            bytes.append(varint: weight)
        }
    }
}

extension RecordReader {
    /// Leaves the bytes of a message or a piece to the caller.
    mutating func record(messageLimitBytes limit: Int) throws(AssociationEnd) -> FrameRecord {
        let tag: FrameRecord.Tag = try choice()
        let number = try varint()
        switch tag {
        case .message:
            var header = MessageHeader(kind: try choice(), target: number, sizeBytes: try size(atMost: limit))
            let count = try size(atMost: min(remaining, WireLimit.repliesInMessage))
            if count > 0 { header.firstReply = UInt64(try size(atMost: .max)) }
            for _ in 0..<count { header.replyTimes.append(try varint()) }
            return .message(header)
        case .piece:
            let total = try size(atMost: limit + WireLimit.messageHeaderBytes)
            return .piece(stream: number, totalBytes: total, sizeBytes: try size(atMost: WireLimit.pieceBytes))
        case .receipt: return .receipt(stream: number)
        case .credit: return .credit(export: number)
        case .thrown: return .thrown(reply: number, try travelingError())
        case .dropped: return .dropped(reply: number, try askError())
        case .cancel: return .cancel(reply: number)
        case .watch: return .watch(export: number)
        case .down: return .down(export: number, try exitReason())
        case .stop: return .stop(export: number, try choice())
        case .link: return .link(number, from: try RemoteAddress(from: &self), export: try varint())
        case .unlink: return .unlink(number)
        case .exit: return .exit(link: number, try exitReason())
        case .release: return .release(export: number, weight: try varint())
        }
    }
}
