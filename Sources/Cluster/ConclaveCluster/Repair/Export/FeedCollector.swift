import Conclave
import ConclaveClusterState

/// Reads a feed up to its first current page. For a large kind, that takes longer than a request may.
final class FeedCollector: Sendable {
    struct Moment: Sendable {
        /// The states, by the index of their shard.
        var shards = [[ClusterName: StoredState]](repeating: [:], count: ShardID.count)
        var deleted: [ClusterName] = []
        var position: String?
        var origin: String?
    }

    private final class Outcome: Sendable { let value = Guarded<Result<Moment, any Error>?>(nil) }

    private static let pause = Duration.milliseconds(5)

    private let clock: ActorClock
    private let outcome: Outcome
    private let task: Task<Void, Never>

    init(_ changes: StoredChanges, in system: ActorSystem) {
        let outcome = Outcome()
        self.outcome = outcome
        clock = system.clock
        task = Task(executorPreference: system.taskExecutor) {
            let result: Result<Moment, any Error>
            do { result = .success(try await Self.read(changes)) } catch { result = .failure(error) }
            outcome.value.withLock { $0 = result }
        }
    }

    deinit { task.cancel() }

    /// Nil if the deadline comes first.
    func moment(by deadline: ActorClock.Instant) async throws -> Moment? {
        while true {
            if let result = outcome.value.withLock({ $0 }) { return try result.get() }
            guard clock.now < deadline else { return nil }
            try await clock.sleep(for: Self.pause)
        }
    }

    /// The pages up to the first current one have each key once.
    private static func read(_ changes: StoredChanges) async throws -> Moment {
        var moment = Moment()
        for try await page in changes {
            for change in page.changes {
                if let state = change.stored {
                    moment.shards[change.actor.shard.index][change.name] = state
                } else {
                    moment.deleted.append(change.name)
                }
            }
            moment.position = page.end
            moment.origin = page.origin
            if page.isCurrent { return moment }
        }
        preconditionFailure("a feed has ended without an error")
    }
}
