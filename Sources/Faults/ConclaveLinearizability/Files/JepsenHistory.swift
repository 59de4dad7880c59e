internal import ConclaveText

/// Pairs the events of a Jepsen or Porcupine history into operations. An event's position serves as its timestamp.
struct JepsenHistory {
    /// An unfinished operation. `isPaired` means that its values have the form `[key value]`.
    private typealias Invocation = (index: Int, function: JepsenEvent.Function, isPaired: Bool)

    private(set) var history = History<JepsenModel>()
    private(set) var skippedLines = 0
    private let isLog: Bool
    private let firstLine: TextLine
    private var lines = EDNLines()
    private var openBrackets = 0
    private var time: UInt64 = 0
    private var open: [Int: Invocation] = [:]
    /// The first invocation's line, and whether it names a key. All others must agree.
    private var first: (line: Int, hasKey: Bool)?

    /// Nil if the line begins Conclave's own format.
    init?(firstLine: TextLine) {
        let start = Array(firstLine.bytes.lazy.filter { !$0.isSpace }.prefix(2))
        if start.elementsEqual("{\"".utf8) { return nil }
        isLog = !Self.beginsEDN(firstLine.text)
        self.firstLine = firstLine
    }

    /// A log may also begin with a bracket or a `#`, as in `[12:00:00] INFO` or `# first run`.
    private static func beginsEDN(_ line: String) -> Bool {
        let rest = line.utf8.drop { $0.isSpace || "[(".utf8.contains($0) }
        guard let first = rest.first, first != UInt8(ascii: "#") else { return rest.dropFirst().first?.isSpace != true }
        return "{;])".utf8.contains(first)
    }

    mutating func read(_ line: TextLine, _ notes: inout HistoryNotes) throws(TextError) {
        if !isLog {
            if let parser = try lines.append(line) { try readEvents(parser, &notes) }
        } else if let event = try JepsenEvent.logged(in: line) {
            try add(event, &notes)
        } else if !line.isBlank {
            skippedLines += 1
        }
    }

    /// Throws if the last event is incomplete, or if a log has no event.
    mutating func finish(lastLine: Int, _ notes: inout HistoryNotes) throws(TextError) {
        try readEvents(lines.takeRest(), &notes)
        if openBrackets > 0 { notes.warn("the list of events is not closed; is the file complete?", line: lastLine) }
        guard isLog, history.operations.isEmpty else { return }
        throw firstLine.error(
            "'\(firstLine.text.excerpt)' is neither a header nor an EDN event. As a log, the file ends without any "
                + "operation"
        )
    }

    private mutating func readEvents(_ parser: consuming EDNParser, _ notes: inout HistoryNotes) throws(TextError) {
        while try parser.skipBrackets(open: &openBrackets) {
            let line = parser.line
            if let event = try JepsenEvent.next(in: &parser) {
                try add(event, &notes)
            } else {
                notes.warn("events of the nemesis are ignored", line: line)
            }
        }
    }

    private mutating func add(_ event: JepsenEvent, _ notes: inout HistoryNotes) throws(TextError) {
        time += 1
        let isRead = event.function == .read || event.function == .get
        let lacksValue = event.value == nil && event.kind == (isRead ? .ok : .invoke)
        try notes.add(
            event.extras,
            absent: lacksValue ? ":value" : nil,
            isComplete: event.value != nil,
            line: event.line
        )
        if event.hasTrailer, event.kind == .invoke || event.kind == .ok {
            notes.warn("the text after the value is ignored", line: event.line)
        }
        if event.kind == .invoke { try invoke(event) } else { try complete(event) }
    }

    private mutating func invoke(_ event: JepsenEvent) throws(TextError) {
        let limit = HistoryFile<RegisterModel>.maximumOperations
        guard history.operations.count < limit else { throw event.error("more than \(limit) operations") }
        let value = event.value ?? .null
        // The value of :cas is a pair even without a key.
        let isPlainSwap = event.function == .cas && value.pair?.second.pair == nil
        let paired = event.key == nil && !isPlainSwap ? value.pair : nil
        let key = (event.key ?? paired?.first)?.text
        guard open.updateValue((history.operations.count, event.function, paired != nil), forKey: event.client) == nil
        else { throw event.error("process \(event.client) has not finished its last operation") }
        // Most histories have no :key, so its absence says nothing. Only the name can show a misspelling.
        if key == nil, let name = event.extras.first(where: Self.resemblesKey) {
            throw event.error(":key is missing, and the field \(name.excerpt) is unknown; rename it")
        }
        if let first, first.hasKey != (key != nil) {
            let (with, without) = first.hasKey ? (first.line, event.line) : (event.line, first.line)
            throw event.error("line \(with) has a :key or [key value], but line \(without) has none; give each a :key")
        }
        first = first ?? (event.line, key != nil)
        let call = try call(event, paired?.second ?? value)
        history.operations.append(
            RecordedOperation(
                client: event.client,
                key: key ?? "register",
                call: call,
                invoked: time,
                outcome: .unknown
            )
        )
    }

    private static func resemblesKey(_ name: String) -> Bool {
        name.folded.utf8.contains(UInt8(ascii: "k")) && name.folded.utf8.allSatisfy(":keys".utf8.contains)
    }

    private mutating func complete(_ event: JepsenEvent) throws(TextError) {
        guard let begun = open.removeValue(forKey: event.client), begun.function == event.function else {
            throw event.error("process \(event.client) has not invoked \(event.function.rawValue)")
        }
        if event.kind == .fail { history.operations[begun.index].outcome = .failed(at: time) }
        guard event.kind == .ok else { return }
        let value = event.value ?? .null
        guard let result = begun.isPaired ? value.pair?.second : value else {
            throw event.error("[key value] was expected")
        }
        if let key = (begun.isPaired ? value.pair?.first : event.key)?.content,
            !key.utf8.elementsEqual(history.operations[begun.index].key.utf8)
        {
            throw event.error("process \(event.client) has not invoked anything on the key \(key.excerpt)")
        }
        let answer: RegisterModel.Answer =
            switch event.function {
            case .read: .value(result.content)
            case .get: .value(result.content ?? "")
            case .cas: .swapped(true)
            case .write, .put, .append: .done
            }
        history.operations[begun.index].outcome = .answered(answer, at: time)
    }

    private func call(_ event: JepsenEvent, _ value: EDN) throws(TextError) -> JepsenModel.Call {
        switch event.function {
        case .read: return .register(.read)
        case .get: return .get
        case .write, .put: return .register(value.content.map { .write($0) } ?? .delete)
        case .append: return .append(value.content ?? "")
        case .cas:
            guard let pair = value.pair, let new = pair.second.content else {
                throw event.error(":cas needs [old new]")
            }
            return .register(.compareAndSet(expected: pair.first.content, new: new))
        }
    }
}

extension EDN {
    /// The value as a register holds it.
    fileprivate var content: String? { if case .null = self { nil } else { text } }
}
