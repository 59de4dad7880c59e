import ConclaveRaft
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Data format 6 orders calls after sends, and lets retries share a turn. Its logs must replay alike in later builds.
@Suite(.admitted(.realTime)) struct StoredOrderTests {
    /// Opens a file of `Tests/Releases`. Its first line is a snapshot, and the others are the commands that lead to it.
    private func open(_ name: String, fromSnapshot: Bool, record: (inout JobMachine) throws -> Void) throws
        -> (log: JobMachine, answers: [ClusterAnswer])
    {
        let file = repositoryRoot.appending(path: "Tests/Releases/\(name).txt")
        var log = try JobMachine()
        if !FileManager.default.fileExists(atPath: file.path) {
            try log.apply(.upkeep(version: .v3))
            try record(&log)
            let lines = ([log.snapshot] + log.commands).map { Data($0).base64EncodedString() + "\n" }
            try lines.joined().write(to: file, atomically: true, encoding: .utf8)
            Issue.record("the file was missing, and has been recorded")
        }
        let text = try String(contentsOf: file, encoding: .utf8)
        let lines = try text.split(separator: "\n").map { [UInt8](try #require(Data(base64Encoded: String($0)))) }
        log.machine = ClusterMachine()
        var answers: [ClusterAnswer] = []
        if fromSnapshot { try log.restore(lines[0]) } else { answers = try lines[1...].map { try log.apply($0) } }
        #expect(log.snapshot == lines[0])
        return (log, answers)
    }

    @Test("a stored commit is refused if it has overtaken a send", .proves("durable-27"), arguments: [true, false])
    func sends(fromSnapshot: Bool) throws {
        let receiver = try ActorKey(kind: "k", key: "r")
        let (log, answers) = try open("format-6-sends", fromSnapshot: fromSnapshot) { log in
            try log.commit("s", [.send(receiver, [1])])
            let first = try #require(log.machine.durable.awaitedSends(of: receiver)).upperBound
            try log.commit("s", [.send(receiver, [2])])
            let second = try #require(log.machine.durable.awaitedSends(of: receiver)).upperBound
            try log.commit("r", [.consume(first), .consume(second), .save(state(1))], afterSends: second)
            try log.commit("s", [.send(receiver, [3])])
            try log.commit("r", [.save(state(2))], afterSends: second)
        }
        #expect(log.machine.durable.state(of: receiver) == state(1))
        #expect(log.machine.durable.inbox(of: receiver)?.mail.map(\.message) == [[3]])
        let results = [CommitResult.applied, .applied, .overtakesSend].map { ClusterAnswer.committed([$0.rawValue]) }
        #expect(fromSnapshot || Array(answers.suffix(3)) == results)
    }

    @Test("stored retries that avoid different servers keep their claims", .proves("job-6"), arguments: [true, false])
    func retries(fromSnapshot: Bool) throws {
        let (log, _) = try open("format-6-retries", fromSnapshot: fromSnapshot) { log in
            for key in 0..<18 { try log.commit("s", [.startJob(StoredJob(JobMachine.id("\(key)"), bytes: [1]))]) }
            try log.report(from: NodeID(3), slots: 0)
            for server in [NodeID(1), NodeID(2)] {
                try log.report(from: server, slots: 3)
                let reports = running(log).map { record in
                    let result = JobReport.Result.failed([1], .retry(after: 1000))
                    return JobReport(
                        key: record.job.id.key,
                        token: record.claim?.token ?? 0,
                        result: result,
                        ending: .failed
                    )
                }
                try log.report(from: server, slots: 0, reports)
            }
            log.now += 1000
            try log.report(from: NodeID(3), slots: 6)
        }
        #expect(running(log).count == 6 && running(log).count { $0.failures > 0 } == 3)
    }

    private func state(_ byte: UInt8) -> StoredState { StoredState(version: 0, bytes: [byte]) }

    private func running(_ log: JobMachine) -> [JobRecord] {
        log.jobs.records.values.flatMap(\.values).filter { $0.claim != nil }.sorted { $0.job < $1.job }
    }
}
