// A question about concurrency, with the measurement that answers it.

/// One question. Each has one file in `Questions`.
struct Question: Sendable {
    /// The name on the command line, such as `call-stacks`.
    var name: String
    /// The question in one sentence, such as "How much memory does an idle thread use?"
    var text: String
    /// One of `Outline.headings`.
    var heading: String
    /// Measures on this machine. Throws if a check fails.
    var measure: @Sendable (Size) async throws -> Finding
    /// The file with its code: `#filePath`.
    var file: String

    /// All questions, in the order of the tour.
    static let all: [Question] = [
        .workQueue,
        .socketPerThread,
        .polling,
        .copyOnWrite,
        .callStacks,
        .scheduling,
        .codeAsMessage,
        .raft,
        .blockedPool,
        .asyncInfects,
    ]
}

/// What a measurement found.
struct Finding: Sendable {
    /// The columns' titles. The first column names the rows.
    var columns: [String]
    var rows: [Row]
    /// The answer in two or three sentences, with the measured numbers.
    var answer: String
    /// Lines to show unchanged below the table, such as a tree of actors.
    var listing: String?

    struct Row: Sendable {
        var name: String
        var values: [Value]
    }

    /// A measured value with its unit, such as 12.5 "kB". The HTML page draws the bars of a column with one scale.
    struct Value: Sendable {
        var amount: Double
        var unit: String
    }
}

/// A check that failed: the tour ends with exit code 1.
struct WrongResult: Error, CustomStringConvertible {
    var description: String
}
