// What happens between the two ends of a connection. The caller holds the lock, except in the events of the world.

internal import Conclave
internal import ConclaveNet
internal import ConclaveSystem

/// One direction of a connection. The seed chooses its properties.
struct Wire {
    private static let largestBufferBytes = 256 << 10

    var random: SimulationRandom
    private let longestDelay: UInt64
    private let splitsPerMille: Int
    private let firstBufferBytes: Int
    /// In how many of 1,000 occasions a fault happens, while `injectFaults` lasts.
    let faultsPerMille: Int
    var occasions = 0
    var carriedBytes = 0
    /// An event will deliver the next chunk.
    var isBusy = false
    var stalledUntil: UInt64 = 0
    var isCut = false

    init(_ random: SimulationRandom) {
        var random = random
        longestDelay = [20_000, 1_000_000, 5_000_000][Int(random.next() % 3)]
        splitsPerMille = [0, 300, 600, 900][Int(random.next() % 4)]
        firstBufferBytes = [2 << 10, 16 << 10, 128 << 10][Int(random.next() % 3)]
        faultsPerMille = [0, 5, 30, 100][Int(random.next() % 4)]
        self.random = random
    }

    /// The size of the sender's buffer, and of the receiver's. They grow with the traffic, as on Linux.
    var bufferBytes: Int { min(Self.largestBufferBytes, firstBufferBytes + carriedBytes / 4) }

    mutating func delay() -> UInt64 { UInt64.random(in: 1_000...longestDelay, using: &random) }

    /// How many of the waiting bytes arrive together. Splits near the start and the end hit headers and delimiters.
    mutating func chunk(of count: Int) -> Int {
        guard count > 1, random.happens(perMille: splitsPerMille) else { return count }
        let few = Int.random(in: 1...min(4, count - 1), using: &random)
        return [few, count - few, Int.random(in: 1..<count, using: &random)][Int(random.next() % 3)]
    }
}

extension KernelSocket {
    private static let second: UInt64 = 1_000_000_000

    /// How many bytes `send` takes now.
    var room: Int { state == .open && world.now >= wire.stalledUntil ? max(0, wire.bufferBytes - output.count) : 0 }

    private func after(_ delay: UInt64, _ change: @escaping @Sendable (KernelSocket) -> Void) {
        world.at(world.now.addingWithoutOverflow(delay)) { self.tcp.locked { change(self) } }
    }

    // MARK: Connecting

    func dial(after wait: UInt64 = 0) {
        world.at(world.now + wait + wire.delay()) { [self] in
            guard tcp.locked(reachListener) else { return }
            world.locked { $0.explored?.coverage.connections += 1 }
            offerFault()
        }
    }

    private func reachListener() -> Bool {
        guard state == .connecting else { return false }
        guard let listener = remote.flatMap(kernel.listener), case .listening(let backlog) = listener.state else {
            end(with: .connectionRefused)
            return false
        }
        guard listener.waiting.count < backlog else {
            if silentSince == nil { missPeer() }
            dial(after: Self.second)
            return false
        }
        let accepted = KernelSocket(answering: self, listener)
        peer = accepted
        state = .open
        silentSince = nil
        listener.waiting.append(accepted)
        listener.signal(.readable)
        signal(.writable)
        return true
    }

    // MARK: Bytes

    /// The bytes that the other side can take now. A side that is gone answers any with a reset.
    private var deliverableBytes: Int { min(output.count, wire.bufferBytes - (peer?.input.count ?? 0)) }

    private var canDeliver: Bool {
        guard state == .open, !wire.isCut, world.now >= wire.stalledUntil else { return false }
        return deliverableBytes > 0 || output.isEmpty && outputState == .closing
    }

    /// Schedules the next chunk. The bytes that are written meanwhile may join it.
    func transmit() {
        guard !wire.isBusy, canDeliver else { return }
        wire.isBusy = true
        world.at(world.now + wire.delay()) { [self] in
            offerFault()
            if tcp.locked(deliver) { offerFault() }
        }
    }

    private func deliver() -> Bool {
        wire.isBusy = false
        guard canDeliver else { return false }
        if output.isEmpty, hasInputEnded, peer?.state != .open {
            // The other side has closed first, so this completes an orderly end.
            outputState = .closed
            forgetIfDone()
            return false
        }
        guard let peer, peer.state == .open, peer.holder != .kernel || output.isEmpty else {
            peer?.end(with: .connectionReset)
            after(wire.delay()) { $0.takeReset() }
            return false
        }
        let count = wire.chunk(of: deliverableBytes)
        if count > 0, peer.holder != .closingSockets {
            // SAFETY: the front of `output`, which is copied before it changes.
            peer.input.append(UnsafeRawBufferPointer(rebasing: output.bytes[..<count]))
            peer.signal(.readable)
        }
        output.removeFirst(count)
        wire.carriedBytes += count
        if output.isEmpty, outputState == .closing, count == 0 || Bool.random(using: &wire.random) {
            outputState = .closed
            peer.hasInputEnded = true
            peer.signal([.readable, .hangUp])
            forgetIfDone()
        }
        resume()
        return true
    }

    private func resume() {
        if room > 0, exchange(&wantsRoom, with: false) { signal(.writable) }
        transmit()
    }

    /// Acts as if the other side read nothing, and all buffers were full.
    func stall(for nanoseconds: UInt64) {
        wire.stalledUntil = max(wire.stalledUntil, world.now + nanoseconds)
        after(nanoseconds) { $0.resume() }
    }

    // MARK: Ends

    /// Ends only this side, and drops its output.
    func end(with error: Errno) {
        guard state != .ended else { return }
        state = .ended
        self.error = error
        output.removeAll()
        signal([.readable, .writable, .hangUp])
        peer?.missPeer()
        forgetIfDone()
    }

    func takeReset() { end(with: hasInputEnded ? .brokenPipe : .connectionReset) }

    /// Ends this side, and sends a reset to the other.
    func abort() {
        if state == .open, !wire.isCut { peer?.after(wire.delay()) { $0.takeReset() } }
        end(with: .connectionReset)
    }

    /// Nothing arrives any more in either direction, and neither side gets an error.
    func cut() {
        for socket in [self, peer] {
            socket?.wire.isCut = true
            socket?.missPeer()
        }
    }

    /// The process has crashed. Its kernel closes the socket or resets it, or the whole machine has lost power.
    func crash() {
        switch wire.random.next() % 3 {
        case 0: break
        case 1: abort()
        default: end(with: .connectionReset)
        }
        release()
    }

    /// The other side no longer answers the probes of keepalive.
    func missPeer() {
        guard state != .ended else { return }
        let start = silentSince ?? world.now
        silentSince = start
        let limit = keepAlive
        after(limit.nanoseconds - min(limit.nanoseconds, world.now - start)) { socket in
            let isComplete = socket.hasInputEnded && socket.outputState == .closed
            if socket.silentSince == start, socket.keepAlive == limit, !isComplete { socket.end(with: .timedOut) }
        }
    }

    /// Removes a socket that its process has closed, once it has nothing to send.
    func forgetIfDone() {
        guard holder == .kernel || holder == .closingSockets else { return }
        guard state != .ended else { return tcp.sockets[id] = nil }
        guard outputState == .closed else { return }
        // `ClosingSockets` checks every 2 s whether all output has arrived.
        guard holder == .kernel else { return after(2 * Self.second) { $0.release() } }
        peer?.missPeer()
        tcp.sockets[id] = nil
    }
}
