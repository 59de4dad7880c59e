import Conclave

/// The start of a message or of a reply's value. The encoded value follows it.
struct Letter: Hashable {
    enum Kind: UInt8 {
        /// A full mailbox applies its overflow rule.
        case message
        /// The request of an ask, whose reply is the first. It waits for room if the rule is `suspendSender`.
        case request
        /// A message that waits for room in a bounded mailbox. The receiver answers with `Record.room`.
        case patient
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
enum Record {
    case letter(Letter)
    /// Part of a letter of `totalBytes`. `sizeBytes` bytes follow.
    case piece(stream: UInt64, totalBytes: Int, sizeBytes: Int)
    /// A letter of more than `WireLimit.inlineBytes` was delivered.
    case receipt(stream: UInt64)
    /// A patient message no longer waits.
    case room(export: UInt64)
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

    /// A `cancel` with this number says that its sender reads an `EncodedError`. Release 0.2.0 ignores it, because no
    /// reply has the number. It is the first record of an association, so it precedes each ask and watch.
    static let takesEncodedErrors = UInt64.max

    fileprivate enum Tag: UInt8 {
        case letter, piece, receipt, room, thrown, dropped, cancel, watch, down, stop, link, unlink, exit
    }

    /// Whether it may exceed a piece. A letter's head has less than 64 bytes, and at most ten more for each reply.
    var isLarge: Bool {
        guard case .letter(let letter) = self else { return false }
        return letter.sizeBytes + 64 + 10 * letter.replyTimes.count > WireLimit.pieceBytes
    }

    /// Errors inside the record must come from `Session.pack`, so that no user code runs here.
    func write(to bytes: inout [UInt8]) {
        func start(_ tag: Tag, _ number: UInt64) {
            bytes.append(tag.rawValue)
            bytes.append(varint: number)
        }
        switch self {
        case .letter(let letter):
            start(.letter, letter.target)
            bytes.append(letter.kind.rawValue)
            bytes.append(varint: UInt64(letter.sizeBytes))
            bytes.append(varint: UInt64(letter.replyTimes.count))
            if !letter.replyTimes.isEmpty { bytes.append(varint: letter.firstReply) }
            for time in letter.replyTimes { bytes.append(varint: time) }
        case .piece(let stream, let total, let size):
            start(.piece, stream)
            bytes.append(varint: UInt64(total))
            bytes.append(varint: UInt64(size))
        case .receipt(let stream): start(.receipt, stream)
        case .room(let export): start(.room, export)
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
        }
    }
}

extension RecordReader {
    /// Leaves the bytes of a letter or a piece to the caller.
    mutating func record(messageLimitBytes limit: Int) throws(AssociationEnd) -> Record {
        let tag: Record.Tag = try choice()
        let number = try varint()
        switch tag {
        case .letter:
            var letter = Letter(kind: try choice(), target: number, sizeBytes: try size(atMost: limit))
            let count = try size(atMost: min(remaining, WireLimit.repliesInMessage))
            if count > 0 { letter.firstReply = UInt64(try size(atMost: .max)) }
            for _ in 0..<count { letter.replyTimes.append(try varint()) }
            return .letter(letter)
        case .piece:
            let total = try size(atMost: limit + WireLimit.letterHeadBytes)
            return .piece(stream: number, totalBytes: total, sizeBytes: try size(atMost: WireLimit.pieceBytes))
        case .receipt: return .receipt(stream: number)
        case .room: return .room(export: number)
        case .thrown: return .thrown(reply: number, try travelingError())
        case .dropped: return .dropped(reply: number, try askError())
        case .cancel: return .cancel(reply: number)
        case .watch: return .watch(export: number)
        case .down: return .down(export: number, try exitReason())
        case .stop: return .stop(export: number, try choice())
        case .link: return .link(number, from: try RemoteAddress(from: &self), export: try varint())
        case .unlink: return .unlink(number)
        case .exit: return .exit(link: number, try exitReason())
        }
    }
}
