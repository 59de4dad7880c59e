internal import ConclaveText

/// Reads and writes histories as text, with one JSON object in each line.
///
/// The first line names the format, its version and the model. Each further line is one operation:
///
///     {"conclave-history":1,"model":"register"}
///     {"client":3,"key":"x","invoked":120,"call":"write 5","returned":150,"answer":"done"}
///     {"client":4,"key":"x","invoked":130,"call":"read","returned":null,"answer":null}
///     {"client":5,"key":"x","invoked":131,"call":"delete","returned":140,"answer":null}
///
/// If `returned` is null, the outcome is unknown. If only `answer` is null, the call had no effect and never will.
/// Times have any unit. Empty lines are ignored.
public enum HistoryFile<Model: RecordableModel> {
    /// The maximum line length in bytes.
    public static var maximumLineBytes: Int { 1 << 20 }
    /// The maximum number of operations in a file.
    public static var maximumOperations: Int { 10_000_000 }

    /// Writes a history, with its operations in the order of their invocations.
    public static func text(of history: History<Model>) -> String {
        var text = "{\"conclave-history\":1,\"model\":\(Model.modelName.jsonQuoted)}\n"
        for operation in history.operations.sorted(by: { $0.invoked < $1.invoked }) {
            let (returned, answer): (String, String) =
                switch operation.outcome {
                case .answered(let answer, let time): ("\(time)", Model.text(of: answer).jsonQuoted)
                case .unknown: ("null", "null")
                case .failed(let time): ("\(time)", "null")
                }
            text += "{\"client\":\(operation.client),\"key\":\(operation.key.jsonQuoted)"
            text += ",\"invoked\":\(operation.invoked),\"call\":\(Model.text(of: operation.call).jsonQuoted)"
            text += ",\"returned\":\(returned),\"answer\":\(answer)}\n"
        }
        return text
    }

    /// Parses a history.
    ///
    /// - Throws: `HistoryFileError` at the first invalid line.
    public static func history(from text: String) throws(HistoryFileError) -> History<Model> {
        var history = History<Model>()
        var isHeaderRead = false
        var lineNumber = 0
        for line in text.split(separator: "\n", omittingEmptySubsequences: false) {
            lineNumber += 1
            guard line.utf8.count <= maximumLineBytes else {
                throw HistoryFileError(line: lineNumber, problem: "longer than \(maximumLineBytes) bytes")
            }
            if line.allSatisfy(\.isWhitespace) { continue }
            let fields = try HistoryLine(line, number: lineNumber)
            if isHeaderRead {
                try append(fields, to: &history)
            } else {
                try checkHeader(fields)
                isHeaderRead = true
            }
        }
        guard isHeaderRead else {
            throw HistoryFileError(line: max(lineNumber, 1), problem: "the first line is missing")
        }
        return history
    }

    static func append(_ line: HistoryLine, to history: inout History<Model>) throws(HistoryFileError) {
        guard history.operations.count < maximumOperations else {
            throw line.error("more than \(maximumOperations) operations")
        }
        history.operations.append(try operation(line))
    }

    private static func checkHeader(_ line: HistoryLine) throws(HistoryFileError) {
        let model = try line.modelName()
        guard model == Model.modelName else {
            throw line.error("the history has the model \(model), not \(Model.modelName)")
        }
    }

    private static func operation(_ line: HistoryLine) throws(HistoryFileError) -> RecordedOperation<Model> {
        guard let client = Int(exactly: try line.number("client")) else { throw line.error("client is too large") }
        let callText = try line.string("call")
        guard let call = Model.call(from: callText) else { throw line.error("invalid call: \(callText)") }
        let invoked = try line.number("invoked")
        let answerText = try line.optionalString("answer")
        var outcome = RecordedOperation<Model>.Outcome.unknown
        if let returned = try line.optionalNumber("returned") {
            guard returned >= invoked else { throw line.error("returned before it was invoked") }
            outcome = .failed(at: returned)
            if let answerText {
                guard let answer = Model.answer(from: answerText) else {
                    throw line.error("invalid answer: \(answerText)")
                }
                outcome = .answered(answer, at: returned)
            }
        } else if answerText != nil {
            throw line.error("an answer without a time")
        }
        return RecordedOperation(
            client: client,
            key: try line.string("key"),
            call: call,
            invoked: invoked,
            outcome: outcome
        )
    }
}

/// An error in a history file.
public struct HistoryFileError: Error, Equatable, CustomStringConvertible {
    /// The line, counted from 1.
    public var line: Int
    /// What is wrong with the line.
    public var problem: String

    /// The line and the problem.
    public var description: String { "line \(line): \(problem)" }
}

struct HistoryLine {
    private let fields: [String: FlatJSONValue]
    private let number: Int

    init(_ text: Substring, number: Int) throws(HistoryFileError) {
        self.number = number
        do throws(FlatJSON.SyntaxError) {
            fields = try FlatJSON.object(text)
        } catch {
            throw HistoryFileError(line: number, problem: "\(error.problem), at byte \(error.byte)")
        }
    }

    var isHeader: Bool { fields["conclave-history"] != nil }

    /// The model that a header names.
    func modelName() throws(HistoryFileError) -> String {
        let version = try number("conclave-history")
        guard version == 1 else { throw error("version \(version) of the format is not supported") }
        return try string("model")
    }

    func error(_ problem: String) -> HistoryFileError { HistoryFileError(line: number, problem: problem) }

    func number(_ name: String) throws(HistoryFileError) -> UInt64 {
        guard let value = try optionalNumber(name) else { throw error("\(name) is missing") }
        return value
    }

    func string(_ name: String) throws(HistoryFileError) -> String {
        guard let value = try optionalString(name) else { throw error("\(name) is missing") }
        return value
    }

    func optionalNumber(_ name: String) throws(HistoryFileError) -> UInt64? {
        switch fields[name] {
        case nil, .null: return nil
        case .number(let value): return value
        case .string: throw error("\(name) is not a number")
        }
    }

    func optionalString(_ name: String) throws(HistoryFileError) -> String? {
        switch fields[name] {
        case nil, .null: return nil
        case .string(let value): return value
        case .number: throw error("\(name) is not a string")
        }
    }
}
