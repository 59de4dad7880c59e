import Conclave
import ConclaveClusterState
import ConclaveCoding

/// One run of a job's work.
///
/// ```swift
/// try cluster.run(importFile, options: options) { path, attempt in
///     var count = try attempt.lastCheckpoint(as: Int.self) ?? 0
///     while case let rows = try await files.rows(of: path, from: count, limit: 1000), !rows.isEmpty {
///         try await database.upsert(rows)
///         count += rows.count
///         try attempt.saveCheckpoint(count)
///     }
///     return count
/// }
/// ```
public struct JobAttempt: Sendable {
    /// The job's idempotency key. Pass it to the outside service, so that a repeated attempt has no second effect.
    public let key: String
    /// Counts the job's attempts from 1. An attempt that loses its server before it begins counts too.
    public let number: Int
    private let checkpoints: Checkpoints
    /// Nil outside of an exploration.
    var observer: AttemptObserver?

    /// Makes an attempt, for a test that calls the work itself. It keeps its checkpoint in memory.
    public init(key: String, number: Int) { self.init(key: key, number: number, Checkpoints([], clock: nil)) }

    init(key: String, number: Int, _ checkpoints: Checkpoints) {
        self.key = key
        self.number = number
        self.checkpoints = checkpoints
    }

    /// Records how far the work has come. The next attempt can continue there, and operators see it as the progress.
    ///
    /// The call does not wait, so make it as often as you like. The server commits the latest checkpoint at most once
    /// a second, and when the attempt fails or is cancelled. After a crash, the next attempt may get an earlier one.
    ///
    /// - Throws: `ClusterError`, with `limit` above 64 KiB, or with `invalid` if the value cannot be encoded and
    ///   decoded again. `CancellationError` if the task is cancelled; the checkpoint is then still recorded.
    public func saveCheckpoint(_ value: some Codable) throws {
        let bytes = try encodeStored(value, as: "a checkpoint", limit: JobLimit.checkpointBytes)
        checkpoints.replace(with: StoredCheckpoint(value, bytes: bytes).encoded)
        observer?.saved(value, by: self)
        try Task.checkCancellation()
    }

    /// The latest checkpoint of this attempt, or else of an earlier one. Nil before the first.
    ///
    /// - Throws: `ClusterError`, with `incompatible` if the type cannot read all of it. To start over, use `try?`.
    public func lastCheckpoint<Value: Codable>(as type: Value.Type) throws -> Value? {
        guard case let bytes = StoredCheckpoint(checkpoints.latest).bytes, !bytes.isEmpty else { return nil }
        do { return try WireFormat.decodeWhole(type, from: bytes, context: nil, encodingContext: nil) } catch {
            throw ClusterError(.incompatible, "this build cannot read the job's checkpoint: \(error)")
        }
    }
}

/// The checkpoints of one attempt. Its work writes them, and its runner takes them.
final class Checkpoints: Sendable {
    private struct State {
        var bytes: [UInt8]
        /// Nil once the runner has taken the bytes.
        var savedAt: Nanoseconds?
    }

    private let state: Guarded<State>
    private let clock: ActorClock?

    init(_ bytes: [UInt8], clock: ActorClock?) {
        state = Guarded(State(bytes: bytes))
        self.clock = clock
    }

    var latest: [UInt8] { state.withLock { $0.bytes } }

    func replace(with bytes: [UInt8]) {
        let now = clock.map { Nanoseconds(count: $0.steadyNow) }
        state.withLock { $0 = State(bytes: bytes, savedAt: now) }
    }

    /// Nil unless one was saved since the last call.
    func takeNew() -> (bytes: [UInt8], savedAt: Nanoseconds)? {
        state.withLock { state in state.savedAt.take().map { (state.bytes, $0) } }
    }
}
