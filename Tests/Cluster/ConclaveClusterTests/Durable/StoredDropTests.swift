import ConclaveRaft
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Data format 9 drops messages.
@Suite(.admitted(.realTime)) struct StoredDropTests {
    private var actor: ActorKey { get throws { try ActorKey(kind: "k", key: "r") } }

    private func drop(through last: UInt64, in log: inout JobMachine) throws {
        let request = try Repair.Request("drop", for: ["drop"])
        try log.apply(.repair(Repair(request: request, change: .dropMessages(actor, through: last))))
    }

    /// The first of three sends is set aside. A timer is started before the third, and the first two are dropped.
    private func record() throws -> [String] {
        var log = try JobMachine()
        try log.apply(.upkeep(version: .v5))
        try log.commit("s", [.send(actor, [1]), .send(actor, [2])])
        let ids = try #require(log.machine.durable.inbox(of: actor)).mail.map(\.id) as [UInt64]
        let timer = CommitStep.startTimer(try ClusterName("t"), delay: 60_000_000, interval: 0, [9])
        try log.commit("r", [.setAside(ids[0], reason: [33]), timer])
        try log.commit("s", [.send(actor, [3])])
        #expect(log.snapshot[0] == 7, "the last release reads the data until the first drop")
        try drop(through: ids[1] + 1, in: &log)
        return ([log.snapshot] + log.commands).map { Data($0).base64EncodedString() }
    }

    @Test("a drop removes the same messages in every release", .proves("durable-36"), arguments: [true, false])
    func stored(fromSnapshot: Bool) throws {
        let text = try storedLines(of: "format-9-drops.txt", record: record)
        let lines = try text.map { [UInt8](try #require(Data(base64Encoded: $0))) }
        var log = try JobMachine()
        log.machine = ClusterMachine()
        if fromSnapshot { try log.restore(lines[0]) } else { for line in lines[1...] { try log.apply(line) } }
        #expect(log.snapshot == lines[0] && lines[0][0] == 8)
        #expect(try log.machine.durable.inbox(of: actor)?.allItems.map(\.message) == [[3], [9]])
        #expect(log.machine.durable.brokenInvariant == nil)
    }

    @Test("one command drops at most 10,000 messages, and its repetition continues", .proves("durable-36"))
    func parts() throws {
        var log = try JobMachine(inboxLimit: 20_000)
        try log.apply(.upkeep(version: .v5))
        try log.commit("s", Array(repeating: .send(actor, [1]), count: 10_001))
        try drop(through: 20_000, in: &log)
        #expect(try log.machine.durable.inbox(of: actor)?.count == 1)
        try drop(through: 20_000, in: &log)
        #expect(try log.machine.durable.inbox(of: actor) == nil && log.machine.durable.brokenInvariant == nil)
    }
}
