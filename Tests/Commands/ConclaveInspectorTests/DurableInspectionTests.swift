import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import ConclaveInspector

private struct Wallet: DurableBehavior {
    static let kind = "wallet"
    enum Message: Codable {
        case fill(Decimal, Reply<Done>)
        /// Sends itself these messages.
        case order([Message], Reply<Done>)
        case pay(Decimal)
        case note(String)
        case remind(Reply<Done>)
        case mail(Reply<Done>)
        case mailed(JobOutcome<Done>)
    }
    /// Has the stored names of a `Decimal`.
    struct Lookalike: Codable { var exponent = -2, length = 1, isNegative = false, isCompact = true, mantissa = [1999] }
    struct Empty: Error {}

    var credit = Decimal(0)
    var lookalike = Lookalike()
    var opened = Date(timeIntervalSince1970: 86_400.5)
    var outcomes: [JobOutcome<Done>] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .fill(let amount, let reply):
            credit += amount
            reply()
        case .order(let messages, let reply):
            for message in messages { try turn.send(message, to: Self.self, key: turn.key) }
            reply()
        case .pay(let amount):
            guard amount <= credit else { throw Empty() }
            credit -= amount
        case .note: throw Empty()
        case .remind(let reply):
            try turn.startTimer("rent", every: .seconds(1000), send: .pay(price))
            reply()
        case .mail(let reply):
            try turn.start(Mail())
            reply()
        case .mailed(let outcome): outcomes.append(outcome)
        }
    }
}

/// An older build of `Wallet`.
private struct OldWallet: DurableBehavior {
    static let kind = "wallet"
    var credit = Decimal(0)

    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct Ticket: DurableBehavior {
    static let kind = "ticket"
    var uses = 0

    mutating func receive(_ message: consuming Reply<Done>, _ turn: inout Turn<Self>) {
        uses += 1
        message()
    }
}

/// A newer build of `Ticket`.
private struct NewTicket: DurableBehavior {
    static let kind = "ticket"
    var uses = 0
    var serial = UUID()

    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct Mail: DurableJob {
    static let kind = "mail"
    func message(for outcome: JobOutcome<Done>) -> Wallet.Message { .mailed(outcome) }
}

private let price = Decimal(1999) / 100

@Suite("The inspector's durable actors", .admitted(.computing))
struct DurableInspectionTests {
    private final class Post: Sendable { let isOpen = Atomic(false) }

    private let simulation = Simulation(seed: 1)
    private let post = Post()
    private let servers: SimulatedActorCluster<InspectedProgram>

    /// Server 3 has an older type, and hosts nothing.
    init() throws {
        simulation.allowFailures { path, error in path.hasPrefix("wallet/") && "\(error)".contains("Empty") }
        servers = try SimulatedActorCluster(simulation, servers: 3) { [post] cluster in
            if cluster.id == NodeID(3) {
                _ = try cluster.reference(to: OldWallet.self)
            } else {
                _ = try cluster.host(Wallet.self)
                try cluster.run(Mail.self, backoff: RestartBackoff(.seconds(4), upTo: .seconds(1000))) { _, _ in
                    guard post.isOpen.load(ordering: .relaxed) else { throw Wallet.Empty() }
                    return Done()
                }
            }
            return try .start(in: cluster.system, cluster: cluster)
        }
        try simulation.advance(by: .seconds(3))
    }

    private func viewer(_ server: UInt64 = 1) throws -> Viewer {
        Viewer(simulation: simulation, program: try #require(servers.program(on: NodeID(server))))
    }

    private func ask(_ key: String, _ message: @escaping @Sendable (Reply<Done>) -> Wallet.Message) throws {
        let wallets = try #require(servers.cluster(on: NodeID(1))).host(Wallet.self)
        _ = try simulation.run { try await wallets.ask(key) { message($0) } }
    }

    private func show(_ key: String, on server: UInt64 = 1, _ more: String = "") throws -> KeyReport {
        try viewer(server).get("/api/key?" + HTTPQuery.text(["kind": "wallet", "key": key]) + more)
    }

    private func setAside(_ query: String = "") throws -> ReportPage<MessageReport> {
        try viewer().get("/api/set-aside?" + query)
    }

    @Test("a state is shown through its type, and as stored if the type would hide fields")
    func state() throws {
        let key = "<script>\u{1B}[31m&a=+%é"
        #expect(try show(key).stateJSON == nil)
        try ask(key) { .fill(price, $0) }
        try ask(key) { .remind($0) }
        let typed = try show(key)
        let stored = try show(key, on: 3)
        #expect(typed.key == key && typed.isTyped && [1, 2].contains(typed.owner))
        let json = try #require(typed.stateJSON)
        #expect(json.hasPrefix(#"{"credit":19.99,"lookalike":{"exponent":-2,"#), "\(json)")
        #expect(json.contains(#""opened":"1970-01-02T00:00:00.500Z""#), "\(json)")
        let timer = try #require(typed.inbox.rows.first)
        #expect(timer.messageJSON == #"{"pay":{"_0":19.99}}"# && timer.timer == "rent" && timer.intervalSeconds == 1000)
        #expect((990...1000).contains(timer.dueInSeconds ?? 0))
        #expect(!stored.isTyped && stored.stateJSON?.contains("lookalike") == true)
        #expect(stored.revision == typed.revision && stored.inbox.rows.first?.messageJSON == timer.messageJSON)
        try ask(key) { .fill(1, $0) }
        #expect(try show(key).revision != typed.revision)
    }

    @Test("keys come in pages, and the servers' shares add up")
    func keys() throws {
        let all = (0..<45).map { "k\($0)" } + ["other"]
        for key in all { try ask(key) { .fill(1, $0) } }
        var pages = [[String]]()
        var query = String?.some("")
        while let after = query {
            let page: ReportPage<String> = try viewer(3).get("/api/keys?kind=wallet&prefix=k&limit=15" + after)
            pages.append(page.rows)
            query = page.next.map { "&after=\($0)" }
        }
        #expect(pages.map(\.count) == [15, 15, 15] && Array(pages.joined()) == all.dropLast().sorted())
        let directory = try #require(servers.cluster(on: NodeID(2))).durableActors
        #expect(try simulation.run { try await directory.keys(of: "wallet", after: "k7", limit: 2) } == ["k8", "k9"])
        #expect(try simulation.run { try await directory.keys(of: "wallet", limit: -1) }.isEmpty)
        let kind = try #require(try viewer().get("/api/kinds", as: ReportPage<KindReport>.self).rows.last)
        let owners = try all.map { try show($0).owner }
        #expect(kind.keys == 46 && kind.shares.map(\.server) == [1, 2])
        #expect(kind.shares.map(\.keys) == [1, 2].map { server in owners.count { $0 == server } })
        #expect(try viewer().code("/api/keys?kind=") == 400)
        #expect(try viewer().code("/api/key?kind=wallet&key=" + String(repeating: "k", count: 256)) == 400)
    }

    @Test("a message that was set aside can be retried or discarded, each once")
    func retrying() throws {
        for key in ["a", "b", "c"] { try ask(key) { .order([.pay(price)], $0) } }
        try simulation.advance(by: .seconds(20))
        let first = try setAside("limit=2")
        let second = try setAside("limit=2&after=\(try #require(first.next))")
        #expect((first.rows + second.rows).map(\.key) == ["a", "b", "c"] && first.total == 3 && second.next == nil)
        #expect(first.rows[0].reason?.contains("Empty") == true)
        #expect(try viewer().send("/metrics").body?.contains(#"set_aside_messages{kind="wallet"} 3"#) == true)
        for key in ["a", "b"] { try ask(key) { .fill(20, $0) } }
        let targets = ["/api/retry?id=\(first.rows[0].id)", "/api/discard?id=\(first.rows[1].id)"]
        #expect(try (targets + targets).map { try viewer().code($0, method: "POST") } == [200, 200, 404, 404])
        #expect(try setAside().rows.map(\.key) == ["c"])
        try simulation.advance(by: .seconds(1))
        #expect(
            try ["a", "b"].map { try show($0).stateJSON?.prefix { $0 != "," } } == [
                #"{"credit":0.01"#, #"{"credit":20"#,
            ]
        )
    }

    private func intervention(_ target: String) throws -> Intervention {
        var parser = HTTPParser()
        let request = try #require(try parser.append(Array("POST \(target) HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8)))
        return try #require(try Intervention(request, allowsChanges: true))
    }

    /// Makes a dry run and then the change, and returns the plan's actions.
    private func planAndCommit(_ target: String) throws -> [String] {
        func post(_ query: String) throws -> (done: Bool, plan: DurableRepairs.Plan) {
            let response = try viewer().send(target + query, method: "POST")
            try #require(response.status == "200 OK", "\(response)")
            let report = try JSONDecoder().decode(InterventionReport.self, from: Data((response.body ?? "").utf8))
            return (report.done, report.plan)
        }
        let log = RepairWorld.Notes()
        try #require(servers.cluster(on: NodeID(1))).system.onLog { line in log.lines.withLock { $0.append(line.text) }
        }
        let dry = try post("&dry-run=1")
        #expect(try !dry.done && viewer().code(target + "&plan=1", method: "POST") == 409)
        let made = try post("&plan=\(dry.plan.id)")
        try simulation.advance(by: .milliseconds(10))
        let repetitions = log.lines.withLock { $0.count { $0.contains("in plan \(dry.plan.id): ") } }
        #expect(made.done && made.plan == dry.plan && repetitions == 1)
        return dry.plan.steps.map(\.action)
    }

    @Test("a retry and a discard have plans, which the result and the log repeat", .proves("durable-30"))
    func plansOfMessages() throws {
        for key in ["a", "b", "c"] { try ask(key) { .order([.pay(5)], $0) } }
        try simulation.advance(by: .seconds(20))
        let ids = try setAside().rows.map(\.id)
        #expect(try planAndCommit("/api/retry?id=\(ids[0])") == ["retry message"])
        #expect(try planAndCommit("/api/discard?id=\(ids[1])") == ["remove message"])
        let plain = try viewer().send("/api/discard?id=\(ids[2])", method: "POST").body ?? ""
        let report = try JSONDecoder().decode(InterventionReport.self, from: Data(plain.utf8))
        #expect(report.done && report.plan.steps.map(\.action) == ["remove message"])
        #expect(try setAside().rows.isEmpty)
    }

    @Test("a job's retry and its cancellation have plans", .proves("durable-30"))
    func plansOfJobs() throws {
        for key in ["a", "b"] { try ask(key) { .mail($0) } }
        try simulation.advance(by: .seconds(16))
        let jobs = try viewer().get("/api/jobs", as: ReportPage<JobFailureReport>.self).rows
        let queries = jobs.map { HTTPQuery.text(["kind": $0.kind, "key": $0.key]) }
        post.isOpen.store(true, ordering: .relaxed)
        #expect(try planAndCommit("/api/retry-job?" + queries[0]) == ["run job"])
        #expect(try planAndCommit("/api/cancel-job?" + queries[1]) == ["cancel job"])
        try simulation.advance(by: .seconds(2))
        #expect(try show(jobs[0].starterKey).stateJSON?.contains(#""outcomes":[{"done""#) == true)
        #expect(try show(jobs[1].starterKey).stateJSON?.contains(#""outcomes":[{"cancelled""#) == true)
    }

    @Test("a page of large messages ends early, and leaves out the largest")
    func largeMessages() throws {
        let sizes = [20_000] + Array(repeating: 16_000, count: 20)
        try ask("a") { .order(sizes.map { .note(String(repeating: "x", count: $0)) }, $0) }
        let inbox = try show("a").inbox
        #expect(inbox.rows[0].messageJSON == nil && inbox.rows[1].messageJSON != nil)
        #expect(inbox.total == 21 && inbox.rows.count == 18)
        #expect(try show("a", "&after=\(try #require(inbox.next))").inbox.rows.count == 3)
    }

    @Test("a field that is not stored is not shown with its default")
    func missingField() throws {
        _ = try #require(servers.cluster(on: NodeID(3))).reference(to: NewTicket.self)
        let tickets = try #require(servers.cluster(on: NodeID(1))).host(Ticket.self)
        _ = try simulation.run { try await tickets.ask("a") { $0 } }
        let report: KeyReport = try viewer(3).get("/api/key?kind=ticket&key=a")
        #expect(report.stateJSON == #"{"uses":1}"# && !report.isTyped)
    }

    @Test("the next page of an inbox skips no row after earlier rows have left")
    func inboxPages() throws {
        try ask("a") { .order((1...4).map { .pay(Decimal($0)) }, $0) }
        let all = try show("a").inbox.rows.map(\.id)
        let first = try show("a", "&limit=2").inbox
        try ask("a") { .fill(1, $0) }
        while try show("a").inbox.total == 4 { try simulation.advance(by: .milliseconds(50)) }
        let second = try show("a", "&after=\(try #require(first.next))").inbox
        #expect(second.total == 3 && (first.rows + second.rows).map(\.id) == all)
        #expect(try viewer().code("/api/key?kind=wallet&key=a&after=2") == 400)
    }

    @Test("a shared scan counts set-aside messages in its size, and tells its age")
    func sizeAndAge() throws {
        try ask("a") { .order([.note("a"), .note("b")], $0) }
        try simulation.advance(by: .seconds(60))
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        #expect(try simulation.run { try await DurableInspection(of: cluster, timeout: .seconds(3)) }.size == 3)
        _ = try setAside()
        try simulation.advance(by: .milliseconds(500))
        #expect(try (0.5..<1).contains(setAside().ageSeconds ?? 0))
    }

    @Test("of two changes of one message at the same time, only one succeeds")
    func race() throws {
        try ask("a") { .order([.note("a")], $0) }
        try simulation.advance(by: .seconds(20))
        let id = try #require(try setAside().rows.first).id
        let questions = try ["retry", "discard"].map { Question.intervene(try intervention("/api/\($0)?id=\(id)")) }
        #expect(try viewer().sendTogether(questions).map { $0.status.prefix(3) } == ["200", "404"])
    }

    @Test("a definite refusal of a change is not reported as an unknown outcome")
    func refusals() throws {
        let retry = try intervention("/api/retry?id=1")
        let errors = [ClusterError.Reason.limit, .incompatible, .outcomeUnknown, .timeout].map {
            ClusterError($0, "no")
        }
        let areUnchanged = try errors.map { failure in
            try simulation.run {
                do { _ = try await retry.report(orElse: .busy) { throw failure } } catch {
                    return error as? ClusterError == failure
                }
                return false
            }
        }
        #expect(areUnchanged == [true, true, false, false])
    }

    @Test("at most 32 requests wait, of which at most 4 list keys")
    func limits() throws {
        servers.partition([NodeID(1)])
        let kind = KindName("wallet", isJob: false)
        let questions = [
            Question.key("a", kind: kind, after: nil, limit: 1), .keys(kind: kind, prefix: "", after: nil, limit: 1),
        ]
        let refused = try questions.map { question in
            try viewer().sendTogether(Array(repeating: question, count: 40)).count { $0 == HTTPRefusal.busy.response }
        }
        #expect(refused == [8, 36])
    }

    @Test("a job has its own kind in each report and route")
    func jobKind() throws {
        try ask("a") { .mail($0) }
        try simulation.advance(by: .seconds(16))
        let job = try #require(try viewer().get("/api/jobs", as: ReportPage<JobFailureReport>.self).rows.first)
        #expect(
            try job.kind == "mail" && viewer().get("/api/keys?job=mail", as: ReportPage<String>.self).rows == [job.key]
        )
        for target in ["/metrics", "/api/kinds", "/api/key?job=mail&key=\(job.key)"] {
            let body = try viewer().send(target).body ?? ""
            #expect(body.contains(#""mail""#) && !body.contains("conclave.job"), "\(body)")
        }
        #expect(
            try ["kind=conclave.job/mail", "kind=a&job=b"].map { try viewer().code("/api/keys?" + $0) } == [400, 400]
        )
    }

    @Test("a job that has failed three times is shown, and can run at once or be cancelled")
    func jobs() throws {
        for key in ["a", "b"] { try ask(key) { .mail($0) } }
        try simulation.advance(by: .seconds(8))
        #expect(try viewer().get("/api/jobs", as: ReportPage<JobFailureReport>.self).total == 0)
        try simulation.advance(by: .seconds(8))
        let first: ReportPage<JobFailureReport> = try viewer().get("/api/jobs?limit=1")
        let second: ReportPage<JobFailureReport> = try viewer().get("/api/jobs?after=\(try #require(first.next))")
        let jobs = (first.rows + second.rows).sorted { $0.starterKey < $1.starterKey }
        try #require(jobs.map(\.starterKey) == ["a", "b"])
        #expect(jobs.allSatisfy { $0.attempts == 3 && $0.error == "Empty()" && $0.dueInSeconds ?? 0 > 4 })
        post.isOpen.store(true, ordering: .relaxed)
        let targets = zip(["retry-job", "cancel-job"], jobs).map { path, job in
            "/api/\(path)?" + HTTPQuery.text(["kind": job.kind, "key": job.key])
        }
        // That server does not run the kind.
        #expect(try targets.map { try viewer(3).code($0, method: "POST") } == [200, 200])
        try simulation.advance(by: .seconds(2))
        #expect(try show("a").stateJSON?.contains(#""outcomes":[{"done""#) == true)
        #expect(try show("b").stateJSON?.contains(#""outcomes":[{"cancelled""#) == true)
        #expect(try targets.map { try viewer().code($0, method: "POST") } == [404, 404])
        #expect(try viewer().get("/api/jobs", as: ReportPage<JobFailureReport>.self).total == 0)
    }

    @Test("without a majority, a server is not ready, but shows its tree and its servers")
    func minority() throws {
        #expect(try viewer().code("/readyz") == 200)
        servers.partition([NodeID(1)])
        try simulation.advance(by: .seconds(10))
        // The refusal comes before any scan, shared or new, so no simulated time passes.
        let clock = try #require(servers.cluster(on: NodeID(1))).system.clock
        let before = clock.now
        #expect(try viewer().code("/api/set-aside") == 503 && before.duration(to: clock.now) < .seconds(1))
        let targets = ["/readyz", "/api/kinds", "/api/key?kind=wallet&key=a", "/livez", "/api/actors", "/metrics"]
        #expect(try targets.map { try viewer().code($0) } == [503, 503, 503, 200, 200, 200])
        #expect(try viewer().code("/api/cancel-job?kind=mail&key=a", method: "POST") == 504)
        #expect(try viewer().get("/api/status", as: StatusReport.self).cluster?.hasMajority == false)
        let others = try #require(try viewer(2).get("/api/status", as: StatusReport.self).cluster)
        #expect(others.servers.map(\.isActive) == [false, true, true])
    }
}
