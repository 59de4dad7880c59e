import ConclaveCoding
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

/// A build of `Errand` that needs another field.
private struct OtherErrand: DurableJob {
    static let kind = Errand.kind
    let number: Int

    func message(for outcome: JobOutcome<String>) -> Errands.Message { .ended("\(number)", outcome) }
}

/// A build of `Errand` that would ignore a field.
private struct OlderErrand: DurableJob {
    static let kind = Errand.kind
    let name: String

    func message(for outcome: JobOutcome<String>) -> Errands.Message { .ended(name, outcome) }
}

/// Records each call of `message(for:)`.
private struct Certain: DurableJob {
    static let kind = "certain"
    static let preparesCancellation = false
    static let outcomes = SharedValue<[JobOutcome<Int>]>([])

    func message(for outcome: JobOutcome<Int>) -> Careful.Message {
        Self.outcomes.value.append(outcome)
        return .ended
    }
}

private struct Careful: DurableBehavior {
    static let kind = "careful"
    enum Message: Codable { case start(Reply<String>), ended }
    var hasEnded = false

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        if case .start(let reply) = message { reply(try turn.start(Certain()).key) } else { hasEnded = true }
    }
}

private struct Tally<Value: Codable & Sendable>: DurableBehavior {
    static var kind: String { "tally" }
    static var count: JobKind<Int, Value, Message> { JobKind("count", input: Int.self, outcome: Message.ended) }

    enum Message: Codable {
        case count(Reply<Done>)
        case ended(JobOutcome<Value>)
    }

    var outcomeCount = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .count(let reply):
            try turn.start(Self.count, with: 7)
            reply()
        case .ended: outcomeCount += 1
        }
    }
}

/// Jobs that outlive the build that has started them.
@Suite(.admitted(.computing)) struct StoredJobTests {
    enum Build: CaseIterable { case withoutWork, needingField, ignoringField }

    @Test(
        "jobs wait for a build that can run them, but their cancellations do not",
        .proves("job-8"),
        arguments: Build.allCases
    )
    func laterBuild(build: Build) throws {
        let simulation = Simulation(seed: 1)
        let isFixed = SharedValue(false)
        let warnings = SharedValue<[String]>([])
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            cluster.system.onLog(from: .warning) { warnings.value.append($0.text) }
            if isFixed.value {
                try cluster.run(Errand.self) { _, attempt in "attempt \(attempt.number)" }
            } else if build == .needingField {
                try cluster.run(OtherErrand.self) { _, _ in "wrong" }
            } else if build == .ignoringField {
                try cluster.run(OlderErrand.self) { _, _ in "wrong" }
            }
            return try cluster.host(Errands.self)
        }
        func outcomes() throws -> [String: [JobOutcome<String>]] {
            let cluster = try #require(servers.cluster(on: NodeID(1)))
            return try simulation.run { try await cluster.wait(for: Errands.self, key: "s") { _ in true } }.outcomes
        }
        try simulation.advance(by: .seconds(3))
        let errands = try #require(servers.program(on: NodeID(1)))
        try simulation.run {
            _ = try await errands.ask("s") { .start([Errand(name: "a"), Errand(name: "b")], $0) }
            await simulation.sleep(for: .seconds(1))
            _ = try await errands.ask("s") { .cancel("b", $0) }
        }
        try simulation.advance(by: .seconds(45))
        #expect(try outcomes() == ["b": [.cancelled]])
        let cause = build == .withoutWork ? "no server runs this kind" : "no server's build can read them"
        #expect(warnings.value.count { $0.contains(#"errand" wait, 1 in all, because \#(cause)"#) } == 1)
        isFixed.value = true
        servers.kill(NodeID(1))
        try servers.restart(NodeID(1))
        try simulation.advance(by: .seconds(10))
        #expect(try outcomes() == ["a": [.done("attempt 1")], "b": [.cancelled]])
    }

    @Test("a job that one build cannot read runs on a server with another", .proves("job-8"))
    func mixedBuilds() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            if cluster.id == NodeID(3) {
                try cluster.run(Errand.self, limit: 1) { job, _ in job.name }
            } else {
                try cluster.run(OlderErrand.self) { _, _ in "wrong" }
            }
        }
        try simulation.advance(by: .seconds(3))
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        let names = (0..<10).map { "\($0)" }
        let state = try simulation.run {
            _ = try await cluster.host(Errands.self).ask("s") { .start(names.map { Errand(name: $0) }, $0) }
            return try await cluster.wait(for: Errands.self, key: "s") { $0.outcomes.count == 10 }
        }
        #expect(state.outcomes.allSatisfy { $0.value == [.done($0.key)] })
    }

    @Test("an unreadable outcome is kept, and the reason names the job's kind")
    func changedValue() throws {
        let simulation = Simulation(seed: 1)
        simulation.allowFailures { path, error in path == "tally/t" && "\(error)".contains("other types") }
        let servers = try SimulatedActorCluster(simulation, servers: 1, options: { $0.lease = .seconds(60) }) {
            cluster in
            try cluster.run(Tally<String>.count) { number, _ in "\(number)" }
            return try cluster.host(Tally<Int>.self)
        }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        let setAside = try simulation.run {
            _ = try await cluster.host(Tally<Int>.self).ask("t", timeout: .seconds(200)) { .count($0) }
            await simulation.sleep(for: .seconds(1000))
            return try await cluster.durableActors.setAsideMessages()
        }
        #expect(setAside.map(\.messageJSON) == [#"{"ended":{"_0":{"done":{"_0":"7"}}}}"#])
        #expect(setAside.first?.reason.hasPrefix(#"the outcome of a job of the kind "conclave.job/count""#) == true)
    }

    @Test("without preparesCancellation, a job makes a message only for its outcome")
    func unprepared() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { try $0.host(Careful.self) }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        try simulation.run {
            let key = try await cluster.host(Careful.self).ask("c") { .start($0) }
            try await cluster.durableActors.cancelJob(key, of: Certain.kind)
            await simulation.sleep(for: .seconds(1))
            #expect(Certain.outcomes.value.isEmpty)
            try cluster.run(Certain.self) { _, _ in 1 }
            _ = try await cluster.wait(for: Careful.self, key: "c") { $0.hasEnded }
        }
        #expect(Certain.outcomes.value == [.cancelled])
    }

    @Test("a job's id and its outcomes keep their stored form")
    func storedForm() throws {
        func json(_ value: some Encodable) throws -> String {
            try WireFormat.json(encodeDurable(value)) { "\"\($0)\"" }
        }
        let outcomes: [JobOutcome<Int>] = [.done(1), .failed(JobFailure("x")), .cancelled, .crashed]
        #expect(
            try json(outcomes)
                == #"[{"done":{"_0":1}},{"failed":{"_0":{"description":"x"}}},{"cancelled":{}},{"crashed":{}}]"#
        )
        #expect(try json(JobID(key: "1-2", kind: "errand")) == #"{"key":"1-2","kind":"errand"}"#)
    }
}
