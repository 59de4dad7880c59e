import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveLauncher
@testable import ConclaveStoreNode

@Suite("The launcher's advice about lost data", .admitted(.realTime)) final class LauncherAdviceTests {
    private let temporary = TemporaryDirectory()
    private var path: String { temporary.path }
    private let files = FileManager.default

    /// Gives each of the servers a log with the same members.
    private func makeCluster(voters: [UInt64], learners: [UInt64] = []) throws -> (ClusterDirectory, ClusterPlan) {
        let options = ClusterOptions(nodes: voters.count + learners.count, dataDirectory: path)
        let directory = try ClusterDirectory(path: path, nodes: options.nodes)
        try directory.recordFounding()
        let plan = ClusterPlan(options, clusterID: directory.clusterID)
        let members = Configuration(voters: voters.map { NodeID($0) }, learners: learners.map { NodeID($0) })
        let entry = LogEntry(term: Term(1), index: LogIndex(1), kind: .configuration, payload: members.encoded())
        for server in plan.servers {
            let disk = try PosixDisk(directory: server.directory, createIfMissing: true)
            let (log, _) = try WriteAheadLog.openServer(server.id, of: plan.clusterID, on: disk)
            defer { log.close() }
            try log.append(hardState: RaftHardState(term: Term(1)))
            try log.append(entries: [entry])
            try log.sync()
        }
        return (directory, plan)
    }

    private func refusal(of id: UInt64) -> LauncherEvent {
        .wrote(NodeID(id), line: #"{"event":"data-lost","id":\#(id),"message":"damaged"}"#)
    }

    @Test("a learner is added again as a learner")
    func learner() throws {
        let (_, plan) = try makeCluster(voters: [1, 2], learners: [3])
        let text = LauncherAdvice(plan, lost: [NodeID(3)], path: path).replacement(of: plan.servers[2], isDamaged: true)
        #expect(text.contains(" --learner") && !text.contains("--replace"))
    }

    @Test("a recovery is said to keep all writes only if an intact log must have them")
    func secondDamage() throws {
        let (_, plan) = try makeCluster(voters: [1, 2])
        func advice() -> String { LauncherAdvice(plan, lost: [NodeID(1)], path: path).lostMajority }
        #expect(advice().contains("keeps all acknowledged writes"))
        try files.removeItem(atPath: plan.servers[1].directory)
        #expect(advice().contains("loses all acknowledged writes after it"))
    }

    @Test("a server that was replaced no longer counts as lost")
    func replaced() throws {
        let (directory, plan) = try makeCluster(voters: [1, 2, 3])
        var watch = DataWatch(ClusterOptions(), directory) { _ in }
        for step in [ServerReplacement.Step.remove, .add] {
            _ = watch.record(.membershipChanged(step, NodeID(3), failure: nil), plan)
        }
        for id: UInt64 in [2, 3] {
            let line = #"{"event":"error","id":\#(id),"message":"settled"}"#
            _ = watch.record(.wrote(NodeID(id), line: line), plan)
        }
        let text = watch.record(refusal(of: 1), plan).map(\.sentence).joined()
        #expect(text.contains("remove 1") && !text.contains("too many servers"))
    }

    @Test("only a server that cannot start is told to move its files")
    func runningServer() throws {
        let (directory, first) = try makeCluster(voters: [1, 2, 3])
        var plan = first
        let server = plan.servers[1]
        var watch = DataWatch(ClusterOptions(), directory) { _ in }
        try files.removeItem(atPath: server.directory)
        _ = watch.prepare(server, &plan)
        let disk = try PosixDisk(directory: server.directory, createIfMissing: false)
        try WriteAheadLog.openServer(server.id, of: plan.clusterID, on: disk).0.close()
        var text = ""
        for id: UInt64 in [1, 3] {
            let line = #"{"event":"error","id":\#(id),"message":"settled"}"#
            text += watch.record(.wrote(NodeID(id), line: line), plan).map(\.sentence).joined()
        }
        #expect(text.contains("remove 2") && text.contains("add 2") && !text.contains(" mv "))
        text = watch.record(refusal(of: 2), plan).map(\.sentence).joined()
        #expect(text.contains(" mv "))
    }

    @Test("servers that have only spare files left found no empty cluster")
    func spareFiles() throws {
        let (directory, first) = try makeCluster(voters: [1, 2, 3])
        var plan = first
        for server in plan.servers {
            try files.removeItem(atPath: server.directory)
            try files.createDirectory(atPath: server.directory, withIntermediateDirectories: false)
            try Data().write(to: URL(fileURLWithPath: "\(server.directory)/fresh-0000000000000001.wal"))
            try #require(!ServerDirectory.dataFiles(in: server.directory).isEmpty)
        }
        var watch = DataWatch(ClusterOptions(), directory) { _ in }
        _ = watch.prepare(plan.servers[0], &plan)
        #expect(watch.exitCode == .dataError)
    }

    @Test("a first replacement keeps a log that looks empty")
    func emptyLookingLog() throws {
        let (_, plan) = try makeCluster(voters: [1, 2, 3])
        let server = plan.servers[2]
        try files.removeItem(atPath: server.directory)
        let disk = try PosixDisk(directory: server.directory, createIfMissing: true)
        try WriteAheadLog.openServer(server.id, of: plan.clusterID, on: disk).0.close()
        try ServerReplacement(server: server, plan: plan).setDataAside()
        #expect(!ServerDirectory.dataFiles(in: "\(server.directory).replaced").isEmpty)
    }

    @Test("a server that awaits its promotion is added again as a voter")
    func futureVoter() {
        let records = [MemberRecord(NodeID(2), isToBePromoted: true)]
        let members = Configuration(voters: [NodeID(1)], learners: [NodeID(2), NodeID(3)], records: records)
        #expect(members.learners.filter(members.staysLearner) == [NodeID(3)])
    }

    @Test("a replacement that is repeated keeps the data that the first one has set aside")
    func repeatedReplacement() throws {
        let (_, plan) = try makeCluster(voters: [1, 2, 3])
        let server = plan.servers[2]
        for _ in 0..<2 {
            try ServerReplacement(server: server, plan: plan).setDataAside()
            #expect(ServerDirectory.dataFiles(in: server.directory).isEmpty)
            let disk = try PosixDisk(directory: server.directory, createIfMissing: false)
            try WriteAheadLog.openServer(server.id, of: plan.clusterID, on: disk).0.close()
        }
        #expect(ServerDirectory("\(server.directory).replaced").remains.isIntact)
    }
}
