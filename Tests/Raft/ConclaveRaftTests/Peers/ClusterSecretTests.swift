import ConclaveNet
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveRaft

extension Loopback {
    @Suite("Links with a cluster secret")
    struct ClusterSecretTests {
        private func server(_ node: UInt64, _ secret: String?, peers: [NodeID: SocketAddress] = [:]) throws
            -> CarryingServer
        {
            try CarryingServer(node, peers: peers) {
                $0.secret = secret.map { Secret($0.utf8) }
                $0.acceptsStrangers = true
                $0.maximumConnections = 4
                $0.peerTimeout = .seconds(600)
            }
        }

        @Test("both sides report a wrong secret, a missing one and a wrong server")
        func refusals() async throws {
            let cases: [(String?, String?, UInt64, LinkRefusal)] = [
                ("a", "b", 1, .wrongSecret), ("a", nil, 1, .secretMissing), (nil, "a", 1, .secretMissing),
                ("a", "a", 3, .wrongRecipient),
            ]
            for (first, second, target, expected) in cases {
                let accepting = try server(1, first)
                let connecting = try server(2, second, peers: [NodeID(target): accepting.address])
                let given: LinkRefusal = await accepting.events.first {
                    if case .peerConnectionEnded(nil, .refused(let refusal)) = $0 { refusal } else { nil }
                }
                let received: LinkRefusal = await connecting.events.first {
                    if case .linkFailed(_, .refusedByPeer(let refusal), _) = $0 { refusal } else { nil }
                }
                #expect([given, received] == [expected, expected])
                await connecting.stop()
                await accepting.stop()
            }
        }

        @Test("the probe of 'conclave add' is not reported as a server without a secret", arguments: [false, true])
        func probe(requiresEncryption: Bool) async throws {
            let accepting = try CarryingServer(1, peers: [:]) {
                $0.secret = Secret([1])
                $0.encryption = requiresEncryption ? .required : .off
            }
            let client = try RawClient(to: accepting.address)
            _ = send(Array("CONCLAVE\r\n".utf8), on: client.socket)
            client.socket.shutdown()
            let isClosed: Bool = await accepting.events.first {
                guard case .peerConnectionEnded(_, let failure) = $0 else { return nil }
                return if case .closed = failure { true } else { false }
            }
            #expect(isClosed)
            await accepting.stop()
        }

        @Test("servers link at each step of a change of the secret, and only if they share one")
        func rotation() async throws {
            // Each letter is a secret, the current one first.
            let cases = [
                ("a", "ba", true), ("ba", "a", true), ("ba", "ba", true), ("b", "ba", true), ("ba", "b", true),
                ("b", "a", false), ("dc", "ba", false),
            ]
            func server(_ node: UInt64, _ letters: String, peers: [NodeID: SocketAddress]) throws -> CarryingServer {
                try CarryingServer(node, peers: peers) {
                    $0.secret = Secret(letters.utf8.prefix(1))
                    $0.oldSecret = letters.utf8.dropFirst().first.map { Secret([$0]) }
                    $0.acceptsStrangers = true
                    $0.peerTimeout = .seconds(600)
                }
            }
            for (first, second, expected) in cases {
                let accepting = try server(1, first, peers: [:])
                let connecting = try server(2, second, peers: [NodeID(1): accepting.address])
                let isLinked: Bool = await connecting.events.first {
                    switch $0 {
                    case .linked: true
                    case .linkFailed(_, .refusedByPeer(.wrongSecret), _): false
                    default: nil
                    }
                }
                #expect(isLinked == expected, "\(second) connects to \(first)")
                await connecting.stop()
                await accepting.stop()
            }
        }

        @Test("idle strangers do not lock out a peer that has the secret")
        func crowd() async throws {
            let accepting = try server(1, "a")
            let strangers = try (0..<8).map { _ in try RawClient(to: accepting.address) }
            let connecting = try server(2, "a", peers: [NodeID(1): accepting.address])
            #expect(await connecting.sink.inbox.next() == .up(NodeID(1)))
            connecting.send([7], to: 1)
            #expect(await accepting.sink.inbox.next() == .frame([7], from: NodeID(2)))
            withExtendedLifetime(strangers) {}
            await connecting.stop()
            await accepting.stop()
        }

        @Test("a stranger that sends nothing gets nothing, and is disconnected")
        func deadline() async throws {
            let accepting = try CarryingServer(1, peers: [:]) {
                $0.secret = Secret([1])
                $0.handshakeTimeout = .milliseconds(10)
                $0.peerTimeout = .milliseconds(10)
            }
            #expect(try RawClient(to: accepting.address).untilClosed() == [])
            await accepting.stop()
        }
    }
}
