// What an explored run does when actors send and ask, and what any run does when they fail.

internal import Conclave
internal import Synchronization

extension SimulatedWorld {
    func observe(_ effect: SimulatedEffect) {
        switch effect {
        case .willSend(let message, let target):
            offerInterruption()
            recordSend(of: message, to: target)
        case .willSendToChannel(let value):
            offerInterruption()
            addEvent { "sends to a channel: " + messageText(value) }
        case .shares: offerInterruption()
        case .waitIsCancelled: recordCancelledWait(of: source())
        case .receivesTimer(let message):
            recordMessage(from: nil, to: source())
            addEvent(isRoutine: true) { "gets from its timer: " + messageText(message) }
        case .asks(let id):
            let asker = source()
            locked { state in
                let now = state.clock
                let lateness = state.explored?.lateness ?? 0
                state.explored?.asks[id] = asker.map { .init(asker: $0, start: now, latenessAtStart: lateness) }
                if let asker { state.explored?.unsentAsks[asker] = id }
            }
        case .willReply(let value, let id):
            offerInterruption()
            let sender = source()
            let ask = endAsk(id, isTimeout: false)
            recordMessage(from: sender, to: ask?.asker)
            // A cluster only passes the reply on, so the story has it from the actor that was asked.
            let role = locked { state in sender.flatMap { state.explored?.schedule.participants.all[$0].role } }
            let replier = role == .cluster ? ask?.asked ?? sender : sender
            guard ask?.isOfCluster != true else { return }
            addToStory(from: replier, to: ask?.asker, key: ask?.key) { "reply " + messageText(value) }
        case .askFailed(let error, let promise, let asked): recordFailure(of: promise, error, asked: asked)
        case .findsAskOver(let id):
            locked { state in
                if state.explored?.unansweredAsk?.id == id { state.explored?.unansweredAsk = nil }
                state.explored?.asks[id] = nil
            }
        }
    }

    private func recordSend(of message: Any, to target: ActorInfo) {
        // Every run numbers the same actors here, so that their keys do not depend on the story.
        let sender = source()
        let (receiver, ask, isNeeded) = locked { state -> (Int?, ObjectIdentifier?, Bool) in
            guard let run = state.explored else { return (nil, nil, false) }
            let receiver = run.schedule.participants.number(of: target)
            let ask = run.unsentAsks.isEmpty ? nil : sender.flatMap { run.unsentAsks.removeValue(forKey: $0) }
            if let ask { run.asks[ask]?.asked = receiver }
            guard run.isUser(sender) || run.isUser(receiver) else { return (receiver, ask, false) }
            run.recordMoment(at: state.clock, step: state.stepCount, isTurn: false)
            return (receiver, ask, state.recordsStory)
        }
        guard isNeeded else { return }
        let isOfCluster = !locked { $0.belongsToUser(receiver) } && Participants.isOfCluster(target.messageType)
        let key = messageKey(message)
        if let ask {
            locked { state in
                state.explored?.asks[ask]?.key = key
                state.explored?.asks[ask]?.isOfCluster = isOfCluster
            }
        }
        if !isOfCluster { addToStory(from: sender, to: receiver, key: key) { messageText(message) } }
        if let key, let receiver { locked { $0.beginCall(to: key, of: receiver, isAsk: ask != nil) } }
    }

    private func recordFailure(of promise: AnyObject, _ error: any Error, asked: ActorInfo) {
        let id = ObjectIdentifier(promise)
        let ask = endAsk(id, isTimeout: error.isAskTimeout)
        let asker = ask?.asker
        if error is CancellationError { recordCancelledWait(of: asker) }
        let target = locked { $0.explored?.schedule.participants.number(of: asked) }
        addToStory(from: target, to: asker, key: ask?.key) { "the ask fails: \(error)" }
        guard asker == Participants.test, let target, let start = ask?.start else { return }
        let isOwnTimeout = if case .timeout? = error as? AskError { true } else { false }
        let unanswered = ExploredRun.UnansweredAsk(id: id, asked: target, start: start, promise: promise)
        locked { $0.explored?.unansweredAsk = isOwnTimeout ? unanswered : nil }
    }

    /// Fails the run if an actor has failed that should not.
    func observe(_ event: SystemEvent, on machine: String) {
        func record(_ path: String, _ text: @autoclosure () -> String) {
            guard isExplored,
                let participant = locked({ $0.explored?.schedule.participants.number(at: path, on: machine) }),
                locked({ $0.recordsStory && $0.belongsToUser(participant) })
            else { return }
            let text = text()
            locked { $0.addToStory(.event(of: participant), text) }
        }
        switch event {
        case .actorFailed(let path, let error):
            record(path, "fails: \(error)")
            checkFailure(error, of: path, on: machine)
        case .actorStopped(let path, let reason): record(path, "ends: \(reason)")
        case .actorRestarted(let path, _): record(path, "restarts")
        case .deadLetter(let letter): record(letter.recipient, "loses a message: \(letter.reason)")
        default: break
        }
    }

    private func checkFailure(_ error: any Error, of path: String, on machine: String) {
        let (participant, role, wasLate, hasFaults) = locked { state in
            let participant = state.explored?.schedule.participants.number(at: path, on: machine)
            let role = participant.flatMap { state.explored?.schedule.participants.all[$0].role }
            return (participant, role, state.explored?.hasTimeoutFromLateness == true, state.faultLanes > 0)
        }
        let isInternal = (role ?? roleOfRunningActor(at: path)) == .cluster
        // Under faults, a restart is the usual reaction to an ask that times out.
        if isInternal || hasFaults && error.isAskTimeout || properties.allows(error, at: path) { return }
        locked { state in
            if state.failure == nil, let participant { state.explored?.story?.failedActors = [participant] }
            if state.failure == nil, wasLate, error.isAskTimeout { state.explored?.isFailureIgnored = true }
        }
        fail(violation: "the actor \(path) failed: \(error)")
    }

    /// Nil if another actor runs, as when the first start fails within `spawn`.
    private func roleOfRunningActor(at path: String) -> Participant.Role? {
        guard let actor = runningActor.withLock({ $0 }), actor.path == path else { return nil }
        return Participants.role(of: actor.behaviorType)
    }

    /// Fails the run because a condition of `always` is false after a step of `participant`.
    func recordViolation(_ violation: String, after participant: Int?) {
        locked { state in
            if state.recordsStory, let participant, state.belongsToUser(participant) {
                state.addToStory(.event(of: participant), "has run, and the condition is now false")
                let inspected = state.explored?.story?.inspected ?? []
                if !inspected.isEmpty { state.explored?.story?.failedActors = inspected.union([participant]) }
            } else if state.recordsStory, let participant {
                state.explored?.story?.blameWork(of: participant, at: state.storyTime)
            }
            state.fail(.violation(violation))
        }
    }

    /// Records for the story that the test reads the actor's state. Returns false if it is not safe to read.
    func willInspect(_ path: @autoclosure () -> String) -> Bool {
        locked { state in
            guard let run = state.explored else { return true }
            if run.story != nil {
                let all = run.schedule.participants.all
                let path = path()
                run.story?.inspected.formUnion(all.indices.filter { all[$0].name.prefix { $0 != "#" } == path })
            }
            // In a run that a lock has stopped, several threads finish their steps at once.
            return run.stuckStep == nil
        }
    }

    /// The participant whose code runs; nil while a timer or an event fires.
    func source() -> Int? {
        let actor = SimulatedEffect.source
        return locked { state in
            if let actor { return state.explored?.schedule.participants.number(of: actor) }
            return state.explored.flatMap { $0.running ?? ($0.isFiring ? nil : Participants.test) }
        }
    }

    private func recordMessage(from sender: Int?, to receiver: Int?) {
        locked { $0.explored?.recordMessage(from: sender, to: receiver, at: $0.clock, step: $0.stepCount) }
    }

    private func endAsk(_ id: ObjectIdentifier, isTimeout: Bool) -> ExploredRun.Ask? {
        locked { state in
            let now = state.clock
            return state.explored?.endAsk(id, isTimeout: isTimeout, at: now)
        }
    }

    /// Adds a line about the running participant.
    func addEvent(isRoutine: Bool = false, _ text: () -> String) {
        guard let participant = source(), locked({ $0.belongsToUser(participant) && $0.recordsStory }) else { return }
        let text = text()
        locked { $0.addToStory(.event(of: participant), text, isRoutine: isRoutine) }
    }

    /// `text` may run the user's code, so it is called outside of the lock.
    private func addToStory(from sender: Int?, to receiver: Int?, key: String?, _ text: () -> String) {
        guard let sender, let receiver,
            locked({ $0.recordsStory && ($0.belongsToUser(sender) || $0.belongsToUser(receiver)) })
        else {
            return
        }
        let text = text()
        locked { $0.addToStory(.message(from: sender, to: receiver), text, key: key) }
    }
}
