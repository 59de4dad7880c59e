import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

private let parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

private func headers(state: String?) -> TraceHeaders {
    var headers = TraceHeaders()
    headers["TraceState"] = state
    headers["baggage"] = "a=b"
    headers["traceparent"] = parent
    return headers
}

/// Passes the headers on as a tracer does, and records those of each turn and attempt.
private final class Bridge: DurableInstrument {
    @TaskLocal static var current: TraceHeaders?

    static let caller = headers(state: "rojo=00f067aa0ba902b7, congo=t61 rcWkgMzE")
    let seen = Mutex<[TraceHeaders]>([])

    var currentTrace: String? { (Self.current ?? Self.caller).text }

    func turn(_ work: DurableWork, _ body: () throws -> Void) throws {
        seen.withLock { $0.append(TraceHeaders(work.trace)) }
        try Self.$current.withValue(TraceHeaders(work.trace), operation: body)
    }

    func attempt(_ work: DurableWork, _ body: () async throws -> Void) async throws {
        seen.withLock { $0.append(TraceHeaders(work.trace)) }
        try await body()
    }
}

@Suite(.admitted(.computing)) struct TraceHeadersTests {
    @Test("tracestate follows a call, a durable send, a timer, a job and its outcome", .proves("job-5"))
    func travels() throws {
        let bridge = Bridge()
        let sends = try DurableWorld { $0.durableInstrument = bridge }
        try sends.ask("a", .send([.start("t", milliseconds: 400, repeats: false, [])], to: "b"))
        try sends.simulation.advance(by: .seconds(1))
        let jobs = try JobWorld(options: { $0.durableInstrument = bridge }) { job, _, _ in job.name }
        try jobs.start(["a"])
        try jobs.simulation.advance(by: .seconds(2))
        #expect(bridge.seen.withLock { $0 } == Array(repeating: Bridge.caller, count: 6))
    }

    @Test("a bare traceparent stays as it is, and a tracestate alone is no trace")
    func bare() {
        #expect(TraceHeaders(parent) == headers(state: nil) && headers(state: "").text == parent)
        var orphan = headers(state: "a=b")
        orphan["traceparent"] = nil
        #expect(orphan.text == nil && TraceHeaders().text == nil && orphan["baggage"] == nil)
    }

    @Test("a tracestate that does not fit loses its last entries, and the trace continues")
    func long() {
        let fitting = "a=1," + "b=" + String(repeating: "x", count: 962)
        #expect(headers(state: fitting).text?.utf8.count == 1024)
        for (state, kept) in [
            (fitting + ",c=3", fitting), (fitting + "x", "a=1"), ("b=" + fitting.dropFirst(4) + "xxx", nil),
        ] {
            #expect(TraceHeaders(headers(state: state).text) == headers(state: kept))
        }
    }

    @Test("any text is read, and written within the limit", arguments: testSeeds(count: 20))
    func garbage(seed: UInt64) {
        var random = TestRandom(seed: seed)
        let pieces = [" ", ",", "a", "é", "\r\n", "\u{301}", String(repeating: "x", count: 90)]
        let text = (0..<random.below(200)).map { _ in pieces[random.below(pieces.count)] }.joined()
        let written = TraceHeaders(text).text
        #expect(written?.utf8.count ?? 0 <= 1024 && TraceHeaders(written).text == written)
    }
}
