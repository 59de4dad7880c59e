// What planted bugs do if that takes more than the line at their site. Only simulations run this code.

import Conclave
import Synchronization

extension ActorCluster {
    /// For `PlantedBug.earlyJob`.
    func startBeforeCommit(_ job: StoredJob) {
        guard let code = parts.jobKinds.withLock({ $0.first { $0.name == job.id.kind }?.code }) else { return }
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
    mutating func deferringSends(_ steps: [CommitStep], of slot: Gates.Slot) -> [CommitStep] {
        func isSend(_ step: CommitStep) -> Bool { step.receiver != nil }
        guard steps.contains(where: isSend), steps.contains(where: \.changesState) else { return steps }
        gates[slot].append([HeldTurn(steps: steps.filter(isSend))])
        return steps.filter { !isSend($0) }
    }
}
