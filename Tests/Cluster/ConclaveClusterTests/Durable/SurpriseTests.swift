import ConclaveActorSimulation
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

private let printing = JobKind("print", input: Int.self, outcome: Ticket.Message.printed)

private struct Ticket: DurableBehavior {
    static let kind = "ticket"
    enum Message: Codable {
        case stamp(Reply<Int>)
        /// The work takes this many milliseconds.
        case print(Int, cancelAfter: Int?)
        case cancel
        case printed(JobOutcome<Done>)
    }
    var stamps = 0
    var job: JobID?
    var isCancelled = false
    var outcome: JobOutcome<Done>?
    var isPrinted: Bool { if case .done? = outcome { true } else { false } }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .stamp(let reply):
            stamps += 1
            reply(stamps)
        case .print(let time, let patience):
            job = try turn.start(printing, with: time)
            if let patience { try turn.startTimer("cancel", after: .milliseconds(patience), send: .cancel) }
        case .cancel:
            guard let job, outcome == nil else { return }
            isCancelled = true
            try turn.cancel(job)
        case .printed(let outcome): self.outcome = outcome
        }
    }
}

/// One server that has started, and what its turns and attempts have done outside.
private final class Booth: Sendable {
    final class Effects: DurableInstrument {
        let turns = Atomic(0)
        let prints = Atomic(0)

        func turn(_ work: DurableWork, _ body: () throws -> Void) throws {
            turns.add(1, ordering: .relaxed)
            try body()
        }
    }

    let effects = Effects()
    let servers: SimulatedActorCluster<ActorRef<KeyedMessage<String, Ticket.Message>>>
    let tickets: ActorRef<KeyedMessage<String, Ticket.Message>>
    let cluster: ActorCluster

    init(_ simulation: Simulation, _ options: JobOptions = JobOptions()) throws {
        servers = try SimulatedActorCluster(simulation, servers: 1) { [effects] in
            $0.durableInstrument = effects
        } setUp: { [effects] cluster in
            try cluster.run(printing, options: options) { time, _ in
                if time > 0 {
                    await simulation.sleep(for: .milliseconds(time))
                    try Task.checkCancellation()
                }
                effects.prints.add(1, ordering: .relaxed)
                return Done()
            }
            return try cluster.host(Ticket.self)
        }
        try simulation.advance(by: .seconds(3))
        tickets = try #require(servers.program(on: NodeID(1)))
        cluster = try #require(servers.cluster(on: NodeID(1)))
    }

    var ticket: Ticket { (try? servers.state(of: Ticket.self, key: "a")) ?? Ticket() }
    var prints: Int { effects.prints.load(ordering: .relaxed) }
}

@Suite(.admitted(.computing)) struct SurpriseTests {
    /// Expects that `body` fails during faults, and that the story keeps one fault, which has this text.
    private func expectCause(
        _ text: String,
        _ options: JobOptions = JobOptions(),
        _ body: (Simulation, Booth) throws -> Void
    ) throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: 100) { simulation in
                let booth = try Booth(simulation, options)
                booth.servers.injectFaults(for: .seconds(20))
                try body(simulation, booth)
            }
        }
        let faults = failure.description.split(separator: "\n").filter { $0.contains("FAULT") }
        #expect(faults.count == 1 && faults[0].contains(text), "\(failure)")
    }

    @Test("a turn runs again, and only one run is committed", .proves("job-11"))
    func repeatedTurn() throws {
        try expectCause("the turn of ticket/a is not committed") { simulation, booth in
            let stamps = try simulation.run { try? await booth.tickets.ask("a") { .stamp($0) } }
            if stamps == 1, booth.effects.turns.load(ordering: .relaxed) > 1 { simulation.fail("it has run twice") }
        }
    }

    @Test("an unknown outcome hides a commit, or a call without effect", arguments: [0, 1])
    func unknownOutcome(stamps: Int) throws {
        try expectCause(stamps == 0 ? "is lost before its turn" : "its answer is lost") { simulation, booth in
            try simulation.run {
                do { _ = try await booth.tickets.ask("a") { .stamp($0) } } catch {
                    guard (error as? ClusterError)?.reason == .outcomeUnknown, booth.ticket.stamps == stamps
                    else { return }
                    simulation.fail("the caller has guessed wrong")
                }
            }
        }
    }

    @Test("an ask times out after its commit, and not before its time")
    func lateAnswer() throws {
        try expectCause("its answer comes after the timeout") { simulation, booth in
            let start = simulation.time
            try simulation.run {
                do { _ = try await booth.tickets.ask("a", timeout: .seconds(1)) { .stamp($0) } } catch {
                    guard case .timeout? = error as? AskError, booth.ticket.stamps == 1 else { return }
                    if simulation.time - start >= .seconds(1) { simulation.fail("it has had its effect") }
                }
            }
        }
    }

    @Test("an attempt is repeated, or fails, after its effect", arguments: [false, true])
    func attempt(fails: Bool) throws {
        let cause = fails ? "counts as timed out" : "the result is lost"
        try expectCause(cause, JobOptions(attempts: 1)) { simulation, booth in
            booth.tickets.send(.print(0, cancelAfter: nil), to: "a")
            try simulation.advance(by: .milliseconds(300))
            guard booth.ticket.outcome != nil else { return }
            if fails ? !booth.ticket.isPrinted : booth.ticket.isPrinted && booth.prints > 1 { simulation.fail("wrong") }
        }
    }

    @Test("an attempt has its effect after its job has ended")
    func lateAttempt() throws {
        try expectCause("an attempt of the job print of ticket/a begins") { simulation, booth in
            booth.tickets.send(.print(0, cancelAfter: 100), to: "a")
            try simulation.advance(by: .seconds(2))
            guard booth.ticket.outcome != nil, booth.prints == 0 else { return }
            try simulation.advance(by: .seconds(4))
            if booth.prints > 0 { simulation.fail("a cancelled ticket is printed") }
        }
    }

    @Test("a value beats the cancellation of work that has ended")
    func lateResult() throws {
        try expectCause("has done its work, but the result is") { simulation, booth in
            booth.tickets.send(.print(1, cancelAfter: 300), to: "a")
            try simulation.advance(by: .milliseconds(200))
            guard booth.prints == 1 else { return }
            try simulation.advance(by: .seconds(2))
            if booth.ticket.isCancelled, booth.ticket.isPrinted { simulation.fail("a cancelled ticket is printed") }
        }
    }

    @Test("a value beats the cancellation of work that still runs")
    func lateCancellation() throws {
        try expectCause("the cancellation of the job print of ticket/a") { simulation, booth in
            booth.tickets.send(.print(400, cancelAfter: 100), to: "a")
            try simulation.advance(by: .milliseconds(300))
            guard booth.ticket.isCancelled else { return }
            try simulation.advance(by: .milliseconds(300))
            if booth.ticket.isPrinted { simulation.fail("a cancelled ticket is printed") }
        }
    }

    @Test("a watch skips states, and gets the latest")
    func lateWatch() throws {
        try expectCause("a watch of ticket/a") { simulation, booth in
            let seen = try simulation.run {
                try await withThrowingTaskGroup(of: [Int].self) { group in
                    group.addTask {
                        var seen: [Int] = []
                        do {
                            for try await ticket in booth.cluster.states(of: Ticket.self, key: "a") {
                                seen.append(ticket.stamps)
                            }
                        } catch {}
                        return seen
                    }
                    for _ in 0..<3 {
                        await simulation.sleep(for: .milliseconds(30))
                        _ = try? await booth.tickets.ask("a", timeout: .milliseconds(20)) { .stamp($0) }
                    }
                    await simulation.sleep(for: .milliseconds(300))
                    group.cancelAll()
                    return try await group.next() ?? []
                }
            }
            if seen == [0, 3] { simulation.fail("the watch has missed two states") }
        }
    }

    private func work(_ simulation: Simulation, _ booth: Booth) throws {
        for key in ["a", "b", "c"] { booth.tickets.send(.print(0, cancelAfter: nil), to: key) }
        try simulation.run { _ = try? await booth.tickets.ask("a") { .stamp($0) } }
        try simulation.advance(by: .milliseconds(500))
    }

    @Test("a pass counts its surprises by kind, and a seed repeats them", .proves("job-11"))
    func counts() throws {
        var signatures: [UInt64] = []
        let passes = try (0..<2).map { _ in
            try Simulation.cover(seeds: 8) { simulation in
                let booth = try Booth(simulation)
                booth.servers.injectFaults(for: .seconds(20))
                try work(simulation, booth)
                signatures.append(simulation.signature)
            }
        }
        #expect(passes[0].surprises.count >= 5 && passes[0].surprises == passes[1].surprises, "\(passes)")
        #expect(passes[0].description.contains("; surprises: late-"))
        #expect(signatures.prefix(8) == signatures.suffix(8))
    }

    @Test("surprises happen only during faults, and a test can turn them off", .proves("job-11"))
    func onlyDuringFaults() throws {
        let coverage = try Simulation.cover(seeds: 6) { simulation in
            let booth = try Booth(simulation)
            try work(simulation, booth)
            booth.servers.injectFaults(for: .milliseconds(1))
            try simulation.advance(by: .milliseconds(1))
            booth.servers.injectFaults(for: .seconds(20), surprises: false)
            try work(simulation, booth)
        }
        #expect(coverage.surprises.isEmpty && coverage.attempts > 0, "\(coverage)")
    }

    @Test("no surprise outlasts the faults", .proves("job-11"), arguments: [false, true])
    func healing(pauses: Bool) throws {
        let hour = RestartBackoff(.seconds(3600), upTo: .seconds(3600))
        let options = pauses ? JobOptions(attempts: 1, pausesAfterLastAttempt: true) : JobOptions(backoff: hour)
        let coverage = try Simulation.cover(seeds: 12) { simulation in
            let booth = try Booth(simulation, options)
            booth.servers.injectFaults(for: .seconds(4))
            try work(simulation, booth)
        }
        #expect(Set(coverage.surprises.keys).isDisjoint(with: ["timed-out-attempt", "late-attempt", "late-answer"]))
        #expect(coverage.surprises["repeated-attempt"] != nil, "\(coverage)")
    }
}
