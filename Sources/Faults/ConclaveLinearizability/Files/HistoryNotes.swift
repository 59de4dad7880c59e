internal import ConclaveText

/// What the readers of a history have left out or assumed.
///
/// A line may have unknown fields, and it may leave out a field that would be null. If it does both, one may be a
/// misspelling of the other. An unknown field is only harmless if some line has it and lacks nothing.
struct HistoryNotes {
    static let maximumUnknownFields = 1_000
    static let maximumNameBytes = 1_000

    private struct UnknownField {
        let name: String
        var isHarmless = false
        /// The first line that has this field and lacks another one.
        var doubt: (line: Int, absent: String)?
    }

    private var fields: [UnknownField] = []
    private var places: [[UInt8]: Int] = [:]
    /// The unknown fields of the last line that lacked nothing. Most lines repeat them.
    private var harmless: [String] = []
    private var remarks: [(text: String, firstLine: Int, count: Int)] = []

    /// Records the unknown fields of a line.
    /// - Parameters:
    ///   - extras: their names.
    ///   - absent: a field that the line leaves out, although its value matters.
    ///   - isComplete: whether the line leaves out no field at all.
    ///   - line: its number.
    mutating func add(_ extras: [String], absent: String?, isComplete: Bool, line: Int) throws(TextError) {
        if let absent { warn("\(absent) is missing, and is taken as null", line: line) }
        if extras.isEmpty || extras.elementsEqual(harmless, by: { $0.utf8.elementsEqual($1.utf8) }) { return }
        if isComplete { harmless = extras }
        for name in extras {
            let bytes = Array(name.utf8)
            let place = places[bytes] ?? fields.count
            guard place < Self.maximumUnknownFields, bytes.count <= Self.maximumNameBytes else {
                let limits = "\(Self.maximumUnknownFields) unknown fields, with names of \(Self.maximumNameBytes) bytes"
                throw TextError(line: line, "a file may have at most \(limits)")
            }
            if places.updateValue(place, forKey: bytes) == nil { fields.append(UnknownField(name: name)) }
            if isComplete { fields[place].isHarmless = true }
            fields[place].doubt = fields[place].doubt ?? absent.map { (line, $0) }
        }
    }

    /// `text` is one of a few fixed sentences.
    mutating func warn(_ text: String, line: Int) {
        guard let place = remarks.firstIndex(where: { $0.text == text }) else { return remarks.append((text, line, 1)) }
        remarks[place].count += 1
    }

    mutating func checkEncoding(of line: TextLine) {
        guard line.bytes.reduce(0, |) >= 0x80, String(validating: line.bytes, as: UTF8.self) == nil else { return }
        warn("the text is not UTF-8, and its bytes are compared as they are", line: line.number)
    }

    /// Call this after the last line. Throws if an unknown field may be a misspelling.
    func finish() throws(TextError) {
        for field in fields where !field.isHarmless {
            guard let (line, absent) = field.doubt else { continue }
            throw TextError(
                line: line,
                "\(absent) is missing, and the field \(field.name.excerpt) is unknown; rename it, or add \(absent)"
            )
        }
    }

    /// One sentence for each note.
    var sentences: [String] {
        let names = fields.prefix(20).map(\.name.excerpt).joined(separator: ", ") + (fields.count > 20 ? ", …" : "")
        return (fields.isEmpty ? [] : ["unknown fields are ignored: \(names)"])
            + remarks.map { "line \($0.firstLine)\($0.count > 1 ? " and \($0.count - 1) more" : ""): \($0.text)" }
    }
}
