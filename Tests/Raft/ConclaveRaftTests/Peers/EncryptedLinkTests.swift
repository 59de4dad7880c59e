import ConclaveNet
import ConclaveTestSupport
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveRaft

extension Loopback {
    @Suite("Encrypted links")
    struct EncryptedLinkTests {
        /// Each letter is a secret, the current one first.
        private func server(
            _ node: UInt64,
            _ encryption: LinkEncryption,
            _ letters: String = "a",
            peers: [NodeID: SocketAddress] = [:]
        ) throws -> CarryingServer {
            let secrets = letters.utf8.map { Secret(repeatElement($0, count: 16)) }
            return try CarryingServer(node, peers: peers) {
                $0.secret = secrets.first
                $0.oldSecret = secrets.dropFirst().first
                $0.encryption = encryption
                $0.acceptsStrangers = true
                $0.maximumConnections = 8
                $0.peerTimeout = .seconds(600)
            }
        }

        /// "encrypted" or "plain" after a frame has arrived, or else the first failure that the link reports.
        private func outcome(from connecting: CarryingServer, to accepting: CarryingServer) async -> String {
            let failure: LinkFailure? = await connecting.events.first { event -> LinkFailure?? in
                switch event {
                case .linked: .some(nil)
                case .linkFailed(_, let failure, _): failure
                default: nil
                }
            }
            if let failure { return "\(failure)" }
            connecting.send([7], to: 1)
            #expect(await accepting.sink.inbox.next() == .frame([7], from: NodeID(2)))
            return connecting.isEncrypted(1) ? "encrypted" : "plain"
        }

        private func refused(_ refusal: LinkRefusal) -> String { "\(LinkFailure.refusedByPeer(refusal))" }

        @Test("each pair of settings links as it should, or says why not", .proves("cluster-8"))
        func settings() async throws {
            let refusal = refused(.encryptionMissing)
            let cases: [(LinkEncryption, LinkEncryption, String)] = [
                (.off, .off, "plain"), (.off, .preferred, "plain"), (.off, .required, refusal),
                (.preferred, .off, "plain"), (.preferred, .preferred, "encrypted"),
                (.preferred, .required, "encrypted"), (.required, .off, refusal), (.required, .preferred, "encrypted"),
                (.required, .required, "encrypted"),
            ]
            for (from, to, expected) in cases {
                let accepting = try server(1, to)
                let connecting = try server(2, from, peers: [NodeID(1): accepting.address])
                #expect(await outcome(from: connecting, to: accepting) == expected, "\(from) connects to \(to)")
                await connecting.stop()
                await accepting.stop()
            }
        }

        @Test("servers link at each step of a change of the secret, and only if they share one")
        func rotation() async throws {
            let cases: [(String, String, LinkEncryption, String)] = [
                ("ba", "a", .required, "encrypted"), ("a", "ba", .required, "encrypted"),
                ("b", "ba", .required, "encrypted"), ("ba", "b", .required, "encrypted"),
                ("dc", "ba", .required, refused(.wrongSecret)), ("ba", "a", .off, "plain"),
                ("b", "a", .preferred, refused(.wrongSecret)), ("a", "", .off, refused(.secretMissing)),
            ]
            for (from, to, encryption, expected) in cases {
                let accepting = try server(1, encryption, to)
                let connecting = try server(2, .preferred, from, peers: [NodeID(1): accepting.address])
                #expect(await outcome(from: connecting, to: accepting) == expected, "\(from) connects to \(to)")
                await connecting.stop()
                await accepting.stop()
            }
        }

        @Test("a link to the wrong server is refused with that reason")
        func wrongServer() async throws {
            let accepting = try server(1, .required)
            let connecting = try server(2, .required, peers: [NodeID(3): accepting.address])
            #expect(await outcome(from: connecting, to: accepting) == refused(.wrongRecipient))
            await connecting.stop()
            await accepting.stop()
        }

        @Test("a closed connection never leads to plain text", arguments: [false, true])
        func closedConnection(isRequired: Bool) async throws {
            let listener = try Socket.listen(on: .loopback(port: 0))
            let address = try #require(listener.localAddress)
            let connecting = try server(2, isRequired ? .required : .preferred, peers: [NodeID(1): address])
            var firstBytes: [UInt8] = []
            for _ in 0..<3 {
                blockUntilReady(listener, for: .readable)
                guard case .accepted(let socket) = listener.accept() else { throw SocketError(.accept, code: 0) }
                blockUntilReady(socket, for: .readable)
                firstBytes += receive(4096, on: socket).1.prefix(1)
                socket.shutdown()
            }
            #expect(firstBytes == [0x16, 0x16, 0x16])
            await connecting.stop()
        }

        @Test("large and small frames arrive in order")
        func frames() async throws {
            var random = TestRandom.seeded()
            let accepting = try server(1, .required)
            let connecting = try server(2, .required, peers: [NodeID(1): accepting.address])
            #expect(await outcome(from: connecting, to: accepting) == "encrypted")
            let sizes = [8 << 20] + (0..<100).map { _ in 1 + random.below(40_000) }
            let frames = sizes.enumerated().map { [UInt8](repeating: UInt8($0), count: $1) }
            for frame in frames { connecting.send(frame, to: 1) }
            for frame in frames {
                let isSame = await accepting.sink.inbox.next() == .frame(frame, from: NodeID(2))
                #expect(isSame)
            }
            await connecting.stop()
            await accepting.stop()
        }

        @Test("strangers that stall in the handshake do not lock out a peer")
        func crowd() async throws {
            let accepting = try server(1, .required)
            var strangers = try (0..<4).map { _ in try RawClient(to: accepting.address) }
            for stranger in strangers { _ = send([0x16, 3, 1, 0, 200, 1], on: stranger.socket) }
            strangers += try (0..<8).map { _ in try RawClient(to: accepting.address) }
            let connecting = try server(2, .required, peers: [NodeID(1): accepting.address])
            #expect(await connecting.sink.inbox.next() == .up(NodeID(1)))
            withExtendedLifetime(strangers) {}
            await connecting.stop()
            await accepting.stop()
        }

        @Test("a peer counts as encrypted only while no plain connection with it is open")
        func census() {
            let census = LinkCensus()
            let peer = NodeID(2)
            census.add(1, from: peer, isEncrypted: true)
            #expect(!census.isEncrypted(peer))
            census.add(1, to: peer, isEncrypted: true)
            census.add(1, from: peer, isEncrypted: false)
            #expect(!census.isEncrypted(peer))
            census.add(-1, from: peer, isEncrypted: false)
            #expect(census.isEncrypted(peer) && !census.isEncrypted(NodeID(3)))
            census.add(-1, to: peer, isEncrypted: true)
            #expect(!census.isEncrypted(peer))
        }
    }
}
