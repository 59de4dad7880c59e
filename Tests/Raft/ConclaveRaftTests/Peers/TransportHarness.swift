// Servers that only exchange frames.

import Conclave
import ConclaveNet
import ConclaveTestSupport
import RaftCore
import SocketTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

/// The tests that open sockets run one after the other, because many at once are slower on two processors.
@Suite("Loopback", .admitted(.realTime), .timeLimit(.minutes(2)))
enum Loopback {}

/// The bytes of frames on a link.
func framesWithChecksums(_ payloads: [[UInt8]]) -> [UInt8] {
    let codec = FrameCodec()
    var buffer = SendBuffer()
    for payload in payloads where !codec.append(payload, to: &buffer) { preconditionFailure("the buffer is full") }
    return Array(buffer.bytes)
}

enum Brought: Equatable {
    case frame([UInt8], from: NodeID)
    case up(NodeID)
    case down(NodeID)
}

struct BadPayload: Error {}

/// Keeps what a transport brings. It cannot decode a frame that begins with `nonsense`.
struct CollectingSink: TransportSink {
    static let nonsense: UInt8 = 0xEE
    let inbox = Inbox<Brought>()
    let endings = Inbox<LinkFailure>()
    var refusesInbound = true
    let judgement = Judgement()

    /// What a test changes while the transport runs.
    final class Judgement: Sendable {
        let refusedIncarnation = Mutex(HandshakeTests.strangeIncarnation)
        let trustsSources = Mutex(true)
    }

    func received(_ frame: UnsafeRawBufferPointer, from peer: NodeID, incarnation: UInt64?) throws {
        if frame.first == Self.nonsense { throw BadPayload() }
        inbox.add(.frame(Array(frame), from: peer))
    }
    func linkUp(_ peer: NodeID, incarnation: UInt64) { inbox.add(.up(peer)) }
    func linkDown(_ peer: NodeID, _ reason: LinkFailure) {
        endings.add(reason)
        inbox.add(.down(peer))
    }
    func refusal(of handshake: Handshake, isInbound: Bool) -> LinkRefusal? {
        if isInbound, !refusesInbound { return nil }
        return handshake.incarnation == judgement.refusedIncarnation.withLock { $0 } ? .incarnation : nil
    }
    func trustsSource(of handshake: Handshake) -> Bool { judgement.trustsSources.withLock { $0 } }
}

/// A server's transport with its own actor system.
final class CarryingServer: Sendable {
    let node: NodeID
    let address: SocketAddress
    let sink = CollectingSink()
    let events = Inbox<NetworkEvent>()
    /// Nil after `stop`, which also releases the port.
    private let transport = Mutex<TCPTransport?>(nil)
    var connectsOnSend: Bool? { transport.withLock { $0?.connectsOnSend } }
    private let system: ActorSystem

    init(
        _ node: UInt64,
        on address: SocketAddress = .loopback(port: 0),
        peers: [NodeID: SocketAddress],
        clock: TestClock? = nil,
        _ configure: (inout TCPTransport.Configuration) -> Void = { _ in }
    ) throws {
        self.node = NodeID(node)
        system =
            clock.map { ActorSystem("server-\(node)", scheduler: DispatchScheduler(workerCount: 2), time: $0) }
            ?? ActorSystem.pauseless("server-\(node)")
        let socketEvents = try system.socketEvents(.urgent)
        let handshake = Handshake(cluster: HandshakeTests.cluster, node: NodeID(node), incarnation: node)
        var configuration = TCPTransport.Configuration(handshake: handshake, peers: peers)
        configuration.backoff = Backoff(minimum: .milliseconds(1), maximum: .milliseconds(20), jitter: 0.5)
        configuration.onEvent = { [events] in events.add($0) }
        configure(&configuration)
        let transport = try TCPTransport(listeningOn: address, configuration, events: socketEvents)
        guard let bound = transport.localAddress else { throw SocketError(.listen, code: 0) }
        self.address = bound
        let sink = sink
        self.transport.withLock { $0 = transport }
        try system.spawn("node") { Supervisor { try transport.start(under: $0, sink: sink) } }
    }

    func setPeers(_ peers: [NodeID: SocketAddress]) {
        transport.withLock { $0 }?.setPeers(peers.mapValues { HostAddress($0) })
    }

    func setPeer(_ peer: NodeID, named name: HostAddress) { transport.withLock { $0 }?.setPeers([peer: name]) }

    func redial(_ peer: NodeID) { _ = transport.withLock { $0 }?.redial(peer) }

    func send(_ frame: [UInt8], to peer: UInt64) { transport.withLock { $0 }?.send(frame, to: NodeID(peer)) }

    func isEncrypted(_ peer: UInt64) -> Bool { transport.withLock { $0 }?.isEncrypted(NodeID(peer)) == true }

    func stop() async {
        await system.shutdown()
        transport.withLock { $0 = nil }
    }
}
