import Conclave
import RaftCore

enum HealthMessage: Sendable {
    case asked(EntryCompletion<RaftHealth>)
    /// The log writer's answer. See `WriteAheadLog.missingData`.
    case filesChecked(missing: String?)
    case machineAnswered
    case timerFired
}

extension Consensus {
    /// How often checks are looked at. The applier does not report its progress.
    private static var healthInterval: Duration { .milliseconds(5) }

    mutating func handle(_ message: HealthMessage, _ context: borrowing Context<ConsensusMessage>) {
        switch message {
        case .asked(let completion):
            let hasBegun = health.begin(for: completion, &core, at: context.now.nanoseconds)
            if !hasBegun { completion.succeed(RaftHealth([.overloaded])) }
        case .filesChecked(let missing): health.filesChecked(missing: missing)
        case .machineAnswered: health.machineAnswered()
        case .timerFired: health.isTimerSet = false
        }
    }

    mutating func advanceHealthChecks(_ context: borrowing Context<ConsensusMessage>) {
        for ended in health.takeEnded(core, at: context.now.nanoseconds) { ended.client.succeed(ended.health) }
        if health.asksForFiles() { writer.send(.checkFiles(consensus: context.myself)) }
        if health.asksMachine() {
            let myself = context.myself
            let barrier = ReadBarrier { if case .success = $0 { myself.send(.health(.machineAnswered)) } }
            applier.send(.read([barrier], at: .zero, deadline: .max))
        }
        guard !health.isEmpty, !health.isTimerSet else { return }
        health.isTimerSet = true
        context.after(Self.healthInterval, send: .health(.timerFired))
    }
}
