import Conclave
import ConclaveActorSimulation
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveNet

/// The code of a server in `ConnectionTableTests`, for one connection.
struct Script: Sendable {
    var started = Code { _, _ in }
    var received: @Sendable (Connection, [UInt8], borrowing Context<Code>) throws -> Void = { _, _, _ in }
    var stopping: @Sendable () -> Void = {}
}

/// Runs the servers of one row. Its clock stands still unless the row moves it, and all sockets have small buffers.
struct TableSite: Sendable {
    typealias Peer = (client: TableClient, actor: ActorRef<Code>)

    private struct Scripted: ConnectionBehavior {
        let connection: Connection
        let script: Script
        let opened: Inbox<ActorRef<Code>>

        func started(_ context: borrowing Context<Code>) throws {
            connection.socket?.shrinkBuffers()
            try script.started.run(connection, context)
            opened.add(context.myself)
        }

        func receive(_ code: consuming Code, _ context: borrowing Context<Code>) throws {
            try code.run(connection, context)
        }

        func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Code>) throws {
            try script.received(connection, bytes, context)
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Code>) { script.stopping() }
    }

    /// Has the guide's remedy for a long poll.
    private struct Finishing: ConnectionBehavior {
        let inner: Scripted

        var connection: Connection { inner.connection }

        func started(_ context: borrowing Context<Code>) throws { try inner.started(context) }
        func receive(_ code: consuming Code, _ context: borrowing Context<Code>) throws {
            try inner.receive(code, context)
        }
        func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Code>) throws {
            try inner.bytesReceived(bytes, context)
        }
        func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Code>) { connection.finish() }
    }

    struct Server: Sendable {
        let address: SocketAddress
        let opened: Inbox<ActorRef<Code>>
        let machine: SimulatedMachine?

        func connect() async throws -> Peer {
            guard let machine else { return (TableClient(try RawClient(to: address)), await opened.next()) }
            return (TableClient(try await machine.connect(toPort: address.port)), await opened.next())
        }

        func connect(_ count: Int) async throws -> [Peer] {
            var peers: [Peer] = []
            for _ in 0..<count { peers.append(try await connect()) }
            return peers
        }
    }

    let system: ActorSystem
    private let clock: StoppedClock?
    private let machine: SimulatedMachine?

    /// Uses real sockets.
    init() {
        let clock = StoppedClock()
        self.clock = clock
        machine = nil
        system = clock.makeSystem()
    }

    init(in simulation: Simulation) throws {
        let machine = try simulation.machine("server", clockPartsPerMillion: -999_999) { _ in }
        self.machine = machine
        clock = nil
        system = machine.system
    }

    func advanceClock(by time: Duration) {
        clock?.advance(by: time)
        machine?.jumpClock(by: time)
    }

    func resumeClock() {
        clock?.resume()
        machine?.setClockRate(partsPerMillion: 0)
    }

    func serve(
        connections: Int = 100,
        outputLimitBytes: Int = Connection.defaultOutputLimitBytes,
        readAheadLimitBytes: Int = 32 << 20,
        finishesAtEnd: Bool = false,
        _ script: @escaping @Sendable () -> Script
    ) throws -> Server {
        let socket = try system.listen(on: .loopback(port: 0))
        let opened = Inbox<ActorRef<Code>>()
        func listen<Served: ConnectionBehavior>(_ wrap: @escaping @Sendable (Scripted) -> Served) throws {
            try system.spawn {
                Listener(
                    on: socket,
                    maximumConnections: connections,
                    outputLimitBytes: outputLimitBytes,
                    readAheadLimitBytes: readAheadLimitBytes
                ) { wrap(Scripted(connection: $0, script: script(), opened: opened)) }
            }
        }
        if finishesAtEnd { try listen { Finishing(inner: $0) } } else { try listen { $0 } }
        return Server(address: try #require(socket.localAddress), opened: opened, machine: machine)
    }

    /// Returns when the connection has read all that the client has written.
    func waitForRead(of peer: Peer) async {
        while await peer.actor.inspect({ peer.client.hasOutputUnderWay || $0.socket?.unreadBytes != 0 }) {}
    }

    /// Returns when the actor has seen the end of its input.
    func closeOutput(of peer: Peer) async {
        peer.client.closeOutput()
        while await peer.actor.inspect({ $0.resource.driver.withLock { $0.life.owner == .running } }) {}
    }
}

/// A row of `ConnectionTableTests`.
struct TableRow: Sendable, CustomTestStringConvertible {
    let testDescription: String
    let run: @Sendable (TableSite) async throws -> Void
}
