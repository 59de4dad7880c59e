// Which servers found a cluster.

import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Testing

@testable import ConclaveRaft

@Suite("Founding", .admitted(.realTime), .timeLimit(.minutes(1)))
struct FoundingTests {
    /// Waits until each server has noticed twice more that it cannot found the cluster, or until one leads.
    private func waitInVain(_ ids: [NodeID], _ cluster: TestCluster<CountingMachine>) async {
        let before = cluster.board.facts.foundersAwaited
        await cluster.board.wait { facts in
            ids.contains { facts.roles[$0] == .leader }
                || ids.allSatisfy { facts.foundersAwaited[$0, default: 0] >= before[$0, default: 0] + 2 }
        }
    }

    @Test("P28: two of three servers without data do not found an empty cluster")
    func twoWiped() async throws {
        let cluster = try TestCluster(3, electsOften: true)
        _ = await cluster.leader()
        // An election can leave the outcome unknown, so the command may be applied more than once.
        while case .failure = await cluster.propose([9], on: cluster.ids[0]) { try Task.checkCancellation() }
        for id in cluster.ids { #expect(try await cluster.insist { await cluster.read(9, on: id) }.get() >= 1) }
        for id in cluster.ids { await cluster.stop(id) }
        let wiped = Array(cluster.ids[..<2])
        for id in wiped {
            cluster.wipe(id)
            try cluster.start(id)
        }
        await waitInVain(wiped, cluster)
        try cluster.start(cluster.ids[2])
        await waitInVain(wiped, cluster)
        #expect(cluster.board.facts.roles.values.allSatisfy { $0 != .leader })
        #expect(wiped.allSatisfy { cluster.server($0).status.current.awaitsFounding })
        await cluster.shutdown()
    }

    @Test("P28: a server that waits to be added confirms nothing to wiped founders")
    func replacedFounder() async throws {
        let cluster = try TestCluster(3, electsOften: true)
        _ = await cluster.leader()
        for id in cluster.ids { await cluster.stop(id) }
        // The third one was replaced before, by a fourth that has the data and does not run.
        for id in cluster.ids { cluster.wipe(id) }
        try cluster.start(cluster.ids[2], joins: true)
        let wiped = Array(cluster.ids[..<2])
        for id in wiped { try cluster.start(id) }
        await waitInVain(wiped, cluster)
        #expect(cluster.board.facts.roles.values.allSatisfy { $0 != .leader })
        #expect(wiped.allSatisfy { cluster.server($0).status.current.awaitsFounding })
        await cluster.shutdown()
    }

    @Test("P28: over TCP, a server that waits to be added confirms nothing to founders")
    func joinerOverTCP() async throws {
        let cluster = try TestCluster<CountingMachine>(
            founders: 3,
            starting: 2,
            links: .tcp,
            program: { .init(CountingMachine()) },
            configure: { $0.options.tick = .milliseconds(20) }
        )
        try cluster.start(cluster.ids[2], joins: true)
        let wiped = Array(cluster.ids[..<2])
        await waitInVain(wiped, cluster)
        #expect(wiped.allSatisfy { cluster.status($0).awaitsFounding })
        await cluster.shutdown()
    }

    @Test("P28: an only founder without data waits, whatever strangers say of their logs")
    func onlyFounder() async throws {
        let cluster = try TestCluster(1, isNew: false, electsOften: true)
        await waitInVain(cluster.ids, cluster)
        cluster.network.deliver(.hasNoLog(isQuestion: true), from: NodeID(2), to: cluster.ids[0])
        await waitInVain(cluster.ids, cluster)
        #expect(cluster.server(cluster.ids[0]).status.current.awaitsFounding)
        await cluster.shutdown()
    }

    @Test("P28: a cluster is founded when its last founder starts or it is declared new")
    func lateFounder() async throws {
        let cluster = try TestCluster(3, starting: 2, electsOften: true)
        await waitInVain(Array(cluster.ids[..<2]), cluster)
        #expect(cluster.board.facts.roles.values.allSatisfy { $0 != .leader })
        try cluster.start(cluster.ids[2])
        _ = await cluster.leader()
        await cluster.shutdown()

        let declared = try TestCluster(3, starting: 2, isNew: true, electsOften: true)
        _ = await declared.leader(among: Array(declared.ids[..<2]))
        await declared.shutdown()
    }

    @Test("P28: servers that have all lost their data found a new cluster")
    func allWiped() async throws {
        let cluster = try TestCluster(3, electsOften: true)
        _ = await cluster.leader()
        for id in cluster.ids { await cluster.stop(id) }
        for id in cluster.ids {
            cluster.wipe(id)
            try cluster.start(id)
        }
        _ = await cluster.leader()
        await cluster.shutdown()
    }
}
