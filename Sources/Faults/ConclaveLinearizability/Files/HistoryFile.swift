package import ConclaveText

/// Reads and writes histories as text, with one JSON object in each line.
///
/// The first line names the format, its version and the model. Each further line is one operation:
///
/// ```json
/// {"conclave-history":1,"model":"register"}
/// {"client":3,"key":"x","invoked":120,"call":"write 5","returned":150,"answer":"done"}
/// {"client":4,"key":"x","invoked":130,"call":"read","returned":null,"answer":null}
/// {"client":5,"key":"x","invoked":131,"call":"delete","returned":140,"answer":null}
/// ```
///
/// If `returned` is null, the outcome is unknown. If only `answer` is null, the call had no effect and never will.
/// Times have any unit. Empty lines are ignored.
package enum HistoryFile<Model: RecordableModel> {
    /// The maximum line length in bytes.
    package static var maximumLineBytes: Int { TextLimits.history.lineBytes }
    /// The maximum number of operations in a file.
    package static var maximumOperations: Int { 10_000_000 }

    /// Writes a history, with its operations in the order of their invocations.
    package static func text(of history: History<Model>) -> String {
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
    /// Line ends, a byte order mark, spaces and the letter case of names do not matter. Unknown fields are ignored,
    /// unless one may be a misspelling of a field that is missing.
    ///
    /// - Throws: `HistoryFileError` with an invalid line.
    package static func history(from text: String) throws(HistoryFileError) -> History<Model> {
        do { return try parse(text) } catch { throw HistoryFileError(line: error.line, problem: error.problem) }
    }

    private static func parse(_ text: String) throws(TextError) -> History<Model> {
        var lines = TextLines(.history)
        lines.append(ArraySlice(text.utf8))
        lines.finish()
        var history = History<Model>()
        var notes = HistoryNotes()
        var isHeaderRead = false
        while let text = try lines.next() {
            if text.isBlank { continue }
            let line = try HistoryLine(text)
            if !isHeaderRead {
                let model = try line.modelName()
                guard model == Model.modelName.trimmed.folded else {
                    throw line.error("the history has the model \(model.excerpt), not \(Model.modelName)")
                }
                try line.recordExtras(&notes)
                isHeaderRead = true
            } else if line.isHeader {
                throw line.error("a second header; parse each section on its own")
            } else {
                try append(line, to: &history, &notes)
            }
        }
        guard isHeaderRead else { throw TextError(line: 1, "the first line is missing") }
        try notes.finish()
        return history
    }

    // The caller knows the model only at run time. Without these, each line would look up type metadata.
    @_specialize(where Model == RegisterModel)
    @_specialize(where Model == CounterModel)
    @_specialize(where Model == ListModel)
    static func append(_ line: HistoryLine, to history: inout History<Model>, _ notes: inout HistoryNotes)
        throws(TextError)
    {
        guard history.operations.count < maximumOperations else {
            throw line.error("more than \(maximumOperations) operations")
        }
        history.operations.append(try line.operation(&notes))
    }
}

extension TextLimits {
    /// The limits for a history file in any format.
    package static let history = TextLimits(lineBytes: 1 << 20, fileBytes: 8 << 30)
}

/// An error in a history file.
package struct HistoryFileError: Error, Equatable, CustomStringConvertible {
    /// The line, counted from 1.
    package var line: Int
    /// What is wrong with the line.
    package var problem: String

    /// The line and the problem.
    package var description: String { "line \(line): \(problem)" }
}
