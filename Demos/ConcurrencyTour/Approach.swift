// An approach to concurrency: what it is, and how it does the three jobs.

/// One approach. Each has one file in `Approaches`, which is also shown on the HTML page.
struct Approach: Sendable {
    /// The name on the command line, such as `green-threads`.
    var name: String
    /// One of `Outline.headings`, such as "Lightweight tasks".
    var heading: String
    /// What it is, when to use it and what it costs. `--list` shows only the first sentence.
    var about: String
    /// Job (a). `nil` if the approach does not fit the job.
    var sum: (@Sendable (Sum) async throws -> Int)?
    /// Job (b). Returns the balance of each account at the end.
    var transfer: (@Sendable (Transfers) async throws -> [Int])?
    /// Job (c). Returns the last answer of each conversation.
    var converse: (@Sendable (Conversations) async throws -> [Int])?
    /// The file with its code: `#filePath`.
    var file: String

    /// All approaches, in the order of the tour.
    static let all: [Approach] = [
        .mutexes,
        .semaphores,
        .conditionVariables,
        .bakery,
        .processes,
        .threads,
        .greenThreads,
        .transactions,
        .atoms,
        .actors,
        .agents,
        .callbacks,
        .promises,
        .asyncAwait,
        .channels,
    ]
}

extension Approach {
    /// Does a job and checks its result.
    ///
    /// - Returns: how long the job took without the check, or nil if the approach does not fit it.
    /// - Throws: `WrongResult`, or the job's own error.
    func run(_ job: Job, of jobs: Jobs) async throws -> Duration? {
        let start = ContinuousClock.now
        let end: ContinuousClock.Instant
        let isCorrect: Bool
        switch job {
        case .sum:
            guard let total = try await sum?(jobs.sum) else { return nil }
            end = .now
            isCorrect = jobs.sum.isCorrect(total)
        case .transfers:
            guard let balances = try await transfer?(jobs.transfers) else { return nil }
            end = .now
            isCorrect = jobs.transfers.areCorrect(balances)
        case .conversations:
            guard let answers = try await converse?(jobs.conversations) else { return nil }
            end = .now
            isCorrect = jobs.conversations.areCorrect(answers)
        }
        guard isCorrect else { throw WrongResult(description: "\(name): the result of the job \"\(job)\" is wrong") }
        return end - start
    }
}
