import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft
@testable import ConclaveSimulation

@Suite("A change of the voters needs a live majority", .admitted(.computing)) struct LiveMajorityTests {
    private let cluster: CountingCluster
    private let leader: NodeID
    private let healthy: NodeID
    private let down: NodeID

    init() throws {
        cluster = try CountingCluster.scripted()
        leader = try cluster.elect()
        let followers = cluster.nodes.filter { [leader] in $0 != leader }
        healthy = followers[0]
        down = followers[1]
        try cluster.pass(.milliseconds(200))
    }

    private func error(of steps: [ConfigurationStep], on id: NodeID) throws -> AdminError? {
        let result = try cluster.awaitResult { cluster.server(id).administrate(.change(steps), AdminCompletion($0)) }
        if case .failure(let error) = result { return error }
        return nil
    }

    @Test("with one of three servers down, only that one can be removed", arguments: [0, 1_000], [false, true])
    func oneDown(milliseconds: Int, isForwarded: Bool) throws {
        // Without a pause, the leader has heard from the server just now.
        cluster.isolate(down)
        try cluster.pass(.milliseconds(milliseconds))
        let changes: [[ConfigurationStep]] = [
            [.remove(healthy)], [.demote(healthy)], [.remove(leader)], [.remove(leader), .demote(healthy)],
        ]
        let asked = isForwarded ? healthy : leader
        for steps in changes { #expect(try error(of: steps, on: asked) == .refused(.noLiveMajority)) }
        #expect(try cluster.write(on: asked) == .success(1))
        #expect(try error(of: [.remove(down)], on: asked) == nil)
        #expect(try cluster.write(on: asked) == .success(2))
    }

    @Test("a server that answers but stores no entries does not count")
    func behind() throws {
        cluster.withholdEntries(from: [down])
        _ = try cluster.write(on: leader).get()
        #expect(try error(of: [.remove(healthy)], on: leader) == .refused(.noLiveMajority))
        cluster.withholdEntries(from: [])
        #expect(try error(of: [.remove(healthy)], on: leader) == nil)
    }

    @Test("a client of the library gets the reason")
    func reason() {
        var request = ChangeRequest(.remove(healthy), nodeCount: 1)
        #expect(request.answered(.refused(.noLiveMajority)) == .end(.noLiveMajority))
        #expect(ChangeRefused.noLiveMajority.reason == .unreachable)
        #expect("\(ChangeRefused.noLiveMajority)".contains("would stop the cluster"))
    }
}
