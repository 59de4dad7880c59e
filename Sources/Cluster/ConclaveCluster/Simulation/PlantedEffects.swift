// What planted bugs do if that takes more than the line at their site. Only simulations run this code.

import Conclave
import ConclaveClusterState
import ConclaveRaft
import Synchronization

extension ActorCluster {
    /// For `PlantedBug.earlyJob`.
    func startBeforeCommit(_ job: StoredJob) {
        guard let code = jobs.kinds.withLock({ $0.first { $0.name == job.id.kind }?.code }) else { return }
        Task(executorPreference: system.taskExecutor) {
            try? await code.decode(job.bytes).run(JobAttempt(key: job.id.key.text, number: 1))
        }
    }
}

extension DurableOwner {
    /// For `PlantedBug.earlyReply`.
    mutating func replyBeforeCommit(_ turns: [HeldTurn]) {
        for case (let call?, let outcome?) in turns.map({ ($0.call, $0.outcome) }) {
            outboxes.add(outcome, of: call)
        }
    }

    /// For `PlantedBug.sendOutsideCommit`: the sends follow in the next commit.
    mutating func ranWithSeparateSends(_ result: TurnBatch.Result) {
        let turns = result.turns.flatMap { turn in
            let sends = turn.steps.filter { $0.receiver != nil }
            guard !sends.isEmpty, turn.steps.contains(where: \.changesState) else { return [turn] }
            var rest = turn
            rest.steps.removeAll { $0.receiver != nil }
            return [rest, HeldTurn(steps: sends)]
        }
        core.ran((result.gate, turns, result.activation), at: time.now)
        if turns.count > result.turns.count {
            core.gates[result.gate].turnsToCommitAlone = core.gates[result.gate].held.count
        }
    }

    /// For `PlantedBug.ownClock`.
    mutating func useOwnClock() {
        time.timeOfDay = Microseconds(clamping: replica.view.clock.timeOfDay())
        time.logTime = time.timeOfDay
    }
}
