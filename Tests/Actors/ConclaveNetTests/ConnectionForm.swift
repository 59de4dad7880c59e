import Conclave
import SocketTestSupport
import Testing

@testable import ConclaveNet

/// Runs the same code as a `ConnectionBehavior` or as an `AsyncConnectionBehavior`.
enum ConnectionForm: CaseIterable {
    case synchronous, awaiting

    private struct Synchronous: ConnectionBehavior {
        let connection: Connection
        let script: Script

        func started(_ context: borrowing Context<Code>) throws { try script.started.run(connection, context) }
        func receive(_ code: consuming Code, _ context: borrowing Context<Code>) throws {
            try code.run(connection, context)
        }
        func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Code>) throws {
            try script.received(connection, bytes, context)
        }
    }

    private struct Awaiting: AsyncConnectionBehavior {
        let connection: Connection
        let script: Script

        func started(_ context: borrowing Context<Code>) async throws {
            await Task.yield()
            try script.started.run(connection, context)
        }
        func receive(_ code: consuming Code, _ context: borrowing Context<Code>) async throws {
            try code.run(connection, context)
            await Task.yield()
        }
        func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Code>) async throws {
            await Task.yield()
            try script.received(connection, bytes, context)
        }
    }

    func listen(on socket: Socket, in system: ActorSystem, options: SpawnOptions? = nil, _ script: Script) throws {
        switch self {
        case .synchronous:
            try system.spawn {
                Listener(on: socket, connectionOptions: options) { Synchronous(connection: $0, script: script) }
            }
        case .awaiting:
            try system.spawn {
                Listener(on: socket, connectionOptions: options) { Awaiting(connection: $0, script: script) }
            }
        }
    }

    /// Starts a listener, and returns its first client.
    func listen(in site: ConnectionSite, options: SpawnOptions? = nil, _ script: Script) throws -> RawClient {
        let socket = try Socket.listen(on: .loopback(port: 0))
        try listen(on: socket, in: site.system, options: options, script)
        return try RawClient(to: try #require(socket.localAddress))
    }

    func connect(to address: SocketAddress, in system: ActorSystem, _ script: Script = Script()) throws {
        switch self {
        case .synchronous: try system.connect(to: address) { Synchronous(connection: $0, script: script) }
        case .awaiting: try system.connect(to: address) { Awaiting(connection: $0, script: script) }
        }
    }
}

/// A system whose log and exits a test reads.
struct ConnectionSite {
    let system = ActorSystem("site", workers: 2, failureOutput: .none)
    let exits: Inbox<ExitReason>
    private let lines = Inbox<LogLine>()

    init() {
        exits = system.collectExits()
        system.onLog { [lines] in lines.add($0) }
    }

    func line(_ event: String) async -> LogLine { await lines.first { $0.fields["event"] == event ? $0 : nil } }

    /// Starts a listener, and returns its first client.
    func listen<Accepted: ConnectionActorBehavior>(
        _ make: @escaping @Sendable (Connection) throws -> Accepted
    ) throws -> RawClient {
        let socket = try Socket.listen(on: .loopback(port: 0))
        try system.spawn { Listener(on: socket, makeActor: make) }
        return try RawClient(to: try #require(socket.localAddress))
    }
}

extension RawClient {
    func say(_ text: String) { _ = send(Array(text.utf8), on: socket) }

    func textUntilClosed() -> String? { untilClosed().map { String(decoding: $0, as: UTF8.self) } }
}
