import Conclave
import ConclaveTestSupport
import Testing

@testable import ConclaveActorSimulation

/// Seeded programs that combine all kinds of actors, mailboxes, links, restarts, stops and callers: see `Program`.
/// `StopProgram` has the work that a stop must finish.
@Suite(.admitted(.alone)) struct ProgramStressTests {
    @Test(
        "generated programs keep the contract in a simulation",
        .proves("mail-1", "mail-4", "mail-13", "ask-8", "stop-8")
    )
    func simulatedPrograms() throws {
        for seed in testSeeds(count: testSize(quick: 100, full: 1000)) {
            let record = ProgramRecord(Program(seed: seed, isSimulated: true))
            let simulation = Simulation(seed: seed)
            let machine = try simulation.machine("app") { _ in }
            // The machine's own system takes no instrument.
            let system = ActorSystem(
                "program",
                scheduler: machine.system.scheduler,
                time: MachineTime(machine: machine.number, simulation.world),
                instrument: record.program.carriesValues ? record : nil
            )
            let run = ProgramRun(record: record, system: system) { await simulation.sleep(for: $0) }
            do { try simulation.run { try await run.run() } } catch { record.check(false, "\(error)") }
            report(record, repeatCommand(seed: seed))
        }
    }

    @Test(
        "generated programs keep the contract on real threads",
        .proves("task-2", "observe-4", "observe-7", "agent-3")
    )
    func realPrograms() async {
        let end = ContinuousClock.now + stressDuration(testSize(quick: 1, full: 5))
        var count = 0
        repeat {
            // A given seed is repeated, because the threads take other turns each time.
            let seed = TestSettings.seed ?? .random(in: 0..<1 << 40)
            let record = ProgramRecord(Program(seed: seed, isSimulated: false))
            let instrument = record.program.carriesValues ? record : nil
            let system = ActorSystem(
                "program",
                workers: [1, 2, 3, 16][Int(seed % 4)],
                instrument: instrument,
                failureOutput: .none
            )
            // Polls in real time, because no event reports that actors and timers have been freed.
            let run = ProgramRun(record: record, system: system) { try? await Task.sleep(for: $0) }
            do { try await run.run() } catch { record.check(false, "\(error)") }
            report(record, repeatCommand(seed: seed))
            count += 1
        } while .now < end
        print("\(count) programs have run")
    }

    @Test("a generated stop finishes or reports the accepted work in a simulation")
    func simulatedStops() throws {
        for seed in testSeeds(count: testSize(quick: 500, full: 5000)) {
            let record = StopRecord(StopProgram(seed: seed, isSimulated: true))
            let simulation = Simulation(seed: seed)
            let machine = try simulation.machine("app") { _ in }
            let system = ActorSystem(
                "program",
                scheduler: machine.system.scheduler,
                time: MachineTime(machine: machine.number, simulation.world),
                instrument: nil
            )
            let run = StopRun(record: record, system: system) { await simulation.sleep(for: $0) }
            do { try simulation.run { try await run.run() } } catch { record.check(false, "\(error)") }
            if let complaint = record.firstComplaint { Issue.record("\(complaint)\n\(repeatCommand(seed: seed))") }
        }
    }

    @Test("a generated stop finishes or reports the accepted work on real threads")
    func realStops() async {
        let end = ContinuousClock.now + stressDuration(testSize(quick: 1, full: 5))
        // Several at once, because each mostly sleeps.
        let count = await withTaskGroup(of: Int.self) { group in
            for _ in 0..<4 {
                group.addTask {
                    var count = 0
                    repeat {
                        let seed = TestSettings.seed ?? .random(in: 0..<1 << 40)
                        await runStop(seed: seed, repeatCommand(seed: seed))
                        count += 1
                    } while .now < end
                    return count
                }
            }
            return await group.reduce(0, +)
        }
        print("\(count) stops have run")
    }

    private func runStop(seed: UInt64, _ command: String) async {
        let record = StopRecord(StopProgram(seed: seed, isSimulated: false))
        let system = ActorSystem("program", workers: [1, 2, 3, 16][Int(seed % 4)], failureOutput: .none)
        let run = StopRun(record: record, system: system) { try? await Task.sleep(for: $0) }
        do { try await run.run() } catch { record.check(false, "\(error)") }
        if let complaint = record.firstComplaint { Issue.record("\(complaint)\n\(command)") }
    }

    private func report(_ record: ProgramRecord, _ command: String) {
        guard let complaint = record.update({ $0.complaints.first }) else { return }
        Issue.record("\(complaint)\n\(record.program)\n\(command)")
    }
}
