import ConclaveNet
import ConclaveTestSupport
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveRaft

extension Loopback {
    @Suite("Transport over TCP")
    struct TransportTests {
        /// Two servers that know each other.
        private static func pair(
            _ configure: (inout TCPTransport.Configuration) -> Void = { _ in }
        ) throws -> (CarryingServer, CarryingServer) {
            let second = try freeAddress()
            let a = try CarryingServer(1, peers: [NodeID(2): second], configure)
            let b = try CarryingServer(2, on: second, peers: [NodeID(1): a.address], configure)
            return (a, b)
        }

        @Test("frames arrive in order in both directions, small and large")
        func order() async throws {
            var generator = TestRandom.seeded()
            let (a, b) = try Self.pair()
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            #expect(await b.sink.inbox.next() == .up(NodeID(1)))
            var sizes = (0..<2_000).map { _ in Int.random(in: 1...600, using: &generator) }
            sizes += [3_000_000, 1, 70_000]
            for (number, size) in sizes.enumerated() {
                let frame = [UInt8](repeating: UInt8(truncatingIfNeeded: number % 200), count: size)
                a.send(frame, to: 2)
                b.send(frame, to: 1)
            }
            for (number, size) in sizes.enumerated() {
                let frame = [UInt8](repeating: UInt8(truncatingIfNeeded: number % 200), count: size)
                #expect(await b.sink.inbox.next() == .frame(frame, from: NodeID(1)))
                #expect(await a.sink.inbox.next() == .frame(frame, from: NodeID(2)))
            }
            await a.stop()
            await b.stop()
        }

        @Test("a peer that starts later is found")
        func lateStart() async throws {
            let second = try freeAddress()
            let a = try CarryingServer(1, peers: [NodeID(2): second])
            for _ in 0..<3 {
                let failure = await a.events.first { event in
                    if case .linkFailed(NodeID(2), let failure, _) = event { failure } else { nil }
                }
                guard case .socket(let error) = failure else {
                    Issue.record("unexpected: \(failure)")
                    return
                }
                #expect(error.operation == .connect)
            }
            let b = try CarryingServer(2, on: second, peers: [NodeID(1): a.address])
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            a.send([1, 2, 3], to: 2)
            _ = await b.sink.inbox.first { $0 == .frame([1, 2, 3], from: NodeID(1)) ? true : nil }
            await a.stop()
            await b.stop()
        }

        @Test("the end of a peer is reported at once, and its restart too")
        func restart() async throws {
            let (a, b) = try Self.pair()
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            await b.stop()
            #expect(await a.sink.inbox.next() == .down(NodeID(2)))
            a.send([9], to: 2)
            let again = try CarryingServer(2, on: b.address, peers: [NodeID(1): a.address])
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            a.send([4], to: 2)
            let frame = await again.sink.inbox.first { if case .frame(let bytes, _) = $0 { bytes } else { nil } }
            #expect(frame == [4], "what was sent without a link is dropped")
            await a.stop()
            await again.stop()
        }

        @Test("links follow the peers that are set, also to a new address")
        func peersChange() async throws {
            let b = try CarryingServer(2, peers: [:]) { $0.acceptsStrangers = true }
            let c = try CarryingServer(2, peers: [:]) { $0.acceptsStrangers = true }
            let a = try CarryingServer(1, peers: [:])
            a.setPeers([NodeID(2): b.address])
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            a.send([1], to: 2)
            #expect(await b.sink.inbox.next() == .frame([1], from: NodeID(1)))
            a.setPeers([NodeID(2): c.address])
            #expect(await a.sink.inbox.next() == .down(NodeID(2)))
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            a.send([2], to: 2)
            #expect(await c.sink.inbox.next() == .frame([2], from: NodeID(1)))
            // Frames from before the peer was removed still arrive.
            a.send([3], to: 2)
            a.setPeers([:])
            #expect(await c.sink.inbox.next() == .frame([3], from: NodeID(1)))
            #expect(await a.sink.inbox.next() == .down(NodeID(2)))
            a.setPeers([NodeID(2): c.address])
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            a.send([4], to: 2)
            #expect(await c.sink.inbox.next() == .frame([4], from: NodeID(1)))
            await a.stop()
            await b.stop()
            await c.stop()
        }

        @Test("a peer that is added again within a second keeps its link")
        func addedAgain() async throws {
            let clock = TestClock()
            let others = try [2, 3, 4].map { (id: UInt64) in
                try CarryingServer(id, peers: [:], clock: TestClock()) { $0.acceptsStrangers = true }
            }
            let a = try CarryingServer(1, peers: [:], clock: clock)
            func setPeers(_ places: Int...) {
                a.setPeers(Dictionary(uniqueKeysWithValues: places.map { (others[$0].node, others[$0].address) }))
            }
            // Each step adds a new peer, whose link shows that the step is done.
            setPeers(0)
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            setPeers(1)
            #expect(await a.sink.inbox.next() == .up(NodeID(3)))
            // A link reports `linkUp` only once, so it must not discard the answer to that meanwhile.
            a.send([0], to: 2)
            #expect(await others[0].sink.inbox.next() == .frame([0], from: NodeID(1)))
            setPeers(0, 2)
            #expect(await a.sink.inbox.next() == .up(NodeID(4)))
            clock.advance(by: .seconds(1))
            #expect(await a.sink.inbox.next() == .down(NodeID(3)))
            a.send([1], to: 2)
            #expect(await others[0].sink.inbox.next() == .frame([1], from: NodeID(1)))
            for server in [a] + others { await server.stop() }
        }

        @Test("frames above a link's limit are dropped as a whole and counted")
        func bounded() async throws {
            let listener = try Socket.listen(on: .loopback(port: 0))
            let silent = try #require(listener.localAddress)
            let a = try CarryingServer(1, peers: [NodeID(2): silent]) {
                $0.limits.sendBytes = 1_000_000
            }
            // A peer that accepts the link and then never reads.
            blockUntilReady(listener, for: .readable)
            guard case .accepted(let accepted) = listener.accept() else {
                Issue.record("the link did not connect")
                return
            }
            let answer = Handshake(cluster: HandshakeTests.cluster, node: NodeID(2), incarnation: 2)
            #expect(send(answer.greeting().encode(), on: accepted) == .bytes(HandshakeTests.sizeBytes))
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            for _ in 0..<300 { a.send([UInt8](repeating: 1, count: 100_000), to: 2) }
            let total = await a.events.first { event in
                if case .framesDropped(NodeID(2), let total) = event { total } else { nil }
            }
            #expect(total > 0)
            await a.stop()
        }

        @Test(
            "a peer that does not belong to the cluster is refused, and told why",
            arguments: [LinkRefusal.version, .wrongCluster, .unknownNode, .incarnation]
        )
        func refusals(expected: LinkRefusal) async throws {
            let a = try CarryingServer(1, peers: [NodeID(2): try freeAddress()])
            var hello = HandshakeTests.hello
            var versions = ProtocolVersion.spoken
            switch expected {
            case .version: versions = ProtocolVersion(rawValue: 99)...ProtocolVersion(rawValue: 99)
            case .wrongCluster: hello.cluster = 1
            case .unknownNode: hello.node = NodeID(3)
            default: hello.incarnation = HandshakeTests.strangeIncarnation
            }
            let client = try RawClient(to: a.address)
            _ = send(hello.greeting(versions: versions).encode(), on: client.socket)
            let answer = try #require(client.untilClosed())
            #expect(try HandshakeTests.decode(answer)?.refusal == expected)
            let reason = await a.events.first { event -> LinkRefusal? in
                if case .peerConnectionEnded(_, .refused(let reason)) = event { reason } else { nil }
            }
            #expect(reason == expected)
            await a.stop()
        }

        @Test("a link reports whether it refuses its peer or is refused by it")
        func linkRefused() async throws {
            let c = try CarryingServer(3, peers: [NodeID(1): try freeAddress()])
            let a = try CarryingServer(1, peers: [NodeID(2): c.address])
            let wrong = await a.events.first { event -> LinkRefusal? in
                if case .linkFailed(_, .refused(let refusal), _) = event { refusal } else { nil }
            }
            #expect(wrong == .wrongNode)
            await a.stop()

            let stranger = try CarryingServer(7, peers: [NodeID(3): c.address])
            let refusal = await stranger.events.first { event -> LinkRefusal? in
                if case .linkFailed(_, .refusedByPeer(let refusal), _) = event { refusal } else { nil }
            }
            #expect(refusal == .unknownNode)
            await stranger.stop()
            await c.stop()
        }

        @Test(
            "a link tells its peer why it refuses it, and the peer reports the reason"
        )
        func refusal() async throws {
            let listener = try Socket.listen(on: .loopback(port: 0))
            let a = try CarryingServer(1, peers: [NodeID(2): try #require(listener.localAddress)])
            blockUntilReady(listener, for: .readable)
            guard case .accepted(let accepted) = listener.accept() else {
                Issue.record("the link did not connect")
                return
            }
            // The sink knows another data directory of this peer.
            let answer = Handshake(
                cluster: HandshakeTests.cluster,
                node: NodeID(2),
                incarnation: HandshakeTests.strangeIncarnation
            )
            #expect(send(answer.greeting().encode(), on: accepted) == .bytes(HandshakeTests.sizeBytes))
            let said = try #require(RawClient(connecting: accepted).untilClosed())
            #expect(said.count == 2 * HandshakeTests.sizeBytes)
            #expect(try HandshakeTests.decode(Array(said.suffix(HandshakeTests.sizeBytes)))?.refusal == .incarnation)
            await a.stop()

            // A peer that refuses the server.
            let c = try CarryingServer(3, peers: [NodeID(1): try freeAddress()])
            let client = try RawClient(to: c.address)
            let hello = Handshake(cluster: HandshakeTests.cluster, node: NodeID(1), incarnation: 1).greeting()
            _ = send(hello.encode(), on: client.socket)
            let encoded = hello.encode(refusal: .incarnation)
            for piece in [encoded[..<6], encoded[6...]] { _ = send(Array(piece), on: client.socket) }
            let refusal = await c.events.first { event -> LinkRefusal? in
                if case .peerConnectionEnded(NodeID(1), .refusedByPeer(let refusal)) = event { refusal } else { nil }
            }
            #expect(refusal == .incarnation)
            await c.stop()
        }

        @Test("a connection that does not introduce itself in time is closed")
        func handshakeTimeout() async throws {
            let a = try CarryingServer(1, peers: [NodeID(2): try freeAddress()]) {
                $0.handshakeTimeout = .milliseconds(30)
            }
            let client = try RawClient(to: a.address)
            _ = send(Array("CONC".utf8), on: client.socket)
            #expect(client.untilClosed() == [])
            let ended: Bool = await a.events.first { event in
                if case .peerConnectionEnded(nil, .timeout) = event { true } else { nil }
            }
            #expect(ended)
            await a.stop()
        }

        @Test("a transport that has stopped leaks no descriptors")
        func nothingLeft() async {
            // In a process of its own, because other tests use descriptors.
            await #expect(processExitsWith: .success) {
                // Opens the descriptors that Dispatch keeps.
                do { await (try CarryingServer(1, peers: [:])).stop() }
                let before = try openDescriptors()
                do {
                    let (a, b) = try Self.pair()
                    #expect(await a.sink.inbox.next() == .up(NodeID(2)))
                    #expect(await b.sink.inbox.next() == .up(NodeID(1)))
                    await a.stop()
                    await b.stop()
                }
                #expect(try descriptorsReturn(to: before))
            }
        }
    }
}
