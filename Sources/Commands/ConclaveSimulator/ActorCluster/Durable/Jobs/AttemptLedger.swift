/// All attempts of a run, and the rules that hold for them under any fault. A pure value.
struct AttemptLedger {
    /// What an import saves.
    struct Checkpoint: Codable, Equatable {
        /// The place in `attempts` of the attempt that has saved it.
        let attempt: Int
        let step: Int
    }

    struct Attempt {
        let key: String
        let kind: String
        /// The number that the workload has given the job.
        let job: Int
        /// `JobAttempt.number`.
        let number: Int
        let process: SimulatedProcess
        let begunAt: Duration
        /// What it has got from earlier attempts.
        var checkpoint: Checkpoint?
        var saves: [(step: Int, time: Duration)] = []
        var isCancelled = false
        var endedAt: Duration?
        /// Whether it has done all its work.
        var hasValue = false

        var firstStep: Int { checkpoint?.step ?? 0 }
    }

    /// What the options of a kind promise.
    struct Rules {
        let limit: Int
        let mayOverlap: Bool
    }

    /// In the order in which they have begun.
    private(set) var attempts: [Attempt] = []
    /// Places in `attempts`.
    private var running: [Int] = []
    private var byKey: [String: [Int]] = [:]

    func attempts(of key: String) -> [Attempt] { (byKey[key] ?? []).map { attempts[$0] } }

    /// Returns the attempt's place in `attempts`.
    ///
    /// - Parameter isAwake: false for a process that has ended, or is paused and so cannot cancel its work.
    mutating func begin(_ attempt: Attempt, _ rules: Rules, isAwake: (SimulatedProcess) -> Bool) throws(Violation)
        -> Int
    {
        let others = running.map { attempts[$0] }
        // The hung attempts of one job share a slot.
        let neighbours = others.filter { $0.process == attempt.process && $0.kind == attempt.kind }
        guard Set(neighbours.map(\.key)).count < rules.limit else {
            let finding = "\(attempt.process) runs more than \(rules.limit) jobs of the kind \(attempt.kind)"
            throw Violation(checker: "slots", finding: finding)
        }
        if !rules.mayOverlap, isAwake(attempt.process),
            let other = others.first(where: { $0.key == attempt.key && !$0.isCancelled && isAwake($0.process) })
        {
            let finding = "\(attempt.key) begins on \(attempt.process), and still runs on \(other.process)"
            throw Violation(checker: "no overlap", finding: finding)
        }
        try checkCheckpoint(of: attempt)
        running.append(attempts.count)
        byKey[attempt.key, default: []].append(attempts.count)
        attempts.append(attempt)
        return attempts.count - 1
    }

    mutating func save(step: Int, of place: Int, at time: Duration) -> Checkpoint {
        attempts[place].saves.append((step, time))
        return Checkpoint(attempt: place, step: step)
    }

    mutating func recordCancellation(of place: Int) { attempts[place].isCancelled = true }

    mutating func end(_ place: Int, hasValue: Bool, at time: Duration) {
        attempts[place].endedAt = time
        attempts[place].hasValue = hasValue
        running.removeAll { $0 == place }
    }

    private func checkCheckpoint(of attempt: Attempt) throws(Violation) {
        func violation(_ finding: String) -> Violation {
            Violation(checker: "checkpoints", finding: "attempt \(attempt.number) of \(attempt.key) \(finding)")
        }
        if let checkpoint = attempt.checkpoint {
            guard byKey[attempt.key]?.contains(checkpoint.attempt) == true,
                attempts[checkpoint.attempt].saves.contains(where: { $0.step == checkpoint.step })
            else { throw violation("has got step \(checkpoint.step), which no attempt of that job has saved") }
        }
        // The numbers give the order of the claims. A paused process may begin its attempt after a later one.
        for other in attempts(of: attempt.key) where other.number < attempt.number {
            guard attempt.firstStep < other.firstStep else { continue }
            throw violation("begins at step \(attempt.firstStep), but an earlier one has got step \(other.firstStep)")
        }
    }
}
