import Conclave
import ConclaveRemote

/// Forwards one message after the other. While it waits for a target or for capacity, its mailbox is the buffer.
struct SingletonRouter<Message: Sendable>: AsyncBehavior {
    private enum Origin {
        case mailbox(note: SendNote?)
        case leftMail
    }

    let destination: RouteDestination<Message>
    let leftMail: LeftMail<Message>
    let remote: RemoteNode
    let membershipActor: ActorRef<MembershipActor.Message>
    var isBlocked = false

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async {
        await forward(message, from: .mailbox(note: context.myself.takeNote()), context)
    }

    mutating func passLeftMail(_ context: borrowing Context<Message>) async {
        while leftMail.isPending, !Task.isCancelled {
            while !Task.isCancelled, let message = leftMail.takeFirst() {
                await forward(message, from: .leftMail, context)
            }
            if destination.target.flatMap({ ActorHandle($0).outlet }) != nil { await leftMail.waitForArrival(remote) }
            leftMail.recordArrival()
        }
    }

    private mutating func forward(_ message: Message, from origin: Origin, _ context: borrowing Context<Message>) async
    {
        let myself = context.myself
        let (isLeft, encoding) = if case .mailbox(let note) = origin { (false, note) } else { (true, SendNote?.none) }
        var hasWaited = false
        var target = destination.beginSending(of: myself)
        do {
            while target == nil || !isLeft && leftMail.isPending {
                // A shutdown counts all dead letters itself.
                let isCounted = context.system.shutdownPlan == nil
                if target != nil {
                    endSending()
                    await passLeftMail(context)
                    try Task.checkCancellation()
                } else if destination.discardsMessage(adding: isCounted ? 1 : 0) {
                    recordLoss(isLeft: isLeft, context)
                    return ActorHandle(myself).recordDeadLetter(.ended(.shutdown), isReported: isCounted)
                } else {
                    try await destination.waitForChange()
                }
                target = destination.beginSending(of: myself)
            }
            try await target?.sendWhenRoom(message, note: encoding) {
                hasWaited = true
                destination.setBlocked(true, of: myself)
            }
        } catch is CancellationError {
            // The router is ending, so the message becomes a dead letter like those behind it.
            recordLoss(isLeft: isLeft, context)
            myself.send(message)
        } catch {
            // The message is a dead letter already. A connection refuses messages before its proxies end.
            if error is SendError, let target { destination.forget(target, of: myself) }
            if isLeft { recordLoss(isLeft: true, context) }
        }
        if hasWaited { isBlocked = true }
        // If the limit rose after each wait, senders could outrun a slow peer without ever waiting.
        if isBlocked, ActorHandle(myself).waitingCount < RouterLimit.waiting / 2 {
            isBlocked = false
            destination.setBlocked(false, of: myself)
        }
        endSending()
    }

    private func endSending() { if destination.endSending() { membershipActor.send(.check) } }

    private func recordLoss(isLeft: Bool, _ context: borrowing Context<Message>) {
        guard context.system.shutdownPlan != nil, isLeft || !destination.isPastMail else { return }
        let myself = context.myself
        context.system.recordLoss(messages: 1, of: myself.path)
    }
}
