// Waiting for capacity, on both servers.
//
// A sender waits here for capacity in the queue. If the receiver's mailbox is bounded, it also waits for a credit.
// There is one for each message that the mailbox holds. The message may then wait in line on the other server, which
// returns the credit afterwards. So a slow actor slows only its own senders, loses nothing that `offer` or
// `sendWhenRoom` has accepted, and holds at most one more mailbox's worth of messages for each session.

import Conclave
import Synchronization

extension Session {
    // MARK: The sender's side

    func add(_ waiter: WaitingSender) {
        serveWaiters { state in
            state.blockedSenders.add(waiter)
            guard let reason = waiter.original.endReason else { return [] }
            return state.blockedSenders.end(waiter.original, reason)
        }
    }

    /// Returns `waiting` if the task was cancelled first. The message is then withdrawn.
    func outcome(of waiter: WaitingSender) async -> WaitingSender.Outcome {
        for await _ in waiter.signal.stream {}
        var outcome = WaitingSender.Outcome.waiting
        serveWaiters { state in
            outcome = waiter.outcome
            if case .waiting = outcome { state.blockedSenders.withdraw(waiter) }
            return []
        }
        return outcome
    }

    func returnCredit(at export: UInt64) {
        serveWaiters { state in
            if let original = state.proxies[export]?.first?.outlet.original {
                state.blockedSenders.returnCredit(of: original)
            }
            return []
        }
    }

    /// Called by the peer's actor after each batch, which may have freed capacity.
    ///
    /// - Parameter change: runs first, under the same lock. It returns further senders to wake.
    func serveWaiters(after change: (inout State) -> [WaitingSender] = { _ in [] }) {
        let served = update { state in
            var served = change(&state)
            guard state.blockedSenders.count > 0, state.phase == .open else { return served }
            for shortage in Shortage.allCases {
                while let waiter = state.blockedSenders.first(lacking: shortage) {
                    state.waitersTried += 1
                    let lacked = enqueue(waiter.outgoing, waiter.kind, to: waiter.original, &state)
                    if lacked == shortage { break }
                    if let lacked {
                        state.blockedSenders.move(waiter, to: lacked)
                    } else {
                        state.blockedSenders.recordSent(waiter)
                        served.append(waiter)
                    }
                }
            }
            return served
        }
        for waiter in served { waiter.wake() }
    }

    // MARK: The receiver's side

    /// Holds a waiting send until there is free space. Nil if the mailbox is unbounded or the peer exceeds its credits.
    func makeWaitingSend(for export: Export, number target: UInt64) -> WaitingMessage? {
        let number = state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
        let message = WaitingMessage(for: export.actor) {
            export.waitingSendCount.subtract(1, ordering: .relaxed)
            self.endWaitingSend(number, target)
        }
        guard let message else { return nil }
        return state.withLock { state in
            guard state.waitingSendCounts[target, default: 0] < export.address.credits else { return nil }
            state.waitingSendCounts[target, default: 0] += 1
            state.waitingSends[number] = (message, export)
            export.waitingSendCount.add(1, ordering: .relaxed)
            return message
        }
    }

    private func endWaitingSend(_ number: UInt64, _ target: UInt64) {
        _ = update { state -> (message: WaitingMessage, export: Export)? in
            guard let count = state.waitingSendCounts[target] else { return nil }
            state.waitingSendCounts[target] = count > 1 ? count - 1 : nil
            post(.credit(export: target), .none, &state)
            return state.waitingSends.removeValue(forKey: number)
        }
    }

    /// Each new session has new credits. So the sends of ended ones stay only up to this many times a mailbox's size.
    private static let keptMailboxes = 64

    /// Withdraws the waiting requests of an ended session. Its waiting sends were accepted, so they stay in line.
    ///
    /// A receiver must not get a message after an earlier one was withdrawn. So this begins with the latest, and keeps
    /// all that precedes a message that stays.
    static func withdrawMessages(of ended: State) {
        var waiting: [UInt64: (WaitingMessage, Export?)] = ended.waitingSends.mapValues { ($0.message, $0.export) }
        for case (_, let request?) in ended.relays.values { waiting[request.number] = (request.message, nil) }
        var keeping: Set<ActorHandle> = []
        for (message, export) in waiting.inOrder.reversed() where !keeping.contains(message.receiver) {
            guard let export else {
                message.withdraw()
                continue
            }
            let others = export.waitingSendCount.load(ordering: .relaxed) - 1
            if others / keptMailboxes >= export.address.credits, message.withdraw() {
                export.waitingSendCount.subtract(1, ordering: .relaxed)
                export.actor.recordDeadLetter(.ended(.noConnection))
            } else {
                keeping.insert(message.receiver)
            }
        }
    }

    /// Lets a request wait for capacity until its ask ends. Nil unless the mailbox has the rule `suspendSender`.
    func makeWaitingRequest(for actor: ActorHandle, reply: UInt64) -> WaitingMessage? {
        guard case .bounded(_, .suspendSender) = actor.mailbox, let request = WaitingMessage(for: actor, done: nil)
        else { return nil }
        return state.withLock { state in
            state.lastNumber += 1
            let number = state.lastNumber
            return (state.relays[reply]?.request = (number, request)) == nil ? nil : request
        }
    }
}
