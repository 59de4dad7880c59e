import ConclaveCluster
import ConclaveNet
import ConclaveRaft
import ConclaveRemote
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@Suite(.admitted(.realTime)) struct RemoteSocketTests {
    @Test("tasks and threads reach a remote actor over TCP with a secret", .proves("remote-2"), .timeLimit(.minutes(5)))
    func overTCP() async throws {
        let (events, continuation) = AsyncStream<RemoteEvent>.makeStream()
        var options = RemoteOptions()
        options.peerTimeout = .seconds(600)
        var systems: [ActorSystem] = []
        var nodes: [RemoteNode] = []
        var peers: [NodeID: HostAddress] = [:]
        for id in [NodeID(1), NodeID(2)] {
            var configuration = TCPTransport.Configuration(
                handshake: Handshake(cluster: 7, node: id, incarnation: 1),
                peers: [:]
            )
            configuration.secret = Secret("a secret that both servers know".utf8)
            configuration.acceptsStrangers = true
            configuration.peerTimeout = options.peerTimeout
            let system = ActorSystem.pauseless("\(id)")
            let transport = try TCPTransport(
                listeningOn: .loopback(port: 0),
                configuration,
                events: system.socketEvents(.urgent)
            )
            peers[id] = HostAddress(try #require(transport.localAddress))
            systems.append(system)
            nodes.append(
                try RemoteNode(id: id, process: id.rawValue, options: options, transport: transport, in: system) {
                    if id == NodeID(1) { continuation.yield($0) }
                }
            )
        }
        for node in nodes { node.setPeers(peers) }
        for await case .associated in events { break }

        let log = RemoteLog()
        let address = nodes[1].export(try systems[1].spawn { RemoteDesk(log: log) })
        let desk = nodes[0].resolve(address, of: RemoteDesk.Message.self)
        for number in 0..<500 { try await desk.sendWhenRoom(.note(number)) }
        desk.send(.blob(RemoteDesk.pattern(3 << 20)))
        let answer = try await withCheckedThrowingContinuation { continuation in
            Thread.detachNewThread {
                continuation.resume(with: Result { try desk.askBlocking(timeout: .seconds(600)) { .echo(7, $0) } })
            }
        }
        #expect(answer == 7)
        #expect(log.lines == (0..<500).map { "\($0)" } + ["blob"])

        await systems[1].shutdown()
        _ = try await desk.terminated()
        await systems[0].shutdown()
    }
}
