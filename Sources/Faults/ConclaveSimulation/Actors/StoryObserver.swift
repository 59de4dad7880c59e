internal import ConclaveActorSimulation
internal import ConclaveCluster

/// Tells the turns and attempts of a cluster in the story of an explored run.
struct StoryObserver: DurableObserver {
    let world: SimulatedWorld

    func turnBegins(_ message: Any, state: Any) -> ((ObservedTurn) -> Void)? {
        guard world.recordTurn() else { return nil }
        let message = messageText(message)
        let before = StateText(state)
        return { tell($0, message: message, before: before) }
    }

    func turnIsCommitted(input: String) { world.confirmTurn(input: input) }

    func turnCannotBegin(_ turn: ObservedTurn) {
        guard world.recordTurn() else { return }
        let message = turn.origin == .caller ? "a message" : "a stored message"
        // A line has no space for the advice before the cause.
        let cause = turn.failure?.split(separator: "Cause: ", maxSplits: 1).last ?? ""
        let parts = turn.effects.map { text(of: $0, starter: turn.key) } + ["fails: " + cause]
        tell(turn, message: message, parts: parts)
    }

    func callEnds(key: String, isAsk: Bool, failure: (any Error)?) {
        let certainty = (failure as? ClusterError)?.reason == .outcomeUnknown ? "may be" : "is"
        world.endCall(to: key, isAsk: isAsk, loss: failure.map { "\(certainty) lost: \($0)" })
    }

    func checkpointIsSaved(_ value: Any, by attempt: JobAttempt, kind: String) {
        world.tellAttempt(
            TracedAttempt(kind: kind, key: attempt.key, number: attempt.number, starter: nil),
            .checkpoint
        ) {
            "saves checkpoint " + messageText(value)
        }
    }

    func attemptBegins(_ attempt: JobAttempt, kind: String, starter: String?, input: Any) -> (Result<Any, any Error>) ->
        Void
    {
        let name = "attempt \(attempt.number)"
        let told = TracedAttempt(kind: kind, key: attempt.key, number: attempt.number, starter: starter)
        world.tellAttempt(told, .begin(input: messageText(input))) { "begins \(name): " + messageText(input) }
        let beginsCancelled = Task.isCancelled
        return { result in
            world.tellAttempt(told, .end(hasValue: (try? result.get()) != nil)) {
                let end = "ends \(name)" + (Task.isCancelled ? " after its cancellation" : "")
                return switch result {
                case .success(let value): "\(end): returns " + messageText(value)
                case .failure(let error): "\(end): throws \(error)"
                }
            }
            if !beginsCancelled { world.recordEnd(ofAttempt: attempt.key, kind: kind) }
        }
    }

    private func tell(_ turn: ObservedTurn, message: String, before: StateText) {
        var parts = turn.newState.map { [StateText($0).change(from: before)] } ?? []
        if let failure = turn.failure { parts.append("fails: " + failure) }
        parts += turn.effects.map { text(of: $0, starter: turn.key) }
        // The story already has the call and its reply.
        if parts.isEmpty, turn.origin == .caller { return }
        tell(turn, message: message, parts: parts)
    }

    private func tell(_ turn: ObservedTurn, message: String, parts: [String]) {
        var keys = [turn.key]
        for case .send(_, let key) in turn.effects { keys.append(key) }
        let origin = turn.origin == .timer ? " from its timer" : turn.origin == .job ? " from its job" : ""
        let told = TracedTurn(
            actor: "\(turn.kind)/\(turn.key)",
            keys: keys,
            input: turn.input,
            message: message + origin,
            result: parts.joined(separator: "; "),
            isOfTimer: turn.origin == .timer
        )
        world.tell(told)
    }

    private func text(of effect: ObservedTurn.Effect, starter: String) -> String {
        switch effect {
        case .send(let kind, let key): "sends to \(kind)/\(key)"
        case .notice(let recipient): "sends to " + messageText(recipient)
        case .startTimer(let name): "starts timer " + messageText(name)
        case .cancelTimer(let name): "cancels timer " + messageText(name)
        case .startJob(let kind, let key): "starts " + world.name(ofJob: kind, key: key, starter: starter)
        case .cancelJob(let kind, let key): "cancels " + world.name(ofJob: kind, key: key, starter: nil)
        case .delete: "deletes itself"
        case .setAside: "the message is set aside"
        }
    }
}
