import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import Conclave
@testable import ConclaveInspector

private struct Broken: Error {}

private struct Clerk: AsyncBehavior {
    enum Message { case work, fail, hang }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
        switch message {
        case .work: break
        case .fail: throw Broken()
        case .hang: try await context.system.clock.sleep(for: .seconds(3000))
        }
    }
}

@Suite("The inspector and actors in trouble", .admitted(.computing))
struct ActorTroubleTests {
    private let simulation = Simulation(seed: 1)
    private let system: ActorSystem
    private let clerks: [ActorRef<Clerk.Message>]
    private let viewer: Viewer

    init() throws {
        simulation.allowFailures { _, error in error is Broken }
        system = try simulation.machine("shop") { _ in }.system
        clerks = try system.spawnSupervisor("clerks", intensity: RestartIntensity(1000, per: .seconds(1))) { context in
            try (0..<200).map { try context.spawn("clerk-\($0)", options: .permanent) { Clerk() } }
        }.children
        viewer = Viewer(simulation: simulation, program: try .start(in: system))
    }

    private func tree(_ query: String = "") throws -> TreeReport { try viewer.get("/api/actors?" + query) }

    private func names(_ query: String) throws -> [String] { try tree(query).top.children.map(\.name) }

    private func thrice(_ body: () -> Void) throws {
        for _ in 0..<3 {
            body()
            try simulation.advance(by: .milliseconds(100))
        }
    }

    @Test("a crashing actor is first in the first scan, until it is well for a minute")
    func crashing() throws {
        clerks[5].send(.fail)
        try thrice { clerks[177].send(.fail) }
        let first = try tree()
        #expect(first.urgent.map(\.path) == ["/clerks/clerk-177"] && first.totals.failing == 1)
        #expect(first.urgent.first?.failures?.count == 3 && first.urgent.first?.failures?.error == "Broken()")
        #expect(first.top.children.first?.children.prefix(2).map(\.name) == ["clerk-177", "clerk-0"])
        try simulation.advance(by: .seconds(60))
        #expect(try tree().urgent.isEmpty && names("sort=failures&limit=2") == ["clerk-177", "clerk-5"])
    }

    @Test("failing actors may resume, be killed, await a restart, lack a name, or end")
    func otherFailures() throws {
        let resuming = try system.spawn("resuming", options: SpawnOptions(onFailure: { _ in .resume })) { Clerk() }
        let backoff = RestartBackoff(.seconds(200), upTo: .seconds(200))
        try system.spawn("waiting", options: SpawnOptions(restart: .permanent, backoff: backoff)) { Clerk() }
            .send(.fail)
        let (_, unnamed) = try system.spawnSupervisor("unnamed", intensity: RestartIntensity(9, per: .seconds(1))) {
            context in try (0..<3).map { _ in try context.spawn(options: .permanent) { Clerk() } }
        }
        let keys = try system.spawn("keys") {
            KeyedActors(idleTime: .seconds(100), options: SpawnOptions()) { (_: String) in Clerk() }
        }
        try thrice {
            for actor in [resuming, unnamed[1]] { actor.send(.fail) }
            clerks[3].kill()
            keys.send(.fail, to: "k")
        }
        let urgent = try tree().urgent
        #expect(Set(urgent.map(\.path)) == ["/resuming", "/waiting", "/unnamed/Clerk", "/clerks/clerk-3", "/keys/k"])
        #expect(urgent.first { $0.path == "/unnamed/Clerk" }?.id.hasSuffix(".2") == true)
        #expect(try urgent.first { $0.path == "/keys/k" }?.state == "ended" && tree().totals.failing == 5)
    }

    @Test("many actors that fail once do not displace one that keeps failing")
    func manyFailures() throws {
        try thrice { clerks[0].send(.fail) }
        for clerk in clerks.dropFirst() { clerk.send(.fail) }
        try simulation.settle()
        #expect(try tree().urgent.map(\.name) == ["clerk-0"])
        #expect(system.recorder.failures.count == RecentFailures.limit)
    }

    @Test("actors that keep failing are found if they are more than the recorder holds")
    func failingInTurn() {
        var failures = RecentFailures()
        var now: UInt64 = 0
        for index in 0..<3 * 1000 {
            now += 1000
            let subject = RecentFailures.Subject(path: "/\(index % 1000)")
            _ = failures.record(subject, .init(path: subject.path, name: nil, type: Int.self, number: 0), at: now)
        }
        #expect(failures.streaks(at: now).values.count { $0.isRepeating(at: now) } >= RecentFailures.limit / 4)
    }

    @Test("a small mailbox is urgent if it is full, or has overflowed between two scans")
    func fullMailbox() throws {
        let options = SpawnOptions(mailbox: .bounded(2, overflow: .dropNewest))
        let jammed = try system.spawn("jammed", options: options) { Clerk() }
        let flooded = try system.spawn("flooded", options: options) { Clerk() }
        jammed.send(.hang)
        try simulation.settle()
        for _ in 0..<2 { jammed.send(.work) }
        #expect(try tree().urgent.map(\.name) == ["jammed"] && names("").first == "jammed")
        for _ in 0..<9 { flooded.send(.work) }
        try simulation.advance(by: .seconds(2))
        #expect(try tree().urgent.map(\.name) == ["jammed", "flooded"] && tree().totals.full == 2)
        try simulation.advance(by: .seconds(2))
        #expect(try tree().urgent.map(\.name) == ["jammed"])
    }

    @Test("many stuck actors do not hide one that keeps crashing")
    func troublesTakeTurns() throws {
        for clerk in clerks.prefix(20) { for message in [Clerk.Message.hang, .work] { clerk.send(message) } }
        try simulation.advance(by: .seconds(2))
        try thrice { clerks[99].send(.fail) }
        let urgent = try tree().urgent
        #expect(urgent.count(where: \.isStuck) == 7 && urgent.last?.name == "clerk-99")
    }

    @Test("a search finds paths and types in any case, and a sorted list comes in pages")
    func searching() throws {
        #expect(try names("search=S/CLERK-19&limit=3") == ["clerk-19", "clerk-190", "clerk-191"])
        #expect(try tree("search=clerk-19").matches == 11 && tree("search=clerk-19&under=1").matches == 11)
        #expect(try names("search=supervisor") == ["clerks"] && names("search=nothing").isEmpty)
        #expect(try names("search=supervisor&library=1") == ["clerks", "inspector"])
        let pages = try [0, 100, 200].map { try tree("sort=name&after=\($0)") }
        #expect(pages.map(\.next) == ["100", "200", nil])
        #expect(pages.flatMap(\.top.children).map(\.name) == (0..<200).map { "clerk-\($0)" }.sorted() + ["clerks"])
        clerks[9].send(.fail)
        for _ in 0..<5 { clerks[8].send(.work) }
        for message in [Clerk.Message.hang, .work] { clerks[7].send(message) }
        try simulation.advance(by: .seconds(2))
        let first = try ["restarts", "rate", "mailbox", "trouble"].flatMap { try names("limit=1&sort=" + $0) }
        #expect(first == ["clerk-9", "clerk-8", "clerk-7", "clerk-7"])
        for query in ["sort=size", "library=2", "search=" + String(repeating: "a", count: 1025)] {
            #expect(try viewer.code("/api/actors?" + query) == 400)
        }
    }

    @Test("a search in pieces finds what a search in the whole text finds")
    func searchInPieces() {
        var random = TestRandom.seeded()
        func text(_ limit: Int) -> String {
            String((0..<random.below(limit)).map { _ in ["a", "b", "é"][random.below(3)] })
        }
        for _ in 0..<testSize(quick: 1000, full: 10_000) {
            let wanted = text(6)
            let pieces = (0..<4).map { _ in text(6) }
            let search = TextSearch(wanted)
            let isFound = search.isMatch(pieces.reduce(0) { search.advance($0, over: $1.uppercased()) })
            #expect(isFound == (wanted.isEmpty || pieces.joined().contains(wanted)), "\(wanted) in \(pieces)")
        }
    }

    @Test("a scan keeps at most 80 bytes in the row of an actor")
    func rowSize() { #expect(MemoryLayout<ActorCensus.Row>.stride <= 80) }

    @Test("the history has the failures of five minutes, without requests or timers")
    func history() throws {
        try thrice { clerks[0].send(.fail) }
        try simulation.advance(by: .seconds(12))
        #expect(system.liveTimerCount == 0)
        #expect(try viewer.get("/api/history", as: HistoryReport.self).steps.map(\.failures) == [3, 0, 0])
        try simulation.advance(by: .seconds(1000))
        let steps = try viewer.get("/api/history", as: HistoryReport.self).steps
        #expect(steps.map(\.failures) == Array(repeating: 0, count: 60))
        #if os(Linux)
            #expect(steps[59].memoryBytes ?? 0 > 1 << 20 && steps[58].memoryBytes == nil)
        #endif
    }
}
