import ConclaveNet
import RaftCore
import SocketTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

/// Gives the same answer for every name. Without an answer, a lookup never ends.
final class FixedResolver: Resolver {
    let answer = Mutex<Resolution?>(.failure(UnresolvedName(host: "peer.test", reason: "no such name")))

    func resolve(_ name: HostAddress, _ finish: @escaping @Sendable (Resolution) -> Void) {
        if let answer = answer.withLock({ $0 }) { finish(answer) }
    }
}

extension Loopback {
    @Suite("Links to peers with names")
    struct NamedPeerTests {
        private let resolver = FixedResolver()

        private func server(_ node: UInt64, on address: SocketAddress = .loopback(port: 0)) throws -> CarryingServer {
            let name = try HostAddress("peer.test:1")
            return try CarryingServer(node, on: address, peers: [:]) {
                if node == 1 { $0.peers = [NodeID(2): name] }
                $0.resolver = resolver
                $0.secret = Secret([1])
                $0.acceptsStrangers = true
                $0.peerTimeout = .seconds(600)
            }
        }

        @Test("a name that appears late is waited for, and one that moves is followed")
        func moving() async throws {
            let first = try server(1)
            let before = try server(2)
            let after = try server(2)
            let _: Bool = await first.events.first { if case .linkFailed(_, .unresolved, _) = $0 { true } else { nil } }
            // Consensus relies on this to hold its requests meanwhile.
            #expect(first.connectsOnSend == false)
            for peer in [before, after] {
                resolver.answer.withLock { $0 = .success([peer.address]) }
                if peer === after {
                    await before.stop()
                    #expect(await first.sink.inbox.next() == .down(NodeID(2)))
                }
                #expect(await first.sink.inbox.next() == .up(NodeID(2)))
                first.send([7], to: 2)
                #expect(await peer.sink.inbox.next() == .frame([7], from: NodeID(1)))
            }
            await first.stop()
            await after.stop()
        }

        @Test("without a name server, a link goes to the host from which its peer connects", arguments: [false, true])
        func noNameServer(linkStartsLater: Bool) async throws {
            let socket = try Socket.reservePort()
            let name = try HostAddress("peer.test:\(socket.port)")
            let secure: (inout TCPTransport.Configuration) -> Void = { [resolver] in
                $0.resolver = resolver
                $0.secret = Secret([1])
                $0.acceptsStrangers = true
                $0.peerTimeout = .seconds(600)
            }
            let restarted = try CarryingServer(1, peers: [:]) {
                secure(&$0)
                if !linkStartsLater { $0.peers = [NodeID(2): name] }
            }
            let leader = try CarryingServer(2, on: .loopback(port: socket.port), peers: [:]) {
                secure(&$0)
                $0.peers = [NodeID(1): HostAddress(restarted.address)]
            }
            if linkStartsLater {
                #expect(await leader.sink.inbox.next() == .up(NodeID(1)))
                restarted.setPeer(NodeID(2), named: name)
            }
            #expect(await restarted.sink.inbox.next() == .up(NodeID(2)))
            await restarted.stop()
            await leader.stop()
            withExtendedLifetime(socket) {}
        }

        @Test("a link does not try the host of a server that the sink does not trust")
        func untrustedSource() async throws {
            let socket = try Socket.reservePort()
            let first = try server(1)
            first.sink.judgement.trustsSources.withLock { $0 = false }
            first.setPeer(NodeID(2), named: try HostAddress("peer.test:\(socket.port)"))
            let old = try server(2, on: .loopback(port: socket.port))
            old.setPeers([NodeID(1): first.address])
            #expect(await old.sink.inbox.next() == .up(NodeID(1)))
            old.send([1], to: 1)
            #expect(await first.sink.inbox.next() == .frame([1], from: NodeID(2)))
            let new = try server(2)
            resolver.answer.withLock { $0 = .success([new.address]) }
            #expect(await first.sink.inbox.next() == .up(NodeID(2)))
            first.send([7], to: 2)
            #expect(await new.sink.inbox.next() == .frame([7], from: NodeID(1)))
            for server in [first, old, new] { await server.stop() }
            withExtendedLifetime(socket) {}
        }

        @Test("while its lookup hangs, a link goes to the peer's host once the sink trusts that")
        func trustedLater() async throws {
            let socket = try Socket.reservePort()
            resolver.answer.withLock { $0 = nil }
            let first = try server(1)
            first.sink.judgement.trustsSources.withLock { $0 = false }
            first.setPeer(NodeID(2), named: try HostAddress("peer.test:\(socket.port)"))
            let added = try server(2, on: .loopback(port: socket.port))
            added.setPeers([NodeID(1): first.address])
            #expect(await added.sink.inbox.next() == .up(NodeID(1)))
            added.send([1], to: 1)
            #expect(await first.sink.inbox.next() == .frame([1], from: NodeID(2)))
            first.sink.judgement.trustsSources.withLock { $0 = true }
            #expect(await first.sink.inbox.next() == .up(NodeID(2)))
            for server in [first, added] { await server.stop() }
            withExtendedLifetime(socket) {}
        }

        @Test("after a redial, a link waits for a new lookup")
        func redial() async throws {
            let old = try server(2)
            resolver.answer.withLock { $0 = .success([old.address]) }
            let first = try server(1)
            #expect(await first.sink.inbox.next() == .up(NodeID(2)))
            resolver.answer.withLock { $0 = .failure(UnresolvedName(host: "peer.test", reason: "no such name")) }
            first.redial(NodeID(2))
            #expect(await first.sink.inbox.next() == .down(NodeID(2)))
            // A link that remembers an address reports no unresolved name.
            let _: Bool = await first.events.first { if case .linkFailed(_, .unresolved, _) = $0 { true } else { nil } }
            for server in [first, old] { await server.stop() }
        }

        @Test("a link leaves a server that is refused by now, and finds its successor")
        func replacedPeer() async throws {
            let old = try server(2)
            let new = try CarryingServer(2, peers: [:]) {
                $0.handshake = Handshake(cluster: HandshakeTests.cluster, node: NodeID(2), incarnation: 12)
                $0.secret = Secret([1])
                $0.acceptsStrangers = true
                $0.peerTimeout = .seconds(600)
            }
            resolver.answer.withLock { $0 = .success([old.address]) }
            let first = try server(1)
            #expect(await first.sink.inbox.next() == .up(NodeID(2)))
            resolver.answer.withLock { $0 = .success([new.address]) }
            first.sink.judgement.refusedIncarnation.withLock { $0 = 2 }
            first.setPeer(NodeID(2), named: try HostAddress("peer.test:1"))
            #expect(await first.sink.inbox.next() == .down(NodeID(2)))
            #expect(await first.sink.inbox.next() == .up(NodeID(2)))
            first.send([7], to: 2)
            #expect(await new.sink.inbox.next() == .frame([7], from: NodeID(1)))
            for server in [first, old, new] { await server.stop() }
        }

        @Test("a link tries all addresses of a name, also while the name server hangs")
        func severalAddresses() async throws {
            let wrong = try server(3)
            let one = try server(2)
            let other = try server(2)
            resolver.answer.withLock { $0 = .success([wrong.address, one.address, other.address]) }
            let first = try server(1)
            #expect(await first.sink.inbox.next() == .up(NodeID(2)))
            resolver.answer.withLock { $0 = nil }
            await one.stop()
            #expect(await first.sink.inbox.next() == .down(NodeID(2)))
            #expect(await first.sink.inbox.next() == .up(NodeID(2)))
            for server in [first, wrong, other] { await server.stop() }
        }
    }
}
