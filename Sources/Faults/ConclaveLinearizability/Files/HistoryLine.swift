internal import ConclaveText

/// A header or an operation in Conclave's format.
struct HistoryLine {
    enum Field: String, CaseIterable {
        case client, key, invoked, call, returned, answer, model
        case version = "conclave-history"
    }

    private static let fields = Keywords<Field>()

    private let line: Int
    private var client, key, invoked, call, returned, answer, model, version: JSONValue?
    /// The names of the other members.
    private var extras: [String] = []

    init(_ text: TextLine) throws(TextError) {
        line = text.number
        var parser = try JSONParser(text)
        var isFirst = true
        while try parser.nextMember(isFirst: isFirst) {
            isFirst = false
            var field = try parser.name(in: Self.fields)
            if field == nil { field = unusualField(named: try parser.name()) }
            let value = try parser.member()
            guard let field else { continue }
            guard self[field] == nil else { throw error("\(field.rawValue) appears twice") }
            self[field] = value
        }
        try parser.finish()
    }

    /// Finds a field whose name is long, or has spaces or escapes. Records any other name.
    private mutating func unusualField(named name: String) -> Field? {
        let plain = name.trimmed.folded
        let field = plain == Field.version.rawValue ? .version : Self.fields[plain.utf8]
        if field == nil { extras.append(name) }
        return field
    }

    var isHeader: Bool { version != nil }

    /// The model that a header names, in lowercase.
    func modelName() throws(TextError) -> String {
        guard isHeader else {
            throw error(#"the header is missing; begin with {"conclave-history":1,"model":"register"}"#)
        }
        let version: UInt64 = try number(.version)
        guard version == 1 else { throw error("version \(version) of the format is not supported") }
        return try string(.model).trimmed.folded
    }

    /// Records the fields of a header that have no meaning.
    func recordExtras(_ notes: inout HistoryNotes) throws(TextError) {
        guard call == nil else { throw error("a header and an operation share this line; give each its own") }
        try notes.add(extras, absent: nil, isComplete: false, line: line)
    }

    func operation<Model: RecordableModel>(_ notes: inout HistoryNotes) throws(TextError) -> RecordedOperation<Model> {
        let client: Int = try number(.client)
        let callText = try string(.call)
        guard let call = Model.call(from: callText) else {
            throw error("invalid call for the model \(Model.modelName): \(callText.excerpt)")
        }
        let invoked: UInt64 = try number(.invoked)
        var outcome = RecordedOperation<Model>.Outcome.unknown
        var absent: Field? = returned == nil ? .returned : nil
        if has(.returned) {
            let returned: UInt64 = try number(.returned)
            guard returned >= invoked else { throw error("returned before it was invoked") }
            outcome = has(.answer) ? .answered(try answer(of: Model.self), at: returned) : .failed(at: returned)
            if answer == nil { absent = .answer }
        } else if has(.answer) {
            throw returned == nil ? missing(.returned) : error("an answer without a time")
        }
        try notes.add(extras, absent: absent?.rawValue, isComplete: returned != nil && answer != nil, line: line)
        return RecordedOperation(client: client, key: try string(.key), call: call, invoked: invoked, outcome: outcome)
    }

    func error(_ problem: String) -> TextError { TextError(line: line, problem) }

    func string(_ field: Field) throws(TextError) -> String {
        switch self[field] {
        case nil, .null: throw missing(field)
        case .text(let text): return text
        case .whole(let number): return String(number)
        case .other: throw error("\(field.rawValue) is neither a string nor a number")
        }
    }

    private func answer<Model: RecordableModel>(of _: Model.Type) throws(TextError) -> Model.Answer {
        let text = try string(.answer)
        guard let answer = Model.answer(from: text) else {
            throw error("invalid answer for the model \(Model.modelName): \(text.excerpt)")
        }
        return answer
    }

    /// Also takes `"5"` and `5.0`, which some programs write for 5.
    private func number<Number: FixedWidthInteger>(_ field: Field) throws(TextError) -> Number {
        if case .whole(let whole) = self[field], let number = Number(exactly: whole) { return number }
        let text = try string(field).trimmed
        let digits = text.utf8.prefix { $0 != UInt8(ascii: ".") }
        let isWhole = text.utf8[digits.endIndex...].dropFirst().allSatisfy { $0 == UInt8(ascii: "0") }
        if isWhole, let number = Number(String(decoding: digits, as: UTF8.self)) { return number }
        let fault = !text.isEmpty && text.utf8.allSatisfy(\.isDigit) ? "is too large" : "is not a whole number"
        throw error("\(field.rawValue) \(fault): \(text.excerpt); use one from \(Number.min) to \(Number.max)")
    }

    private func has(_ field: Field) -> Bool {
        switch self[field] {
        case nil, .null: false
        default: true
        }
    }

    private func missing(_ field: Field) -> TextError {
        let hint = extras.isEmpty ? "" : "; the line has the unknown fields \(extras.joined(separator: ", ").excerpt)"
        return error("\(field.rawValue) is missing\(hint)")
    }

    private subscript(field: Field) -> JSONValue? {
        get {
            switch field {
            case .client: client
            case .key: key
            case .invoked: invoked
            case .call: call
            case .returned: returned
            case .answer: answer
            case .model: model
            case .version: version
            }
        }
        set {
            switch field {
            case .client: client = newValue
            case .key: key = newValue
            case .invoked: invoked = newValue
            case .call: call = newValue
            case .returned: returned = newValue
            case .answer: answer = newValue
            case .model: model = newValue
            case .version: version = newValue
            }
        }
    }
}
