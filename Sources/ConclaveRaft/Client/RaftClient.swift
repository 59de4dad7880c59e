public import Conclave
import Synchronization

/// Sends commands and queries to a cluster's leader through nodes in this process.
///
/// Commands are applied exactly once: the client keeps a session and retries until it gets a response or times out. Any
/// number of tasks can share a client. Their commands run concurrently, in no guaranteed order.
///
/// The client runs as an actor in `system` until you call `stop` or the system shuts down.
public final class RaftClient<Machine: StateMachine>: Sendable {
    private let actor: ActorRef<ClientMessage<Machine>>
    private let lastRequest = Atomic<UInt64>(0)
    /// Whether nodes are added with their ports.
    let usesAddresses: Bool

    /// - Parameters:
    /// - nodes: at least one. If a node knows no leader or does not answer, the next one is used.
    /// - system: the actor system for the client's actor, for example that of the first node.
    /// - Throws: the error of `spawn`.
    public init(_ nodes: [RaftNode<Machine>], in system: ActorSystem) throws {
        precondition(!nodes.isEmpty, "a client needs a node")
        let servers = nodes.map(\.server)
        usesAddresses = servers[0].usesAddresses
        actor = try system.spawn { ClientActor(servers) }
    }

    package init(_ server: RaftServer<Machine>, in system: ActorSystem) throws {
        usesAddresses = server.usesAddresses
        actor = try system.spawn { ClientActor([server]) }
    }

    /// Applies a command exactly once and returns its response.
    ///
    /// - Parameters:
    /// - command: the bytes for `StateMachine.apply`. Must fit in a log entry.
    /// - timeout: the total time for all attempts.
    /// - Throws: `NotDone` if the command was not applied and never will be, including when the task was cancelled
    ///   early enough; `OutcomeUnknown` if it may have been applied; `AnswerLost` if it was applied but its response is
    ///   lost.
    public func submit(_ command: [UInt8], timeout: Duration = .seconds(5)) async throws -> Machine.Response {
        try await submit(checked: command, version: Self.check(command), timeout: timeout)
    }

    /// Returns the version of the state machine that the command needs.
    static func check(_ command: [UInt8]) throws(NotDone) -> UInt32 {
        guard Machine.canApply(command[...]) else { throw NotDone(.unreadable) }
        return Machine.storedVersion(of: command)
    }

    func submit(checked command: [UInt8], version: UInt32, timeout: Duration) async throws -> Machine.Response {
        try await request { .command($0, command, version: version, timeout: timeout, $1) }
    }

    /// Runs a linearizable query, which sees every command that completed before the query started.
    ///
    /// - Throws: `NotDone` if there was no response in time or the task was cancelled.
    public func query(_ query: Machine.Query, timeout: Duration = .seconds(5)) async throws -> Machine.Response {
        do {
            return try await request { .query($0, query, timeout: timeout, $1) }
        } catch is OutcomeUnknown {
            // Queries are read-only, so retrying is always safe.
            throw NotDone(.noLeader)
        }
    }

    /// Stops the client and ends its session.
    ///
    /// Pending requests that may have been applied fail with `OutcomeUnknown`; other and later ones with `NotDone`.
    public func stop() async {
        actor.stop()
        _ = await actor.terminatedRegardless()
    }

    /// Sends a request to the client's actor and waits for its result. Cancels it if the task is cancelled.
    func request<Value: Sendable>(
        _ message: (ClientRequests.ID, ClientCompletion<Value>) -> ClientMessage<Machine>
    ) async throws -> Value {
        // Relaxed: only the uniqueness of the number matters, not the order of other memory accesses.
        let id = lastRequest.add(1, ordering: .relaxed).newValue
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                actor.send(message(id, ClientCompletion { continuation.resume(with: $0) }))
                // If the task was cancelled earlier, `onCancel` ran before the request was sent.
                if Task.isCancelled { actor.send(.cancelled(id)) }
            }
        } onCancel: {
            actor.send(.cancelled(id))
        }
    }
}
