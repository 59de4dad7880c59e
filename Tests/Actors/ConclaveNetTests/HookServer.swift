import Conclave
import ConclaveSystem
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveNet

/// A message that runs a test's code in a connection's actor.
struct Code: Sendable {
    let run: @Sendable (Connection, borrowing Context<Code>) throws -> Void
}

struct Hooks: Sendable {
    var received: @Sendable (Connection, [UInt8], borrowing Context<Code>) throws -> Void = { _, _, _ in }
    var drained: @Sendable (Connection) throws -> Void = { _ in }
    var stopping: @Sendable (Connection, borrowing Context<Code>) throws -> Void = { _, _ in }
    let opened = Inbox<ActorRef<Code>>()
}

/// Keeps the defaults for the end of a connection.
struct Hooked: ConnectionBehavior {
    let connection: Connection
    let hooks: Hooks

    func receive(_ code: consuming Code, _ context: borrowing Context<Code>) throws {
        try code.run(connection, context)
    }
    func connectionOpened(_ context: borrowing Context<Code>) { hooks.opened.add(context.myself) }
    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Code>) throws {
        try hooks.received(connection, bytes, context)
    }
    func outputDrained(_ context: borrowing Context<Code>) throws { try hooks.drained(connection) }
    func stopping(_ reason: ExitReason, _ context: borrowing Context<Code>) throws {
        try hooks.stopping(connection, context)
    }
}

/// A listener in a system of its own.
struct HookServer {
    let system: ActorSystem
    let address: SocketAddress
    let hooks: Hooks
    let exits: Inbox<ExitReason>

    init(
        _ hooks: Hooks = Hooks(),
        _ watcher: Watcher? = nil,
        limitBytes: Int = Connection.defaultOutputLimitBytes,
        readAheadBytes: Int? = nil,
        options: SpawnOptions = SpawnOptions(),
        system: ActorSystem = ActorSystem("hooks", workers: 2, failureOutput: .none)
    ) throws {
        let socket = try Socket.listen(on: .loopback(port: 0))
        let events = try watcher?.make(for: system)
        try system.spawn(options: options) {
            if let readAheadBytes {
                return Listener(on: socket, readAheadLimitBytes: readAheadBytes) {
                    Hooked(connection: $0, hooks: hooks)
                }
            }
            return Listener(on: socket, 1000, limitBytes, events: events, { _ in }) {
                Hooked(connection: $0, hooks: hooks)
            }
        }
        self.system = system
        self.hooks = hooks
        address = try #require(socket.localAddress)
        exits = system.collectExits()
    }

    func connect() async throws -> (RawClient, ActorRef<Code>) {
        (try RawClient(to: address), await hooks.opened.next())
    }
}

/// Zeros. In a debug build, this is much faster than `init(repeating:count:)`.
func filler(_ count: Int) -> [UInt8] { [UInt8](Data(count: count)) }

extension ActorSystem {
    func collectExits() -> Inbox<ExitReason> {
        let exits = Inbox<ExitReason>()
        onEvent { if case .actorStopped(_, let reason) = $0 { exits.add(reason) } }
        return exits
    }

    /// Leaves out the watchdog's warning, which a busy machine can cause in any handler.
    func onWarning(_ handler: @escaping @Sendable (LogLine) -> Void) {
        onLog(from: .warning) { if $0.fields["event"] != "workerBlocked" { handler($0) } }
    }
}

extension ExitReason {
    var socketError: SocketError? { if case .failed(let error) = self { error as? SocketError } else { nil } }
}

extension ActorRef<Code> {
    func inspect<Value: Sendable>(_ body: @escaping @Sendable (Connection) throws -> Value) async -> Value {
        let result = Inbox<Value>()
        send(Code { connection, _ in result.add(try body(connection)) })
        return await result.next()
    }
}

extension Connection {
    var socket: Socket? { resource.driver.withLock { $0.io?.socket } }

    var allocatedBytes: Int {
        resource.driver.withLock { $0.io.map { $0.received.allocatedBytes + $0.outgoing.allocatedBytes } ?? 0 }
    }
}

extension Socket {
    func resetWhenClosed() {
        var value = linger(l_onoff: 1, l_linger: 0)
        setsockopt(descriptor.rawValue, SOL_SOCKET, SO_LINGER, &value, socklen_t(MemoryLayout<linger>.size))
    }

    var hasKeepAlive: Bool {
        var isOn: Int32 = 0
        var size = socklen_t(4)
        getsockopt(descriptor.rawValue, SOL_SOCKET, SO_KEEPALIVE, &isOn, &size)
        return isOn != 0
    }

    func shrinkBuffers() {
        var bytes = Int32(128 << 10)
        for name in [SO_SNDBUF, SO_RCVBUF] { setsockopt(descriptor.rawValue, SOL_SOCKET, name, &bytes, 4) }
    }
}

extension RawClient {
    init(acceptedBy listener: Socket) throws {
        blockUntilReady(listener, for: .readable)
        guard case .accepted(let socket) = listener.accept() else { throw SocketError(.accept, code: 0) }
        self.init(connecting: socket)
    }

    /// Returns less than `count` if the other side closes, or takes nothing for `timeout`.
    @discardableResult
    func write(_ count: Int, timeout: Duration = .seconds(45)) -> Int {
        transfer(count, .writable, timeout) { socket.send(UnsafeRawBufferPointer($0)) }
    }

    /// Discards at most `count` bytes, and returns their number.
    func read(_ count: Int = .max) -> Int { transfer(count, .readable, .seconds(45), socket.receive) }

    /// Discards all input. Returns `endOfStream` after a clean end.
    func ending() -> Transfer {
        while blockUntilReady(socket, for: .readable) {
            switch receive(64 << 10, on: socket).0 {
            case .bytes, .wouldBlock: continue
            case let end: return end
            }
        }
        return .wouldBlock
    }

    func closeOutput() { socket.descriptor.shutDownOutput() }

    private func transfer(
        _ count: Int,
        _ readiness: Readiness,
        _ timeout: Duration,
        _ move: (UnsafeMutableRawBufferPointer) -> Transfer
    ) -> Int {
        var block = filler(min(count, 64 << 10))
        var total = 0
        while total < count, blockUntilReady(socket, for: readiness, timeout: timeout) {
            switch block.withUnsafeMutableBytes({ move(.init(rebasing: $0.prefix(count - total))) }) {
            case .bytes(let more): total += more
            case .wouldBlock: continue
            case .endOfStream, .failed: return total
            }
        }
        return total
    }
}
