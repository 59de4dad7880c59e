internal import ConclaveText

/// A client's invocation or completion. It is an EDN map or a line of a log:
///
///     {:process 3, :type :invoke, :f :write, :value 5}
///     INFO  jepsen.util - 3   :ok   :write   5
struct JepsenEvent {
    enum Kind: String {
        case invoke = ":invoke"
        case ok = ":ok"
        case fail = ":fail"
        case info = ":info"
    }

    enum Function: String {
        case read = ":read"
        case write = ":write"
        case cas = ":cas"
        case get = ":get"
        case put = ":put"
        case append = ":append"
    }

    let line: Int
    let client: Int
    let kind: Kind
    let function: Function
    var value: EDN?
    var key: EDN?
    /// The keys of the map that Jepsen does not define.
    var extras: [String] = []

    func error(_ problem: String) -> TextError { TextError(line: line, problem) }

    private init(line: Int, client: Int, type: String, function: String) throws(TextError) {
        guard let kind = Kind(rawValue: type.folded) else {
            throw TextError(line: line, ":type must be :invoke, :ok, :fail or :info, not \(type.excerpt)")
        }
        guard let known = Function(rawValue: function.folded) else {
            let others = ":read, :write, :cas, :get, :put or :append"
            throw TextError(line: line, "\(function.excerpt) is not supported; use \(others)")
        }
        (self.line, self.client, self.kind, self.function) = (line, client, kind, known)
    }

    /// Parses the next map. Returns nil for an event of the nemesis.
    static func next(in parser: inout EDNParser) throws(TextError) -> JepsenEvent? {
        let line = parser.line
        var process, type, function, value, key: EDN?
        var extras: [String] = []
        let isMap = try parser.entries { (name, entry) throws(TextError) in
            func store(in field: inout EDN?) throws(TextError) {
                guard field == nil else { throw TextError(line: line, "\(name.text) appears twice") }
                field = entry
            }
            switch name.text.folded {
            case ":process": try store(in: &process)
            case ":type": try store(in: &type)
            case ":f": try store(in: &function)
            case ":value": try store(in: &value)
            case ":key": try store(in: &key)
            case ":time", ":index", ":error", ":exception": break
            case _ where isJSON(name, entry):
                throw TextError(line: line, "JSON must have one object in each line, without an array around them")
            default: extras.append(name.text)
            }
        }
        guard isMap, let process = process?.text, let type, let function else {
            throw TextError(line: line, "a map with :process, :type and :f was expected")
        }
        guard let client = Int(process) else {
            if process.folded == ":nemesis" { return nil }
            throw TextError(line: line, ":process must be a number or :nemesis")
        }
        var event = try JepsenEvent(line: line, client: client, type: type.text, function: function.text)
        (event.value, event.key, event.extras) = (value, key, extras)
        return event
    }

    /// As EDN, `"a": 1` is a string and then a word that begins with a colon, but is no keyword.
    private static func isJSON(_ name: EDN, _ entry: EDN) -> Bool {
        guard case .string = name, case .atom(let word) = entry, word.utf8.first == UInt8(ascii: ":") else {
            return false
        }
        return word.utf8.dropFirst().allSatisfy(\.isDigit)
    }

    /// Parses a line of a log. Returns nil unless it has a number before a type, or before a misspelled type.
    static func logged(in line: TextLine) throws(TextError) -> JepsenEvent? {
        var input = ByteScanner(line.bytes, line: line.number)
        func word(_ input: inout ByteScanner) -> Range<Int> {
            input.skip { $0.isSpace }
            let start = input.position
            input.skip { !$0.isSpace }
            return start..<input.position
        }
        func text(_ word: Range<Int>) -> String { String(exactly: line.bytes[word]) }
        var previous = word(&input)
        while case let type = word(&input), !type.isEmpty {
            defer { previous = type }
            guard line.bytes[type.lowerBound] == UInt8(ascii: ":"), let client = Int(text(previous)) else { continue }
            var ahead = input
            guard Kind(rawValue: text(type).folded) != nil || Function(rawValue: text(word(&ahead)).folded) != nil
            else {
                continue
            }
            var parser = EDNParser(line.bytes[type.upperBound...], line: line.number)
            let function = try parser.value().text
            var event = try JepsenEvent(line: line.number, client: client, type: text(type), function: function)
            event.value = try parser.value()
            return event
        }
        return nil
    }
}
