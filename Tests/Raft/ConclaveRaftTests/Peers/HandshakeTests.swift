import ConclaveNet
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft

@Suite("Handshake", .admitted(.computing))
struct HandshakeTests {
    static let cluster = UInt128(0x0123_4567_89AB_CDEF) << 64 | 0xFEDC_BA98_7654_3210
    static let timing = LeaseTiming(
        tickNanoseconds: 20_000_000,
        heartbeatNanoseconds: 100_000_000,
        electionNanoseconds: 300_000_000,
        driftPercent: 5
    )
    static let hello = Handshake(cluster: cluster, node: NodeID(2), incarnation: 77)
    /// The bytes of a handshake with its greeting.
    static let sizeBytes = 80
    /// An incarnation that the sink of the tests refuses.
    static let strangeIncarnation: UInt64 = 0xBAD

    static func decode(_ bytes: [UInt8]) throws(LinkRefusal) -> Greeting.Received? {
        let result = bytes.withUnsafeBytes { memory -> Result<Greeting.Received?, LinkRefusal> in
            Result { () throws(LinkRefusal) in try hello.greeting().decode(memory) }
        }
        return try result.get()
    }

    @Test("a handshake is read as it was written")
    func roundTrip() throws {
        for timing in [.none, Self.timing] {
            let hello = Handshake(cluster: Self.cluster, node: NodeID(2), incarnation: 77, timing: timing)
            let bytes = hello.greeting().encode()
            #expect(bytes.count == Self.sizeBytes)
            #expect(try Self.decode(bytes).map { Handshake($0.introduction) } == hello)
        }
        for refusal in LinkRefusal.ofServers {
            #expect(try Self.decode(Self.hello.greeting().encode(refusal: refusal))?.refusal == refusal)
        }
    }

    @Test("a handshake has the bytes of protocol 9")
    func layout() {
        var bytes = Array("CONCLAVE".utf8) + [9, 0, 0, 0, 9, 0, 0, 0]
        bytes += [0xEF, 0xCD, 0xAB, 0x89, 0x67, 0x45, 0x23, 0x01, 0x10, 0x32, 0x54, 0x76, 0x98, 0xBA, 0xDC, 0xFE]
        bytes += [2, 0, 0, 0, 0, 0, 0, 0, 77, 0, 0, 0, 0, 0, 0, 0] + [UInt8](repeating: 0, count: 32)
        #expect(Self.hello.greeting().encode() == bytes)
    }

    @Test("servers with different times refuse each other if either grants leases")
    func timingsDiffer() {
        let changes: [(inout LeaseTiming) -> Void] = [
            { $0.tickNanoseconds += 1 }, { $0.heartbeatNanoseconds += 1 }, { $0.electionNanoseconds += 1 },
            { $0.driftPercent = 6 }, { $0.driftPercent = 0 },
        ]
        func refusal(_ own: LeaseTiming, _ other: LeaseTiming) -> LinkRefusal? {
            let hello = Handshake(cluster: Self.cluster, node: NodeID(2), incarnation: 77, timing: other)
            return Handshake(cluster: Self.cluster, node: NodeID(1), incarnation: 1, timing: own)
                .refusal(of: hello, expecting: .exactly(NodeID(2)))
        }
        #expect(refusal(Self.timing, Self.timing) == nil)
        for change in changes {
            var other = Self.timing
            change(&other)
            #expect(refusal(Self.timing, other) == .timing && refusal(other, Self.timing) == .timing)
            var mine = Self.timing
            var theirs = other
            mine.driftPercent = 0
            theirs.driftPercent = 0
            #expect(refusal(mine, theirs) == nil)
        }
    }

    @Test("times conflict if an election timeout can pass between two heartbeats")
    func conflictingTimes() {
        func times(heartbeat: UInt64, election: UInt64) -> LeaseTiming {
            LeaseTiming(
                tickNanoseconds: 1,
                heartbeatNanoseconds: heartbeat,
                electionNanoseconds: election,
                driftPercent: 0
            )
        }
        let usual = times(heartbeat: 100, election: 300)
        #expect(!usual.conflicts(with: usual) && !usual.conflicts(with: times(heartbeat: 150, election: 450)))
        for slow in [times(heartbeat: 200, election: 600), times(heartbeat: .max, election: .max)] {
            #expect(usual.conflicts(with: slow) && slow.conflicts(with: usual))
        }
        #expect(!usual.conflicts(with: .none) && !LeaseTiming.none.conflicts(with: usual))
    }

    @Test("a server of another cluster is refused first, then one with the wrong id")
    func expectation() {
        let own = Handshake(cluster: Self.cluster, node: NodeID(1), incarnation: 1)
        let members = Handshake.Expected.anyOf([NodeID(1), NodeID(2)])
        #expect(own.refusal(of: Self.hello, expecting: members) == nil)
        #expect(own.refusal(of: Self.hello, expecting: .exactly(NodeID(1))) == .wrongNode)
        #expect(own.refusal(of: Self.hello, expecting: .anyBut(NodeID(2))) == .wrongNode)
        var other = Self.hello
        other.node = NodeID(9)
        #expect(own.refusal(of: other, expecting: members) == .unknownNode)
        other.cluster = 1
        #expect(own.refusal(of: other, expecting: members) == .wrongCluster)
    }
}
