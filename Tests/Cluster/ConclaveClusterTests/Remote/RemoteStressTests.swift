import Conclave
import ConclaveCluster
import ConclaveNet
import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveRemote

@Suite(.admitted(.alone)) struct RemoteStressTests {
    @Test(
        "on real threads and amid cuts, order holds, asks end and tables empty",
        .proves("remote-7"),
        .timeLimit(.minutes(5)),
        arguments: [false, true]
    )
    func threadsAndCuts(overTCP: Bool) async throws {
        let mesh = Mesh(overTCP: overTCP)
        let servers = try (0..<3).map { try mesh.add($0, .pauseless("\($0)")) }
        let peers = Dictionary(uniqueKeysWithValues: servers.map { ($0.node.id, $0.address) })
        for server in servers { server.node.setPeers(peers) }
        try await withThrowingTaskGroup(of: Void.self) { group in
            for from in servers {
                for to in servers where to.node !== from.node {
                    let route = Route(mesh: mesh, from: from, to: to)
                    let actor = try from.system.spawn { route }
                    group.addTask { try await route.run() }
                    group.addTask { try await actor.ask(timeout: Route.forever) { $0 } }
                }
            }
            try await group.waitForAll()
        }
        #expect(mesh.losses > 0)
        // No event reports that the last DOWN has arrived.
        while !servers.allSatisfy(\.holdsNothing) {
            try Task.checkCancellation()
            await Task.yield()
        }
        for server in servers { await server.system.shutdown() }
    }

    #if os(Linux)
        @Test("with trap isolation, a reply whose encoding traps ends only its actor")
        func trappedReply() async {
            await #expect(processExitsWith: .success) {
                let mesh = Mesh(overTCP: false)
                let asker = try mesh.add(0, .pauseless("asker"))
                let host = try mesh.add(1, ActorSystem("host", workers: 2, trapIsolation: .upTo(1)))
                for server in [asker, host] { server.node.setPeers(RemoteWorld.peers([1, 2])) }
                await mesh.association(asker.node.id, host.node.id)
                let actor = try host.system.spawn { Trapper() }
                let proxy = asker.node.resolve(host.node.export(actor), of: Reply<Trapper>.self)
                let ask = Task { _ = try await proxy.ask(timeout: Route.forever) { $0 } }
                _ = try await actor.terminated()
                ask.cancel()
                while !host.holdsNothing { await Task.yield() }
            }
        }
    #endif
}

/// Replies with a value that cannot be encoded.
private struct Trapper: Behavior, Codable, Sendable {
    func encode(to encoder: any Encoder) { preconditionFailure("planned") }

    mutating func receive(_ message: consuming Reply<Trapper>, _ context: borrowing Context<Reply<Trapper>>) {
        message(Trapper())
    }
}

/// Expects the numbers 0, 1, 2 and so on.
private struct Tally: Behavior {
    enum Message: Codable, Sendable {
        case note(Int, [UInt8])
        case echo(Int, ActorRef<Message>, Reply<ActorRef<Message>>)
    }

    let log: RemoteLog
    var count = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .note(let number, _): log.add("\(number)")
        case .echo(let number, let actor, let reply):
            log.add("\(number)")
            reply(actor)
        }
        count += 1
        if count == Route.messages { context.stop() }
    }
}

/// Sends from one server to another, as a task or as an actor.
private struct Route: AsyncBehavior, Sendable {
    static let forever = Duration.seconds(86_400)
    static let messages = 40

    let mesh: Mesh
    let from: Mesh.Server
    let to: Mesh.Server

    mutating func receive(_ message: consuming Reply<Void>, _ context: borrowing Context<Reply<Void>>) async throws {
        try await run()
        message()
    }

    func run() async throws { for number in 0..<24 { try await round(number) } }

    private func round(_ round: Int) async throws {
        let log = RemoteLog()
        var options = SpawnOptions()
        if round % 2 == 0 { options.mailbox = .bounded(2, overflow: .suspendSender) }
        let far = try to.system.spawn(options: options) { Tally(log: log) }
        let near = try from.system.spawn { Tally(log: log) }
        await mesh.association(from.node.id, to.node.id)
        let proxy = from.node.resolve(to.node.export(far), of: Tally.Message.self)
        do {
            for number in 0..<Self.messages {
                if round % 5 == 1, number == round { mesh.cut(from.node, to.node.id, isNoticed: round % 3 == 0) }
                try await send(number, to: proxy, near)
            }
        } catch AskError.stopped(.noConnection) {
        } catch SendError.ended(.noConnection) {}
        switch try await proxy.terminated() {
        case .noConnection: break
        case .normal, .noProcess: #expect(log.lines.count == Self.messages)
        case let reason: Issue.record("the proxy ended with \(reason)")
        }
        for actor in [far, near] {
            actor.stop()
            _ = try await actor.terminated()
        }
        let lines = log.lines
        let prefix = lines.indices.map { "\($0)" }
        #expect(lines == prefix)
    }

    private func send(_ number: Int, to proxy: ActorRef<Tally.Message>, _ near: ActorRef<Tally.Message>) async throws {
        guard number % 8 == 5 else {
            return try await proxy.sendWhenRoom(.note(number, number % 16 == 3 ? RemoteDesk.pattern(70_000) : []))
        }
        let returned = try await proxy.ask(timeout: Self.forever) { .echo(number, near, $0) }
        #expect(returned == near)
    }
}

/// Servers on real threads, whose frames pass through memory or TCP.
private final class Mesh: Sendable {
    struct Server {
        let system: ActorSystem
        let node: RemoteNode
        let address: HostAddress

        var holdsNothing: Bool {
            let counts = node.directory.peers.compactMap(\.session).flatMap { session in
                session.state.withLock { state -> [Int] in
                    [state.proxies.count, state.replies.count, state.relays.count, state.blockedSenders.count]
                        + [state.waitingSends.count, state.waitingSendCounts.count, state.queue.sizeBytes]
                }
            }
            return node.exportCount == 0 && counts.allSatisfy { $0 == 0 }
        }
    }

    private struct Direction {
        var isAssociated = false
        var losesNextFrame = false
        var waiting: [CheckedContinuation<Void, Never>] = []
    }

    private final class Port: Transport {
        let id: NodeID
        let mesh: Mesh
        let tcp: TCPTransport?

        init(_ id: NodeID, _ mesh: Mesh, in system: ActorSystem) throws {
            self.id = id
            self.mesh = mesh
            var links = TCPTransport.Configuration(
                handshake: Handshake(cluster: 7, node: id, incarnation: 1),
                peers: [:]
            )
            links.acceptsStrangers = true
            links.peerTimeout = Route.forever
            links.handshakeTimeout = Route.forever
            tcp =
                mesh.isTCP
                ? try TCPTransport(listeningOn: .loopback(port: 0), links, events: system.socketEvents(.urgent)) : nil
        }

        func start<Message>(under context: borrowing Context<Message>, sink: any TransportSink) throws {
            mesh.sinks.withLock { $0[id] = sink }
            try tcp?.start(under: context, sink: sink)
        }

        func setPeers(_ peers: [NodeID: HostAddress]) { tcp?.setPeers(peers) }

        func send(_ frame: [UInt8], to peer: NodeID) {
            let isLost = mesh.change(id, peer) { direction in
                defer { direction.losesNextFrame = false }
                return direction.losesNextFrame
            }
            // The receiver of an unreadable frame closes the socket, and the link connects again.
            if let tcp { return tcp.send(isLost ? [0xFF] : frame, to: peer) }
            guard !isLost, let sink = mesh.sinks.withLock({ $0[peer] }) else { return }
            #expect(throws: Never.self) {
                try frame.withUnsafeBytes { try sink.received($0, from: id, incarnation: nil) }
            }
        }
    }

    private let isTCP: Bool
    private let sinks = Guarded<[NodeID: any TransportSink]>([:])
    private let directions = Guarded<[[NodeID]: Direction]>([:])
    private let lossCount = Guarded(0)

    init(overTCP: Bool) { isTCP = overTCP }

    var losses: Int { lossCount.withLock { $0 } }

    func add(_ index: UInt64, _ system: ActorSystem) throws -> Server {
        var options = RemoteOptions()
        options.heartbeat = .milliseconds(10)
        options.peerTimeout = Route.forever
        let id = NodeID(index + 1)
        let port = try Port(id, self, in: system)
        let node = try RemoteNode(id: id, process: index + 1, options: options, transport: port, in: system) {
            self.note($0, at: id)
        }
        return Server(system: system, node: node, address: HostAddress(port.tcp?.localAddress ?? .loopback(port: 1)))
    }

    func cut(_ from: RemoteNode, _ to: NodeID, isNoticed: Bool) {
        change(from.id, to) { $0.losesNextFrame = true }
        if isNoticed { from.directory.peer(to)?.tell(.end(.linkLost("cut"))) }
    }

    func association(_ from: NodeID, _ to: NodeID) async {
        await withCheckedContinuation { continuation in
            change(from, to) { if $0.isAssociated { continuation.resume() } else { $0.waiting.append(continuation) } }
        }
    }

    private func note(_ event: RemoteEvent, at id: NodeID) {
        switch event {
        case .associated(let peer, _):
            change(id, peer) { direction in
                direction.isAssociated = true
                while let continuation = direction.waiting.popLast() { continuation.resume() }
            }
        case .lost(let peer, _):
            lossCount.withLock { $0 += 1 }
            change(id, peer) { $0.isAssociated = false }
        }
    }

    private func change<Result: Sendable>(_ from: NodeID, _ to: NodeID, _ body: (inout Direction) -> Result) -> Result {
        directions.withLock { body(&$0[[from, to], default: Direction()]) }
    }
}
