// Waiting for room, on both servers.
//
// A sender waits here for room in the queue. If the receiver's mailbox is bounded, it also waits for one of as many
// places as that mailbox has. Its message may then wait in line on the other server, which frees the place afterwards.
// So a slow actor slows only its own senders, loses nothing that `offer` or `sendWhenRoom` has accepted, and holds at
// most one more mailbox's worth of messages for each peer.

import Conclave

/// A task in `sendWhenRoom`.
final class WaitingSender: @unchecked Sendable {
    // SAFETY: the lock of the session guards `outcome`. The rest is constant.
    enum Outcome {
        case waiting
        case sent
        case ended(ExitReason)
    }

    fileprivate let parcel: Parcel
    fileprivate let kind: Letter.Kind
    fileprivate let original: Original
    /// Has no elements, and ends with the wait.
    fileprivate let signal = AsyncStream<Never>.makeStream()
    var outcome = Outcome.waiting

    init(_ parcel: Parcel, _ kind: Letter.Kind, to original: Original) {
        self.parcel = parcel
        self.kind = kind
        self.original = original
    }

    fileprivate func countInLine(_ change: Int) { if kind == .patient { original.sendersInLine += change } }

    func wake() { signal.continuation.finish() }
}

extension Session {
    // MARK: The sender's side

    func add(_ waiter: WaitingSender) {
        let isOver = update { state in
            if waiter.original.sendersInLine == 0 || state.phase != .open, serve(waiter, &state) { return true }
            state.waiters.append(waiter)
            waiter.countInLine(1)
            return false
        }
        if isOver { waiter.wake() }
    }

    /// Returns `waiting` if the task was cancelled first. The message is then withdrawn.
    func outcome(of waiter: WaitingSender) async -> WaitingSender.Outcome {
        for await _ in waiter.signal.stream {}
        return state.withLock { state in
            if case .waiting = waiter.outcome {
                state.waiters.removeAll { $0 === waiter }
                waiter.countInLine(-1)
            }
            return waiter.outcome
        }
    }

    /// Called by the peer's actor after each batch, which may have made room.
    func serveWaiters() {
        let served = update { state in
            var (served, left): ([WaitingSender], [WaitingSender]) = ([], [])
            for waiter in state.waiters {
                if serve(waiter, &state) { served.append(waiter) } else { left.append(waiter) }
            }
            state.waiters = left
            for waiter in served { waiter.countInLine(-1) }
            return served
        }
        for waiter in served { waiter.wake() }
    }

    private func serve(_ waiter: WaitingSender, _ state: inout State) -> Bool {
        switch admit(waiter.parcel, waiter.kind, to: waiter.original, &state) {
        case nil: waiter.outcome = .sent
        case .ended(let reason): waiter.outcome = .ended(reason)
        case .full, .unsendable: return false
        }
        return true
    }

    func freePlace(at export: UInt64) {
        state.withLock { state in
            guard let original = state.proxies[export]?.first?.outlet.original, original.placesTaken > 0 else { return }
            original.placesTaken -= 1
        }
    }

    // MARK: The receiver's side

    /// Lets a patient message wait for room. Nil if the mailbox is unbounded or the peer exceeds its places.
    func makePatient(for export: Exports.Export, number target: UInt64) -> WaitingMessage? {
        let number = state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
        guard let message = WaitingMessage(for: export.actor, done: { self.endPatient(number, target) }) else {
            return nil
        }
        return state.withLock { state in
            guard state.patientCounts[target, default: 0] < export.address.places else { return nil }
            state.patientCounts[target, default: 0] += 1
            state.patients[number] = message
            return message
        }
    }

    private func endPatient(_ number: UInt64, _ target: UInt64) {
        _ = update { state -> WaitingMessage? in
            guard let count = state.patientCounts[target] else { return nil }
            state.patientCounts[target] = count > 1 ? count - 1 : nil
            post(.room(export: target), .none, &state)
            return state.patients.removeValue(forKey: number)
        }
    }

    /// Lets a request wait for room until its ask ends. Nil unless the mailbox has the rule `suspendSender`.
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
