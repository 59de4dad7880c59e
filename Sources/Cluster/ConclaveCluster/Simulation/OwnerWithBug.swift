import Conclave
import ConclaveClusterState
import ConclaveFaultSites
import ConclaveRaft

/// Changes an owner's settings, or the results of its turns and checks. Only simulations run this code.
struct OwnerWithBug: Behavior {
    typealias Message = DurableOwner.Message

    private var owner: DurableOwner
    private let bug: PlantedBug
    private var lastAnsweredCheck: UInt64 = 0

    init(_ owner: DurableOwner, _ bug: PlantedBug) {
        self.owner = owner
        self.bug = bug
        var settings = owner.core.settings
        if bug == .askFirst { settings.isOnlyReplica = true }
        if bug == .lateCall { settings.retention = nil }
        self.owner.core = OwnerCore(settings)
    }

    func started(_ context: borrowing Context<Message>) { owner.started(context) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        // The owner performs the effects of this at the end of the batch.
        case .ran(let runner, let state): if let result = owner.runners.finished(runner, state) { ran(result) }
        case let other: owner.receive(other, context)
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        owner.batchEnded(context)
        if bug == .uncheckedRead { answerChecksLocally(context.myself) }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        owner.stopping(reason, context)
    }

    private mutating func ran(_ result: TurnBatch.Result) {
        var turns = result.turns
        switch bug {
        case .earlyReply:
            for case (let call?, let outcome?) in turns.map({ ($0.call, $0.outcome) }) {
                owner.outboxes.add(outcome, of: call)
            }
        case .sendOutsideCommit: turns = turns.flatMap { turn in turn.separating { $0.receiver != nil } }
        case .earlyJob: turns = turns.flatMap { $0.separating(\.isStartOfJob).reversed() }
        case .lateCall: for index in turns.indices { turns[index].steps = turns[index].steps.map(\.withoutDeadline) }
        default: break
        }
        owner.core.ran((result.gate, turns, result.activation), at: owner.time.now)
        if turns.count > result.turns.count {
            owner.core.gates[result.gate].turnsToCommitAlone = owner.core.gates[result.gate].held.count
        }
    }

    /// The owner takes the first answer to each check.
    private mutating func answerChecksLocally(_ myself: ActorRef<Message>) {
        for (check, _) in owner.core.commits.checks where check.number > lastAnsweredCheck {
            lastAnsweredCheck = check.number
            owner.replica.read(DurableQuery { myself.send(.checked(check.number, check.results(in: $0))) })
        }
    }
}

extension HeldTurn {
    /// Moves some steps to a second turn, if this one changes its state.
    fileprivate func separating(_ isMoved: (CommitStep) -> Bool) -> [HeldTurn] {
        let moved = steps.filter(isMoved)
        guard !moved.isEmpty, steps.contains(where: \.changesState) else { return [self] }
        var rest = self
        rest.steps.removeAll(where: isMoved)
        return [rest, HeldTurn(steps: moved)]
    }
}

extension CommitStep {
    fileprivate var isStartOfJob: Bool { if case .startJob = self { true } else { false } }

    fileprivate var withoutDeadline: CommitStep {
        guard case .remember(let id, let answer, let digest, _) = self else { return self }
        return .remember(id, answer: answer, digest: digest)
    }
}

extension DurableOwner {
    /// For `PlantedBug.ownClock`.
    mutating func useOwnClock() {
        time.timeOfDay = Microseconds(clamping: replica.view.clock.timeOfDay())
        time.logTime = time.timeOfDay
    }
}
