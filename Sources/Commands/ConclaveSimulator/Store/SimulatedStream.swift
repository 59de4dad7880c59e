internal import ConclaveActorSimulation
internal import ConclaveKeyValue
internal import ConclaveNet
internal import Synchronization

/// Replaces the socket between a client and its server. It has no faults of its own, but a small buffer.
final class SimulatedStream: Sendable {
    private struct State {
        var toServer: [UInt8] = []
        var toClient: [UInt8] = []
        var hasClientClosed = false
        var hasServerClosed = false
        var readiness: Readiness = []
        var notify: (@Sendable () -> Void)?
        var waitingClient: UnsafeContinuation<Void, Never>?
        var waitCount = 0
    }

    /// EPIPE
    private static let brokenPipe: Int32 = 32

    private let world: SimulatedWorld
    private let number: UInt64
    private let capacityBytes: Int
    private let state = Mutex(State())

    /// `number` is unique in the run. `capacityBytes` limits the bytes that wait for the client.
    init(_ world: SimulatedWorld, number: UInt64, capacityBytes: Int) {
        self.world = world
        self.number = number
        self.capacityBytes = capacityBytes
    }

    // MARK: The client's end

    func write(_ bytes: ArraySlice<UInt8>) {
        state.withLock { $0.toServer += bytes }
        again(.readable)
    }

    func close() {
        state.withLock { $0.hasClientClosed = true }
        again([.readable, .hangUp])
    }

    /// Returns the bytes that have arrived: none if `deadline` passes first, and nil at the end of the stream.
    func read(until deadline: UInt64) async -> [UInt8]? {
        if world.now < deadline, state.withLock({ $0.toClient.isEmpty && !$0.hasServerClosed }) {
            await withUnsafeContinuation { continuation in
                let wait = state.withLock { state in
                    state.waitingClient = continuation
                    state.waitCount += 1
                    return state.waitCount
                }
                world.at(deadline) { [self] in if state.withLock({ $0.waitCount == wait }) { wakeClient() } }
            }
        }
        let (bytes, hasEnded) = state.withLock { state in
            defer { state.toClient = [] }
            return (state.toClient, state.hasServerClosed)
        }
        if bytes.count == capacityBytes { again(.writable) }
        return bytes.isEmpty && hasEnded ? nil : bytes
    }

    private func wakeClient() { state.withLock { $0.waitingClient.take() }?.resume() }
}

// MARK: - The server's end

extension SimulatedStream: SimulatedClientStream {
    func start(notify: @escaping @Sendable () -> Void) {
        let isReady = state.withLock { state in
            state.notify = notify
            return !state.readiness.isEmpty
        }
        if isReady { notify() }
    }

    func receive(into buffer: UnsafeMutableRawBufferPointer) -> Transfer {
        let (bytes, hasEnded) = state.withLock { [capacity = buffer.count] state in
            let bytes = Array(state.toServer.prefix(capacity))
            state.toServer.removeFirst(bytes.count)
            return (bytes, state.hasClientClosed)
        }
        guard !bytes.isEmpty else { return hasEnded ? .endOfStream : .wouldBlock }
        buffer.copyBytes(from: bytes)
        return .bytes(bytes.count)
    }

    func send(_ bytes: UnsafeRawBufferPointer) -> Transfer {
        let bytes = Array(bytes.prefix(capacityBytes))
        defer { wakeClient() }
        return state.withLock { state in
            guard !state.hasClientClosed else { return .failed(SocketError(.send, code: Self.brokenPipe)) }
            let taken = bytes.prefix(capacityBytes - state.toClient.count)
            state.toClient += taken
            return taken.isEmpty ? .wouldBlock : .bytes(taken.count)
        }
    }

    /// Each stream has its own delay, because a machine that crashes releases its connections in any order.
    func shutdown() {
        world.at(world.now + 1_000_000 + number) { [self] in
            state.withLock { $0.hasServerClosed = true }
            wakeClient()
        }
    }

    func take() -> Readiness {
        state.withLock { state in
            defer { state.readiness = [] }
            return state.readiness
        }
    }

    /// The stream reports every event.
    func rearm(for interest: Readiness) {}

    func again(_ readiness: Readiness) {
        let notify = state.withLock { state in
            defer { state.readiness.formUnion(readiness) }
            return state.readiness.isEmpty ? state.notify : nil
        }
        notify?()
    }

    func cancel() { state.withLock { $0.notify = nil } }
}
