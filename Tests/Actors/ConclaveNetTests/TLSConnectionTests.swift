import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveNet

/// A stream whose other end is the test.
private final class Wire: ByteStream, SocketWatch {
    struct State {
        var sent: [UInt8] = []
        var room = 0
        var arriving: [UInt8] = []
    }

    let state = Mutex(State())

    func takeSent() -> [UInt8] {
        state.withLock { state in
            defer { state.sent = [] }
            return state.sent
        }
    }

    func send(_ bytes: UnsafeRawBufferPointer) -> Transfer {
        let bytes = Array(bytes)
        return state.withLock { state in
            let count = min(state.room, bytes.count)
            state.room -= count
            state.sent += bytes[..<count]
            return count == 0 ? .wouldBlock : .bytes(count)
        }
    }

    func receive(into buffer: UnsafeMutableRawBufferPointer) -> Transfer {
        let room = buffer.count
        let bytes = state.withLock { state in
            defer { state.arriving = Array(state.arriving.dropFirst(room)) }
            return Array(state.arriving.prefix(room))
        }
        buffer.copyBytes(from: bytes)
        return bytes.isEmpty ? .wouldBlock : .bytes(bytes.count)
    }

    func take() -> Readiness { [.readable, .writable] }
    func rearm(for interest: Readiness) {}
    func again(_ readiness: Readiness) {}
    func cancel() {}
    func shutdown() {}
}

@Suite("An encrypted connection", .admitted(.alone)) struct TLSConnectionTests {
    private let wire = Wire()
    private let io: ConnectionIO
    private let pair: TLSPair

    init() throws {
        io = ConnectionIO(wire, watch: wire)
        pair = try TLSPair()
        try pair.shakeHands()
    }

    @Test("output waits unencrypted while the kernel is full, and then arrives whole")
    func backpressure() throws {
        var random = TestRandom.seeded()
        let message = random.bytes(300_000)
        try io.encrypt(with: pair.connecting.session)
        _ = io.outgoing.append(message)
        try io.flush()
        #expect(io.outgoing.count == message.count - TLSSession.aheadBytes)
        while io.unsentBytes > 0 {
            let room = 1 + random.below(40_000)
            wire.state.withLock { $0.room = room }
            #expect(io.receive() == .open(newBytes: 0))
            try pair.accepting.receive(wire.takeSent())
        }
        #expect(Array(pair.accepting.plain.bytes) == message)
    }

    @Test("bytes that wait when encryption begins leave first, and unchanged")
    func transition() throws {
        _ = io.outgoing.append([1, 2, 3])
        io.received.append(try pair.accepting.encrypt([9]))
        try io.encrypt(with: pair.connecting.session)
        #expect(Array(io.received.bytes) == [9])
        _ = io.outgoing.append([4])
        wire.state.withLock { $0.room = .max }
        try io.flush()
        let sent = wire.takeSent()
        try pair.accepting.receive(Array(sent[3...]))
        #expect(sent[..<3] + pair.accepting.plain.bytes == [1, 2, 3, 4])
    }

    @Test("one notification yields all records that have arrived")
    func manyRecords() throws {
        try io.encrypt(with: pair.connecting.session)
        let records = try (1...100).flatMap { (byte: UInt8) in try pair.accepting.encrypt([byte]) }
        wire.state.withLock { $0.arriving = records }
        _ = io.receive()
        #expect(Array(io.received.bytes) == Array(1...100))
    }

    @Test("plain bytes on an encrypted connection never reach its owner")
    func injection() throws {
        try io.encrypt(with: pair.connecting.session)
        wire.state.withLock {
            $0.arriving = Array("CONCLAVE and more".utf8)
            $0.room = .max
        }
        guard case .failed = io.receive() else {
            Issue.record("the connection is still open")
            return
        }
        #expect(io.received.count == 0 && io.encryptionFailure != nil)
    }
}
