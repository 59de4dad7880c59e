// What readers of a program's agents get.

import ConclaveTestSupport
import Dispatch
import Synchronization

@testable import Conclave

extension Program {
    typealias AgentState = [ProgramRecord.LetterID]

    /// What is done to an idle agent. Each step but `read` adds one entry to the state.
    enum AgentStep: CaseIterable {
        case send, sendThrowing, sendBlocking, read, readInAction, readDuringAction
    }

    func rules(of member: Int) -> AgentRules<AgentState> {
        changesInPlace(member) ? AgentRules(copiesForSnapshots: false) : AgentRules()
    }

    fileprivate func changesInPlace(_ member: Int) -> Bool { (seed &+ UInt64(member)) % 4 == 0 }

    fileprivate func steps(of member: Int) -> [AgentStep] {
        var random = TestRandom(seed: ~seed &+ UInt64(member))
        // No thread of a simulation can block.
        let kinds = [.send, .send] + AgentStep.allCases.dropLast(isSimulated ? 1 : 0)
        return (0...random.below(8)).map { _ in kinds[random.below(kinds.count)] }
    }
}

extension ProgramRun {
    /// Checks that each agent that has not ended shows its finished actions. Call this when nothing else sends to it.
    func checkSnapshots(_ targets: [any ProgramTarget], _ fates: [Program.Fate]) async {
        for case (let member, let target as Program.AgentTarget) in targets.enumerated() where fates[member] != .ends {
            await target.settle(Program.Step(member: member, way: .ask, work: .nothing), record)
            await checkSnapshots(of: target.agent, member)
        }
    }

    private func checkSnapshots(of agent: Agent<Program.AgentState>, _ member: Int) async {
        let steps = record.program.steps(of: member)
        let isInPlace = record.program.changesInPlace(member)
        var finished = agent.snapshot
        var lastRead = finished
        for (number, step) in steps.enumerated() {
            let entry = ProgramRecord.LetterID(caller: -1, step: number)
            if let found = await perform(step, on: agent, adding: entry) {
                let oldest = isInPlace && step != .read ? lastRead : finished
                record.check(
                    found.starts(with: oldest) && finished.starts(with: found),
                    "snapshot: m\(member) shows \(found.count) of \(finished.count) in step \(number) of \(steps)"
                )
                lastRead = finished
            }
            if step != .read { finished.append(entry) }
        }
    }

    /// Returns what the step has read, when the agent is idle again.
    private func perform(
        _ step: Program.AgentStep,
        on agent: Agent<Program.AgentState>,
        adding entry: ProgramRecord.LetterID
    ) async -> Program.AgentState? {
        let found = Guarded<Program.AgentState?>(nil)
        switch step {
        case .send: agent.send { $0.append(entry) }
        case .sendThrowing: agent.send { state throws in state.append(entry) }
        case .sendBlocking: agent.sendBlocking { $0.append(entry) }
        case .read: return agent.snapshot
        case .readInAction:
            agent.send { state in
                state.append(entry)
                let snapshot = agent.snapshot
                found.withLock { $0 = snapshot }
            }
        case .readDuringAction:
            let begun = Journal<Void>()
            let gate = DispatchSemaphore(value: 0)
            agent.send { state in
                state.append(entry)
                begun.note(())
                gate.wait()
            }
            _ = await begun.first(1)
            let snapshot = agent.snapshot
            found.withLock { $0 = snapshot }
            gate.signal()
        }
        await wait("an agent stays busy") { agent.isIdle }
        return found.withLock { $0 }
    }
}

extension Agent {
    /// Unlike `settled`, this does not count as a read. Acquiring: the caller sees what the last batch has done.
    var isIdle: Bool { ref?.cell.tail.load(ordering: .acquiring) == CellHeader.idle }
}
