import ConclaveFaultSites

/// How long request ids are kept, and which calls that makes safe.
///
/// A call may be a retry of any request that was done up to `retention` before the call began. So it runs only while
/// none of those ids is forgotten. Ids stay a little longer than `retention`, so that a call may wait even on a busy
/// actor. Ids expire by the times in the log, so no pause of a process can hide an expiry.
struct RequestRetention: Sendable {
    var retention: Microseconds = 600_000_000

    /// How long an id is kept.
    var keptFor: Microseconds { retention + max(retention / 10, 7_000_000) }
}

extension ClusterParts {
    /// Whether a request may repeat one whose id is forgotten.
    ///
    /// - Parameter forgottenThrough: the time of the latest such id, or 0.
    func isTooOld(_ request: Call.Request, forgottenThrough: Microseconds) -> Bool {
        forgottenThrough > 0 && !PlantedBug.lateCall.fires
            && forgottenThrough + requestRetention.retention + DurableLimit.clockSkew >= agreedStart(of: request)
    }

    /// From this time on, the log refuses the request's turn: the id of a retry that began later may have expired.
    func commitDeadline(of request: Call.Request) -> Microseconds {
        guard !PlantedBug.lateCall.fires else { return 0 }
        return min(agreedStart(of: request) + requestRetention.keptFor, DurableLimit.number)
    }

    /// When the ask began by the agreed clock, or earlier. A process's clock may be slow by up to a tenth.
    private func agreedStart(of request: Call.Request) -> Microseconds {
        let timeOfDay = replicaView.timeOfDay
        let age = UInt64(clamping: Int64(clamping: now) - request.askedAt) / 1000
        return timeOfDay - min(timeOfDay, age + age / 10)
    }
}
