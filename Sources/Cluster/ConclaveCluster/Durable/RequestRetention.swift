/// How long request ids are kept, and which calls that makes safe.
///
/// A call may be a retry of any request that was done up to `retention` before the call began. So it runs only while
/// none of those ids is forgotten. Ids stay a little longer than `retention`, so that a call may wait even on a busy
/// actor. Ids expire by the times in the log, so no pause of a process can hide an expiry.
struct RequestRetention: Sendable {
    var retention: Microseconds = 600_000_000
    /// See `ActorClusterOptions.requestIDLifetime`.
    var lifetime: Microseconds?

    /// How long an id is kept.
    var keptFor: Microseconds { retention + max(retention / 10, 7_000_000) }

    /// How long the last ids of an actor with state are kept. Nil for as long as memory allows.
    var lastKeptFor: Microseconds? { lifetime.map { min(max($0, keptFor), DurableLimit.time) } }
}

extension RequestRetention {
    /// Whether a request may repeat one whose id is forgotten.
    ///
    /// - Parameter forgottenThrough: the time of the latest such id, or 0.
    func isTooOld(_ request: Call.Request, forgottenThrough: Microseconds, at time: OwnerTime) -> Bool {
        // The table keeps `forgottenThrough` only for calls that can still commit.
        let isLate = age(of: request, at: time) >= keptFor
        guard isLate || forgottenThrough > 0 else { return false }
        return isLate
            || forgottenThrough + retention + DurableLimit.clockSkew >= agreedStart(of: request, at: time)
    }

    /// From this time on, the log refuses the request's turn: the id of a retry that began later may have expired.
    func commitDeadline(of request: Call.Request, at time: OwnerTime) -> Microseconds {
        min(agreedStart(of: request, at: time) + keptFor, DurableLimit.time)
    }

    /// When the ask began in log time, or earlier.
    private func agreedStart(of request: Call.Request, at time: OwnerTime) -> Microseconds {
        time.logTime.since(age(of: request, at: time))
    }

    /// At least the true age. A process's clock may be slow by up to a tenth.
    private func age(of request: Call.Request, at time: OwnerTime) -> Microseconds {
        let age = Nanoseconds(clamping: time.now.signed - request.askedAt).microseconds
        return age + age / 10
    }
}
