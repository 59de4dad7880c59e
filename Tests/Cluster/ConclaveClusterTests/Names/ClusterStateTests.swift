import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

func clusterName(_ text: String) -> ClusterName {
    guard let name = ClusterName(bytes: text.utf8) else { preconditionFailure("not a name: \(text)") }
    return name
}

@Suite(.admitted(.computing)) struct ClusterStateTests {
    private let a = clusterName("a")
    private let b = clusterName("b")

    /// Server N has the epoch N.
    private func state(servers: UInt64) -> ClusterState {
        var state = ClusterState()
        for id in 1...servers { _ = state.apply(.join(NodeID(id), process: 10 + id, leaseNanoseconds: 2_000_000_000)) }
        return state
    }

    @Test("a name has one holder, and its token rises with each holder", .proves("unique-1"))
    func oneHolder() {
        var state = state(servers: 2)
        let first = ClusterAnswer.bound(NameBinding(epoch: 1, token: 3, address: [1]))
        #expect(state.apply(.register(a, epoch: 1, ticket: 1, [1])) == first)
        #expect(state.apply(.register(a, epoch: 1, ticket: 2, [1])) == first)
        #expect(state.apply(.register(a, epoch: 1, ticket: 3, [2])) == .taken(by: NodeID(1)))
        #expect(state.apply(.register(a, epoch: 2, ticket: 1, [1])) == .taken(by: NodeID(1)))
        _ = state.apply(.release(a, epoch: 2, ticket: 2))
        #expect(state.answer(.name(a.bytes)) == first)
        _ = state.apply(.release(a, epoch: 1, ticket: 4))
        #expect(state.nameBytes == 0)
        let second = ClusterAnswer.bound(NameBinding(epoch: 2, token: 4, address: [1]))
        #expect(state.apply(.register(a, epoch: 2, ticket: 3, [1])) == second)
    }

    @Test("a stale owner's commands are refused", .proves("unique-6"))
    func staleOwner() {
        var state = state(servers: 2)
        for command in [ClusterCommand.offer(b, epoch: 1), .offer(b, epoch: 2), .release(a, epoch: 2, ticket: 5)] {
            _ = state.apply(command)
        }
        #expect(state.apply(.register(a, epoch: 2, ticket: 4, [1])) == .stale)
        _ = state.apply(.suspend(epoch: 1))
        #expect(state.apply(.register(a, epoch: 1, ticket: 1, [1])) == .stale)
        #expect(state.apply(.retire(epoch: 1)) == .stale)
        _ = state.apply(.evict(epoch: 1))
        let before = state
        let late: [ClusterCommand] = [
            .started(b, token: 3, [1]), .resign(b, token: 3), .offer(b, epoch: 1), .leave(epoch: 1),
            .suspend(epoch: 1), .evict(epoch: 2), .join(NodeID(2), process: 7, leaseNanoseconds: 1_000_000_000),
        ]
        for command in late { #expect(state.apply(command) == .stale) }
        #expect(state == before)
    }

    @Test("a suspension moves nothing; the eviction frees names and spreads the singletons")
    func eviction() {
        var state = state(servers: 3)
        for epoch: UInt64 in 1...3 { for name in [a, b] { _ = state.apply(.offer(name, epoch: epoch)) } }
        _ = state.apply(.register(a, epoch: 1, ticket: 1, [1]))
        let placed = state.ownership.singletons
        _ = state.apply(.suspend(epoch: 1))
        #expect(state.ownership.singletons == placed)
        #expect(state.names.count == 1)
        _ = state.apply(.evict(epoch: 1))
        #expect(state.names.isEmpty)
        #expect(state.ownership.singletons[a] == Placement(candidates: [2, 3], owner: 2, token: 7))
        #expect(state.ownership.singletons[b] == Placement(candidates: [2, 3], owner: 3, token: 8))
    }

    @Test("a singleton avoids retiring servers, and the one where it has just ended")
    func placement() {
        var state = state(servers: 3)
        for epoch: UInt64 in 1...3 { _ = state.apply(.offer(a, epoch: epoch)) }
        _ = state.apply(.retire(epoch: 2))
        _ = state.apply(.resign(a, token: 4))
        #expect(state.ownership.singletons[a]?.owner == 3)
        _ = state.apply(.suspend(epoch: 1))
        _ = state.apply(.leave(epoch: 3))
        #expect(state.ownership.singletons[a] == Placement(candidates: [1, 2], owner: nil, token: 5))
        _ = state.apply(.leave(epoch: 2))
        _ = state.apply(.evict(epoch: 1))
        #expect(state.ownership == Ownership())
    }

    @Test("names, singletons and servers have limits, and names are compared as bytes", .proves("unique-1"))
    func limits() {
        #expect(throws: ClusterError.self) { try ClusterName("") }
        #expect(throws: ClusterError.self) { try ClusterName(String(repeating: "é", count: 128)) }
        #expect(clusterName("\u{e9}") != clusterName("e\u{301}"))
        #expect("\(clusterName("a\n\u{1b}"))" == #""a\n\u001b""#)
        var state = state(servers: 9)
        #expect(state.apply(.join(NodeID(10), process: 1, leaseNanoseconds: 1_000_000_000)) == .full)
        for number in 0..<ClusterState.singletonLimit { _ = state.apply(.offer(clusterName("\(number)"), epoch: 1)) }
        #expect(state.apply(.offer(a, epoch: 1)) == .full)
        #expect(state.apply(.offer(clusterName("0"), epoch: 2)) == .done)
    }

    // MARK: Format 1. These bytes are stored data: never change them.

    private static let storedCommands = [
        "0001 0100000000000000 0b00000000000000 0094357700000000",
        "0001 0200000000000000 0c00000000000000 0094357700000000",
        "0001 0300000000000000 0d00000000000000 0094357700000000",
        "0006 0161 0100000000000000 0100000000000000 0200aabb",
        "0006 0162 0100000000000000 0200000000000000 0100cc",
        "0007 0162 0100000000000000 0300000000000000",
        "0008 0162 0200000000000000",
        "000a 0162 0600000000000000",
        "0009 0162 0700000000000000 0100dd",
        "0004 0100000000000000",
        "0002 0300000000000000",
        "0003 0300000000000000",
        "0005 0300000000000000",
    ].map(bytes)

    private static let storedSnapshot = bytes(
        """
        01 0700000000000000
        01 0100000000000000 0b00000000000000 0100000000000000 0094357700000000 0300000000000000 02
        01 0200000000000000 0c00000000000000 0200000000000000 0094357700000000 0000000000000000 01
        02 0162 0200000000000000 0700000000000000 0100dd 01 0200000000000000
        03 0161 0100000000000000 0400000000000000 0200aabb
        00
        """
    )

    private static func bytes(_ text: String) -> [UInt8] {
        let digits = text.compactMap(\.hexDigitValue)
        return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] * 16 + digits[$0 + 1]) }
    }

    @Test("the commands and the snapshot of format 1 open, and are written the same way")
    func storedFormat() throws {
        var machine = ClusterMachine()
        for command in Self.storedCommands {
            #expect(try ClusterCommand(decoding: command[...]).encoded == command)
            let answer = try machine.apply(command[...], wantsResponse: true)
            #expect(try ClusterMachine.decode(response: ClusterMachine.encode(answer)) == answer)
        }
        var written: [UInt8] = []
        try machine.writeSnapshot { written += $0 }
        #expect(written == Self.storedSnapshot)
        var restored = ClusterMachine()
        try restored.restoreSnapshot { take in for byte in written { try [byte].withUnsafeBytes(take) } }
        #expect(restored.state == machine.state)
        #expect(restored.replicaView.content.ownership == machine.state.ownership)
    }

    @Test("a command of a later version names that version, and this build refuses it")
    func laterVersion() {
        let later: [UInt8] = [1] + ClusterCommand.leave(epoch: 1).encoded.dropFirst()
        #expect(ClusterMachine.requiredVersion(of: later[...]) == 1)
        #expect(!ClusterMachine.canApply(later[...]))
        #expect(!ClusterMachine.canApply((Self.storedCommands[0] + [0])[...]))
        #expect(throws: UnreadableClusterData.self) { try ClusterState(decoding: [2] + Self.storedSnapshot[1...]) }
    }

    @Test("damaged commands, answers and snapshots are refused or harmless")
    func garbage() {
        var random = TestRandom.seeded()
        func damaged(_ bytes: [UInt8]) -> [UInt8] {
            var bytes = random.below(4) == 0 ? Array(bytes.prefix(1 + random.below(bytes.count))) : bytes
            bytes[random.below(bytes.count)] = UInt8(random.below(2) == 0 ? random.below(12) : random.below(256))
            return bytes
        }
        for length in Self.storedSnapshot.indices {
            #expect((try? ClusterState(decoding: Array(Self.storedSnapshot[..<length]))) == nil)
        }
        for _ in 0..<300 {
            var state = (try? ClusterState(decoding: damaged(Self.storedSnapshot))) ?? ClusterState()
            for stored in Self.storedCommands {
                let bytes = damaged(stored)
                _ = try? ClusterAnswer(decoding: Array(bytes.dropFirst()))
                if let command = try? ClusterCommand(decoding: bytes[...]) { _ = state.apply(command) }
            }
            state.write { _ in }
        }
    }
}
