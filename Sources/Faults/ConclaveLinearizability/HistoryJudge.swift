package import ConclaveText

/// Reads a history line by line and checks it. The first line decides the format.
///
/// Conclave's format is a sequence of sections, each a `HistoryFile` with its own model and its own keys. Sections are
/// checked while the file is read, and only hard keys wait for its end. `JepsenHistory` describes the other formats.
package struct HistoryJudge {
    private var judgement = Judgement()
    private var lineNumber = 0
    private var section: (any HistorySection)?
    private var jepsen: JepsenHistory?
    /// The keys of earlier sections.
    private var closedKeys: Set<[UInt8]> = []
    private var notes = HistoryNotes()
    private var queue: KeyQueue

    /// - Parameter progress: called often during long checks, from any thread.
    package init(progress: @escaping @Sendable (CheckProgress) -> Void = { _ in }) {
        queue = KeyQueue(progress: progress)
    }

    /// The number of lines in a Jepsen log that are not operations.
    package var skippedLines: Int { jepsen?.skippedLines ?? 0 }

    /// What else was left out or assumed, one sentence each.
    package var remarks: [String] { notes.sentences }

    /// Takes the next line.
    package mutating func read(_ text: TextLine) throws(TextError) {
        lineNumber = text.number
        notes.checkEncoding(of: text)
        if section == nil, jepsen == nil, !text.isBlank { jepsen = JepsenHistory(firstLine: text) }
        if try jepsen?.read(text, &notes) != nil || text.isBlank { return }
        let line = try HistoryLine(text)
        if line.isHeader { try line.recordExtras(&notes) }
        guard section != nil, !line.isHeader else { return try beginSection(line) }
        if !closedKeys.isEmpty, case let key = try line.string(.key), closedKeys.contains(Array(key.utf8)) {
            throw line.error(
                "the key \(key.excerpt) is in an earlier section too; put all its operations under one header"
            )
        }
        try section?.append(line, &notes)
    }

    /// Call this once, after the last line.
    /// - Throws: if there was no operation, because the file is then probably not a history.
    package mutating func finish() throws(TextError) -> Judgement {
        try jepsen?.finish(lastLine: lineNumber, &notes)
        try notes.finish()
        section?.add(to: &judgement, &queue)
        if let jepsen { judgement.add(jepsen.history, with: LinearizabilityChecker(JepsenModel()), to: &queue) }
        judgement.record(queue.finish(), progress: queue.progress)
        guard judgement.keys > 0 else {
            throw TextError(line: max(lineNumber, 1), "the file ends without any operation")
        }
        return judgement
    }

    private mutating func beginSection(_ header: HistoryLine) throws(TextError) {
        section?.add(to: &judgement, &queue)
        judgement.record(queue.advance(), progress: queue.progress)
        closedKeys.formUnion((section?.keys ?? []).lazy.map { Array($0.utf8) })
        switch try header.modelName() {
        case RegisterModel.modelName: section = Section(model: RegisterModel())
        case CounterModel.modelName: section = Section(model: CounterModel())
        case ListModel.modelName: section = Section(model: ListModel())
        case let other: throw header.error("there is no model \(other.excerpt); use register, counter or list")
        }
    }
}

private protocol HistorySection {
    var keys: [String] { get }
    mutating func append(_ line: HistoryLine, _ notes: inout HistoryNotes) throws(TextError)
    func add(to judgement: inout Judgement, _ queue: inout KeyQueue)
}

private struct Section<Model: RecordableModel>: HistorySection {
    let model: Model
    var history = History<Model>()

    var keys: [String] { history.operations.map(\.key) }

    mutating func append(_ line: HistoryLine, _ notes: inout HistoryNotes) throws(TextError) {
        try HistoryFile.append(line, to: &history, &notes)
    }

    func add(to judgement: inout Judgement, _ queue: inout KeyQueue) {
        judgement.add(history, with: LinearizabilityChecker(model), to: &queue)
    }
}
