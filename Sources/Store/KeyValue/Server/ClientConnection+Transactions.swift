import Conclave
import ConclaveRaft

// WATCH and EXEC.

extension ClientConnection {
    mutating func ask(_ request: TransactionRequest) {
        switch request {
        case .watch(let keys):
            state.meter.outcome = .read
            service.read([.watch(keys: keys)]) { [myself] in myself.send(.finished($0)) }
        case .execute(let queue):
            state.meter.outcome = .write
            propose(queue.batch)
        }
    }

    /// Adds the replies to a group. The answers to a transaction become one reply.
    mutating func add(_ answers: [RESPReply], of group: Group) {
        guard let request = group.transaction else { return replies.add(answers, group.version) }
        let results =
            switch request {
            case .watch(let keys): [state.transaction.watch(keys, answer: answers.first ?? .null)]
            case .execute(let queue): queue.replies(answers) { perform(queued: $0) }
            }
        replies.add(results, state.version)
        // The transaction may have contained HELLO.
        pushVersion = state.version
    }

    private mutating func perform(queued command: Command) -> [RESPReply] {
        switch state.handle(command) {
        case .reply(let reply): return [reply]
        case .info(let sections): return [service.info(sections: sections)]
        case .local(let command): return [perform(command)]
        case .wait: return [.count(service.information.assuredReplicas)]
        case .subscription(let change): return confirm(change, takesMessages: false)
        case .write, .read, .once, .transaction, .session, .cluster, .close, .refuseBrowser:
            preconditionFailure("a queued command that has no immediate reply")
        }
    }
}
