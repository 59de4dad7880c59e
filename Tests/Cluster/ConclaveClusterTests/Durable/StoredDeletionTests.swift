import ConclaveRaft
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Data format 8 discards the outcomes of deleted actors, overfills stuck inboxes, and flags items.
@Suite(.admitted(.realTime)) struct StoredDeletionTests {
    private func finish(_ jobs: [String], in log: inout JobMachine) throws {
        let reports = try jobs.map { JobReport(key: try ClusterName($0), token: 0, result: .outcome(Array($0.utf8))) }
        try log.report(from: NodeID(1), slots: nil, reports)
    }

    private func start(_ job: String) throws -> CommitStep { .startJob(StoredJob(try JobMachine.id(job), bytes: [1])) }

    private func inbox(_ key: String, in log: JobMachine) throws -> Inbox {
        log.machine.durable.inbox(of: try ActorKey(kind: "k", key: key)) ?? Inbox()
    }

    private func mail(_ key: String, in log: JobMachine) throws -> [String] {
        try inbox(key, in: log).mail.map { String(decoding: $0.message, as: UTF8.self) }
    }

    /// The starter "before" is deleted before the upgrade. Each starter has one job that ends before its deletion.
    private func record() throws -> [String] {
        var log = try JobMachine()
        try log.apply(.upkeep(version: .v3))
        for starter in ["before", "deleted", "kept"] {
            if starter == "deleted" { try log.apply(.upkeep(version: .v5)) }
            try log.commit(starter, [start(starter + "-1")])
            try finish([starter + "-1"], in: &log)
            try log.commit(starter, (starter == "kept" ? [] : [.cancelOwnJobs]) + [start(starter + "-2"), .delete])
        }
        let send = CommitStep.send(try ActorKey(kind: "k", key: "stuck"), [1])
        try log.commit("s", [send])
        let id = try #require(try inbox("stuck", in: log).mail.first).id
        try log.commit("stuck", [.postpone(id, failures: 0, pause: 60_000_000), .flag(id, reason: [33])])
        return ([log.snapshot] + log.commands).map { Data($0).base64EncodedString() }
    }

    @Test("deletions keep the meaning of their data format", .proves("job-9"), arguments: [true, false])
    func stored(fromSnapshot: Bool) throws {
        let text = try storedLines(of: "format-8-deletions.txt", record: record)
        let lines = try text.map { [UInt8](try #require(Data(base64Encoded: $0))) }
        var log = try JobMachine()
        log.machine = ClusterMachine()
        if fromSnapshot { try log.restore(lines[0]) } else { for line in lines[1...] { try log.apply(line) } }
        #expect(log.snapshot == lines[0] && lines[0][0] == 7)
        let stuck = try inbox("stuck", in: log)
        #expect(stuck.unresolved.map(\.reason) == [[33]] && stuck.setAside.isEmpty && stuck.stuckAt > 0)
        // The sequence numbers of this log must pass the stored ones.
        for _ in lines { try log.apply(.upkeep()) }
        try log.commit("kept", [.cancelOwnJobs, .delete])
        try finish(["before-2", "deleted-2", "kept-2"], in: &log)
        #expect(try mail("before", in: log) == ["before-1", "before-2"])
        #expect(try mail("deleted", in: log) == [])
        #expect(try mail("kept", in: log) == ["kept-1", "kept-2"])
        #expect(log.jobs.records.isEmpty && log.machine.durable.brokenInvariant == nil)
    }
}
