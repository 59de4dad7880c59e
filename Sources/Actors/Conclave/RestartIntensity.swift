/// The limit for restarts (OTP's restart intensity): at most `maximum` within `period`.
///
/// `Context.supervise` has an example.
///
/// If it is exceeded, the parent ends with all its children, and its own supervisor decides. A `DynamicSupervisor`
/// whose children have their own budgets ends only the child.
public struct RestartIntensity: Hashable, Sendable {
    /// Which restarts are counted together.
    public enum Budget: Hashable, Sendable {
        /// All children share one budget, as in OTP.
        case shared
        /// Each child has its own budget, unless the parent restarts children in groups.
        case perChild
    }

    /// The maximum number of restarts within the period, or 0 to allow none.
    public var maximum: Int
    /// How long a restart counts.
    public var period: Duration
    /// Which restarts are counted together.
    public var budget: Budget

    /// At most `maximum` restarts within `period`.
    ///
    /// - Parameters:
    ///   - maximum: zero or more. With zero, the first restart exceeds the limit.
    ///   - period: above zero.
    ///   - budget: whether the children share the limit, or each has its own.
    public init(_ maximum: Int, per period: Duration, budget: Budget = .shared) {
        precondition(maximum >= 0, "the maximum of a restart intensity cannot be negative")
        precondition(period > .zero, "the period of a restart intensity must be above zero")
        self.maximum = maximum
        self.period = period
        self.budget = budget
    }

    /// Ten restarts of each child in five seconds.
    ///
    /// With OTP's default, `.otp`, two failures of unrelated children within five seconds end all children.
    public static let `default` = RestartIntensity(10, per: .seconds(5), budget: .perChild)

    /// OTP's default: one restart in five seconds, shared by all children.
    public static let otp = RestartIntensity(1, per: .seconds(5))
}

/// The times of recent restarts, oldest first. A plain value: the caller passes the time.
///
/// The rule is that of `add_restart` in OTP's supervisor.erl: drop the times older than the period, add the new one,
/// and compare the count with the maximum.
struct RestartHistory {
    fileprivate var instants: Ring<UInt64> = Ring()

    /// Records an attempt at `now` in nanoseconds. Returns how many more are allowed: negative if this one is not.
    mutating func restartsLeft(at now: UInt64, _ intensity: RestartIntensity) -> Int {
        dropExpired(at: now, intensity)
        instants.append(now)
        return intensity.maximum - instants.count
    }

    fileprivate mutating func dropExpired(at now: UInt64, _ intensity: RestartIntensity) {
        let period = intensity.period.nanoseconds
        while let first = instants.first, now - first > period { _ = instants.popFirst() }
    }
}

/// A parent's recent restarts, counted together or for each child.
struct RestartBudget {
    private var shared = RestartHistory()
    private(set) var histories: [ChildNumber: RestartHistory] = [:]
    /// When `histories` reaches this size, entries without a recent restart are removed. Their children may have ended.
    private var pruningCount = RestartBudget.leastPruningCount
    private static var leastPruningCount: Int { 64 }

    /// Records an attempt to restart `child`. Returns how many more are allowed, or a negative number if this one is
    /// not.
    mutating func restartsLeft(after child: ChildNumber, at now: UInt64, _ rules: SupervisionRules) -> Int {
        let intensity = rules.intensity
        guard rules.countsEachChild else { return shared.restartsLeft(at: now, intensity) }
        if histories.count >= pruningCount {
            for child in histories.keys { histories[child]?.dropExpired(at: now, intensity) }
            histories = histories.filter { $0.value.instants.count > 0 }
            pruningCount = max(Self.leastPruningCount, 2 * histories.count)
        }
        return histories[child, default: RestartHistory()].restartsLeft(at: now, intensity)
    }
}
