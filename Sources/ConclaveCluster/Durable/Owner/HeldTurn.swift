/// What a turn handles.
enum TurnInput: Sendable {
    case letter(Letter)
    indirect case item(InboxItem)
    /// A turn whose result is known without the handler.
    indirect case decided(HeldTurn)

    var letter: Letter? {
        switch self {
        case .letter(let letter): letter
        case .item: nil
        case .decided(let turn): turn.letter
        }
    }
}

/// A turn that has run. Its verdict and notices wait for its commit.
struct HeldTurn: Sendable {
    /// What a failure needs to know about an inbox item.
    struct Item {
        let id: UInt64
        let failures: UInt64

        init(_ item: InboxItem) { (id, failures) = (item.id, item.failures) }
    }

    var letter: Letter?
    var item: Item?
    var verdict: Verdict?
    var steps: [CommitStep] = []
    var notices: [Notice] = []
    /// For the log, once the steps are committed.
    var warning: String?
}

extension HeldTurn {
    /// Without the state: a flight has only one.
    var sizeBytes: Int { steps.reduce(0) { $0 + ($1.changesState ? 0 : $1.sizeBytes) } }

    /// With the state, the answers and the notices.
    var memoryBytes: Int {
        var bytes = 0
        for index in steps.indices { bytes += steps[index].sizeBytes }
        for index in notices.indices { bytes += notices[index].sizeBytes }
        if case .done(let answers)? = verdict { for case .value(let value) in answers { bytes += value.count } }
        return bytes
    }

    /// How a turn failed, which decides what happens to an inbox item.
    enum Failure {
        /// Tried again after 1, 2, 4 and 8 s, and then set aside.
        case ordinary
        /// This build cannot read the message. The pauses leave time for a rolling upgrade.
        case unreadable
        /// The message is not at fault, so it waits as long as necessary.
        case obstacle
        /// Set aside at once.
        case fatal
    }

    /// A turn that changes nothing but the count of failures.
    init(letter: Letter?, item: Item?, failed verdict: Verdict, _ failure: Failure) {
        self.init(letter: letter, item: item, verdict: verdict)
        guard let item else { return }
        let reason =
            switch verdict {
            case .thrown(let error): error.description
            case .failed(let error): error.description
            case .done, .moved: preconditionFailure("\(verdict) is no failure")
            }
        let second: Microseconds = 1_000_000
        if failure == .obstacle {
            steps = [.postpone(item.id, failures: 0, pause: 5 * second)]
            warning = "has a message that must wait: " + reason
        } else if failure == .fatal || item.failures + 1 >= DurableLimit.failures {
            steps = [.setAside(item.id, reason: reason.shortened)]
            warning = "has set a message aside: " + reason
        } else {
            steps = [.postpone(item.id, failures: 1, pause: (failure == .ordinary ? 1 : 60) * second << item.failures)]
            warning = "will try a message again: " + reason
        }
    }

    init(_ input: TurnInput, failed verdict: Verdict, _ failure: Failure) {
        switch input {
        case .letter(let letter): self.init(letter: letter, item: nil, failed: verdict, failure)
        case .item(let item): self.init(letter: nil, item: Item(item), failed: verdict, failure)
        case .decided(let turn): self = turn
        }
    }
}
