public import Conclave
import Synchronization

/// Sends commands and queries to a cluster's leader through nodes in this process.
///
/// ```swift
/// let client = try RaftClient([node], in: system)
/// let total = try await client.submit(Scores.Command(player: "ada", points: 3))
/// ```
///
/// Commands are applied exactly once: the client keeps a session and retries until it gets a response or times out. Any
/// number of tasks can share a client. Their commands run concurrently, in no guaranteed order.
///
/// The client runs as an actor in `system` until you call `stop` or the system shuts down.
public final class RaftClient<Machine: StateMachine>: Sendable {
    let requester: ClientRequester
    private let commandAttempt: ClientCall.Attempt = { attempt, client in
        CommandCompletion<Machine> { client.send(.answered(attempt, $0.map { $0 })) }
    }
    /// Whether nodes are added with their ports.
    let usesAddresses: Bool
    /// See `ServerHooks`.
    let onSubmit: (@Sendable (Any) -> Void)?

    /// Starts a client that reaches the cluster through these nodes.
    ///
    /// - Parameters:
    ///   - nodes: at least one. If a node knows no leader or does not answer, the next one is used.
    ///   - system: the actor system for the client's actor, for example that of the first node.
    /// - Throws: the error of `spawn`.
    public init(_ nodes: [RaftNode<Machine>], in system: ActorSystem) throws {
        precondition(!nodes.isEmpty, "a client needs a node")
        usesAddresses = nodes[0].server.usesAddresses
        onSubmit = nodes[0].server.hooks?.onSubmit
        requester = try ClientRequester(nodes.map(\.server), in: system)
    }

    package init(_ server: RaftServer<Machine>, in system: ActorSystem) throws {
        usesAddresses = server.usesAddresses
        onSubmit = server.hooks?.onSubmit
        requester = try ClientRequester([server], in: system)
    }

    /// Applies a command exactly once and returns its response.
    ///
    /// ```swift
    /// print(try await client.submit(Array("add 3".utf8)))
    /// ```
    ///
    /// - Parameters:
    ///   - command: the bytes for `StateMachine.apply`. Must fit in a log entry.
    ///   - timeout: the total time for all attempts.
    /// - Throws: `NotDone` if the command was not applied and never will be, including when the task was cancelled
    ///   early enough; `OutcomeUnknown` if it may have been applied; `AnswerLost` if it was applied but its response is
    ///   lost.
    public func submit(_ command: [UInt8], timeout: Duration = .seconds(5)) async throws -> Machine.Response {
        onSubmit?(command)
        return try await submit(checked: command, version: Self.check(command), timeout: timeout)
    }

    /// Returns the version of the state machine that the command needs.
    static func check(_ command: [UInt8]) throws(NotDone) -> UInt32 {
        guard Machine.canApply(command[...]) else { throw NotDone(.unreadable) }
        return Machine.storedVersion(of: command)
    }

    func submit(checked command: [UInt8], version: UInt32, timeout: Duration) async throws -> Machine.Response {
        try await call(.command(command), version: version, timeout, commandAttempt)
    }

    /// Runs a linearizable query, which sees every command that completed before the query started.
    ///
    /// ```swift
    /// let points = try await client.query("ada", timeout: .seconds(2))
    /// ```
    ///
    /// The query runs at most once, and does not start after this method has thrown. The exception is a query that a
    /// node with a full disk forwards to the leader.
    ///
    /// - Throws: `NotDone` if there was no response in time or the task was cancelled.
    public func query(_ query: Machine.Query, timeout: Duration = .seconds(5)) async throws -> Machine.Response {
        let claim = QueryClaim()
        defer { claim.close() }
        do {
            return try await call(.query, timeout) { attempt, client in
                QueryCompletion<Machine>(query, claim: claim) { client.send(.answered(attempt, $0.map { $0 })) }
            }
        } catch is OutcomeUnknown {
            // Queries are read-only, so retrying is always safe.
            throw NotDone(.noLeader)
        }
    }

    /// Stops the client and ends its session.
    ///
    /// Pending requests that may have been applied fail with `OutcomeUnknown`; other and later ones with `NotDone`.
    public func stop() async {
        requester.actor.stop()
        _ = await requester.actor.terminatedRegardless()
    }

    private func call(
        _ operation: ClientRequests.Operation,
        version: UInt32 = 0,
        _ timeout: Duration,
        _ attempt: @escaping ClientCall.Attempt
    ) async throws -> Machine.Response {
        let response = try await requester.request { id, completion in
            let call = ClientCall(
                id: id,
                operation: operation,
                version: version,
                timeout: timeout,
                completion: completion,
                attempt: attempt
            )
            return .call(call)
        }
        guard let response = response as? Machine.Response else { preconditionFailure("a response has another type") }
        return response
    }
}

/// Sends requests to a client's actor.
final class ClientRequester: Sendable {
    let actor: ActorRef<ClientActor.Message>
    private let lastRequest = Atomic<UInt64>(0)

    init(_ servers: [any ClientServer], in system: ActorSystem) throws {
        // A waiting request fails with `NotDone`. If a stop sent it first, its outcome would be unknown.
        actor = try system.spawn(options: SpawnOptions(onStop: .cancelHandler)) { [clock = system.clock] in
            ClientActor(servers, clock: clock)
        }
    }

    /// Sends a request and waits for its result. Cancels it if the task is cancelled.
    func request(_ message: (ClientRequests.ID, ClientCompletion) -> ClientActor.Message) async throws -> any Sendable {
        // Relaxed: only the uniqueness of the number matters, not the order of other memory accesses.
        let id = lastRequest.add(1, ordering: .relaxed).newValue
        defer { recordEndOfWait() }
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                actor.send(message(id, ClientCompletion(continuation)))
                // If the task was cancelled earlier, `onCancel` ran before the request was sent.
                if Task.isCancelled { actor.send(.cancelled(id)) }
            }
        } onCancel: {
            actor.send(.cancelled(id))
        }
    }
}
