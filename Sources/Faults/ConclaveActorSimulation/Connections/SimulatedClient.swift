internal import Conclave
public import ConclaveNet
internal import ConclaveSystem
internal import Synchronization

extension SimulatedMachine {
    /// Connects the test to a port of this machine. Call it in the body of `Simulation.run` or `eventually`.
    ///
    /// ``SimulatedClient`` has an example.
    ///
    /// - Parameters:
    ///   - port: where a socket from `listen` of the machine's `ActorSystem` listens.
    ///   - timeout: how long this call and each call of the client wait without progress, in virtual time.
    /// - Throws: `SocketError`, for example if the machine is down, or `CancellationError`.
    public func connect(toPort port: UInt16, timeout: Duration = .seconds(30)) async throws -> SimulatedClient {
        let address = address(port: port)
        guard let test = world.tcp.locked({ world.tcp.kernels[0] }) else { throw CancellationError() }
        let client = SimulatedClient(test.dial(address), timeout: timeout)
        try await client.wait(for: .writable, .connect)
        try client.socket.finishConnecting(to: address)
        return client
    }

    /// The address at which the actors of other machines reach a port of this one. Its name works as a host too.
    public func address(port: UInt16) -> SocketAddress { MachineKernel.address(of: number, port: port) }

    /// How many connections the machine's actors have accepted or opened, and not closed yet.
    ///
    /// A lost connection counts until its actor ends, so a condition on this number finds leaks.
    public var openConnections: Int { kernel?.openConnections ?? 0 }

    var kernel: MachineKernel? { world.tcp.locked { world.tcp.kernels[number] } }
}

/// A test's end of a connection to a simulated machine. It closes when it is released.
///
/// ```swift
/// try simulation.run {
///     let client = try await server.connect(toPort: 7400)
///     try await client.send("1\n21\n")
///     let answers = [try await client.receiveLine(), try await client.receiveLine()]
///     if answers != ["2", "42"] { simulation.fail("wrong answers: \(answers)") }
/// }
/// ```
///
/// Calls that wait throw `SocketError` if the connection is lost or the timeout passes, and `CancellationError` if
/// their task is cancelled. One task may send while another one receives.
public final class SimulatedClient: Sendable {
    package let socket: Socket
    private let end: KernelSocket
    private let timeout: Duration
    /// What was read from the socket, and not returned yet.
    private let received = Mutex<[UInt8]>([])

    fileprivate init(_ end: KernelSocket, timeout: Duration) {
        self.end = end
        self.timeout = timeout
        socket = Socket(simulated: end)
    }

    /// Sends `bytes`, and waits while the buffers are full. The server may not have them yet when this returns.
    public func send(_ bytes: [UInt8]) async throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            switch rest.withUnsafeBytes(socket.send) {
            case .bytes(let count): rest = rest.dropFirst(count)
            case .wouldBlock, .endOfStream: try await wait(for: .writable, .send)
            case .failed(let error): throw error
            }
        }
    }

    /// Sends `text` as UTF-8.
    public func send(_ text: String) async throws { try await send(Array(text.utf8)) }

    /// Returns the next `count` bytes, or fewer if the stream ends. So `.max` reads to the end.
    public func receive(count: Int) async throws -> [UInt8] {
        precondition(count >= 0, "cannot receive \(count) bytes")
        while received.withLock({ $0.count < count }), try await read() {}
        return take(count)
    }

    /// Returns the next line without its `\n` or `\r\n`, or nil if the stream ends before the line does.
    public func receiveLine() async throws -> String? {
        while true {
            if let index = received.withLock({ $0.firstIndex(of: UInt8(ascii: "\n")) }) {
                let line = take(index + 1).dropLast()
                return String(decoding: line.last == UInt8(ascii: "\r") ? line.dropLast() : line, as: UTF8.self)
            }
            guard try await read() else { return nil }
        }
    }

    /// Sends the end of the stream after all output. The client can still receive.
    public func closeOutput() { socket.shutDownOutput() }

    /// Closes the connection. As in TCP, that is a reset if input is unread or still arrives.
    public func close() {
        end.close()
        // Another task may wait for this client.
        end.tcp.locked { end.signal(.hangUp) }
    }

    /// Drops the output that has not arrived, and resets the connection.
    public func reset() {
        end.set(.resetOnClose)
        close()
    }

    /// Leaves without a word, like a phone that loses its network. Only keepalive or a timer tells the server.
    public func vanish() {
        end.tell { "vanishes from connection \(end.connection)" }
        end.tcp.locked {
            end.cut()
            end.end(with: .notConnected)
            end.release()
        }
    }

    private func take(_ count: Int) -> [UInt8] {
        received.withLock { bytes in
            defer { bytes.removeFirst(min(count, bytes.count)) }
            return Array(bytes.prefix(count))
        }
    }

    /// Returns false at the end of the stream.
    private func read() async throws -> Bool {
        try await wait(for: .readable, .receive)
        var bytes = [UInt8](repeating: 0, count: max(1, socket.unreadBytes))
        switch bytes.withUnsafeMutableBytes(socket.receive) {
        case .bytes(let count): received.withLock { [bytes] in $0 += bytes[..<count] }
        case .wouldBlock: break
        case .endOfStream: return false
        case .failed(let error): throw error
        }
        return true
    }

    fileprivate func wait(for readiness: Readiness, _ operation: SocketError.Operation) async throws {
        let isReady = await isReady(for: readiness, within: timeout)
        try Task.checkCancellation()
        guard end.tcp.locked({ end.holder == .process }) else {
            throw SocketError(operation, code: Errno.notConnected.rawValue)
        }
        guard isReady else { throw SocketError(operation, code: Errno.timedOut.rawValue) }
    }

    /// Waits like poll(2), but in virtual time.
    package func isReady(for readiness: Readiness, within time: Duration) async -> Bool {
        let world = end.world
        let deadline = world.moment(after: time)
        while end.tcp.locked({ end.holder == .process && !end.readiness.contains(readiness) }) {
            guard world.now < deadline, !Task.isCancelled else { return false }
            if readiness.contains(.writable) { end.tcp.locked { end.wantsRoom = true } }
            let sleeper = SleepingTask()
            let watch = end.watch(reportsPresent: false) { sleeper.wake() }
            defer { watch.cancel() }
            await withTaskCancellationHandler {
                await world.sleep(sleeper, until: deadline)
            } onCancel: {
                sleeper.wake()
            }
        }
        return true
    }
}
