import ConclaveCluster
import ConclaveTestSupport
import Foundation
import Testing

/// Real sockets and files. The lease is long and so are the timeouts, so that a busy machine changes nothing.
@Suite(.admitted(.realTime)) struct ClusterLoopbackTests {
    private struct Cart: Behavior {
        enum Message: Codable, Sendable {
            case add(Int)
            case total(Reply<Int>)
        }

        var total = 0

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .add(let price): total += price
            case .total(let reply): reply(total)
            }
        }
    }

    private let patience = Duration.seconds(120)

    @Test("two servers with a secret join, share a name, and hand a singleton over", .proves("cluster-1"))
    func twoServers() async throws {
        let temporary = try TemporaryDirectory.created()
        let root = temporary.path
        let old = Secret("the old secret of the test".utf8)
        let new = Secret("the new secret of the test".utf8)
        var options = [
            ActorClusterOptions(address: "localhost:0", secret: old, directory: root + "/1", isNewCluster: true),
            ActorClusterOptions(joiningAs: NodeID(2), secret: new, directory: root + "/2"),
        ]
        options[1].oldSecret = old
        for index in options.indices { options[index].lease = .seconds(20) }
        let systems = [ActorSystem("one", workers: 2), ActorSystem("two", workers: 2)]
        let first = try await ActorCluster(options[0], in: systems[0])
        let second = try await ActorCluster(options[1], in: systems[1])

        let billing = try first.singleton("billing") { token in LedgerCounter(token: token) }
        let token = try await billing.ask(timeout: patience) { .token($0) }
        let follower = try second.singleton("billing") { token in LedgerCounter(token: token) }
        try await first.add(second.id, at: second.address, timeout: patience)
        let cart = try systems[1].spawn { Cart(total: 5) }
        try await second.register(cart, as: "carts/42", timeout: patience)
        let found = try await first.find("carts/42", of: Cart.Message.self, timeout: patience)
        found.send(.add(2))
        #expect(try await found.ask(timeout: patience) { .total($0) } == 7)

        try await first.remove(first.id, timeout: patience)
        #expect(try await follower.ask(timeout: patience) { .token($0) } > token)
        for system in systems { await system.shutdown() }
    }

    @Test("invalid options, and another host without a secret, are refused")
    func refusals() async throws {
        let system = ActorSystem("refusals", workers: 1)
        let changes: [(inout ActorClusterOptions) -> Void] = [
            { $0.id = NodeID(2) }, { $0.lease = .zero }, { $0.lease = .seconds(-1) }, { $0.messageLimitBytes = 0 },
            { $0.peers[NodeID(2)] = "no port" }, { for id: UInt64 in 2...10 { $0.peers[NodeID(id)] = "localhost:1" } },
            { $0.mayVote = false },
        ]
        var valid = ActorClusterOptions(directory: "", isNewCluster: true)
        valid.storage = .memory()
        for change in changes {
            var options = valid
            change(&options)
            let error = await #expect(throws: ClusterError.self) { try await ActorCluster(options, in: system) }
            #expect(error?.reason == .invalid)
        }
        var lost = ActorClusterOptions(directory: "", isNewCluster: false)
        lost.storage = .memory()
        let refusal = await #expect(throws: RaftNodeError.self) { try await ActorCluster(lost, in: system) }
        #expect(refusal?.description.contains("isNewCluster") == true)
        // Refused before any name is looked up.
        var open = valid
        open.peers[NodeID(2)] = "other.invalid:7101"
        let error = await #expect(throws: RaftNodeError.self) { try await ActorCluster(open, in: system) }
        #expect(error?.description.contains("secret") == true)
        await system.shutdown()
    }
}
