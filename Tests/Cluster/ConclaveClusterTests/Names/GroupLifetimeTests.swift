import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

@Suite(.admitted(.computing)) struct GroupLifetimeTests {
    private typealias Message = LedgerCounter.Message

    /// A pair whose first server has room for four groups.
    private func smallPair() throws -> ServerPair {
        let pair = try ServerPair()
        pair.home.groups.table.withLock { $0 = GroupTable(limit: 4) }
        return pair
    }

    @Test("groups that nothing uses are freed, also before their changes are announced", .proves("cluster-9"))
    func freed() throws {
        let pair = try ServerPair()
        let member = try pair.home.system.spawn { LedgerCounter() }
        for number in 0..<300 {
            let room = try pair.home.group("\(number)", of: Message.self)
            guard number.isMultiple(of: 2) else { continue }
            room.join(member)
            room.leave(member)
        }
        #expect(pair.home.groups.table.withLock { $0.count } <= 2)
        try pair.home.group("0", of: Message.self).join(member)
        try pair.simulation.advance(by: .milliseconds(50))
        #expect(try pair.away.group("0", of: Message.self).count == 1)
        #expect(try pair.away.group("2", of: Message.self).count == 0)
    }

    @Test("a member, a subscriber, or a reference to it or its topic keeps a group", .proves("cluster-9"))
    func kept() throws {
        let pair = try smallPair()
        let cluster = pair.home
        let probe = try Probe<String>(in: pair.home.system)
        let member = try cluster.system.spawn { LedgerCounter() }
        let held = try cluster.group("held", of: Message.self)
        let topic = try cluster.group("topic", of: Message.self).changes
        try cluster.group("member", of: Message.self).join(member)
        try cluster.group("subscriber", of: Message.self).changes.subscribe(probe.ref) { _ in "changed" }
        #expect(clusterFailure { try cluster.group("fifth", of: Message.self) } == .limit)
        #expect(try cluster.group("held", of: Message.self) === held)
        #expect(try cluster.group("topic", of: Message.self).changes === topic)
        #expect(try cluster.group("member", of: Message.self).count == 1)
        try pair.away.group("subscriber", of: Message.self).join(try pair.away.system.spawn { LedgerCounter() })
        #expect(try pair.simulation.run { try await probe.next() } == "changed")

        try cluster.group("topic", of: Message.self).join(member)
        try pair.simulation.advance(by: .milliseconds(50))
        #expect(try pair.away.group("topic", of: Message.self).count == 1)
        try cluster.group("member", of: Message.self).leave(member)
        #expect(clusterFailure { try cluster.group("fifth", of: Message.self) } == nil)
        withExtendedLifetime((held, topic)) {}
    }

    @Test("the name of an unused group is free for another type")
    func otherType() throws {
        let pair = try smallPair()
        _ = try pair.home.group("a", of: Message.self)
        let numbers = try pair.home.group("a", of: Int.self)
        #expect(clusterFailure { try pair.home.group("a", of: Message.self) } == .nameTaken)
        withExtendedLifetime(numbers) {}
    }
}
