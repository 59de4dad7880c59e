import ConclaveClusterState

/// Observes the turns of durable actors and the attempts of jobs, for metrics and traces.
///
/// ```swift
/// struct TurnTimes: DurableInstrument {
///     let record: @Sendable (_ kind: String, Duration) -> Void
///
///     func turn(_ work: DurableWork, _ body: () throws -> Void) throws {
///         record(work.kind, try ContinuousClock().measure(body))
///     }
/// }
/// ```
///
/// Set it as ``ActorClusterOptions/durableInstrument``. Many threads may call it at the same time. The two methods must
/// call `body` once, and cannot change its result. Each requirement has a default that adds nothing. See
/// <doc:OutsideWorld>.
public protocol DurableInstrument: Sendable {
    /// The calling code's trace as text, such as ``TraceHeaders/text``. A text of more than 1,024 bytes counts as nil.
    ///
    /// It is read for each caller's message, and when a turn sends to a durable actor or starts a timer or a job. For a
    /// caller's message, only the task-local values are bound that the system's `ActorInstrument` carries.
    var currentTrace: String? { get }

    /// Runs one turn on the actor's owner. That is before the commit, so a turn that runs again is seen again.
    ///
    /// `body` throws the handler's error, or a `ClusterError` if the state or the message is refused.
    func turn(_ work: DurableWork, _ body: () throws -> Void) throws

    /// Runs one attempt of a job. `body` throws the work's error.
    ///
    /// ```swift
    /// func attempt(_ work: DurableWork, _ body: () async throws -> Void) async throws {
    ///     let start = ContinuousClock.now
    ///     defer { record(work.kind, start.duration(to: .now)) }
    ///     try await body()
    /// }
    /// ```
    func attempt(_ work: DurableWork, _ body: () async throws -> Void) async throws
}

extension DurableInstrument {
    /// Nil.
    public var currentTrace: String? { nil }

    /// Calls `body`.
    public func turn(_ work: DurableWork, _ body: () throws -> Void) throws { try body() }

    /// Calls `body`.
    public func attempt(_ work: DurableWork, _ body: () async throws -> Void) async throws { try await body() }
}

/// A turn or an attempt, as a ``DurableInstrument`` sees it.
///
/// ``DurableInstrument`` has an example.
public struct DurableWork: Sendable {
    /// The kind of the actor or the job. It has few values, as the label of a metric must.
    public let kind: String
    /// The actor's key, or the job's idempotency key.
    public let key: String
    /// ``DurableInstrument/currentTrace`` of the caller, or of the turn that has made the send, the timer or the job.
    ///
    /// A job's outcome has the trace of its job. A repeating timer has one only the first time. A send or a timer has
    /// none if it was stored in a full cluster.
    public let trace: String?
    /// The kind of the actor that has started the job. Nil for a turn.
    public private(set) var starterKind: String?
    /// The key of that actor. Nil for a turn.
    public private(set) var starterKey: String?

    /// Makes a value, for a test that calls an instrument itself.
    public init(kind: String, key: String, trace: String?) {
        self.kind = kind
        self.key = key
        self.trace = trace
    }

    init(_ job: StartedJob) {
        let trace = job.stored.trace.isEmpty ? nil : String(decoding: job.stored.trace, as: UTF8.self)
        self.init(kind: KindName(job.id.kind).name, key: job.id.key.text, trace: trace)
        starterKind = job.starter.kind.text
        starterKey = job.starter.key.text
    }
}

// An instrument is the user's code. Whatever it does, the work runs once and keeps its result.
extension DurableInstrument {
    var boundedTrace: String? { currentTrace.flatMap { $0.utf8.count <= DurableLimit.traceBytes ? $0 : nil } }

    func observeTurn(_ work: DurableWork, _ body: () throws -> Void) throws {
        var result: Result<Void, any Error>?
        try? turn(work) {
            if result == nil { result = Result(catching: body) }
            try result?.get()
        }
        try (result ?? Result(catching: body)).get()
    }

    func observeAttempt(_ work: DurableWork, _ body: () async throws -> [UInt8]) async throws -> [UInt8] {
        var result: Result<[UInt8], any Error>?
        try? await attempt(work) {
            if result == nil { do { result = .success(try await body()) } catch { result = .failure(error) } }
            _ = try result?.get()
        }
        guard let result else { return try await body() }
        return try result.get()
    }
}
