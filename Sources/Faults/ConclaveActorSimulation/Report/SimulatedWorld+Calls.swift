// Lets a cluster tell a user's call in the user's terms, instead of the messages that carry it.

internal import Conclave

extension SimulatedWorld {
    /// Adds a line such as `test submits add(1) to node-2` to the story of an explored run.
    package func tellCall(_ verb: String, _ argument: Any, to target: String) {
        guard locked({ $0.recordsStory }) else { return }
        let text = "\(verb) \(messageText(argument)) to \(target)"
        locked { $0.addToStory(.event(of: $0.explored?.running ?? Participants.test), text) }
    }

    /// Keeps what `body` sends out of the story. No other step runs between these sends.
    package func untold(_ body: () -> Void) {
        guard isExplored else { return body() }
        let observer = SimulatedEffect.observer
        SimulatedEffect.observer = nil
        defer { SimulatedEffect.observer = observer }
        body()
    }
}
