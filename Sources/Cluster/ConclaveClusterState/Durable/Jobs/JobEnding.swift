/// Why an attempt has ended. The raw value is stored.
@usableFromInline
package enum JobEnding: UInt8, CaseIterable, Sendable {
    case returned = 1
    case failed
    /// It has thrown or timed out, and its checkpoint differs from the one that it got.
    case failedAfterProgress
    /// It has thrown `JobRetry`.
    case askedToWait
    case timedOut
    /// It has timed out, and ignores its cancellation.
    case hung
    /// It was cancelled for another reason than its timeout.
    case interrupted
    /// Its process has lost its membership without a report.
    case lost

    /// What follows an attempt. The runner applies `counts` and `wait`, and the replicated table the rest.
    package struct Rule {
        package enum Wait { case none, backoff, shortestBackoff, named }
        enum Server { case any, another, same }
        /// A starter's retries take turns with its jobs that have not failed.
        enum Place { case kept, behindRetries }

        /// Toward `JobOptions.attempts`.
        package let counts: Bool
        package let wait: Wait
        let server: Server
        let place: Place
    }

    /// Nil if no attempt follows. "Rules of jobs" prints this table. A change needs a new `StoredVersion`.
    package var rule: Rule? {
        switch self {
        case .returned: nil
        case .failed, .timedOut, .hung: Rule(counts: true, wait: .backoff, server: .another, place: .behindRetries)
        case .failedAfterProgress: Rule(counts: true, wait: .shortestBackoff, server: .any, place: .behindRetries)
        case .askedToWait: Rule(counts: true, wait: .named, server: .any, place: .behindRetries)
        case .interrupted: Rule(counts: false, wait: .none, server: .any, place: .kept)
        case .lost: Rule(counts: false, wait: .none, server: .same, place: .kept)
        }
    }

    package var text: String {
        switch self {
        case .returned: "returned"
        case .failed: "failed"
        case .failedAfterProgress: "failed after progress"
        case .askedToWait: "asked to wait"
        case .timedOut: "timed out"
        case .hung: "hung"
        case .interrupted: "interrupted"
        case .lost: "lost"
        }
    }
}

/// What a job keeps of the endings of its attempts. Empty without `StoredVersion.recordsJobEndings`.
package struct JobHistory: RareFields {
    package var lastEnding: JobEnding?
    /// How many of the job's failures do not lengthen its backoff.
    package var excusedFailures: UInt64 = 0
    /// Orders the retries of a starter: the token of the last claim that has failed, or 0.
    var retryPlace: UInt64 = 0
    /// The longest time from one of its claims to the loss of that claim.
    var longestLostRun: Microseconds = 0
    /// The process of each attempt that ignores its cancellation. Invariant: at most `JobLimit.hungAttempts`.
    package var hungOn: [UInt64] = []

    /// A suspect that runs this long has outlived its crashes, and is cleared.
    ///
    /// It is twice the longest lost attempt, and at least a minute: 90 s after crashes at 10 s and 45 s into the work.
    package var probation: Microseconds { max(JobLimit.shortestProbation, 2 * longestLostRun) }

    /// - Parameter failures: the job's count before this ending.
    mutating func record(_ ending: JobEnding, of claim: JobClaim, failures: UInt64) {
        lastEnding = ending
        guard let rule = ending.rule else { return }
        if rule.place == .behindRetries { retryPlace = claim.token }
        if rule.wait == .shortestBackoff { excusedFailures = failures }
        if rule.wait == .named { excusedFailures += 1 }
    }
}
