import ConclaveClusterState

/// The steps of a graceful stop. A pure value.
///
///     draining → stoppingSingletons → leaving → passingLeadership → done
///
/// Each step ends after `LeaseTimes.operationTimeout`, except that singletons and named actors have their own timeouts.
/// If a server crashes at any step, its membership is suspended and evicted as usual.
struct GracefulStop {
    enum Step {
        /// `retire` is proposed. All routers pause, and report when their last message has left.
        case draining
        /// The instances receive their mail and stop. The lease is still renewed.
        case stoppingSingletons
        /// The lease is surrendered. When the named actors have ended, `leave` is proposed.
        case leaving
        case passingLeadership
        case done
    }

    /// What the server knows at the moment.
    struct Facts {
        var hasLease = true
        /// Nil if the replica has no membership of this process.
        var phase: MembershipEntry.Phase?
        var isDrained = false
        var runsSingletons = false
        var runsNamedActors = false
        /// Whether this server leads, and another voter could.
        var shouldPassLeadership = false
    }

    private(set) var step = Step.draining
    private let stepTimeout: Nanoseconds
    private var deadline: Nanoseconds
    /// `retire` was not committed in time, so `leave` would not be either.
    private var isCutOff = false

    init(times: LeaseTimes, at now: Nanoseconds) {
        stepTimeout = times.operationTimeout
        deadline = now + stepTimeout
    }

    /// Returns the next step if the current one is over.
    mutating func advance(_ facts: Facts, at now: Nanoseconds) -> Step? {
        let isLate = now >= deadline
        switch step {
        case .draining:
            let isRetiring = facts.phase == .retiring
            guard isLate || !facts.hasLease || isRetiring && (facts.isDrained || !facts.runsSingletons) else {
                return nil
            }
            isCutOff = !isRetiring
            step = .stoppingSingletons
        case .stoppingSingletons:
            guard !facts.runsSingletons else { return nil }
            step = .leaving
        case .leaving where facts.runsNamedActors:
            deadline = now + stepTimeout
            return nil
        case .leaving:
            guard isLate || isCutOff || facts.phase == nil else { return nil }
            step = facts.shouldPassLeadership ? .passingLeadership : .done
        case .passingLeadership:
            guard isLate || !facts.shouldPassLeadership else { return nil }
            step = .done
        case .done: return nil
        }
        deadline = now + stepTimeout
        return step
    }
}
