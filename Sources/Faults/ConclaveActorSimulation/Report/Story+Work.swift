// The turns of durable actors and the attempts of jobs in a story.

import ConclaveText

/// One run of a durable actor's handler, as text.
package struct TracedTurn {
    let actor: String
    let keys: [String]
    let input: String
    let message: String
    let result: String
    let isOfTimer: Bool

    /// - Parameters:
    ///   - actor: the kind and the key, as in `order/17`.
    ///   - keys: the actor's own key, and then those to which it sends.
    ///   - input: the same if the turn runs again.
    ///   - message: what the actor gets.
    ///   - result: the change of state and the other effects. Empty for a turn without any.
    ///   - isOfTimer: whether a timer has sent the message.
    package init(actor: String, keys: [String], input: String, message: String, result: String, isOfTimer: Bool) {
        self.actor = actor
        self.keys = keys
        self.input = input
        self.message = message
        self.result = result
        self.isOfTimer = isOfTimer
    }
}

/// What a story remembers of its turns and jobs. It grows with the steps that the story describes.
struct StoryWork: Sendable {
    /// The name and the starter of each job, by its key.
    private var jobs: [String: (name: String, starter: String?)] = [:]
    private var jobCounts: [String: Int] = [:]
    /// By input, and then by machine: the number of the latest turn.
    private var turns: [String: [String: Int]] = [:]
    private var turnCount = 0
    var attempts = RepeatedAttempts()
    /// The open calls of each machine.
    var calls: [String: OpenCalls] = [:]
    fileprivate var unconfirmed: Set<Int> = []
    /// For the participant that runs an attempt: the key of the job's starter.
    fileprivate var starters: [Int: String] = [:]

    /// Numbers the jobs of each kind, because their keys are long.
    mutating func job(_ kind: String, key: String, starter: String?) -> (name: String, starter: String?) {
        if let known = jobs[key] { return known }
        jobCounts[kind, default: 0] += 1
        let job = (name: "\(kind)#\(jobCounts[kind] ?? 0)", starter: starter)
        jobs[key] = job
        return job
    }

    mutating func confirm(_ input: String, on machine: String) {
        if let number = turns[input]?[machine] { unconfirmed.remove(number) }
    }

    fileprivate mutating func begin(_ input: String, on machine: String) -> (number: Int, isRepeated: Bool) {
        let isRepeated = turns[input] != nil
        turnCount += 1
        turns[input, default: [:]][machine] = turnCount
        unconfirmed.insert(turnCount)
        return (turnCount, isRepeated)
    }
}

extension Story {
    /// Without a fault, a commit takes less than this.
    private static let commitTime = Duration.milliseconds(100)
    private static let nameLimitBytes = 60

    mutating func add(_ turn: TracedTurn, on machine: String, at time: Duration) {
        let (number, isRepeated) = work.begin(turn.input, on: machine)
        let text = "gets \(turn.message)" + (isRepeated ? " again" : "") + (turn.result.isEmpty ? "" : ": ")
        let name = turn.actor.printable(limitBytes: Self.nameLimitBytes)
        var line = Line(time: time, kind: .work(of: name), text: text + turn.result)
        line.keys = turn.keys
        line.machine = machine
        line.turn = number
        line.isRoutine = turn.isOfTimer
        add(line)
    }

    /// - Parameter isShown: if it is false, the line appears only if a later attempt repeats this one.
    mutating func add(
        _ line: Line,
        of attempt: TracedAttempt,
        _ step: TracedAttempt.Step,
        by worker: Int,
        isShown: Bool
    ) {
        let (name, starter) = work.job(attempt.kind, key: attempt.key, starter: attempt.starter)
        var line = line
        line.kind = .work(of: name.printable(limitBytes: Self.nameLimitBytes))
        line.keys = starter.map { [$0] } ?? []
        work.starters[worker] = starter
        work.attempts.record(step, of: attempt, line.shortened)
        if isShown { add(line) }
    }

    /// A condition of `always` has become false in a step of the cluster: in an attempt, or with a commit.
    mutating func blameWork(of participant: Int, at time: Duration) {
        let turn = lines.last { $0.turn != nil }.flatMap { time - $0.time < Self.commitTime ? $0 : nil }
        failedKey = work.starters[participant] ?? turn?.keys.first
    }

    /// The lines, with a remark on each turn of whose commit its server has not learned in time.
    var remarkedLines: [Line] {
        lines.map { line in
            guard let turn = line.turn, work.unconfirmed.contains(turn), endTime - line.time >= Self.commitTime
            else { return line }
            var line = line
            line.text += " (commit unconfirmed)"
            return line
        }
    }

    /// Leaves out the calls, turns and attempts that have nothing to do with `failedKey`.
    func focused(_ lines: [Line]) -> [Line] {
        guard let failedKey else { return lines }
        let kept = lines.filter { $0.keys.isEmpty || $0.keys.contains(failedKey) }
        guard kept.count < lines.count else { return lines }
        return [Line(time: .zero, kind: .gap, text: "the messages and jobs of other keys are left out")] + kept
    }
}
