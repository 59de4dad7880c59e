import ConclaveRemote
import RaftCore

/// One start of one server.
struct ServerProcess: Hashable, Sendable {
    let server: NodeID
    let process: UInt64
}

/// A caller's message, on its way from a router to the actor's owner.
///
/// A class, because it is passed on many times, and a copy would retain each field.
final class Letter: Sendable {
    let actor: ActorKey
    let requestID: ClusterName?
    let message: [UInt8]
    let origin: ServerProcess
    /// Counts the letters of the origin.
    let number: UInt64

    init(for actor: ActorKey, requestID: ClusterName?, message: [UInt8], from origin: ServerProcess, number: UInt64) {
        (self.actor, self.requestID, self.message) = (actor, requestID, message)
        (self.origin, self.number) = (origin, number)
    }

    /// Limits both the number and the size of letters.
    var weight: Int { 4096 + message.count }
}

/// A letter with its shard's epoch, as the router knows it.
typealias RoutedLetter = (letter: Letter, epoch: UInt64)

/// What the handler did with one `Reply`.
enum Answer: Equatable, Sendable {
    case value([UInt8])
    indirect case thrown(RemoteError)
    case none
}

/// The owner's response to a letter.
enum Verdict: Equatable, Sendable {
    /// The turn is committed. The answers are in the order of the message's replies.
    case done([Answer])
    /// The handler threw, and nothing has changed.
    indirect case thrown(RemoteError)
    indirect case failed(ClusterError)
    /// The shard has moved. Neither this letter nor a later one for that actor and epoch has any effect.
    case moved
}

/// What routers and owners send each other. The first byte is 1, and changes with the format.
enum Packet: Sendable {
    case letters([RoutedLetter])
    case verdicts([(number: UInt64, verdict: Verdict)])
    /// The sender stops, and asks the router to send it nothing more.
    case farewell
    /// The router has the verdicts on all letters that it sent to the server that stops.
    case settled

    static let service: UInt8 = 1
    /// A packet with one letter or verdict is at most this much larger than the message or the answers.
    static let overheadBytes = 4096
    /// Room for the letters or verdicts of a packet. It saves the first four reallocations.
    static let usualCount = 16
    private static let targetBytes = 32 << 10

    /// Splits the packet, so that only a single letter or verdict makes one larger than `targetBytes`.
    func encoded(from sender: ServerProcess, to process: UInt64) -> [[UInt8]] {
        func split<Part>(_ code: UInt8, _ parts: [Part], _ put: (Part, inout FieldWriter) -> Void) -> [[UInt8]] {
            var (packets, writer) = ([[UInt8]](), FieldWriter())
            writer.reserve(
                bytes: min(64 + parts.count * (code == 1 ? FieldWriter.usualRecordBytes : 16), Self.targetBytes)
            )
            writer.put(byte: 1)
            writer.put(byte: code)
            writer.put(sender.server.rawValue, sender.process, process)
            let headerBytes = writer.bytes.count
            for part in parts {
                let size = writer.bytes.count
                put(part, &writer)
                guard size > headerBytes, writer.bytes.count > Self.targetBytes else { continue }
                let full = exchange(&writer, with: FieldWriter()).bytes
                packets.append(Array(full[..<size]))
                writer.put(raw: Array(full[..<headerBytes] + full[size...]))
            }
            packets.append(writer.bytes)
            return packets
        }
        switch self {
        case .letters(let letters):
            return split(1, letters) { entry, writer in
                writer.put(entry.letter.actor)
                writer.put(optional: entry.letter.requestID)
                writer.put(blob: entry.letter.message)
                writer.put(short: entry.letter.number)
                writer.put(short: entry.epoch)
            }
        case .verdicts(let verdicts):
            return split(2, verdicts) { entry, writer in
                writer.put(short: entry.number)
                writer.put(entry.verdict)
            }
        case .farewell: return split(3, [Void]()) { _, _ in }
        case .settled: return split(4, [Void]()) { _, _ in }
        }
    }

    /// Returns nil if the packet is for an earlier start of this server.
    static func decode(_ bytes: [UInt8], for process: UInt64) throws(UnreadableClusterData) -> (Self, ServerProcess)? {
        var from = FieldReader(bytes[...])
        let (format, code) = try (from.byte(), from.byte())
        try from.require(format == 1)
        let sender = try ServerProcess(server: from.server(), process: from.number())
        guard try from.number() == process else { return nil }
        switch code {
        case 1:
            var letters: [RoutedLetter] = []
            letters.reserveCapacity(usualCount)
            while !from.isAtEnd {
                let (actor, id, message) = try (from.actor(), from.optionalName(), from.blob())
                let letter = Letter(for: actor, requestID: id, message: message, from: sender, number: try from.short())
                letters.append((letter, try from.short()))
            }
            return (.letters(letters), sender)
        case 2:
            var verdicts: [(number: UInt64, verdict: Verdict)] = []
            verdicts.reserveCapacity(usualCount)
            while !from.isAtEnd { verdicts.append(try (from.short(), from.verdict())) }
            return (.verdicts(verdicts), sender)
        case 3: return (.farewell, sender)
        case 4: return (.settled, sender)
        default: throw UnreadableClusterData()
        }
    }
}

extension Done {
    /// Most writes are answered with it.
    static let encoded = (try? encodeDurable(Done())) ?? []
}

extension Verdict {
    static let replyLimit = 256

    /// The form in which a request id keeps it. Empty if it is too large.
    var stored: [UInt8] {
        var writer = FieldWriter()
        writer.put(self)
        return writer.bytes.count <= RequestLog.answerLimitBytes ? writer.bytes : []
    }

    init(stored: [UInt8]) {
        var from = FieldReader(stored[...])
        let text = "the request with this id was done before, but its answer is not kept. Do not repeat it"
        self = (try? from.verdict()) ?? .failed(ClusterError(.alreadyDone, text))
    }
}

extension String {
    /// At most `DurableLimit.reasonBytes` of UTF-8.
    var shortened: [UInt8] { Array(utf8.prefix(DurableLimit.reasonBytes)) }
}

extension FieldWriter {
    fileprivate mutating func put(_ verdict: Verdict) {
        switch verdict {
        case .done(let answers):
            put(byte: 1)
            put(count: answers.count)
            for answer in answers {
                switch answer {
                case .none: put(byte: 0)
                case .value(let bytes):
                    put(byte: 1)
                    put(blob: bytes)
                case .thrown(let error): put(2, error.typeName, error.text)
                }
            }
        case .thrown(let error): put(2, error.typeName, error.text)
        case .failed(let error): put(3, error.reason.description, error.description)
        case .moved: put(byte: 4)
        }
    }

    private mutating func put(_ code: UInt8, _ name: String, _ text: String) {
        put(byte: code)
        put(blob: name.shortened)
        put(blob: text.shortened)
    }
}

extension FieldReader {
    fileprivate mutating func verdict() throws(UnreadableClusterData) -> Verdict {
        switch try byte() {
        case 1:
            var answers: [Answer] = []
            for _ in 0..<(try count(atMost: Verdict.replyLimit)) {
                switch try count(atMost: 2) {
                case 0: answers.append(.none)
                case 1: answers.append(.value(try blob()))
                default: answers.append(.thrown(try RemoteError(typeName: text(), text: text())))
                }
            }
            return .done(answers)
        case 2: return .thrown(try RemoteError(typeName: text(), text: text()))
        case 3: return .failed(try ClusterError(ClusterError.Reason(description: text()), text()))
        case 4: return .moved
        default: throw UnreadableClusterData()
        }
    }

    private mutating func text() throws(UnreadableClusterData) -> String {
        String(decoding: try blob(atMost: DurableLimit.reasonBytes), as: UTF8.self)
    }
}
