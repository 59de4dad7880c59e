internal import ConclaveText

/// A client's invocation or completion. It is an EDN map or a line of a log:
///
///     {:process 3, :type :invoke, :f :write, :value 5}
///     INFO  jepsen.util - 3   :ok   :write   5
struct JepsenEvent {
    enum Kind: String, CaseIterable {
        case invoke = ":invoke"
        case ok = ":ok"
        case fail = ":fail"
        case info = ":info"
    }

    enum Function: String, CaseIterable {
        case read = ":read"
        case write = ":write"
        case cas = ":cas"
        case get = ":get"
        case put = ":put"
        case append = ":append"
    }

    private enum Field: String, CaseIterable {
        case process = ":process"
        case type = ":type"
        case function = ":f"
        case value = ":value"
        case key = ":key"
        case time = ":time"
        case index = ":index"
        case error = ":error"
    }

    private static let kinds = Keywords<Kind>()
    private static let functions = Keywords<Function>()
    private static let fields = Keywords<Field>()

    let line: Int
    let client: Int
    let kind: Kind
    let function: Function
    var value: EDN?
    var key: EDN?
    /// The keys of the map that Jepsen does not define.
    var extras: [String] = []
    /// Whether the line of a log has more text after the value.
    var hasTrailer = false

    func error(_ problem: String) -> TextError { TextError(line: line, problem) }

    private init(line: Int, client: Int, type: String, function: String) throws(TextError) {
        guard let kind = Self.kinds[type.utf8] else {
            throw TextError(line: line, ":type must be :invoke, :ok, :fail or :info, not \(type.excerpt)")
        }
        guard let known = Self.functions[function.utf8] else {
            let others = ":read, :write, :cas, :get, :put or :append"
            throw TextError(line: line, "\(function.excerpt) is not supported; use \(others)")
        }
        self.line = line
        self.client = client
        self.kind = kind
        self.function = known
    }

    /// Parses the next map. Returns nil for an event of the nemesis.
    static func next(in parser: inout EDNParser) throws(TextError) -> JepsenEvent? {
        let line = parser.line
        var process, type, function, value, key: EDN?
        var extras: [String] = []
        let isMap = try parser.beginMap()
        while isMap, try parser.hasEntry(since: line) {
            guard let field = parser.take(fields) else {
                let name = try parser.value(depth: 1)
                let entry = try parser.entry(since: line)
                guard !isJSON(name, entry) else {
                    throw TextError(line: line, "JSON must have one object in each line, without an array around them")
                }
                if name.text != ":exception" { extras.append(name.text) }
                continue
            }
            var entry: EDN? = try parser.entry(since: line)
            switch field {
            case .process: swap(&process, &entry)
            case .type: swap(&type, &entry)
            case .function: swap(&function, &entry)
            case .value: swap(&value, &entry)
            case .key: swap(&key, &entry)
            case .time, .index, .error: continue
            }
            guard entry == nil else { throw TextError(line: line, "\(field.rawValue) appears twice") }
        }
        guard let process = process?.text, let type, let function else {
            throw TextError(line: line, "a map with :process, :type and :f was expected")
        }
        guard let client = Int(process) else {
            if process.folded == ":nemesis" { return nil }
            throw TextError(line: line, ":process must be a number or :nemesis")
        }
        var event = try JepsenEvent(line: line, client: client, type: type.text, function: function.text)
        event.value = value
        event.key = key
        event.extras = extras
        return event
    }

    /// As EDN, `"a": 1` is a string and then a word that begins with a colon, but is no keyword.
    private static func isJSON(_ name: EDN, _ entry: EDN) -> Bool {
        guard case .string = name, case .atom(let word) = entry, word.utf8.first == UInt8(ascii: ":") else {
            return false
        }
        return word.utf8.dropFirst().allSatisfy(\.isDigit)
    }

    /// Parses a line of a log. Returns nil unless it has two of a process, a type and a function, in this order.
    static func logged(in line: TextLine) throws(TextError) -> JepsenEvent? {
        var input = ByteScanner(line.bytes, line: line.number)
        func word() -> Range<Int> {
            input.skip { $0.isSpace }
            let start = input.position
            input.skip { !$0.isSpace }
            return start..<input.position
        }
        var process = word()
        var type = word()
        var function = word()
        while !type.isEmpty {
            defer {
                process = type
                type = function
                function = word()
            }
            guard line.bytes[type.lowerBound] == UInt8(ascii: ":") else { continue }
            let hasKind = kinds[line.bytes[type]] != nil
            let hasFunction = functions[line.bytes[function]] != nil
            guard hasKind || hasFunction else { continue }
            let name = String(exactly: line.bytes[process])
            guard let client = Int(name) else {
                guard hasKind, hasFunction, name.folded != ":nemesis" else { continue }
                throw line.error("the process must be a number or :nemesis, not \(name.excerpt)")
            }
            var parser = EDNParser(line.bytes[type.upperBound...], line: line.number)
            let kind = String(exactly: line.bytes[type])
            let called = try parser.value().text
            var event = try JepsenEvent(line: line.number, client: client, type: kind, function: called)
            event.value = try parser.value()
            event.hasTrailer = parser.hasMore()
            return event
        }
        return nil
    }
}
