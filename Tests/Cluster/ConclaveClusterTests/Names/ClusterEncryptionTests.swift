import ConclaveCluster
import ConclaveTestSupport
import Testing

/// Real sockets. The lease is long and so are the timeouts, so that a busy machine changes nothing.
@Suite(.admitted(.realTime), .timeLimit(.minutes(3))) struct ClusterEncryptionTests {
    private struct Doubler: Behavior {
        enum Message: Codable, Sendable {
            case double(Int, Reply<Int>)
        }

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .double(let number, let reply): reply(2 * number)
            }
        }
    }

    private let patience = Duration.seconds(120)

    @Test("actors talk over encrypted and plain links, and the status says which is which", .proves("cluster-8"))
    func status() async throws {
        let secret = Secret("the secret of this test".utf8)
        let settings: [LinkEncryption] = [.preferred, .preferred, .off]
        var servers: [ActorCluster] = []
        for (id, encryption) in zip((1 as UInt64)..., settings) {
            var options =
                id == 1
                ? ActorClusterOptions(secret: secret, directory: "", isNewCluster: true)
                : ActorClusterOptions(joiningAs: NodeID(id), secret: secret, directory: "")
            options.lease = .seconds(20)
            options.storage = .memory()
            options.encryption = encryption
            servers.append(try await ActorCluster(options, in: ActorSystem("server-\(id)", workers: 2)))
        }
        let first = servers[0]
        for server in servers[1...] { try await first.add(server.id, at: server.address, timeout: patience) }
        try await first.register(try first.system.spawn { Doubler() }, as: "doubler", timeout: patience)
        for server in servers[1...] {
            let found = try await server.find("doubler", of: Doubler.Message.self, timeout: patience)
            // Raft's status is published at each tick.
            repeat {
                #expect(try await found.ask(timeout: patience) { .double(21, $0) } == 42)
            } while first.status.members.count < 3 || !first.status.members[1].isEncrypted
        }
        #expect(first.status.members.map(\.isEncrypted) == [true, true, false])
        #expect(first.status.description.split(separator: "\n").count { $0.contains("encrypted") } == 1)
        #expect(servers[2].status.members.count { $0.isEncrypted } == 0)
        for server in servers { await server.system.shutdown() }
    }
}
