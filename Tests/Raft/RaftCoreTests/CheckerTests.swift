import ConclavePlantedBugs
import ConclaveTestSupport
import RaftScenario
import Testing

@testable import RaftCore

/// Changes servers by hand, to see that the checker of `World` reports it. `SimulationTests` does the same with planted
/// bugs.
@Suite(.admitted(.computing)) struct CheckerTests {
    /// Three servers with committed entries. `n1` leads.
    private func world(faultInjection: FaultInjection = FaultInjection()) throws -> World {
        var world = World(servers: 3, faultInjection: faultInjection)
        try world.elect(n1)
        for value in 1...3 { try world.propose(n1, [UInt8(value)]) }
        try world.settle()
        try world.pass(ticks: 6)
        return world
    }

    /// The checker's complaint after a server was changed by hand.
    private func complaint(about id: NodeID, _ change: (inout Server) -> Void) throws -> String {
        var world = try world()
        change(&world[id])
        do { try world.act(id) { _ in } } catch { return error.description }
        return "nothing"
    }

    @Test("the checker reports a term, vote, commit index or snapshot that goes back")
    func neverBack() throws {
        #expect(try complaint(about: n2) { _ in } == "nothing")
        #expect(try complaint(about: n2) { $0.core?.hardState.term = .zero }.contains("term went back"))
        #expect(try complaint(about: n2) { $0.core?.hardState.vote = n3 }.contains("changed its vote"))
        #expect(try complaint(about: n2) { $0.core?.hardState.vote = nil }.contains("changed its vote"))
        #expect(try complaint(about: n2) { $0.core?.commitIndex = LogIndex(1) }.contains("commit went back"))
        var world = try world()
        try world.takeSnapshot(n2)
        world[n2].core?.snapshot = nil
        #expect { try world.act(n2) { _ in } } throws: { "\($0)".contains("snapshot went back") }
    }

    @Test("the checker reports indexes that contradict each other or the disk")
    func marks() throws {
        #expect(try complaint(about: n2) { $0.core?.commitIndex = LogIndex(99) }.contains("beyond"))
        #expect(try complaint(about: n2) { $0.core?.persistedIndex = LogIndex(99) }.contains("beyond"))
        #expect(try complaint(about: n2) { $0.machine.index = LogIndex(99) }.contains("applied i99"))
        #expect(
            try complaint(about: n2) {
                $0.core?.snapshot = SnapshotMetadata(last: position(99, 1), configuration: Configuration(voters: [n1]))
            }.contains("snapshot i99")
        )
        #expect(try complaint(about: n2) { $0.disk.entries.removeLast() }.contains("not on the disk"))
        #expect(try complaint(about: n2) { $0.core?.log.compact(upTo: LogIndex(2)) }.contains("log from"))
    }

    @Test("the checker reports a commit that no quorum has on disk")
    func quorum() throws {
        var world = try world()
        try world.propose(n1, [9])
        #expect {
            try world.act(n1) { $0.commitIndex = $0.lastIndex }
        } throws: { "\($0)".contains("no quorum") }
    }

    @Test("the checker reports two entries with the same index and term")
    func logMatching() throws {
        var faultInjection = FaultInjection()
        faultInjection.changeMessage = { message, core in
            guard core.id == n3, case .appendEntries(var append) = message.kind else { return message }
            append.entries = append.entries.map {
                LogEntry(term: $0.term, index: $0.index, kind: .command, payload: [77])
            }
            var heard = message
            heard.kind = .appendEntries(append)
            return heard
        }
        #expect { try world(faultInjection: faultInjection) } throws: { "\($0)".contains("log matching") }
    }

    @Test("the checker reports a second change of membership before the first is done")
    func changes() throws {
        var faultInjection = FaultInjection()
        // The checked server takes the first change for committed, and accepts a second one.
        faultInjection.beforeInput = { input, core in if case .change = input { core.commitIndex = core.lastIndex } }
        faultInjection.afterInput = { input, before, core in
            if case .change = input { core.commitIndex = before.commitIndex }
        }
        var world = try world(faultInjection: faultInjection)
        try world.change(n1, [.remove(n3)])
        #expect {
            try world.change(n1, [.remove(n2)])
        } throws: { "\($0)".contains("two changes in flight") }
    }

    @Test("the checker reports two leaders of a term")
    func electionSafety() throws {
        var faultInjection = FaultInjection()
        faultInjection.firstConfiguration = { id, _ in Configuration(voters: [id]) }
        var world = World(servers: 3, faultInjection: faultInjection)
        #expect { try world.pass(ticks: 1) } throws: { "\($0)".contains("election safety") }
    }

    @Test("the checker reports a leader without all committed entries")
    func leaderCompleteness() throws {
        var faultInjection = FaultInjection()
        faultInjection.changeMessage = PlantedBug.votesForAnyLog.faultInjection.changeMessage
        var world = try world(faultInjection: faultInjection)
        world.isolate(n3)
        try world.propose(n1, [9])
        try world.settle()
        try world.crash(n1)
        world.healNetwork()
        // Since its restart it has heard no leader, so it may vote at once.
        try world.crash(n2)
        world.start(n2)
        #expect { try world.elect(n3) } throws: { "\($0)".contains("leader completeness") }
    }

    @Test("the checker reports a stale read")
    func staleRead() throws {
        var faultInjection = FaultInjection()
        faultInjection.changeMessage = PlantedBug.confirmsAnyRound.faultInjection.changeMessage
        var world = try world(faultInjection: faultInjection)
        // Acknowledgements of an earlier round are in flight while another server leads and commits.
        try world.tick(n1, 10)
        try world.deliverAll()
        let acknowledgements = world.network.filter { $0.to == n1 }
        #expect(!acknowledgements.isEmpty)
        world.network = []
        world.isolate(n1)
        try world.crash(n3)
        world.start(n3)
        try world.elect(n2)
        try world.propose(n2, [9])
        try world.settle()
        world.healNetwork()
        try world.read(n1)
        #expect {
            for message in acknowledgements { try world.deliver(message) }
        } throws: { "\($0)".contains("stale read") }
    }
}
