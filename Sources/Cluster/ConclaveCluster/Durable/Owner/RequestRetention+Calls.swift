import ConclaveClusterState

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

    /// An upper bound of the request's age. A process's clock may be slow by up to a tenth.
    private func age(of request: Call.Request, at time: OwnerTime) -> Microseconds {
        let age = Nanoseconds(clamping: time.now.signed - request.askedAt).microseconds
        return age + age / 10
    }
}
