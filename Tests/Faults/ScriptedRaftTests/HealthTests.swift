import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft
@testable import ConclaveSimulation

extension CountingCluster {
    func write(on id: NodeID) throws -> Result<Int, RaftError> {
        try awaitResult { server(id).propose([1], CommandCompletion<CountingReplica>($0)) }
    }

    /// Lets these servers answer heartbeats, but receive no entries.
    func withholdEntries(from ids: [NodeID]) {
        setFilter { message, _, to in
            guard ids.contains(to), case .raft(let raft) = message, case .appendEntries(let append) = raft.kind else {
                return true
            }
            return append.entries.isEmpty
        }
    }
}

@Suite("Health", .admitted(.computing)) struct HealthTests {
    private let cluster: CountingCluster
    private let leader: NodeID
    private let followers: [NodeID]

    init() throws {
        cluster = try CountingCluster.scripted()
        leader = try cluster.elect()
        followers = cluster.nodes.filter { [leader] in $0 != leader }
    }

    private func problems(_ id: NodeID) throws -> [RaftHealth.Problem] {
        try cluster.awaitResult(cluster.server(id).checkHealth).problems
    }

    @Test("all servers of a working cluster are healthy, and a check writes nothing")
    func healthy() throws {
        _ = try cluster.write(on: leader).get()
        let last = cluster.status(leader).lastIndex
        for id in cluster.nodes { #expect(try problems(id).isEmpty) }
        try cluster.pass(.milliseconds(200))
        #expect(cluster.status(leader).lastIndex == last)
    }

    @Test("a server at its memory limit is not healthy, but ready while it has a majority")
    func readiness() throws {
        let limit = MemoryLimit(totalBytes: MemoryLimit.minimumBytes)
        let full = try CountingCluster.scripted { $0.memoryLimit = limit }
        let id = try full.elect()
        let server = full.server(id)
        _ = try full.write(on: id).get()
        server.status.setApplied(server.status.appliedIndex, sizeBytes: limit.stateBytes)
        #expect(server.knownProblems == [.memoryFull])
        let isReady = try full.awaitResult(server.checkReadiness)
        #expect(isReady)
        full.isolate(id)
        let staysReady = try full.awaitResult(server.checkReadiness)
        #expect(!staysReady)
    }

    @Test("a follower is healthy only when it has caught up")
    func behind() throws {
        cluster.withholdEntries(from: [followers[0]])
        for _ in 0..<3 { _ = try cluster.write(on: leader).get() }
        #expect(try problems(followers[0]) == [.catchingUp(reached: LogIndex(1), wanted: LogIndex(4))])
        #expect(try problems(leader).isEmpty)
        cluster.withholdEntries(from: [])
        #expect(try problems(followers[0]).isEmpty)
    }

    @Test("a follower that hears the leader but cannot reach it is not healthy")
    func oneWay() throws {
        cluster.cut(from: followers[0], to: leader)
        try cluster.pass(.seconds(1))
        #expect(cluster.server(followers[0]).knownProblems.isEmpty)
        #expect(try problems(followers[0]) == [.leaderUnreachable])
    }

    @Test("a leader that answers reads but cannot commit is not healthy")
    func noCommits() throws {
        cluster.withholdEntries(from: followers)
        cluster.server(leader).propose([1], CommandCompletion<CountingReplica> { _ in })
        #expect(try problems(leader) == [.noMajority])
    }

    @Test("servers whose files were deleted are not healthy, and acknowledge no write")
    func deleted() throws {
        cluster.simulation.allowFailures { path, error in path == "/node" && "\(error)".contains("was deleted") }
        for id in cluster.nodes {
            let disk = cluster.disk(id)
            for name in try disk.list() { try disk.remove(name) }
            #expect("\(try problems(id))".contains("was deleted"))
        }
        #expect(try cluster.write(on: leader) == .failure(.serverStopped))
        #expect(try problems(leader) == [.stopped])
    }

    @Test("the number of checks is limited, and they share one question to the log writer")
    func limits() {
        var core = RaftCore(id: NodeID(1), voters: [NodeID(1), NodeID(2)], seed: 1)
        var checks = HealthChecks<Int>()
        var begun = 0
        var questions = 0
        for client in 0...HealthChecks<Int>.bound {
            if checks.begin(for: client, &core, at: 0) { begun += 1 }
            if checks.asksForFiles() { questions += 1 }
        }
        #expect(begun == HealthChecks<Int>.bound && questions == 1)
    }
}
