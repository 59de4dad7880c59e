internal import Conclave
internal import ConclaveNet
internal import ConclaveSystem
import ConclaveText

/// A listening socket or one end of a connection, as Linux treats it. This file has the calls of its process.
///
/// The methods of `SimulatedSocket` take the lock of `SimulatedTCP`. Unless a method takes it, its caller holds it.
final class KernelSocket: SimulatedSocket, @unchecked Sendable {
    // SAFETY: that lock guards all variables.
    enum State: Equatable {
        case listening(backlog: Int)
        case connecting
        case open
        /// Refused, reset or timed out. Input that has arrived can still be read.
        case ended
    }

    enum Holder {
        /// It waits for `accept`.
        case listener
        case process
        /// It sends its output, and discards input.
        case closingSockets
        /// It sends its output, but input resets it.
        case kernel
    }

    enum Output {
        case open
        /// A fault closes the output in the middle of the next `send`.
        case closesInSend
        /// The end of the stream follows the bytes in `output`.
        case closing
        /// The other side has the end of the stream.
        case closed
    }

    let kernel: MachineKernel
    /// The number in a story, from 1. A listening socket has 0.
    let connection: Int
    let isDialer: Bool
    let local: SocketAddress
    let remote: SocketAddress?
    var state: State
    var holder = Holder.process
    weak var peer: KernelSocket?
    var waiting: [KernelSocket] = []
    var input = ByteQueue()
    var hasInputEnded = false
    /// What the other side has not received yet.
    var output = ByteQueue()
    var outputState = Output.open
    var error: Errno?
    var wire: Wire
    /// A `send` was short or a client waits, so the watches must learn of free space.
    var wantsRoom = false
    /// The time after which keepalive ends a connection whose other side is gone.
    var keepAlive = Duration.seconds(120)
    var silentSince: UInt64?
    private var resetsOnClose = false
    private var watches: [KernelWatch] = []

    var id: Int { 2 * connection + (isDialer ? 0 : 1) }
    var world: SimulatedWorld { kernel.world }
    var tcp: SimulatedTCP { kernel.world.tcp }

    private init(
        _ state: State,
        connection: Int,
        _ local: SocketAddress,
        _ remote: SocketAddress?,
        _ kernel: MachineKernel
    ) {
        self.state = state
        self.connection = connection
        self.local = local
        self.remote = remote
        self.kernel = kernel
        isDialer = state == .connecting
        wire = Wire(kernel.world.tcp.random(salt: 2 * connection + (isDialer ? 0 : 1)))
        if connection > 0 { tcp.sockets[id] = self }
    }

    convenience init(listeningOn address: SocketAddress, backlog: Int, _ kernel: MachineKernel) {
        self.init(.listening(backlog: max(1, backlog)), connection: 0, address, nil, kernel)
    }

    convenience init(connection: Int, to address: SocketAddress, _ kernel: MachineKernel) {
        let port = UInt16.max - UInt16(connection % 16_384)
        let local =
            address.isMachineLocal ? address.with(port: port) : MachineKernel.address(of: kernel.machine, port: port)
        self.init(.connecting, connection: connection, local, address, kernel)
    }

    convenience init(answering dialer: KernelSocket, _ listener: KernelSocket) {
        self.init(.open, connection: dialer.connection, dialer.remote ?? listener.local, dialer.local, listener.kernel)
        holder = .listener
        peer = dialer
    }

    var localAddress: SocketAddress? { local }
    var remoteAddress: SocketAddress? { tcp.locked { state == .open ? remote : nil } }
    var unacknowledgedBytes: Int { tcp.locked { output.count } }
    var unreadBytes: Int { tcp.locked { input.count } }

    func accept() -> Socket? {
        let socket: KernelSocket? = tcp.locked {
            waiting.first?.holder = .process
            return waiting.isEmpty ? nil : waiting.removeFirst()
        }
        return socket.map(Socket.init(simulated:))
    }

    func receive(into buffer: UnsafeMutableRawBufferPointer) -> Transfer {
        let result: Transfer = tcp.locked {
            let count = min(buffer.count, input.count)
            guard count == 0 else {
                // SAFETY: the front of `input`, which is copied before it changes.
                buffer.copyMemory(from: UnsafeRawBufferPointer(rebasing: input.bytes[..<count]))
                input.removeFirst(count)
                peer?.transmit()
                return .bytes(count)
            }
            if !hasInputEnded, let error = error.take() { return .failed(SocketError(.receive, code: error.rawValue)) }
            return hasInputEnded || state == .ended ? .endOfStream : .wouldBlock
        }
        tell(result, "reads from", UnsafeRawBufferPointer(buffer))
        return result
    }

    func send(_ bytes: UnsafeRawBufferPointer) -> Transfer {
        let result: Transfer = tcp.locked {
            guard state != .ended, outputState == .open || outputState == .closesInSend else {
                return .failed(SocketError(.send, code: (error.take() ?? .brokenPipe).rawValue))
            }
            var count = min(bytes.count, room)
            wantsRoom = count < bytes.count
            guard count > 0 else { return .wouldBlock }
            if outputState == .closesInSend {
                count = Int.random(in: 1...count, using: &wire.random)
                outputState = .closing
            }
            // SAFETY: the front of `bytes`, which is copied here.
            output.append(UnsafeRawBufferPointer(rebasing: bytes[..<count]))
            transmit()
            return .bytes(count)
        }
        tell(result, "writes to", bytes)
        return result
    }

    func takeError() -> Errno? {
        guard let error = tcp.locked({ error.take() }) else { return nil }
        tell { "loses connection \(connection): \(error)" }
        return error
    }

    func set(_ option: SocketOption) {
        tcp.locked {
            if case .resetOnClose = option { resetsOnClose = true }
            guard case .keepAlive(let idle, let interval, let count) = option else { return }
            keepAlive = idle + interval * Int(count)
            if silentSince != nil { missPeer() }
        }
    }

    func shutDownOutput() { if tcp.locked(closeOutput) { tell { "closes its half of connection \(connection)" } } }

    func shutdown() { tcp.locked { _ = closeOutput() } }

    func linger() {
        tcp.locked {
            guard holder == .process else { return }
            input.removeAll()
            peer?.transmit()
            release(to: .closingSockets)
        }
        tell { "closes connection \(connection)" }
    }

    func close() {
        let verb: String? = tcp.locked {
            guard holder == .process else { return nil }
            let wasOpen = state == .open
            if resetsOnClose { abort() }
            release()
            return !wasOpen ? nil : state == .ended ? "resets" : "closes"
        }
        if let verb { tell { "\(verb) connection \(connection)" } }
    }

    /// Returns false if it was closed before.
    func closeOutput() -> Bool {
        guard state == .open, outputState == .open || outputState == .closesInSend else { return false }
        outputState = .closing
        if wantsRoom { signal(.writable) }
        transmit()
        return true
    }

    /// The process gives the socket up.
    func release(to next: Holder = .kernel) {
        holder = next
        if case .listening = state {
            kernel.listeners[local.port] = nil
            for socket in exchange(&waiting, with: []) {
                socket.abort()
                socket.release()
            }
        }
        if state != .open || !input.isEmpty { abort() }
        _ = closeOutput()
        forgetIfDone()
    }
}

// MARK: - Watches

extension KernelSocket {
    var readiness: Readiness {
        if state == .ended { return [.readable, .writable, .hangUp] }
        var readiness: Readiness = hasInputEnded ? [.readable, .hangUp] : []
        if !input.isEmpty || !waiting.isEmpty { readiness.insert(.readable) }
        if room > 0 || outputState == .closing || outputState == .closed { readiness.insert(.writable) }
        return readiness
    }

    /// The actors of a crashing machine must not learn of the end of their connections.
    func signal(_ readiness: Readiness) { if kernel.isUp { tcp.signal(readiness, to: watches) } }

    /// - Parameter reportsPresent: also reports what has happened before.
    func watch(reportsPresent: Bool = true, notify: @escaping @Sendable () -> Void) -> KernelWatch {
        let watch = KernelWatch(self, notify: notify)
        tcp.locked {
            watches.append(watch)
            if reportsPresent, readiness.contains(.readable) { tcp.signal(readiness, to: [watch]) }
        }
        return watch
    }

    func remove(_ watch: KernelWatch) { tcp.locked { watches.removeAll { $0 === watch } } }
}

// MARK: - The story

extension KernelSocket {
    /// Adds a line about the actor or task that runs. Call it outside of the lock.
    func tell(_ text: () -> String) { if world.isExplored { world.addEvent(text) } }

    private func tell(_ result: Transfer, _ verb: String, _ bytes: UnsafeRawBufferPointer) {
        switch result {
        case .wouldBlock: break
        case .endOfStream: tell { "reads the end of connection \(connection)" }
        case .failed(let error): tell { "loses connection \(connection): \(Errno(error.code))" }
        case .bytes(let count):
            tell {
                let start = String(decoding: bytes.prefix(min(count, 40)), as: UTF8.self).printable
                return "\(verb) connection \(connection): \"\(start)\"" + (count > 40 ? "... (\(count) bytes)" : "")
            }
        }
    }
}
