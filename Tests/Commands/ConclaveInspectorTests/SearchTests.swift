import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveInspector

private struct Order: DurableBehavior {
    static let kind = "order"
    enum Step: Codable { case new, charging, shipped }
    enum Action: Codable { case set(Step), read, fail, failLater, charge, remind(Date), delete }
    struct Message: Codable {
        let action: Action
        var reply: Reply<Done>?
    }
    struct Declined: Error {}

    var step = Step.new
    var number = 0
    var total = Decimal(1999) / 100
    var history = [Date(timeIntervalSince1970: 86_400)]
    var note: String?

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message.action {
        case .set(let next):
            step = next
            number = Int(turn.key) ?? 0
        case .read: break
        case .fail: throw Declined()
        case .failLater: try turn.send(Message(action: .fail), to: Self.self, key: turn.key)
        case .charge: for fails in [false, true] { try turn.start(Charge(fails: fails)) }
        case .remind: try turn.startTimer("remind", after: .seconds(1000), send: Message(action: message.action))
        case .delete: turn.delete()
        }
        message.reply?()
    }
}

/// A newer build of `Order`.
private struct NewOrder: DurableBehavior {
    static let kind = "order"
    var history = [Date]()
    var serial = UUID()

    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct WrongOrder: DurableBehavior {
    static let kind = "order"
    var number = ""

    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct Charge: DurableJob {
    static let kind = "charge"
    struct Progress: Codable { var paid = Decimal(1) / 4, at = Date(timeIntervalSince1970: 0) }
    let fails: Bool
    func message(for outcome: JobOutcome<Done>) -> Order.Message { Order.Message(action: .read) }
}

@Suite("Finding keys, and the situation of one", .admitted(.computing))
struct SearchTests {
    private let simulation = Simulation(seed: 1)
    private let cluster: ActorCluster
    private let viewer: Viewer
    /// Its server has the newer build, and hosts nothing.
    private let newViewer: Viewer
    private let servers: SimulatedActorCluster<InspectedProgram>

    init() throws {
        simulation.allowFailures { _, error in "\(error)".contains("Declined") }
        servers = try SimulatedActorCluster(simulation, servers: 2) { cluster in
            if cluster.id == NodeID(1) {
                _ = try cluster.host(Order.self)
                let backoff = RestartBackoff(.seconds(600), upTo: .seconds(600))
                try cluster.run(Charge.self, timeout: .seconds(600), backoff: backoff) {
                    [clock = cluster.system.clock] in
                    try $1.saveCheckpoint(Charge.Progress())
                    if !$0.fails, try $1.lastCheckpoint(as: Charge.Progress.self)?.paid == 0.25 {
                        try await clock.sleep(for: .seconds(600))
                    }
                    throw Order.Declined()
                }
            } else {
                _ = try cluster.reference(to: NewOrder.self)
            }
            return try .start(in: cluster.system, cluster: cluster)
        }
        try simulation.advance(by: .seconds(3))
        cluster = try #require(servers.cluster(on: NodeID(1)))
        viewer = Viewer(simulation: simulation, program: try #require(servers.program(on: NodeID(1))))
        newViewer = Viewer(simulation: simulation, program: try #require(servers.program(on: NodeID(2))))
    }

    private func ask(_ keys: some Sequence<Int>, _ action: Order.Action) throws {
        let orders = try cluster.host(Order.self)
        let keys = Array(keys)
        try simulation.run {
            await withTaskGroup { group in
                for key in keys {
                    group.addTask { _ = try? await orders.ask("\(key)") { .init(action: action, reply: $0) } }
                }
            }
        }
    }

    private func find(_ query: String) throws -> [Int] {
        try viewer.get("/api/keys?kind=order&" + query, as: FoundKeysReport.self).rows.compactMap { Int($0) }.sorted()
    }

    private func show(_ key: Int) throws -> KeyReport { try viewer.get("/api/key?kind=order&key=\(key)") }

    @Test("keys are found by content and age, and counted", .proves("durable-25", "durable-26"))
    func finding() throws {
        #expect(try find("where=step%3Dcharging").isEmpty)
        try ask(0..<5, .set(.charging))
        try ask(5..<7, .set(.shipped))
        try simulation.advance(by: .seconds(10))
        try ask([0], .read)
        try ask([1], .fail)
        try ask([2], .remind(.distantPast))
        try ask([10], .set(.charging))
        #expect(try find("where=step%3Dcharging&idle=10s") == [0, 1, 3, 4])
        #expect(try find("where=step%3Dcharging&where=number%3E3") == [4, 10])
        #expect(try find("idle=1h").isEmpty && find("idle=0&prefix=1") == [1, 10] && find("where=note%3Da").isEmpty)
        let steps: CountReport = try newViewer.get("/api/count?kind=order&by=step&idle=10")
        #expect(steps.rows == [.init(value: "charging", keys: 4), .init(value: "shipped", keys: 2)] && steps.keys == 6)
        #expect(try viewer.get("/api/count?kind=order&by=note", as: CountReport.self).rows.map(\.value) == ["null"])
        #expect(try viewer.get("/api/count?kind=order&by=total", as: CountReport.self).rows.map(\.value) == ["19.99"])
        #expect(try viewer.get("/api/count?kind=order", as: CountReport.self).keys == 8)
    }

    @Test("a kind or a field that does not exist is an error", .proves("durable-26"))
    func mistakes() throws {
        try ask(0..<3, .set(.charging))
        let cases = [
            ("keys?kind=order&where=stpe%3Dnew", "400", "history, number, step, total"),
            ("keys?kind=order&where=step%3Dnew&where=stpe!%3Dnew&limit=1", "400", "'stpe'"),
            ("keys?kind=order&where=stpe%3Dnull", "400", "'stpe'"), ("count?kind=order&by=stpe", "400", "'stpe'"),
            ("keys?kind=order&where=total%3Dmuch", "400", "19.99"), ("count?kind=ordre", "404", "ordre"),
            ("keys?job=charge&idle=1h", "400", "durable actors"), ("keys?kind=order&idle=1&after=7", "400", "after"),
        ]
        for (target, code, text) in cases {
            let response = try viewer.send("/api/" + target)
            #expect(response.status.hasPrefix(code) && response.body?.contains(text) == true, "\(response)")
        }
    }

    @Test("pages and parts have each key once", .proves("durable-26"), arguments: [0, 5])
    func pages(budget: Int) throws {
        try ask(0..<120, .set(.charging))
        try ask([7], .set(.shipped))
        let directory = cluster.durableActors
        @Sendable func search(_ conditions: [String], after next: String?) throws -> KeySearch {
            let filter = try KeyFilter(kind: KindName("order", isJob: false), conditions: conditions)
            let cursor = next.flatMap { SearchCursor(text: $0) } ?? SearchCursor()
            return KeySearch(filter, from: cursor, in: directory, budget: .seconds(budget), timeout: .seconds(3))
        }
        for (conditions, expected) in [([], Array(0..<120)), (["step.shipped!=null"], [7])] {
            var found = FoundKeysReport()
            repeat {
                let part = try simulation.run { [next = found.next] in
                    var search = try search(conditions, after: next)
                    return try await search.keys(limit: 1)
                }
                try #require(part.rows.count <= 1)
                found.add(part)
            } while found.next != nil
            #expect(found.rows.compactMap { Int($0) }.sorted() == expected)
        }
        var counts = CountReport()
        var parts = 0
        repeat {
            parts += 1
            try counts.add(
                simulation.run { [next = counts.next] in
                    var search = try search([], after: next)
                    return try await search.count(by: StatePath("step"))
                }
            )
        } while counts.next != nil
        #expect(counts.rows.map(\.keys) == [119, 1] && (parts > 1) == (budget == 0))
    }

    @Test("a count refuses more than 1,000 values")
    func valueLimit() throws {
        var first = CountReport()
        var second = CountReport()
        try first.setRows(Dictionary(uniqueKeysWithValues: (0..<1000).map { (Array("\($0)".utf8), 1) }))
        try second.setRows([Array("other".utf8): 1])
        try first.add(first)
        #expect(throws: ClusterError.self) { try first.add(second) }
    }

    @Test("a scan has each typed state once, and continues after one that it cannot read", .proves("durable-26"))
    func scanning() throws {
        try ask(0..<40, .set(.charging))
        try ask([13], .delete)
        let directory = cluster.durableActors
        try simulation.run {
            var numbers = [Int]()
            for try await order in directory.scan(Order.self, prefix: "1") {
                #expect(try await directory.actor(order.key, of: "order").lastTurn == order.lastTurn ?? .distantPast)
                numbers.append(order.state.number)
            }
            #expect(numbers.sorted() == [1, 10, 11, 12, 14, 15, 16, 17, 18, 19])
            let keys = try await directory.scanKeys(of: "order").reduce(into: []) { $0.append($1) }
            #expect(try await directory.keys(of: "order") == keys.sorted())
            var wrong = directory.scan(WrongOrder.self, prefix: "39").makeAsyncIterator()
            await #expect(throws: ClusterError.self) { _ = try await wrong.next() }
            #expect(try await wrong.next() == nil)
        }
    }

    @Test("a key shows its last turn and its jobs, and a job its starter", .proves("durable-25"))
    func situation() throws {
        try ask([1, 2], .set(.charging))
        try ask([1, 2], .charge)
        try simulation.advance(by: .seconds(5))
        let report = try show(1)
        let jobs = try #require(report.jobs?.rows)
        #expect((5..<6).contains(report.lastTurn?.secondsAgo ?? 0) && report.lastError == nil)
        #expect(jobs.map(\.state) == [.running, .delayed] && jobs.map(\.starterKey) == ["1", "1"])
        #expect(jobs.map(\.runsOn) == [1, nil] && jobs.map(\.error) == [nil, "Declined()"] && jobs[1].attempts == 1)
        let progress = #"{"at":"1970-01-01T00:00:00.000Z","paid":0.25}"#
        #expect(jobs.map(\.progressJSON) == [progress, progress])
        let first: ReportPage<PendingJobReport> = try viewer.get("/api/key-jobs?kind=order&key=1&limit=1")
        let after = try #require(first.next)
        let second: ReportPage<PendingJobReport> = try viewer.get("/api/key-jobs?kind=order&key=1&after=" + after)
        #expect((first.rows + second.rows).map(\.key) == jobs.map(\.key) && first.total == 2 && second.next == nil)
        let job: KeyReport = try newViewer.get("/api/key?job=charge&key=" + jobs[1].key)
        let started = try #require(job.job?.started).date
        #expect(job.job?.starterKey == "1" && job.stateJSON?.contains(#""startedAt":"\#(started)""#) == true)
        let directory = cluster.durableActors
        let actor = try simulation.run { try await directory.actor("1", of: "order") }
        #expect(actor.jobs.map(\.key) == jobs.map(\.key) && actor.jobs[0].progressJSON == progress)
        #expect(actor.jobs[0].server == NodeID(1) && actor.lastTurn?.isoText == report.lastTurn?.date)
    }

    @Test("a key shows the error of a caller's message, and of one that will be tried again", .proves("durable-25"))
    func errors() throws {
        try ask([1, 2], .set(.charging))
        try ask([1, 3], .fail)
        try ask([2], .failLater)
        try simulation.advance(by: .seconds(2))
        let errors = try [1, 2, 3].map { try show($0).lastError }
        #expect(errors.map { $0?.text.contains("Declined") } == [true, true, nil], "\(errors)")
        #expect(try errors[0]?.at?.secondsAgo ?? 0 >= 2 && show(2).inbox.rows.map(\.place) == [.waiting])
    }

    @Test("dates and decimals are readable if the type has other fields, and in Swift")
    func readable() throws {
        try ask([1], .set(.charging))
        try ask([1], .remind(Date(timeIntervalSince1970: 86_400)))
        let stored: KeyReport = try newViewer.get("/api/key?kind=order&key=1")
        let date = #""1970-01-02T00:00:00.000Z""#
        #expect(stored.stateJSON == #"{"step":{"charging":{}},"number":1,"total":19.99,"history":[\#(date)]}"#)
        let directory = cluster.durableActors
        let typed = try simulation.run { try await directory.actor("1", as: Order.self) }
        #expect(typed.stateJSON?.contains(date) == true && typed.inbox.map { $0.messageJSON.contains(date) } == [true])
        let plain = try simulation.run { try await directory.actor("1", of: "order").stateJSON ?? "" }
        #expect(try JSONDecoder().decode(Order.self, from: Data(plain.utf8)).history == Order().history)
    }
}
