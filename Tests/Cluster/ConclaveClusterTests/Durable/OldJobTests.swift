import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// The types with which table version 1 stores a job.
private enum Old {
    struct Order: Codable {
        var job = Errand(name: "a")
        var starterKind = "k"
        var starterKey = "s"
        var trace: String?
    }

    struct Claim: Codable { var server = 2, process = 77, epoch = 9 }

    struct Status: Codable {
        var attempts = 0, failures = 0, notBefore = 0
        var claim: Claim?
        var lost: [Claim] = []
        var isSuspect = false, isCancelled = false
        var lastError: String?
    }

    struct State: Codable {
        var order = Order()
        var status: Status
    }

    enum End: Codable { case done([UInt8]), failed(String), cancelled, crashed }

    enum Message: Codable { case start(Order), cancel, deliver(Order, End) }
}

@Suite(.admitted(.computing)) struct OldJobTests {
    private var log: JobMachine

    init() throws {
        log = try JobMachine(hasJobRecords: false)
        try log.apply(.host(ClusterName(JobMachine.kind), memberEpoch: 1, KindFields(version: 0, digests: [1])))
    }

    private mutating func store(_ key: String, _ status: Old.Status?, _ messages: Old.Message...) throws {
        let id = try JobMachine.id(key)
        let state = try status.map {
            CommitStep.save(StoredState(version: 0, bytes: try encodeDurable(Old.State(status: $0))))
        }
        try log.commit(
            key,
            of: JobMachine.kind,
            [state].compactMap { $0 } + messages.map { .send(id, try encodeDurable($0)) }
        )
    }

    private func record(_ key: String) throws -> JobRecord { try #require(log.jobs[JobMachine.id(key)]) }

    @Test("a key shows the jobs that table version 1 stores for it")
    mutating func situation() throws {
        try store("unstarted", nil, .start(Old.Order()))
        try store("delayed", Old.Status(attempts: 3, failures: 2, notBefore: 9_000_000, lastError: "down"))
        let table = log.machine.durable
        func read(_ actor: ActorKey) throws -> KeySituation {
            var found = KeySituation(actor, jobsAfter: 0, jobLimit: 9, in: table, log.machine.replicaView)
            try found.addOldJobs(in: table.shardsOfOldJobs, isFirstPage: true, jobLimit: 9)
            return found
        }
        let starter = try #require(try read(JobMachine.id("delayed")).anyJob).job.starter
        #expect(try read(starter).jobs.map(\.attempts).sorted() == [0, 3] && read(starter).jobCount == 2)
        #expect(try read(ActorKey(kind: "k", key: "other")).jobs.isEmpty)
    }

    @Test("each form of an old job becomes a record with the same key", .proves("job-1"))
    mutating func conversion() throws {
        try store("unstarted", nil, .start(Old.Order(trace: "t")))
        try store("waiting", Old.Status())
        try store("delayed", Old.Status(attempts: 3, failures: 2, notBefore: 9_000_000, lastError: "down"))
        try store("running", Old.Status(attempts: 1, claim: Old.Claim()))
        try store("cancelled", nil, .start(Old.Order()), .cancel)
        try store("cancelling", Old.Status(attempts: 1, claim: Old.Claim(), isCancelled: true))
        try store("failed", nil, .deliver(Old.Order(), .failed("no")), .cancel)
        try store("done", nil, .deliver(Old.Order(), .done([7])))
        try store("ended", nil, .cancel)
        try store("set aside", nil, .deliver(Old.Order(), .crashed))
        let item = try #require(log.machine.durable.inbox(of: JobMachine.id("set aside"))?.mail.first)
        try log.commit("set aside", of: JobMachine.kind, [.setAside(item.id, reason: [1])])
        #expect(log.snapshot.first == 3)
        try log.apply(.upkeep())
        #expect(log.snapshot.first == 4 && log.jobs.kinds.values.map(\.count) == [8])
        #expect(log.machine.durable.shards.keys.allSatisfy { !$0.kind.isKindOfJob })

        let unstarted = try record("unstarted").job
        #expect(try unstarted.stored.bytes == encodeDurable(Errand(name: "a")) && unstarted.stored.trace == [116])
        let delayed = try record("delayed")
        #expect(delayed.state == .delayed(until: 9_000_000) && delayed.lastError == Array("down".utf8))
        #expect(delayed.attempts == 3 && delayed.failures == 2)
        // Their server runs another process now.
        #expect(try record("running").state == .waiting && record("running").losses.count == 1)
        let ends = try ["waiting", "cancelled", "cancelling", "failed", "set aside"].map { try record($0).end }
        #expect(try ends == [nil, .cancelled, .cancelled, .failed, .crashed] && record("set aside").state == .paused)
        #expect(log.machine.durable.inbox(of: unstarted.starter)?.mail.map(\.message) == [[7]])
    }

    @Test("after the upgrade, old owners commit nothing, and old sends still count")
    mutating func lateCommands() throws {
        try store("a", Old.Status())
        var old = log
        try old.commit("a", of: JobMachine.kind, [.delete])
        try log.apply(.upkeep())
        #expect(try log.apply(#require(old.commands.last)) == .committed([CommitResult.stale.rawValue]))
        let id = try JobMachine.id("b")
        try log.commit("s", [.send(id, encodeDurable(Old.Message.start(Old.Order())))])
        #expect(try record("b").end == nil && record("a").state == .waiting)
        try log.commit("s", [.send(id, encodeDurable(Old.Message.cancel))])
        #expect(try record("b").end == .cancelled)
    }

    @Test("many jobs are converted in several commands, also across a snapshot")
    mutating func inParts() throws {
        for key in 0..<2500 { try store("\(key)", Old.Status()) }
        try log.apply(.upkeep())
        try log.restore(log.snapshot)
        #expect(log.machine.replicaView.content.reviewsJobsAt == 0)
        let unconverted = try #require((0..<2500).first { try log.jobs[JobMachine.id("\($0)")] == nil })
        try log.commit("s", [.cancelJob(JobMachine.id("\(unconverted)"))])
        try log.apply(.upkeep())
        #expect(log.jobs.kinds.values.map(\.count) == [2500] && log.machine.replicaView.content.reviewsJobsAt == nil)
        #expect(try record("\(unconverted)").end == .cancelled && log.machine.durable.sizeBytes == 0)
    }
}
