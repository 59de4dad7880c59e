/// Reads a history line by line and checks it. The first line decides the format.
///
/// Conclave's format is a sequence of sections, each a `HistoryFile` with its own model and its own keys. Only one
/// section is in memory at a time. `JepsenHistory` describes the other formats.
package struct HistoryJudge {
    private var judgement = Judgement()
    private var lineNumber = 0
    private var section: (any HistorySection)?
    private var jepsen: JepsenHistory?
    /// The keys of earlier sections.
    private var closedKeys: Set<String> = []

    package init() {}

    /// The number of lines in a Jepsen log that are not operations.
    package var skippedLines: Int { jepsen?.skippedLines ?? 0 }

    /// Takes the next line, without its newline.
    package mutating func read(_ text: String) throws(HistoryFileError) {
        lineNumber += 1
        if text.allSatisfy(\.isWhitespace) { return }
        if section == nil, jepsen == nil, !text.lazy.filter({ !$0.isWhitespace }).starts(with: "{\"") {
            jepsen = JepsenHistory(firstLine: text)
        }
        if jepsen != nil {
            try jepsen?.read(text, number: lineNumber)
            return
        }
        let line = try HistoryLine(text[...], number: lineNumber)
        guard section != nil, !line.isHeader else { return try beginSection(line) }
        let key = try line.string("key")
        guard !closedKeys.contains(key) else {
            throw line.error("the key \(key) is in an earlier section too; put all its operations under one header")
        }
        try section?.append(line)
    }

    /// Call this once, after the last line.
    /// - Throws: if there was no operation, because the file is then probably not a history.
    package mutating func finish() throws(HistoryFileError) -> Judgement {
        section?.check(into: &judgement)
        try jepsen?.finish()
        if let jepsen { judgement.check(jepsen.history, with: LinearizabilityChecker(JepsenModel())) }
        guard judgement.keys > 0 else {
            throw HistoryFileError(line: max(lineNumber, 1), problem: "the file ends without any operation")
        }
        return judgement
    }

    private mutating func beginSection(_ header: HistoryLine) throws(HistoryFileError) {
        section?.check(into: &judgement)
        closedKeys.formUnion(section?.keys ?? [])
        switch try header.modelName() {
        case RegisterModel.modelName: section = Section(model: RegisterModel())
        case CounterModel.modelName: section = Section(model: CounterModel())
        case ListModel.modelName: section = Section(model: ListModel())
        case let other: throw header.error("there is no model \(other); use register, counter or list")
        }
    }
}

private protocol HistorySection {
    var keys: [String] { get }
    mutating func append(_ line: HistoryLine) throws(HistoryFileError)
    func check(into judgement: inout Judgement)
}

private struct Section<Model: RecordableModel>: HistorySection {
    let model: Model
    var history = History<Model>()

    var keys: [String] { history.operations.map(\.key) }

    mutating func append(_ line: HistoryLine) throws(HistoryFileError) { try HistoryFile.append(line, to: &history) }

    func check(into judgement: inout Judgement) { judgement.check(history, with: LinearizabilityChecker(model)) }
}
