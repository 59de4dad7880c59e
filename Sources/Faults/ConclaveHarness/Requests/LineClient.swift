import Conclave
import ConclaveNet
import ConclaveSystem
import Synchronization

/// Sends lines to the servers' ports, and keeps the connections for later lines.
final class LineClient: Sendable {
    static let longestLineBytes = 1 << 20

    private let system: ActorSystem
    /// Invariant: a port has no more connections than it has had concurrent requests.
    private let idle = Mutex<[UInt16: [ActorRef<LineConnection.Message>]]>([:])

    init(in system: ActorSystem) { self.system = system }

    /// Asks the kernel, which completes a connection without the server. So a busy machine does not change the result.
    ///
    /// On macOS, a reserved port ignores connections instead of refusing them. So the attempt has a short limit.
    func isListening(on port: UInt16) async -> Bool {
        guard let socket = try? Socket.connect(to: .loopback(port: port)) else { return false }
        for _ in 0..<50 {
            do throws(SocketError) {
                try socket.finishConnecting(to: .loopback(port: port))
                return true
            } catch {
                guard error.code == Errno.notConnected.rawValue else { return false }
            }
            guard (try? await Task.sleep(for: .milliseconds(5))) != nil else { return false }
        }
        return false
    }

    func ask(_ line: String, at port: UInt16, timeout: Duration) async throws(ProcessClusterError) -> String {
        let start = ContinuousClock.now
        let connection: ActorRef<LineConnection.Message>
        if let kept = await takeOpenConnection(to: port, timeout: timeout) {
            connection = kept
        } else {
            do { connection = try await connect(to: port, timeout: timeout) } catch {
                throw ProcessClusterError(.notSent, "port \(port) accepts no connection")
            }
        }
        do {
            let left = max(timeout - (ContinuousClock.now - start), .milliseconds(1))
            let answer: String = try await connection.ask(timeout: left) { .send(line, $0) }
            idle.withLock { $0[port, default: []].append(connection) }
            return answer
        } catch {
            // A late answer must not be taken for that of the next request.
            connection.stop()
            throw ProcessClusterError(.unanswered, "port \(port) has not answered, so the outcome is unknown")
        }
    }

    /// Discards the idle connections that have ended.
    private func takeOpenConnection(to port: UInt16, timeout: Duration) async -> ActorRef<LineConnection.Message>? {
        while let connection = idle.withLock({ $0[port]?.popLast() }) {
            do {
                try await connection.ask(timeout: timeout) { .confirmOpen($0) }
                return connection
            } catch {
                connection.stop()
            }
        }
        return nil
    }

    private func connect(to port: UInt16, timeout: Duration) async throws -> ActorRef<LineConnection.Message> {
        let events = try system.socketEvents()
        let connection = try system.spawn(options: SpawnOptions(onStop: .cancelHandler)) {
            LineConnection(port: port, events: events)
        }
        do { try await connection.ask(timeout: timeout) { .connect($0) } } catch {
            connection.stop()
            throw error
        }
        return connection
    }
}

/// One connection of a `LineClient`. If it ends, its open request fails.
private struct LineConnection: Behavior {
    enum Message: Sendable {
        case connect(Reply<Void>)
        case confirmOpen(Reply<Void>)
        case send(String, Reply<String>)
        case socketReady
    }

    private let port: UInt16
    private let events: any SocketEvents
    private var io: ConnectionIO?
    private var connected: Reply<Void>?
    private var answer: Reply<String>?

    init(port: UInt16, events: any SocketEvents) {
        self.port = port
        self.events = events
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .connect(let reply):
            let myself = context.myself
            connected = reply
            io = try ConnectionIO(connectingTo: .loopback(port: port), events: events) { myself.send(.socketReady) }
        case .confirmOpen(let reply): reply(())
        case .send(let line, let reply):
            answer = reply
            guard let io, io.outgoing.append(Array("\(line)\n".utf8)) else { return context.stop() }
            try io.flush()
        case .socketReady:
            guard let io else { return }
            let input = io.receive()
            if io.isConnected { connected.take()?(()) }
            guard readAnswer(from: io), case .open = input else { return context.stop() }
        }
    }

    /// Returns false if the server has sent too much.
    private mutating func readAnswer(from io: ConnectionIO) -> Bool {
        // SAFETY: the bytes are copied before `io.received` changes.
        let bytes = io.received.bytes
        guard let end = bytes.firstIndex(of: UInt8(ascii: "\n")) else {
            return bytes.count <= LineClient.longestLineBytes
        }
        guard let reply = answer.take() else { return false }
        let hasReturn = end > 0 && bytes[end - 1] == UInt8(ascii: "\r")
        reply(String(decoding: bytes[..<(hasReturn ? end - 1 : end)], as: UTF8.self))
        io.received.removeFirst(end + 1)
        return io.received.isEmpty
    }
}
