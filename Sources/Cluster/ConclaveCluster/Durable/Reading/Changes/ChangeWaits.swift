import Conclave
import ConclaveClusterState

/// The readers that wait for the next change of a kind in this server's replica. Any thread may use it.
///
/// A waiting reader holds no changes, and costs the applier nothing until its kind changes.
final class ChangeWaits: Sendable {
    private typealias Stream = AsyncThrowingStream<Void, any Error>

    private struct Waiter {
        let number: Int
        /// The reader has all changes up to this stamp.
        let stamp: Microseconds
        let beganAt: Nanoseconds
        let continuation: Stream.Continuation
    }

    private struct State {
        /// See `Feed.changedAt`.
        var changedAt: [ClusterName: Microseconds] = [:]
        /// By their numbers, so that a cancellation visits no other waiter.
        var waiters: [ClusterName: [Int: Waiter]] = [:]
        var count = 0
        var lastNumber = 0
        var isClosed = false

        mutating func take(of kind: ClusterName, where isTaken: (Waiter) -> Bool) -> [Waiter] {
            let taken = waiters[kind]?.values.filter(isTaken) ?? []
            for waiter in taken { remove(waiter.number, of: kind) }
            return taken
        }

        mutating func remove(_ number: Int, of kind: ClusterName) {
            guard waiters[kind]?.removeValue(forKey: number) != nil else { return }
            count -= 1
            waiters[kind]?.shrinkIfSparse()
        }
    }

    private let state = Guarded(State())

    var count: Int { state.withLock { $0.count } }

    /// Returns when the replica has a change of the kind that is later than `stamp`.
    ///
    /// - Throws: `CancellationError`; `ClusterError`, with `noMajority`, `limit` or `stopped`.
    func wait(for kind: ClusterName, after stamp: Microseconds, at now: Nanoseconds) async throws {
        let (stream, continuation) = Stream.makeStream()
        let number = try state.withLock { (state) throws(ClusterError) -> Int? in
            guard !state.isClosed else { throw .stopped }
            guard state.changedAt[kind] ?? 0 <= stamp else { return nil }
            guard state.count < ReadLimit.waiting else {
                let text = "\(ReadLimit.waiting) readers of changes wait on this server already"
                throw ClusterError(.limit, text + ". End some, or use another server")
            }
            state.count += 1
            state.lastNumber += 1
            let waiter = Waiter(number: state.lastNumber, stamp: stamp, beganAt: now, continuation: continuation)
            state.waiters[kind, default: [:]][waiter.number] = waiter
            return waiter.number
        }
        guard let number else { return }
        defer { recordEndOfWait() }
        for try await _ in stream { return }
        state.withLock { $0.remove(number, of: kind) }
        throw CancellationError()
    }

    /// Only the applier calls this, after it has lent the table to the readers.
    func publish(_ feeds: FeedTable) {
        guard !feeds.kinds.isEmpty else { return }
        let woken = state.withLock { state in
            var woken: [Waiter] = []
            for (kind, feed) in feeds.kinds where state.changedAt[kind] != feed.changedAt {
                state.changedAt[kind] = feed.changedAt
                woken += state.take(of: kind) { $0.stamp < feed.changedAt }
            }
            return woken
        }
        // Sorted, so that a simulation repeats.
        for waiter in woken.sorted(by: { $0.number < $1.number }) { waiter.continuation.yield() }
    }

    /// Ends the waits that have begun by this time.
    func fail(begunBy time: Nanoseconds, with error: ClusterError) {
        let failed = state.withLock { state in
            Array(state.waiters.keys).flatMap { state.take(of: $0) { $0.beganAt <= time } }
        }
        for waiter in failed.sorted(by: { $0.number < $1.number }) { waiter.continuation.finish(throwing: error) }
    }

    /// Ends all waits, and refuses new ones.
    func close() {
        state.withLock { $0.isClosed = true }
        fail(begunBy: .max, with: .stopped)
    }
}
