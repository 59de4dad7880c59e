import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct GroupTurnTests {
    @Test("members take turns in the order they joined, while others join and leave", .proves("name-7"))
    func turns() async throws {
        let world = SteppedWorld()
        let group = Group<Puppet.Message>()
        #expect(group.nextMember() == nil)
        let members = try (0..<600).map { _ in try world.system.spawn { Puppet() } }
        for member in members[..<599] { group.join(member) }
        #expect((0..<600).map { _ in group.nextMember() } == members[..<599] + [members[0]])
        for member in members[..<300] { group.leave(member) }
        group.join(members[599])
        #expect((0..<301).map { _ in group.nextMember() } == members[300...] + [members[300]])
        await world.shutdown()
    }
}
