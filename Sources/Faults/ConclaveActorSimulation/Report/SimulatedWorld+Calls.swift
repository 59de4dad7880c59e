// Lets a cluster tell calls, turns and attempts in the user's terms, instead of the messages that carry them.

internal import Conclave

extension SimulatedWorld {
    /// Adds a line such as `test submits add(1) to node-2` to the story of an explored run.
    package func tellCall(_ action: String, _ argument: Any, to target: String) {
        guard locked({ $0.recordsStory }) else { return }
        let text = "\(action) \(messageText(argument)) to \(target)"
        locked { $0.addToStory(.event(of: $0.explored?.running ?? Participants.test), text) }
    }

    /// Adds the result of an election to the story of an explored run.
    package func tellElection(of server: String, term: UInt64) {
        locked { $0.addToStory(.election, "\(server) becomes the leader of term \(term)") }
    }

    /// Called before the handler of a durable actor. Returns whether the story needs its turn.
    package func recordTurn() -> Bool {
        locked { state in
            state.explored?.recordMoment(at: state.clock, step: state.stepCount, isTurn: true)
            return state.recordsStory
        }
    }

    /// Adds a turn that `recordTurn` has asked for, even if its handler has failed the run.
    package func tell(_ turn: TracedTurn) {
        locked { $0.explored?.story?.add(turn, on: $0.runningMachine, at: $0.storyTime) }
    }

    /// The running server has learned that its turn with this input is committed.
    package func confirmTurn(input: String) {
        locked { state in
            if state.recordsStory { state.explored?.story?.work.confirm(input, on: state.runningMachine) }
        }
    }

    /// The job's name in the story, such as `charge#2`.
    ///
    /// - Parameter starter: the key of the actor that starts the job now.
    package func name(ofJob kind: String, key: String, starter: String?) -> String {
        locked { $0.explored?.story?.work.job(kind, key: key, starter: starter).name } ?? kind
    }

    /// Adds a line about the attempt whose code runs. `text` may run the user's code.
    ///
    /// Also tells steps before the story's first one, because a later attempt may repeat their effect.
    package func tellAttempt(
        _ attempt: TracedAttempt,
        _ step: @autoclosure () -> TracedAttempt.Step,
        _ text: () -> String
    ) {
        guard locked({ $0.explored?.story != nil && $0.failure == nil }), let worker = source() else { return }
        let step = step()
        let text = text()
        locked { state in
            guard let run = state.explored else { return }
            let machine = run.schedule.participants.all[worker].machine
            var line = Story.Line(time: state.storyTime, kind: .note, text: text)
            line.machine = machine
            let isShown = state.recordsStory
            run.story?.add(line, of: attempt, step, by: worker, isShown: isShown)
        }
    }

    /// Call this when a graceful stop begins, and again before the process ends.
    package func tellGracefulStop(of machine: SimulatedMachine, hasEnded: Bool) {
        locked { $0.recordGracefulStop(of: machine.number, hasEnded: hasEnded) }
    }
}

extension WorldState {
    var runningMachine: String {
        explored.flatMap { run in run.running.map { run.schedule.participants.all[$0].machine } } ?? ""
    }
}
