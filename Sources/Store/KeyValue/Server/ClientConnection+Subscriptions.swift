import Conclave
import ConclaveRaft

// A subscriber's commands, and the messages that it receives.

extension ClientConnection {
    /// Subscribes after a linearizable read. By then this server has applied every earlier PUBLISH, so the client gets
    /// no old messages from a server that is catching up or has just restarted.
    mutating func subscribe(_ change: SubscriptionChange) {
        ask(Group(count: 1, version: state.version, reads: [.length(key: [])], subscription: change))
    }

    mutating func apply(_ change: SubscriptionChange) {
        replies.add(confirm(change, takesMessages: true), state.version)
    }

    /// See `MessageHub.apply`.
    mutating func confirm(_ change: SubscriptionChange, takesMessages: Bool) -> [RESPReply] {
        // A server with a full disk applies nothing, and lets the leader answer its reads.
        if change.subscribes, service.server.disk.space == .none { return [RaftError.diskFull.reply] }
        let pushes = service.hub.apply(change, for: client, takesMessages: takesMessages)
        state.subscriptions = service.hub.read { $0.counts(of: client.id) }
        return pushes
    }

    /// Adds the reply to PING or QUIT. A subscriber takes it as proof that it has all earlier messages.
    mutating func addAfterMessages(_ reply: RESPReply) {
        guard state.subscriptions.total > 0 else { return replies.add(reply, state.version) }
        let id = state.id
        let messages = service.hub.takeAllMessages(for: id)
        let isDropped = service.hub.read { $0.counts(of: id).total == 0 }
        replies.add(messages + [isDropped ? .failure(.subscriberDropped) : reply], state.version)
    }

    mutating func addMessages() {
        let messages = input == .ignored ? [] : service.hub.takeMessages(for: state.id)
        hasMessages = !messages.isEmpty
        isCommandDue = true
        // Messages can be left after a transaction has unsubscribed. In RESP2, the client would take them for replies.
        guard state.subscriptions.total > 0 || pushVersion == .three else { return }
        replies.add(messages, pushVersion)
    }
}
