import Conclave
import ConclaveActorSimulation
import ConclaveCluster
import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveSimulation

@Suite("Replacing the first server of an actor cluster", .admitted(.computing)) struct ReplacedJobRunnerTests {
    private struct Charge: DurableJob {
        static let kind = "charge"

        func message(for outcome: JobOutcome<Bool>) -> Order.Message { .charged }
    }

    private struct Order: DurableBehavior {
        enum Message: Codable {
            case place(Reply<Bool>)
            case cancel(Reply<Bool>)
            case due, charged
        }

        static let kind = "order"

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
            switch message {
            case .place(let reply):
                try turn.startTimer("charge", after: .seconds(10), send: .due)
                reply(true)
            case .cancel(let reply):
                try turn.cancelTimer("charge")
                reply(true)
            case .due: try turn.start(Charge())
            case .charged: break
            }
        }
    }

    @Test("P43: a replacement whose log ends before a cancellation does not run the job")
    func cancelledJob() throws {
        let simulation = Simulation(seed: 1)
        let charges = Guarded(0)
        let program = try CounterProgram(simulation) { cluster in
            _ = try cluster.host(Order.self)
            try cluster.run(Charge.self) { _, _ in
                charges.withLock { $0 += 1 }
                return true
            }
        }
        var options = RaftRunOptions()
        options.nodes = 1
        let life = ClusterLife(program, options)
        defer { life.end() }
        let one = NodeID(1)

        @Sendable func order(_ key: String, _ message: @escaping @Sendable (Reply<Bool>) -> Order.Message) async {
            let answer = await program.host(one)?.call { try? await $0.host(Order.self).ask(key) { message($0) } }
            #expect(answer == true)
        }

        try simulation.run(deadline: .seconds(600)) {
            var operators = Operators(life)
            operators.replaysLog = true
            try await operators.found()
            for key in 0..<30 { await order("\(key)") { .place($0) } }
            let placed = operators.era.watch.commitIndex
            for key in 1..<30 { await order("\(key)") { .cancel($0) } }
            let cancelled = operators.era.watch.commitIndex
            await simulation.sleep(for: .seconds(12))
            #expect(charges.withLock { $0 } == 1)

            for _ in 0..<2 { try await operators.run(.grow) }
            try await operators.waitForHealth()
            try await operators.commit(.remove(one))
            life.stop(operators.members.removeFirst())
            let new = operators.newServer(one)
            life.site.network.setFilter { _, _, receiver in
                receiver != new.number || life.server(receiver)?.status.current.lastIndex ?? .zero < placed
            }
            try await operators.add(new)
            await simulation.sleep(for: .seconds(20))
            #expect((placed..<cancelled).contains(try #require(operators.status(of: new)).lastIndex))
            life.site.network.setFilter { _, _, _ in true }
            try await operators.waitForHealth()
        }
        #expect(charges.withLock { $0 } == 1)
    }
}
