import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveSimulation

@Suite(.admitted(.computing)) struct DeploymentTests {
    @Test(
        "seeded deployments lose nothing that they do not report",
        .proves("unique-19"),
        arguments: testSize(quick: [1], full: [1, 3, 5])
    )
    func deployments(servers: Int) throws {
        var options = RaftRunOptions()
        options.profile = .deploy
        options.nodes = servers
        options.faultPhase = .seconds(testSize(quick: 1, full: 30))
        for seed in testSeeds(from: 11, count: testSize(quick: 1, full: 4)) {
            let report = try RaftSimulation.run(seed: seed, options)
            let scenario = try ClusterScenario(text: ClusterScenario(seed: seed, options).description)
            #expect(try RaftSimulation.run(seed: seed, scenario.options).signature == report.signature)
            #expect(report.answered > 0)
        }
    }

    @Test("the checker allows a loss only without a majority, and only if it is reported")
    func checker() {
        let bookings = Bookings()
        for keepsMajority in [true, false] {
            bookings.begin(Bookings.Round(keepsMajority: keepsMajority))
            bookings.accept(1, .send, from: NodeID(1))
            #expect(bookings.loss(among: [1]) == nil)
            #expect(bookings.loss(among: []) != nil)
            bookings.recordDeadLetter()
            #expect((bookings.loss(among: []) == nil) != keepsMajority)
        }
    }

    @Test("if all servers stop, only a late message for a singleton may be lost")
    func checkerOfLastStop() {
        let bookings = Bookings()
        for kind in [Bookings.Kind.send, .hook, .letter, .notice, .bill] {
            for isLate in [false, true] {
                bookings.begin(Bookings.Round(hasSuccessor: false))
                if isLate { bookings.recordStop() }
                bookings.accept(1, kind, from: NodeID(1))
                bookings.recordLostLease(of: NodeID(1))
                #expect(bookings.loss(among: []) != nil)
                bookings.recordDeadLetter()
                #expect((bookings.loss(among: []) == nil) == (isLate && kind != .send && kind != .hook))
            }
        }
    }
}
