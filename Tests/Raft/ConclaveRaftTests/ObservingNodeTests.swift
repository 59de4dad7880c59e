import Conclave
import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import SocketTestSupport
import Synchronization
import Testing

private let decodings = Atomic(0)

/// Counts how often its commands are decoded.
private struct Versioned: CodableStateMachine {
    struct Command: Codable {
        var version: Int

        init(version: Int) { self.version = version }

        init(from decoder: any Decoder) throws {
            decodings.add(1, ordering: .relaxed)
            version = try decoder.container(keyedBy: CodingKeys.self).decode(Int.self, forKey: .version)
        }
    }

    static let machineVersion = 1

    static func requiredVersion(of command: Command) -> Int { command.version }
    func apply(_ command: Command) -> Int { command.version }
    func answer(_ query: Int) -> Int { 0 }
}

@Suite("Time and progress of embedded nodes", .admitted(.realTime), .timeLimit(.minutes(2)))
final class ObservingNodeTests {
    private let one = NodeID(1)
    private let two = NodeID(2)
    private let three = NodeID(3)
    private let patience = Duration.seconds(60)
    private let right = Duration.seconds(1_000_000)
    private let network = RaftNetwork()
    private var systems: [ActorSystem] = []

    /// The node's clock stands still, `shift` seconds from the right time.
    private func start(_ id: NodeID, of members: Set<NodeID>, shift: Int64 = 0) throws -> RaftNode<Versioned> {
        var options = RaftNodeOptions(joining: "observed", id: id)
        options.members = members
        options.isNewCluster = members.count == 1
        options.heartbeat = .milliseconds(20)
        options.electionTimeout = .milliseconds(200)
        options.internals.clock = AgreedClock(timeOfDay: { (1_000_000 + shift) * 1_000_000 }, monotonic: { 7 })
        let system = ActorSystem.pauseless("node-\(id)")
        systems.append(system)
        return try RaftNode(
            options,
            machine: Versioned(),
            storage: .memory(),
            transport: .inMemory(network),
            in: system
        )
    }

    private func stopAll() async { for system in systems { await system.shutdown() } }

    @Test("a node whose clock is a day ahead gives the majority's time, or none")
    func agreedTime() async throws {
        let members: Set = [one, two, three]
        let ahead = try start(one, of: members, shift: 86_400)
        let stranger = try start(NodeID(4), of: [])
        for node in [ahead, stranger] {
            await #expect(throws: NotDone.self) { try await node.agreedTime(timeout: .milliseconds(20)) }
        }
        for node in [ahead, try start(two, of: members), try start(three, of: members)] {
            #expect(try await node.agreedTime(timeout: patience) == right)
        }
        await stopAll()
    }

    @Test("only the leader reports how far the other members have synced")
    func progress() async throws {
        let leader = try start(one, of: [one])
        let learner = try start(two, of: [])
        let client = try RaftClient([leader], in: systems[0])
        try await client.add(two, as: .learner, timeout: patience)
        let index = leader.status.appliedIndex
        while await leader.followerProgress()?[two] ?? .zero < index { await Task.yield() }
        #expect(await leader.followerProgress()?.count == 1)
        #expect(await learner.followerProgress() == nil)
        try await leader.takeSnapshot()
        #expect(leader.status.logSizeBytes > 0)
        await stopAll()
        #expect(await leader.followerProgress() == nil)
    }

    @Test("a client decodes a command once to check it, and the node once to apply it")
    func decodedTwice() async throws {
        let client = try RaftClient([try start(one, of: [one])], in: systems[0])
        // The first command of a type is also decoded to judge that type.
        _ = try Versioned.encode(command: Versioned.Command(version: 1))
        let before = decodings.load(ordering: .relaxed)
        #expect(try await client.submit(Versioned.Command(version: 1), timeout: patience) == 1)
        let count = decodings.load(ordering: .relaxed) - before
        #expect(count == 2)
        await #expect(throws: NotDone.self) {
            try await client.submit(Versioned.Command(version: 2), timeout: self.patience)
        }
        await stopAll()
    }
}
