import ConclaveCluster

/// Short work, as the old build knows it.
struct OldCharge: DurableJob {
    static let kind = "charge"

    let customer: String
    /// Different for each job of any kind.
    let number: Int
    /// Whether the job was started with a currency, whether or not the build can read it.
    let hasCurrency: Bool

    /// Whether the service refuses this charge for good.
    static func isRefused(_ number: Int) -> Bool { number.isMultiple(of: 7) }

    func message(for outcome: JobOutcome<String>) -> Customer.Message { .ended(number, outcome) }
}

/// The new build adds an optional field.
struct NewCharge: DurableJob {
    static let kind = OldCharge.kind

    let customer: String
    let number: Int
    let hasCurrency: Bool
    let currency: String?

    func message(for outcome: JobOutcome<String>) -> Customer.Message { .ended(number, outcome) }
}

/// Long work, which saves a checkpoint after each step.
struct Import: DurableJob {
    static let kind = "import"
    static let stepTime = Duration.milliseconds(500)

    enum FailureMode: Codable, Equatable, Sendable {
        case none
        /// Some attempts fail or hang.
        case random
        /// The first attempt throws `JobRetry` after one step.
        case retry(after: Duration)
        /// Each attempt fails after one step, unless that is the last.
        case failsAfterProgress
        /// Each attempt ignores its cancellation for this time.
        case hangs(for: Duration)
        /// The first attempt waits, and returns without an error when it is cancelled.
        case endsQuietly
    }

    let number: Int
    /// Nil if only a cancellation ends the job.
    let steps: Int?
    var failure = FailureMode.none

    func message(for outcome: JobOutcome<String>) -> Customer.Message { .ended(number, outcome) }
}

/// Empty work with a rate.
struct Ping: DurableJob {
    static let kind = "ping"
    static let rate = JobRate(5, per: .seconds(1))

    let number: Int

    func message(for outcome: JobOutcome<String>) -> Customer.Message { .ended(number, outcome) }
}

/// A kind in the short form, which only one server runs.
enum Report {
    static let kind = JobKind("report", input: Int.self, outcome: Customer.Message.reported)
}
