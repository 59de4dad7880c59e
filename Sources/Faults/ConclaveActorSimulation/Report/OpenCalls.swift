/// The messages for durable actors that one server holds. No caller learns that a `send` is lost, so a story says it.
struct OpenCalls: Sendable {
    /// For each key, whether each call is an ask. The oldest comes first.
    fileprivate var byKey: [String: [Bool]] = [:]
    /// Participants below this number belong to a process that has ended.
    fileprivate var firstParticipant = 0
}

extension WorldState {
    /// Does nothing unless the receiver takes the messages for a kind of durable actor.
    func beginCall(to key: String, of receiver: Int, isAsk: Bool) {
        guard let front = explored?.schedule.participants.all[receiver], let types = front.types,
            "\(types.behavior)".hasPrefix("DurableFront<")
        else { return }
        if receiver >= explored?.story?.work.calls[front.machine]?.firstParticipant ?? 0 {
            explored?.story?.work.calls[front.machine, default: OpenCalls()].byKey[key, default: []].append(isAsk)
        } else if !isAsk {
            tellSend(to: key, "is lost, because that process of \(front.machine) has ended")
        }
    }

    func loseCalls(on machine: String) {
        guard let run = explored else { return }
        let next = OpenCalls(firstParticipant: run.schedule.participants.all.count)
        guard let lost = run.story?.work.calls.updateValue(next, forKey: machine) else { return }
        for key in lost.byKey.filter({ $0.value.contains(false) }).keys.sorted() {
            tellSend(to: key, "is lost with \(machine), unless it has reached its actor")
        }
    }

    fileprivate func tellSend(to key: String, _ loss: String) {
        addToStory(.note, "a send to \"\(key)\" \(loss)", key: key)
    }
}

extension SimulatedWorld {
    /// The running server has the outcome of a call. `loss` is nil if the actor has handled it.
    package func endCall(to key: String, isAsk: Bool, loss: String?) {
        locked { state in
            guard state.recordsStory, case let machine = state.runningMachine,
                var calls = state.explored?.story?.work.calls[machine]?.byKey.removeValue(forKey: key)
            else { return }
            // A message that passes a reply on began as a send.
            let wasAsk = calls.remove(at: calls.firstIndex(of: isAsk) ?? 0)
            if !calls.isEmpty { state.explored?.story?.work.calls[machine]?.byKey[key] = calls }
            if let loss, !wasAsk, !isAsk { state.tellSend(to: key, loss) }
        }
    }
}
