/// Pairs the events of a Jepsen or Porcupine history into operations. Events are EDN maps or lines of a log:
///
///     {:process 3, :type :invoke, :f :write, :value 5}
///     INFO  jepsen.util - 3   :ok   :write   5
///
/// An event's position in the file serves as its timestamp.
struct JepsenHistory {
    private static let types: Set<Substring> = [":invoke", ":ok", ":fail", ":info"]

    private(set) var history = History<JepsenModel>()
    private(set) var skippedLines = 0
    private let isLog: Bool
    private var lines = EDNLines()
    private var line = 0
    private var time: UInt64 = 0
    /// Each process's unfinished operation. `isKeyed` means that its values have the form `[key value]`.
    private var open: [Int: (index: Int, function: EDN, isKeyed: Bool)] = [:]

    init(firstLine: String) { isLog = !"{[(#;".contains(firstLine.first { !$0.isWhitespace } ?? " ") }

    mutating func read(_ text: String, number: Int) throws(HistoryFileError) {
        line = number
        if isLog { return try readLog(text) }
        if let parser = try lines.append(text, number: number) { try readEvents(parser) }
    }

    /// Throws if the last event is incomplete.
    mutating func finish() throws(HistoryFileError) { try readEvents(lines.takeRest()) }

    private mutating func readEvents(_ parser: consuming EDNParser) throws(HistoryFileError) {
        while parser.skipBrackets() {
            let event = try parser.value()
            guard let process = event[":process"], let type = event[":type"], let function = event[":f"] else {
                throw error("a map with :process, :type and :f was expected")
            }
            if process == .atom(":nemesis") { continue }
            guard let client = Int(process.text) else { throw error(":process must be a number or :nemesis") }
            try add(client, type.text, function, event[":value"] ?? .null, key: event[":key"])
        }
    }

    private mutating func readLog(_ text: String) throws(HistoryFileError) {
        let words = text.split(whereSeparator: \.isWhitespace)
        guard let place = words.dropFirst().firstIndex(where: Self.types.contains), let client = Int(words[place - 1])
        else {
            skippedLines += 1
            return
        }
        var parser = EDNParser(text[words[place].endIndex...], line: line)
        try add(client, String(words[place]), try parser.value(), try parser.value(), key: nil)
    }

    private mutating func add(
        _ client: Int,
        _ type: String,
        _ function: EDN,
        _ value: EDN,
        key: EDN?
    ) throws(HistoryFileError) {
        guard Self.types.contains(type[...]) else { throw error(":type must be :invoke, :ok, :fail or :info") }
        time += 1
        if type == ":invoke" { return try invoke(client, function, value, key: key) }
        guard let begun = open.removeValue(forKey: client), begun.function == function else {
            throw error("process \(client) has not invoked \(function.text)")
        }
        if type == ":fail" { history.operations[begun.index].outcome = .failed(at: time) }
        guard type == ":ok" else { return }
        guard let result = begun.isKeyed ? value.pair?.second : value else { throw error("[key value] was expected") }
        let answer: RegisterModel.Answer =
            switch history.operations[begun.index].call {
            case .register(.read): .value(result.content)
            case .get: .value(result.content ?? "")
            case .register(.compareAndSet): .swapped(true)
            case .register(.write), .register(.delete), .append: .done
            }
        history.operations[begun.index].outcome = .answered(answer, at: time)
    }

    private mutating func invoke(_ client: Int, _ function: EDN, _ value: EDN, key: EDN?) throws(HistoryFileError) {
        guard open[client] == nil else { throw error("process \(client) has not finished its last operation") }
        let limit = HistoryFile<RegisterModel>.maximumOperations
        guard history.operations.count < limit else { throw error("more than \(limit) operations") }
        // The value of :cas is a pair even without a key.
        let isPlainSwap = function.text == ":cas" && value.pair?.second.pair == nil
        let keyed = key == nil && !isPlainSwap ? value.pair : nil
        open[client] = (history.operations.count, function, keyed != nil)
        let operation = RecordedOperation<JepsenModel>(
            client: client,
            key: (key ?? keyed?.first)?.text ?? "register",
            call: try call(function, keyed?.second ?? value),
            invoked: time,
            outcome: .unknown
        )
        history.operations.append(operation)
    }

    private func call(_ function: EDN, _ value: EDN) throws(HistoryFileError) -> JepsenModel.Call {
        switch function.text {
        case ":read": return .register(.read)
        case ":get": return .get
        case ":write", ":put": return .register(value.content.map { .write($0) } ?? .delete)
        case ":append": return .append(value.content ?? "")
        case ":cas":
            guard let pair = value.pair, let new = pair.second.content else { throw error(":cas needs [old new]") }
            return .register(.compareAndSet(expected: pair.first.content, new: new))
        case let other: throw error("\(other) is not supported; use :read, :write, :cas, :get, :put or :append")
        }
    }

    private func error(_ problem: String) -> HistoryFileError { HistoryFileError(line: line, problem: problem) }
}

extension EDN {
    /// The value as a register holds it.
    fileprivate var content: String? { self == .null ? nil : text }
}
