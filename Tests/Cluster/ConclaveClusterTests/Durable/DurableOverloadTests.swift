import Conclave
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct DurableOverloadTests {
    /// Asks one key at once, with a timeout of 10 s. Each turn takes 100 ms. Returns the errors by the calls' numbers.
    private func burst(of count: Int, servers: Int) throws -> (errors: [Int: any Error], entries: [Int]) {
        let world = try DurableWorld(servers: servers) {
            $0.durable.changeHooks { $0.callTime = { _ in .milliseconds(100) } }
        }
        let references = try world.running.map { try world.journals($0) }
        let errors = Guarded<[Int: any Error]>([:])
        try world.simulation.run {
            await withDiscardingTaskGroup { calls in
                for number in 0..<count {
                    calls.addTask { @Sendable in
                        do {
                            _ = try await references[number % servers].ask("key", timeout: .seconds(10)) {
                                .init(steps: [.append(number)], reply: $0)
                            }
                        } catch { errors.withLock { $0[number] = error } }
                    }
                }
            }
        }
        return (errors.withLock { $0 }, try world.ask("key"))
    }

    @Test(
        "a key runs a whole burst that fits into nine tenths of its timeout",
        .proves("overload-2"),
        arguments: [1, 3]
    )
    func fittingBurst(servers: Int) throws {
        let (errors, entries) = try burst(of: 88, servers: servers)
        #expect(errors.isEmpty && entries.count == 88)
    }

    @Test(
        "each ask beyond a key's capacity learns that it has had no effect",
        .proves("overload-1"),
        arguments: [1, 3]
    )
    func refusal(servers: Int) throws {
        let (errors, entries) = try burst(of: 700, servers: servers)
        #expect((88...91).contains(entries.count))
        #expect(Set(errors.keys) == Set(0..<700).subtracting(entries))
        #expect(errors.values.allSatisfy { !$0.mayHaveTakenEffect })
        #expect(errors.values.allSatisfy { if case AskError.timeout = $0 { true } else { false } })
    }

    @Test("the refusal of a forwarded request does not rule out the forwarder's effect", .proves("overload-1"))
    func forwarded() throws {
        struct Desk: Behavior {
            let journals: DurableWorld.Journals

            func receive(_ reply: consuming Reply<[Int]>, _ context: borrowing Context<Reply<[Int]>>) {
                journals.send(.init(steps: [], reply: reply), to: "key")
            }
        }
        let world = try DurableWorld(servers: 1) { $0.durable.changeHooks { $0.callTime = { _ in .seconds(10) } } }
        let desk = try world.cluster(NodeID(1)).system.spawn { [journals = try world.journals()] in
            Desk(journals: journals)
        }
        try world.send("key")
        try world.simulation.advance(by: .seconds(1))
        let direct = #expect(throws: AskError.self) { try world.ask("key", timeout: .seconds(3)) }
        let forwarded = #expect(throws: AskError.self) {
            try world.simulation.run { try await desk.ask(timeout: .seconds(3)) { $0 } }
        }
        #expect(direct?.mayHaveTakenEffect == false && forwarded?.mayHaveTakenEffect == true)
    }

    @Test("a key's many failed messages hide no other key's line", .proves("observe-2"))
    func failureLines() throws {
        let world = try DurableWorld(servers: 1)
        for _ in 0..<100 { try world.ask("sender", .send([.failUnlessItHas(-1)], to: "noisy")) }
        try world.ask("sender", .send([.failUnlessItHas(-1)], to: "quiet"))
        try world.simulation.advance(by: .seconds(20))
        let lines = world.ledger.now.lines
        #expect((10...20).contains(lines.count { $0.contains("noisy") }))
        #expect(lines.count { $0.contains("quiet") } == 5)
    }
}
