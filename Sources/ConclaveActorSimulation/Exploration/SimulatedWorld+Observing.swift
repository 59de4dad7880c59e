// What an explored run does when actors send, ask and fail.

internal import Conclave

extension SimulatedWorld {
    func observe(_ effect: SimulatedEffect) {
        switch effect {
        case .willSend(let message, let target):
            offerInterruption()
            let (sender, receiver) = (source(), locked { $0.explored?.schedule.cast.party(of: target) })
            tell(from: sender, to: receiver) { messageText(message) }
        case .shares: offerInterruption()
        case .receivesTimer(let message):
            guard let actor = source(), locked({ $0.isTelling && $0.isUsers(actor) }) else { return }
            let text = "gets from its timer: " + messageText(message)
            locked { $0.tell(.event(of: actor), text, isVisible: true) }
        case .asks(let id):
            let asker = source()
            locked { state in
                let (now, lateness) = (state.clock, state.explored?.lateness ?? 0)
                state.explored?.asks[id] = asker.map { .init(asker: $0, start: now, latenessAtStart: lateness) }
            }
        case .willReply(let value, let id):
            offerInterruption()
            tell(from: source(), to: endAsk(id, isTimeout: false)) { "reply " + messageText(value) }
        case .askFailed(let error, let id, let asked):
            let (asker, target) = (
                endAsk(id, isTimeout: error.isAskTimeout), locked { $0.explored?.schedule.cast.party(of: asked) }
            )
            tell(from: target, to: asker) { "the ask fails: \(error)" }
        }
    }

    /// Fails the run if an actor has failed that should not.
    func observe(_ event: SystemEvent, on machine: String) {
        func note(_ path: String, _ text: @autoclosure () -> String) {
            guard let party = locked({ $0.explored?.schedule.cast.party(at: path, on: machine) }),
                locked({ $0.isTelling && $0.isUsers(party) })
            else { return }
            let text = text()
            locked { $0.tell(.event(of: party), text, isVisible: true) }
        }
        switch event {
        case .actorFailed(let path, let error):
            note(path, "fails: \(error)")
            judge(error, of: path, on: machine)
        case .actorStopped(let path, let reason): note(path, "ends: \(reason)")
        case .actorRestarted(let path, _): note(path, "restarts")
        case .deadLetter(let letter): note(letter.recipient, "loses a message: \(letter.reason)")
        default: break
        }
    }

    private func judge(_ error: any Error, of path: String, on machine: String) {
        let (isClusters, isHurried, hasFaults) = locked { state in
            let party = state.explored?.schedule.cast.party(at: path, on: machine)
            let role = party.flatMap { state.explored?.schedule.cast.parties[$0].role }
            return (role == .cluster, state.explored?.hasHurriedAsk == true, state.faultLanes > 0)
        }
        // Under faults, a restart is the usual answer to an ask that gets no reply.
        if isClusters || hasFaults && error.isAskTimeout || properties.allows(error, at: path) { return }
        let complaint = "the actor \(path) failed: \(error)"
        locked { state in
            if state.failure == nil, isHurried, error.isAskTimeout { state.explored?.isExcused = true }
            state.fail(.violation(complaint))
        }
    }

    /// The party whose code runs; nil while a timer or an event fires.
    private func source() -> Int? {
        let actor = SimulatedEffect.source
        return locked { state in
            if let actor { return state.explored?.schedule.cast.party(of: actor) }
            return state.explored.flatMap { $0.running ?? ($0.isFiring ? nil : Cast.test) }
        }
    }

    private func endAsk(_ id: ObjectIdentifier, isTimeout: Bool) -> Int? {
        locked { state in
            let now = state.clock
            return state.explored?.endAsk(id, isTimeout: isTimeout, at: now)
        }
    }

    /// `text` may run the user's code, so it is called outside of the lock.
    private func tell(from sender: Int?, to receiver: Int?, _ text: () -> String) {
        guard let sender, let receiver, locked({ $0.isTelling && ($0.isUsers(sender) || $0.isUsers(receiver)) }) else {
            return
        }
        let text = text()
        locked { $0.tell(.message(from: sender, to: receiver), text, isVisible: true) }
    }
}
