import Conclave
import ConclaveRaft
import RaftCore

/// Executes one WAIT for a client's connection. It asks the leader until enough replicas have synced the
/// entries that were committed at the first answer. These include all writes of the client.
///
/// It polls, so that replication does no extra work while no client waits.
struct ReplicaWaiter: Behavior {
    enum Message: RoutineMessage, Sendable {
        case ask
        /// Nil if no leader has answered.
        case answered(ReplicationProgress?)
        /// The client may be gone, so reply after the next answer.
        case inputEnded
        /// The timeout has passed, or another client has sent CLIENT UNBLOCK.
        case end(withError: Bool)
    }

    private let server: RaftServer<KeyValueMachine>
    /// Nil after the reply.
    private var client: ClientAddress?
    private var wait: Command.Wait
    private var target: LogIndex?
    private var replicaCount: Int
    private var backoff = Backoff(minimum: .milliseconds(1), maximum: .milliseconds(100))

    init(_ wait: Command.Wait, service: KeyValueService, client: ClientAddress) {
        self.wait = wait
        self.client = client
        server = service.server
        replicaCount = service.information.assuredReplicas
    }

    mutating func started(_ context: borrowing Context<Message>) {
        if let timeout = wait.timeout { context.after(timeout, send: .end(withError: false)) }
        context.myself.send(.ask)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .ask:
            let myself = context.myself
            server.reportProgress(ProgressCompletion { myself.send(.answered(try? $0.get())) })
        case .answered(let progress):
            if let progress {
                let index = target ?? progress.committed
                target = index
                replicaCount = progress.replicaCount(of: index)
            }
            guard replicaCount < wait.replicaCount else { return reply(.count(replicaCount), context) }
            context.after(backoff.next(), send: .ask)
        case .inputEnded: wait.replicaCount = 0
        case .end(withError: false): reply(.count(replicaCount), context)
        case .end(withError: true): reply(.error("UNBLOCKED", "client unblocked via CLIENT UNBLOCK"), context)
        }
    }

    private mutating func reply(_ reply: RESPReply, _ context: borrowing Context<Message>) {
        client.take()?.send(.finished(.success([reply])))
        context.stop()
    }
}
