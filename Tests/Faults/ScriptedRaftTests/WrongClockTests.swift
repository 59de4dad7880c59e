import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft
@testable import ConclaveSimulation

/// Answers each command with the leader's time in seconds.
private struct Stopwatch: StateMachine, CommandStamper {
    let agreed: AgreedClock
    var clock: AgreedClock? { agreed }

    func stamp(_ command: UnsafeMutableRawBufferPointer, memoryLimit: MemoryLimit?) {
        command.storeBytes(of: Int(agreed.now / 1_000_000), as: Int.self)
    }

    func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Int {
        command.withUnsafeBytes { $0.loadUnaligned(as: Int.self) }
    }

    func answer(_ query: Int) -> Int { 0 }
    static func encode(_ response: Int) -> [UInt8] { [] }
    static func decode(response: [UInt8]) -> Int { 0 }
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) {}
    func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) {}
}

/// A time of day that stands still unless the test sets it.
private final class Wall: Sendable {
    static let right = 1_000_000

    private let seconds = Atomic(right)

    func shift(by shift: Int) { seconds.store(Self.right + shift, ordering: .relaxed) }

    var machine: Stopwatch {
        Stopwatch(
            agreed: AgreedClock(
                timeOfDay: { Int64(self.seconds.load(ordering: .relaxed)) * 1_000_000 },
                monotonic: { 7 }
            )
        )
    }
}

@Suite("Wrong clocks", .admitted(.computing)) struct WrongClockTests {
    private let cluster: CountingCluster
    private let log = ServerLog()
    private let wall = Wall()
    private let command = "12345678"

    init() throws { cluster = try .scriptedAndDown(log: log) }

    private func startOthers() throws { for id in [NodeID.n2, .n3] { try cluster.start(id, as: Wall().machine) } }

    @Test("a leader whose clock jumps stamps the majority's time, and is reported", arguments: [86_400, 2, -86_400])
    func jump(_ shift: Int) throws {
        let machine = wall.machine
        try cluster.start(.n1, as: machine)
        try startOthers()
        try cluster.lead(.n1)
        wall.shift(by: shift)
        #expect(try cluster.submit(command, to: .n1) == .success(Wall.right))
        try cluster.pass(.seconds(3))
        #expect(try cluster.submit(command, to: .n2) == .success(Wall.right))
        let text = "the clock is \(abs(shift)).0 s \(shift > 0 ? "ahead of" : "behind")"
        #expect(log.lines.map { $0.hasPrefix("n1: \(text)") } == [true])
        #expect(machine.agreed.problem != nil)
        wall.shift(by: 0)
        try cluster.pass(.seconds(2))
        #expect(machine.agreed.problem == nil)
    }

    @Test("a leader stamps nothing before it has compared its clock")
    func start() throws {
        cluster.setFilter { message, _, _ in if case .clock = message { false } else { true } }
        wall.shift(by: 86_400)
        try cluster.start(.n1, as: wall.machine)
        try startOthers()
        try cluster.lead(.n1)
        #expect(try cluster.submit(command, to: .n1) == .failure(.overloaded))
        #expect(try cluster.submit(command, to: .n2).isSuccess == false)
        cluster.setFilter { _, _, _ in true }
        #expect(try cluster.submit(command, to: .n1) == .success(Wall.right))
    }

    @Test("of two clocks that disagree, the earlier one counts", arguments: [1, 2] as [UInt64])
    func oneDown(leader: UInt64) throws {
        wall.shift(by: 86_400)
        try cluster.start(.n1, as: wall.machine)
        // All three are needed to found the cluster. The restart makes the two forget the third clock.
        try startOthers()
        try cluster.lead(.n2)
        try cluster.stop(.n3)
        try cluster.start(.n1, as: wall.machine)
        try cluster.start(.n2, as: Wall().machine)
        try cluster.lead(NodeID(leader))
        #expect(try cluster.submit(command, to: .n1) == .success(Wall.right))
    }

    @Test("slow messages neither move the time forward nor cause a report")
    func delays() {
        var comparison = ClockComparison()
        comparison.follow(peers: [NodeID(2), NodeID(3)])
        for askedAt: Int64 in [0, 6_000_000] {
            for peer in comparison.peers {
                let answer = ClockReading(timeOfDay: askedAt + 3_000_000, askedAt: askedAt, isQuestion: false)
                comparison.receive(answer, from: peer, at: askedAt + 6_000_000)
            }
        }
        #expect(comparison.hasMajority)
        #expect(comparison.bounds.offset(own: 0) <= 0)
        #expect(comparison.error(own: 0) == nil)
        // A timer starts at the own time while that may be right.
        #expect(comparison.bounds.latestOffset(own: 0) == 0)
        #expect(comparison.bounds.latestOffset(own: 4_000_000) == -3_000_000)
    }

    /// A server with one peer. The right offset is 0.
    private struct Pair {
        var comparison = ClockComparison()

        init() { comparison.follow(peers: [NodeID(2)]) }

        /// In milliseconds, as all times here. Nil while the time is not known.
        var offset: Int64? { comparison.hasMajority ? comparison.bounds.offset(own: 0) / 1000 : nil }

        /// Receives an answer, or a question without `askedAt`. Returns whether the server asks at once.
        @discardableResult
        mutating func receive(_ time: Int64, askedAt: Int64? = nil, at now: Int64) -> Bool {
            let reading = ClockReading(
                timeOfDay: time * 1000,
                askedAt: (askedAt ?? 0) * 1000,
                isQuestion: askedAt == nil
            )
            return comparison.receive(reading, from: NodeID(2), at: now * 1000)
        }
    }

    @Test("readings that waited for a paused server do not make its time lag")
    func pause() {
        var pair = Pair()
        pair.receive(1, askedAt: 0, at: 2)
        let asks = [pair.receive(1000, at: 5000), pair.receive(2000, at: 5000)]
        #expect(asks == [true, false])
        #expect(pair.offset == 0)
        // The peer's clock has drifted back by 10 ms.
        pair.receive(991, askedAt: 1000, at: 5000)
        #expect(pair.offset == 0)
    }

    @Test("a paused peer's slow answer does not excuse a clock that is ahead")
    func slowConfirmation() {
        var pair = Pair()
        pair.receive(1, askedAt: 0, at: 2)
        pair.receive(31_000, askedAt: 1000, at: 31_001)
        let latest = pair.comparison.bounds.latestOffset(own: 20_000_000)
        #expect(latest < ClockComparison.tolerance)
    }

    @Test("a first reading that is late does not count")
    func lateFirstReading() {
        var pair = Pair()
        pair.receive(1000, at: 5000)
        #expect(pair.offset == nil)
        for askedAt: Int64 in [0, 1000] { pair.receive(askedAt + 1, askedAt: askedAt, at: 5000) }
        #expect(pair.offset == nil)
        pair.receive(5001, askedAt: 5000, at: 5002)
        #expect(pair.offset == 0)
    }

    @Test("a clock that was set back counts after one round trip")
    func setBack() {
        var pair = Pair()
        pair.receive(1, askedAt: 0, at: 2)
        let asks = pair.receive(-59_000, at: 1000)
        #expect(asks)
        pair.receive(-58_998, askedAt: 1000, at: 1002)
        #expect(pair.offset == -60_000)
    }
}

extension Result {
    fileprivate var isSuccess: Bool { if case .success = self { true } else { false } }
}
