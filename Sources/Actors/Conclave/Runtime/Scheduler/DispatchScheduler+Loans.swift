// The watchdog for handlers that run on an asking task's thread.

internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

/// An actor that runs on the thread of a task.
struct Loan {
    let actor: ActorCell
    /// The address of the thread's state.
    let thread: UInt
    /// Nanoseconds on the monotonic clock.
    let start: UInt64
}

/// Decides which loans to report, each once.
struct LoanDetector {
    /// Start times of open loans that were already reported, by thread.
    private var reported: [UInt: UInt64] = [:]

    /// - Parameters:
    ///   - open: start times of the current loans, by thread.
    ///   - limit: how long a loan may take, in nanoseconds.
    /// - Returns: the threads whose loans to report, and the nanoseconds until the next check, if one is needed.
    mutating func check(_ open: [UInt: UInt64], limit: UInt64, now: UInt64) -> (long: Set<UInt>, next: UInt64?) {
        let long = open.filter { now &- $0.value >= limit }
        let new = long.filter { reported[$0.key] != $0.value }
        reported = long
        let oldest = open.filter { long[$0.key] == nil }.values.min()
        return (Set(new.keys), oldest.map { limit - (now &- $0) })
    }
}

extension DispatchScheduler {
    struct LoanWatch: ~Copyable {
        /// Whether a check is scheduled. Checks run only while tasks lend threads, so that an idle system uses no CPU.
        fileprivate let isOn = Atomic<Bool>(false)
        fileprivate let detector = Guarded(LoanDetector())
    }

    /// Nanoseconds after which a loan is reported, as for a worker. Nil if the watchdog is off.
    private var loanLimit: UInt64? { watchPeriod.map { UInt64($0) * (StallDetector.checksPerTimeout - 1) } }

    /// Called on a task's thread after it has recorded the loan.
    package func watchLoan() {
        // Either we see that no check is scheduled, or the last check sees our loan.
        Fence.light()
        if !loans.isOn.load(ordering: .relaxed), let loanLimit { scheduleLoanCheck(after: loanLimit) }
    }

    private func scheduleLoanCheck(after wait: UInt64) {
        if loans.isOn.exchange(true, ordering: .relaxed) { return }
        Self.watchQueue.asyncAfter(deadline: .now() + .nanoseconds(Int(clamping: wait))) { [weak self] in
            guard let self else { return }
            lock.withLock { visitors += 1 }
            reportLoans()
            visitorLeft()
        }
    }

    private func reportLoans() {
        guard let loanLimit else { return }
        loans.isOn.store(false, ordering: .relaxed)
        Fence.heavy()
        let open = ThreadState.loans(of: UInt(bitPattern: ObjectIdentifier(self)))
        let starts = Dictionary(uniqueKeysWithValues: open.map { ($0.thread, $0.start) })
        let (long, next) = loans.detector.withLock { $0.check(starts, limit: loanLimit, now: MonotonicClock.now) }
        if let next { scheduleLoanCheck(after: next) }
        let onBlocked = lock.withLock { watch.onBlocked }
        for loan in open where long.contains(loan.thread) {
            onBlocked(BlockedWorker(running: loan.actor, isReplaced: false))
        }
    }
}
