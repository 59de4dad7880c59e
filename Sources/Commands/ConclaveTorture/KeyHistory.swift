import ConclaveAdmin
import ConclaveKeyValue
import ConclaveLinearizability
import ConclaveSeededRandom

/// What a client learned from a reply.
enum CallResult: Equatable {
    case read
    case written
    /// The server promised that the call had no effect.
    case refused
    case unknown
    /// The reply does not fit the call. The outcome counts as unknown.
    case unexpected
}

/// A `KeyHistory` of any model.
protocol RecordedKey: Sendable {
    var key: String { get }
    var isFull: Bool { get }
    var openCalls: Int { get }
    mutating func begin(client: Int, writes: Bool, at time: UInt64, _ random: inout SplitMix64) -> (
        number: Int, command: [String]
    )
    mutating func end(_ number: Int, reply: RESPReply?, at time: UInt64) -> CallResult
    func judge() -> JudgedKey
}

struct JudgedKey {
    var judgement: Judgement
    /// The key's section of the history file.
    var text: String
    /// Nil unless the history is linearizable.
    var expectation: (any FinalExpectation)?
}

/// The calls on one key.
///
/// The time to check a key grows exponentially with the number of writes that may be in progress at once. A write with
/// an unknown outcome stays in progress forever. So clients move to a new key before there are too many.
struct KeyHistory<Model: StoredModel>: RecordedKey {
    static var maximumCalls: Int { 140 }
    static var maximumUnsettledWrites: Int { 6 }

    let key: String
    private(set) var history = History<Model>()
    private(set) var openCalls = 0
    private let model: Model
    private var unsettledWrites = 0
    private var lastWrite: Model.Call?

    init(_ model: Model, number: Int) {
        self.model = model
        key = "\(Model.modelName)-\(number)"
    }

    var isFull: Bool { history.operations.count >= Self.maximumCalls || unsettledWrites >= Self.maximumUnsettledWrites }

    /// Generates a random call. The client must send it after `time`.
    mutating func begin(client: Int, writes: Bool, at time: UInt64, _ random: inout SplitMix64) -> (
        number: Int, command: [String]
    ) {
        let number = history.operations.count
        var call = Model.read
        if writes {
            call = Model.write(number: number, after: lastWrite, &random)
            lastWrite = call
            unsettledWrites += 1
        }
        openCalls += 1
        history.operations.append(
            RecordedOperation(client: client, key: key, call: call, invoked: time, outcome: .unknown)
        )
        return (number, Model.command(call, key: key))
    }

    /// `reply` is nil if the connection failed or timed out.
    mutating func end(_ number: Int, reply: RESPReply?, at time: UInt64) -> CallResult {
        openCalls -= 1
        let call = history.operations[number].call
        let isWrite = !model.isReadOnly(call)
        guard let reply else { return .unknown }
        if case .failure(let error) = reply {
            if error.leavesOutcomeUnknown { return .unknown }
            let refusals = ["NOLEADER", "OVERLOADED", "STOPPING", "MISCONF", "OOM"]
            guard refusals.contains(error.code) else { return .unexpected }
            history.operations[number].outcome = .failed(at: time)
            if isWrite { unsettledWrites -= 1 }
            return .refused
        }
        guard let answer = Model.answer(to: call, from: reply) else { return .unexpected }
        history.operations[number].outcome = .answered(answer, at: time)
        if isWrite { unsettledWrites -= 1 }
        return isWrite ? .written : .read
    }

    func judge() -> JudgedKey { JudgedKey(history, key: key, model) }
}

extension JudgedKey {
    init<Model: StoredModel>(_ history: History<Model>, key: String, _ model: Model) {
        var judgement = Judgement()
        let checker = LinearizabilityChecker(model, limits: .init(steps: 50_000_000, configurations: 500_000))
        // A key has no state in the result if all its calls were refused.
        var state = judgement.check(history, with: checker)[key] ?? model.initialState
        self.init(judgement: judgement, text: HistoryFile.text(of: history))
        guard judgement.violation == nil, judgement.undecidedKey == nil else { return }
        expectation = ExpectedValue(key: key, model: model, answer: Model.text(of: model.apply(Model.read, to: &state)))
    }
}
