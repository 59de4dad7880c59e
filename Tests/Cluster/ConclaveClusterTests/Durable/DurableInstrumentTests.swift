import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Records each turn and attempt. A trace is a path, which each of them extends.
private final class Recorder: DurableInstrument, ActorInstrument {
    @TaskLocal static var trace: String?

    let carriedValues = [CarriedValue($trace)]
    /// Simulated systems carry no task-local values.
    let fallback = SharedValue<String?>(nil)
    private let recorded = Mutex<[String]>([])

    var lines: [String] { recorded.withLock { $0 } }
    var currentTrace: String? { Self.trace ?? fallback.value }

    func turn(_ work: DurableWork, _ body: () throws -> Void) throws {
        record(work, Result { try Self.$trace.withValue(work.trace.map { $0 + "/turn" }, operation: body) })
    }

    func attempt(_ work: DurableWork, _ body: () async throws -> Void) async throws {
        do { record(work, .success(try await body())) } catch { record(work, .failure(error)) }
    }

    private func record(_ work: DurableWork, _ result: Result<Void, any Error>) {
        let end = (try? result.get()) == nil ? "failed" : "done"
        recorded.withLock { $0.append("\(work.kind) \(work.trace ?? "-") \(end)") }
    }
}

/// Calls the work twice for turns, and never for attempts.
private struct Careless: DurableInstrument {
    func turn(_ work: DurableWork, _ body: () throws -> Void) throws {
        for _ in 0..<2 { try? body() }
        throw Journal.Refusal()
    }

    func attempt(_ work: DurableWork, _ body: () async throws -> Void) {}
}

private let failsOnce: JobWorld.Work = { job, attempt, _ in
    guard attempt.number > 1 else { throw Journal.Refusal() }
    return job.name
}

@Suite(.admitted(.realTime)) struct DurableInstrumentTests {
    @Test("handlers that throw show in the instrument, the log and the counts", .proves("job-5"))
    func failures() throws {
        let recorder = Recorder()
        let world = try JobWorld(servers: 1, options: { $0.durableInstrument = recorder }, failsOnce)
        for _ in 0..<10 { _ = try? world.ask { .start([], throwsAfterwards: true, $0) } }
        try world.start(["a"])
        try world.simulation.advance(by: .seconds(2))
        let expected = ["errands - done", "errand - failed", "errand - done", "errands - done"]
        #expect(recorder.lines == Array(repeating: "errands - failed", count: 10) + expected)
        #expect(world.warnings.count { $0.contains(#""errands" "s" has failed a caller's message: Refusal"#) } == 1)
        let status = try world.cluster().status
        #expect(status.turns == ["errands": .init(total: 12, failed: 10)])
        #expect(status.jobAttempts == ["errand": .init(total: 2, failed: 1)])
        #expect(status.description.contains(#"turns "errands"  12, of which 10 failed"#))
    }

    @Test("a trace follows an ask to each owner, and into each attempt of its job", .proves("job-5"))
    func acrossServers() throws {
        let recorder = Recorder()
        let world = try JobWorld(options: { $0.durableInstrument = recorder }, failsOnce)
        recorder.fallback.value = "web"
        for key in 0..<12 { _ = try world.ask("\(key)") { .start([Errand(name: "a")], $0) } }
        recorder.fallback.value = String(repeating: "x", count: 1025)
        _ = try world.ask { .start([], $0) }
        try world.simulation.advance(by: .seconds(2))
        let counts = Dictionary(recorder.lines.map { ($0, 1) }, uniquingKeysWith: +)
        let expected = [
            "errands web done": 12, "errand web/turn failed": 12, "errand web/turn done": 12,
            "errands web/turn done": 12, "errands - done": 1,
        ]
        #expect(counts == expected)
        #expect(try world.running.allSatisfy { try world.cluster($0).status.turns["errands"]?.total ?? 0 > 0 })
    }

    @Test("a trace follows sends and timers, and a repeating timer only once", .proves("job-5"))
    func sendsAndTimers() throws {
        let recorder = Recorder()
        let world = try DurableWorld { $0.durableInstrument = recorder }
        recorder.fallback.value = "web"
        try world.ask("a", .send([.send([.start("t", milliseconds: 400, repeats: true, [])], to: "c")], to: "b"))
        try world.simulation.advance(by: .seconds(1))
        let traces = ["web", "web/turn", "web/turn/turn", "web/turn/turn/turn", "-"]
        #expect(recorder.lines == traces.map { "journal \($0) done" })
    }

    // Real threads. The lease is long, so that a busy machine changes nothing.
    @Test("the trace of a caller's task reaches the turn")
    func taskLocal() async throws {
        let recorder = Recorder()
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        options.lease = .seconds(20)
        options.durableInstrument = recorder
        let system = ActorSystem("traced", workers: 2, instrument: recorder)
        let sums = try await ActorCluster(options, in: system).host(DurableSum.self)
        for trace in ["first", nil, "second"] {
            _ = try await Recorder.$trace.withValue(trace) {
                try await sums.ask("a", timeout: .seconds(100)) { .add(1, $0) }
            }
        }
        await system.shutdown()
        #expect(recorder.lines == ["sum first done", "sum - done", "sum second done"])
    }

    @Test("an instrument can neither repeat nor skip work, nor change its result")
    func careless() throws {
        let world = try JobWorld(servers: 1, options: { $0.durableInstrument = Careless() }) { job, _, _ in job.name }
        #expect(throws: RemoteError.self) { try world.ask { .start([], throwsAfterwards: true, $0) } }
        try world.start(["a"])
        #expect(try world.outcomes() == ["a": [.done("a")]] && world.attempts.count == 1)
    }
}
