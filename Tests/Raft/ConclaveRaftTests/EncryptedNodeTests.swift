// Uses only the public API.

import ConclaveRaft
import ConclaveTestSupport
import SocketTestSupport
import Synchronization
import Testing

@Suite("Embedded nodes with encryption", .admitted(.realTime), .timeLimit(.minutes(2))) struct EncryptedNodeTests {
    private struct Total: CodableStateMachine {
        var total = 0

        mutating func apply(_ command: Int) -> Int {
            total += command
            return total
        }

        func answer(_ query: Int) -> Int { total }
    }

    private let short = Secret(repeatElement(1, count: 15))
    private let long = Secret(repeatElement(2, count: 16))

    private func startAlone(_ encryption: LinkEncryption, _ secret: Secret?, old: Secret?, in system: ActorSystem)
        throws
    {
        var options = RaftNodeOptions(joining: "total", id: NodeID(1))
        options.encryption = encryption
        let transport = RaftTransport.tcp(try RaftPort(), addresses: [:], secret: secret, oldSecret: old)
        _ = try RaftNode(options, machine: Total(), storage: .memory(), transport: transport, in: system)
    }

    @Test("the status lists the peers with encrypted links, and no other")
    func status() async throws {
        let settings: [NodeID: LinkEncryption] = [NodeID(1): .preferred, NodeID(2): .preferred, NodeID(3): .off]
        let ports = try settings.mapValues { _ in try RaftPort() }
        let systems = settings.mapValues { ActorSystem.pauseless("\($0)") }
        let nodes = try settings.keys.sorted().map { id in
            var options = RaftNodeOptions(cluster: "total", id: id, members: Set(settings.keys))
            if settings[id] == .off { options.encryption = .off }
            let transport = RaftTransport.tcp(ports[id]!, peers: ports.mapValues(\.number), secret: long)
            return try RaftNode(options, machine: Total(), storage: .memory(), transport: transport, in: systems[id]!)
        }
        let client = try RaftClient([nodes[2]], in: systems[NodeID(3)]!)
        #expect(try await client.submit(5, timeout: .seconds(60)) == 5)
        // The status is published at each tick.
        while nodes.prefix(2).contains(where: \.status.encryptedPeers.isEmpty) {
            _ = try await client.query(0, timeout: .seconds(60))
        }
        #expect(nodes.map(\.status.encryptedPeers) == [[NodeID(2)], [NodeID(1)], []])
        for system in systems.values { await system.shutdown() }
    }

    @Test("required encryption refuses a missing or short secret")
    func refusals() async throws {
        let system = ActorSystem.pauseless("refusals")
        let cases: [(Secret?, Secret?, String)] = [
            (nil, nil, "needs a secret"), (short, nil, "the secret is too short"),
            (long, short, "the old secret is too short"),
        ]
        for (secret, old, expected) in cases {
            let error = #expect(throws: RaftNodeError.self) { try startAlone(.required, secret, old: old, in: system) }
            #expect(error?.description.contains(expected) == true)
        }
        await system.shutdown()
    }

    @Test("without encryption, a short secret causes a warning", arguments: [false, true])
    func warning(isShort: Bool) async throws {
        let system = ActorSystem.pauseless("warning")
        let warnings = Mutex<[String]>([])
        system.onLog { line in if line.level == .warning { warnings.withLock { $0.append(line.text) } } }
        try startAlone(.off, isShort ? short : long, old: nil, in: system)
        await system.shutdown()
        #expect(warnings.withLock { $0 }.count { $0.contains("too short") } == (isShort ? 1 : 0))
    }
}
