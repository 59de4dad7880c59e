/// How long request ids are kept, and which calls that makes safe.
///
/// A call may be a retry of any request that was done up to `retention` before the call began. So it runs only while
/// none of those ids is forgotten. Ids stay a little longer than `retention`, so that a call may wait even on a busy
/// actor. Ids expire by the times in the log, so no pause of a process can hide an expiry.
///
/// A retry may be delayed until the id of its first attempt is removed, and would then look like a new request. So each
/// shard keeps the time of its newest removed id, and a call that is old enough to be such a retry does not run.
package struct RequestRetention: Sendable {
    package var retention: Microseconds
    /// See `ActorClusterOptions.requestIDLifetime`.
    var lifetime: Microseconds?

    package init(retention: Microseconds = 600_000_000, lifetime: Microseconds? = nil) {
        self.retention = retention
        self.lifetime = lifetime
    }

    /// How long an id is kept.
    package var keptFor: Microseconds { retention + max(retention / 10, 7_000_000) }

    /// How long the last ids of an actor with state are kept. Nil for as long as memory allows.
    var lastKeptFor: Microseconds? { lifetime.map { min(max($0, keptFor), DurableLimit.time) } }
}
