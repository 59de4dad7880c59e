/// Decides which waiting requests of a queue may still start. A pure value. Times are in nanoseconds.
///
/// A queue under overload that always starts its oldest request ends each one just after its caller has left. So a
/// request is *due* at nine tenths of its timeout, and does not start from then on.
///
/// A tenth is too little for slow requests. So once a request has ended after its due time, the queue is *behind* until
/// it is empty. It then also refuses a request that would probably end after its due time, unless the newest would too.
package struct StartRule: Sendable {
    package private(set) var isBehind = false
    /// The two longest times of requests. They fade by an eighth with each later one. The second is the estimate, so
    /// that a single slow request refuses no other.
    private var longest: (first: UInt64, second: UInt64) = (0, 0)
    private var newestDue: UInt64 = 0

    package init() {}

    /// How long before its timeout a request is due.
    package static func margin(of timeout: UInt64) -> UInt64 { timeout / 10 }

    package mutating func recordArrival(due: UInt64) { newestDue = due }

    /// If this returns false, the queue must refuse the request.
    package func allows(due: UInt64, at now: UInt64) -> Bool {
        let end = now.addingWithoutOverflow(longest.second)
        return now < due && (!isBehind || end <= due || end > newestDue)
    }

    package mutating func recordEnd(due: UInt64, from start: UInt64, to end: UInt64) {
        let time = end - min(start, end)
        let first = longest.first - longest.first / 8
        let second = longest.second - longest.second / 8
        longest = (max(time, first), max(min(time, first), second))
        if end > due { fallBehind() }
    }

    package mutating func fallBehind() { isBehind = true }

    /// The queue could start a request, and none waits.
    package mutating func recordEmpty() { isBehind = false }
}
