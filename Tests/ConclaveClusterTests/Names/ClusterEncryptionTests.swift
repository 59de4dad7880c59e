import ConclaveCluster
import Testing

/// Real sockets. The lease is long and so are the timeouts, so that a busy machine changes nothing.
@Suite(.timeLimit(.minutes(3))) struct ClusterEncryptionTests {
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

    @Test("actors talk across servers, and the status says whether that is encrypted", arguments: [false, true])
    func status(isEncrypted: Bool) async throws {
        let secret = Secret("the secret of this test".utf8)
        var options = [
            ActorClusterOptions(secret: secret, directory: "", isNewCluster: true),
            ActorClusterOptions(joiningAs: NodeID(2), secret: secret, directory: ""),
        ]
        for index in options.indices { (options[index].lease, options[index].storage) = (.seconds(20), .memory()) }
        (options[0].encryption, options[1].encryption) = (.preferred, isEncrypted ? .required : .off)
        let systems = [ActorSystem("one", workers: 2), ActorSystem("two", workers: 2)]
        let first = try await ActorCluster(options[0], in: systems[0])
        let second = try await ActorCluster(options[1], in: systems[1])
        try await first.add(second.id, at: second.address, timeout: patience)
        try await second.register(try systems[1].spawn { Doubler() }, as: "doubler", timeout: patience)
        let found = try await first.find("doubler", of: Doubler.Message.self, timeout: patience)
        // Raft's status is published at each tick.
        repeat {
            #expect(try await found.ask(timeout: patience) { .double(21, $0) } == 42)
        } while isEncrypted && !first.status.members.allSatisfy(\.isEncrypted)
        #expect(first.status.members.map(\.isEncrypted) == [true, isEncrypted])
        #expect(first.status.description.contains("encrypted") == isEncrypted)
        for system in systems { await system.shutdown() }
    }
}
