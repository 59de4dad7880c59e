internal import Conclave
internal import Synchronization

/// Records a history from any number of clients and threads.
///
/// ```swift
/// let history = HistoryRecorder<PrinterModel>()
/// let clock = { @Sendable in cluster.microseconds }
/// ```
///
/// ```swift
/// _ = try? await history.record(client: client, key: "printer", name, clock: clock) {
///     try await cluster.request(cluster.servers[client], name, timeout: .seconds(60))
/// }
/// ```
///
/// Record the invocation before you send a call, and the answer after you received it. Then the recorded time span
/// includes the real one.
public final class HistoryRecorder<Model: SequentialModel>: Sendable {
    /// A call without an answer yet.
    public struct OpenCall: Sendable {
        fileprivate let index: Int
    }

    /// The maximum number of operations, which the caller must not exceed.
    public let capacity: Int
    private let operations = Mutex<[RecordedOperation<Model>]>([])

    /// Creates an empty history.
    public init(capacity: Int = 10_000_000) { self.capacity = capacity }

    /// Runs an operation, and records its call and its outcome.
    ///
    /// If the operation throws, the error's `mayHaveTakenEffect` decides whether the outcome is unknown or the call has
    /// failed. Each unknown outcome makes the check slower and weaker.
    ///
    /// - Parameters:
    ///   - client: makes one call at a time.
    ///   - key: the object that is called.
    ///   - call: the operation, as the model knows it.
    ///   - clock: returns the time, in any unit. Use one clock for the whole history.
    ///   - isolation: where `operation` runs.
    ///   - operation: makes one request. An error of a second one would say nothing about the first.
    /// - Returns: the operation's answer.
    /// - Throws: the operation's error, after recording it.
    @discardableResult
    public func record(
        client: Int,
        key: String,
        _ call: Model.Call,
        clock: () -> UInt64,
        isolation: isolated (any Actor)? = #isolation,
        operation: () async throws -> Model.Answer
    ) async rethrows -> Model.Answer {
        let open = invoke(client: client, key: key, call, at: clock())
        do {
            let answer = try await operation()
            answered(open, answer, at: clock())
            return answer
        } catch {
            if !error.mayHaveTakenEffect { failed(open, at: clock()) }
            throw error
        }
    }

    /// Records a call. Its outcome is unknown until `answered` or `failed`.
    public func invoke(client: Int, key: String, _ call: Model.Call, at time: UInt64) -> OpenCall {
        operations.withLock { operations in
            precondition(operations.count < capacity, "this history recorder holds at most \(capacity) operations")
            operations.append(
                RecordedOperation(client: client, key: key, call: call, invoked: time, outcome: .unknown)
            )
            return OpenCall(index: operations.count - 1)
        }
    }

    /// Records an answer.
    public func answered(_ call: OpenCall, _ answer: Model.Answer, at time: UInt64) {
        close(call, .answered(answer, at: time))
    }

    /// Records that the call had no effect and never will.
    public func failed(_ call: OpenCall, at time: UInt64) { close(call, .failed(at: time)) }

    /// Everything recorded so far.
    public var history: History<Model> { History(operations.withLock { $0 }) }

    private func close(_ call: OpenCall, _ outcome: RecordedOperation<Model>.Outcome) {
        operations.withLock { operations in
            guard case .unknown = operations[call.index].outcome else {
                preconditionFailure("an operation was answered twice: \(operations[call.index])")
            }
            operations[call.index].outcome = outcome
        }
    }
}
