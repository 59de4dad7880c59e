import ConclaveCoding
import ConclaveSimulation
import Testing

@testable import ConclaveCluster

/// A build of `Errand` that cannot read the stored ones.
private struct OtherErrand: DurableJob {
    static let kind = Errand.kind
    let number: Int

    func message(for outcome: JobOutcome<String>) -> Errands.Message { .ended("\(number)", outcome) }
}

/// Jobs that outlive the build that has started them.
@Suite struct StoredJobTests {
    @Test("jobs wait for a build that can run them, and so do their cancellations", arguments: [false, true])
    func laterBuild(isUnreadable: Bool) throws {
        let simulation = Simulation(seed: 1)
        let isFixed = SharedValue(false)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            if isFixed.value {
                try cluster.run(Errand.self) { job, _ in job.name }
            } else if isUnreadable {
                try cluster.run(OtherErrand.self) { _, _ in "wrong" }
            }
            return try cluster.host(Errands.self)
        }
        try simulation.advance(by: .seconds(3))
        let errands = try #require(servers.program(on: NodeID(1)))
        try simulation.run {
            _ = try await errands.ask("s") { .start([Errand(name: "a"), Errand(name: "b")], $0) }
            _ = try await errands.ask("s") { .cancel("b", $0) }
        }
        try simulation.advance(by: .seconds(10))
        isFixed.value = true
        servers.kill(NodeID(1))
        try servers.restart(NodeID(1))
        try simulation.advance(by: .seconds(20))
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        let state = try simulation.run { try await cluster.wait(for: Errands.self, key: "s") { _ in true } }
        #expect(state.outcomes == ["a": [.done("a")], "b": [.cancelled]])
    }

    @Test("a job, its messages, its id and its outcomes keep their stored form")
    func storedForm() throws {
        typealias Message = JobActor<Errand>.Message
        let order = JobOrder(job: Errand(name: "a"), starterKind: "k", starterKey: "s", trace: "t")
        let stored = #"{"job":{"name":"a","padding":[]},"starterKind":"k","starterKey":"s","trace":"t"}"#
        func json(_ value: some Encodable) throws -> String {
            try WireFormat.json(encodeDurable(value)) { "\"\($0)\"" }
        }
        let ends: [JobStatus.End] = [.done([1]), .failed("x"), .cancelled, .crashed]
        let outcomes: [JobOutcome<Int>] = [.done(1), .failed(JobFailure("x")), .cancelled, .crashed]
        let id = JobID(key: "1-2", kind: "errand")
        let claim = JobClaim(server: 1, process: 2, epoch: 3)
        let messages = [Message.start(order), .cancel, .deliver(order, .crashed)]
        let forms = try [json(messages), json(ends), json(outcomes), json(id), json(JobActor<Errand>()), json(claim)]
        let expected = [
            #"[{"start":{"_0":ORDER}},{"cancel":{}},{"deliver":{"_0":ORDER,"_1":{"crashed":{}}}}]"#,
            #"[{"done":{"_0":[1]}},{"failed":{"_0":"x"}},{"cancelled":{}},{"crashed":{}}]"#,
            #"[{"done":{"_0":1}},{"failed":{"_0":{"description":"x"}}},{"cancelled":{}},{"crashed":{}}]"#,
            #"{"key":"1-2","kind":"errand"}"#,
            #"{"status":{"attempts":0,"failures":0,"notBefore":0,"lost":[],"isSuspect":false,"isCancelled":false}}"#,
            #"{"server":1,"process":2,"epoch":3}"#,
        ]
        #expect(forms.map { $0.replacing(stored, with: "ORDER") } == expected)
        // Digests of the names of the state's fields, also of those that are nil.
        #expect(declaredFields(of: JobActor<Errand>.self).reduce(0, ^) == 16793644927621803344)
    }
}
