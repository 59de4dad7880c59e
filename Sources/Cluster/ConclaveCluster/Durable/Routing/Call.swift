import Conclave
import ConclaveClusterState
import ConclaveRemote
import RaftCore

/// A caller's message, on its way from a router to the actor's owner.
///
/// A class, because it is passed on many times, and a copy would retain each field.
final class Call: Sendable {
    struct Request: Sendable {
        let id: ClusterName
        var digest = MessageDigest()
        /// When the ask began, on this process's clock. That may be before the clock's start.
        let askedAt: Int64
    }

    /// About 36 years in nanoseconds. A longer timeout counts as none.
    static let longestTime = Nanoseconds(count: DurableLimit.number)
    /// An estimate of the memory of a call, without its message.
    static let overheadBytes = 300
    /// The `weight` of an empty message, and of a small one.
    static let baseWeight = 4096
    static let usualWeight = 4200

    let actor: ActorKey
    let request: Request?
    let message: [UInt8]
    /// When the ask times out, on this process's clock. `.max` for a send. Another server gets only `dueAt`.
    let expiresAt: Nanoseconds
    /// No turn starts from this time on: see `StartRule`.
    let dueAt: Nanoseconds
    let origin: ServerProcess
    /// Counts the calls of the origin.
    let number: UInt64
    /// See `DurableInstrument.currentTrace`.
    let trace: String?

    init(
        for actor: ActorKey,
        request: Request?,
        message: [UInt8],
        expiresAt: Nanoseconds,
        timeout: Nanoseconds = 0,
        from origin: ServerProcess,
        number: UInt64,
        trace: String? = nil
    ) {
        self.actor = actor
        self.request = request
        self.message = message
        self.expiresAt = expiresAt
        let margin = Nanoseconds(count: StartRule.margin(of: timeout.count))
        dueAt = expiresAt == .max ? .max : expiresAt - min(expiresAt, margin)
        self.origin = origin
        self.number = number
        self.trace = trace
    }

    /// Limits both the number and the size of calls.
    var weight: Int { Self.baseWeight + message.count }

    /// An estimate of its memory.
    var sizeBytes: Int { Self.overheadBytes + message.count + (trace?.utf8.count ?? 0) }
}

/// A call with its shard's epoch, as the router knows it.
typealias RoutedCall = (call: Call, epoch: UInt64)

/// What the handler did with one `Reply`.
enum Answer: Equatable, Sendable {
    case value([UInt8])
    indirect case thrown(RemoteError)
    case none

    /// The answers of most writes, which share this memory.
    static let onlyDone = [value(Done.encoded)]
}

/// What became of a call. The owner sends it to the call's router.
enum CallOutcome: Equatable, Sendable {
    /// The turn is committed. The answers are in the order of the message's replies.
    case done([Answer])
    /// The handler threw, and nothing has changed.
    indirect case thrown(RemoteError)
    indirect case failed(ClusterError)
    /// The shard has moved. Neither this call nor a later one for that actor and epoch has any effect.
    case moved
}

extension Done {
    /// Most writes are answered with it.
    static let encoded = (try? encodeDurable(Done())) ?? []
}

extension CallOutcome {
    private static let storedOnlyDone = done(Answer.onlyDone).encoded

    /// The form in which a request id keeps it. Empty if it is too large for the table's version.
    func stored(in version: @autoclosure () -> StoredVersion) -> [UInt8] {
        if case .done(Answer.onlyDone) = self { return Self.storedOnlyDone }
        let bytes = encoded
        return bytes.count <= RequestLog.shortAnswerLimitBytes || version().keepsAllAnswers ? bytes : []
    }

    private var encoded: [UInt8] {
        var writer = FieldWriter()
        writer.put(self)
        return writer.bytes
    }

    init(stored: [UInt8]) {
        var from = FieldReader(stored[...])
        self = (try? from.outcome()) ?? .failed(.answerLost)
    }
}

extension ClusterError {
    fileprivate static let answerLost = ClusterError(
        .answerLost,
        "the request with this id was handled before, but its answer is not kept. That answer may have been a refusal. "
            + "Do not repeat the request, and read the state to learn its result"
    )
}

extension FieldWriter {
    mutating func put(_ outcome: CallOutcome) {
        switch outcome {
        case .done(let answers):
            put(byte: 1)
            put(count: answers.count)
            for answer in answers {
                switch answer {
                case .none: put(byte: 0)
                case .value(let bytes):
                    put(byte: 1)
                    put(blob: bytes)
                case .thrown(let error): put(error)
                }
            }
        case .thrown(let error): put(error)
        case .failed(let error): put(3, error.reason.description, error.description)
        case .moved: put(byte: 4)
        }
    }

    private mutating func put(_ error: RemoteError) {
        guard let original = error.original else { return put(2, error.typeName, error.text) }
        put(5, error.typeName, error.text)
        put(blob: original.name)
        put(blob: original.bytes)
    }

    private mutating func put(_ code: UInt8, _ name: String, _ text: String) {
        put(byte: code)
        put(blob: name.shortened)
        put(blob: text.shortened)
    }
}

extension FieldReader {
    mutating func outcome() throws(UnreadableClusterData) -> CallOutcome {
        switch try byte() {
        case 1:
            var answers: [Answer] = []
            for _ in 0..<(try count(atMost: DurableLimit.replies)) {
                switch try byte() {
                case 0: answers.append(.none)
                case 1: answers.append(.value(try blob()))
                case 2: answers.append(.thrown(try RemoteError(typeName: text(), text: text())))
                case 5: answers.append(.thrown(try declaredError()))
                default: throw UnreadableClusterData()
                }
            }
            return .done(answers)
        case 2: return .thrown(try RemoteError(typeName: text(), text: text()))
        case 3:
            let error = try ClusterError(ClusterError.Reason(description: text()), text())
            // An owner of the last release has another name for it.
            return .failed(error.reason.description == "alreadyDone" ? .answerLost : error)
        case 4: return .moved
        case 5: return .thrown(try declaredError())
        default: throw UnreadableClusterData()
        }
    }

    private mutating func declaredError() throws(UnreadableClusterData) -> RemoteError {
        var error = try RemoteError(typeName: text(), text: text())
        let name = try blob(atMost: EncodedError.nameLimitBytes)
        error.original = EncodedError(name: name, bytes: try blob(atMost: EncodedError.limitBytes))
        return error
    }

    private mutating func text() throws(UnreadableClusterData) -> String {
        String(decoding: try blob(atMost: DurableLimit.reasonBytes), as: UTF8.self)
    }
}
