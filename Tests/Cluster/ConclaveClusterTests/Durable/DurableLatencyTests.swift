import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

/// Passes a number on until it is 0, by jobs or by sends.
private struct Countdown: DurableBehavior {
    static let kind = "countdown"
    static let job = JobKind("empty", input: Int.self, outcome: Message.ended)

    enum Message: Codable {
        case ended(JobOutcome<Int>)
        case sent(Int)
    }

    var isDone = false

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .ended(.done(let left)) where left > 0: try turn.start(Self.job, with: left - 1)
        case .sent(let left) where left > 0: try turn.send(.sent(left - 1), to: Self.self, key: "left \(left - 1)")
        default: isDone = true
        }
    }
}

/// Work waits for no heartbeat and no timeout. All times are virtual.
@Suite(.admitted(.computing)) struct DurableLatencyTests {
    @Test("in a quiet cluster, a job or a send takes at most 15 ms")
    func quietCluster() throws {
        let simulation = Simulation(seed: 2)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            if cluster.id == NodeID(3) { try cluster.run(Countdown.job) { left, _ in left } }
            return try cluster.host(Countdown.self)
        }
        try simulation.advance(by: .seconds(5))
        let countdowns = try #require(servers.program(on: NodeID(1)))
        for key in ["0", "1", "2", "3", "4", "left 0"] {
            try simulation.run { countdowns.send(key == "left 0" ? .sent(20) : .ended(.done(20)), to: key) }
            try simulation.advance(by: .milliseconds(20 * 15))
            #expect(try servers.state(of: Countdown.self, key: key)?.isDone == true)
        }
    }

    @Test("a commit that is lost with a connection is repeated soon, and applied once", arguments: [false, true])
    func brokenConnection(hasArrived: Bool) throws {
        let world = try DurableWorld()
        let leader = try #require(world.cluster(NodeID(1)).replica.raft.status.current.leader)
        let owner = world.others(than: leader)[0]
        let key = try world.key(on: owner)
        try world.ask(key, .append(1), through: owner)
        world.servers.cut(from: hasArrived ? leader : owner, to: hasArrived ? owner : leader)
        try world.send(key, .append(2), through: owner)
        try world.simulation.advance(by: .milliseconds(10))
        world.servers.disconnect(owner, leader)
        world.servers.heal()
        #expect(try world.ask(key, .append(3), through: owner, timeout: .milliseconds(500)) == [1, 2, 3])
    }
}
