// Examples of Sources/Manual/Durable/Jobs.md
// The code of the article "Jobs".

import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

private nonisolated let charge = JobKind("charge", input: Int.self, outcome: Invoice.Message.charged)

private struct Invoice: DurableBehavior {
    static let kind = "invoice"
    enum Message: Codable { case pay(cents: Int), charged(JobOutcome<String>) }
    var outcome: JobOutcome<String>?

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .pay(let cents): try turn.start(charge, with: cents)
        case .charged(let outcome): self.outcome = outcome
        }
    }
}

private nonisolated let report = JobKind("report", input: Date.self, outcome: Nightly.Message.reported)

private struct Nightly: DurableBehavior {
    static let kind = "nightly"
    enum Message: Codable { case begin, due, reported(JobOutcome<Done>) }
    var next: Date?
    var isBusy = false

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .begin: guard next == nil else { return }
        case .due where isBusy: try turn.log("skipped a report, because the last one is busy", level: .warning)
        case .due:
            try turn.start(report, with: next ?? turn.now)
            isBusy = true
        case .reported: return isBusy = false
        }
        next = Self.time(hour: 3, after: turn.now)
        if let next { try turn.startTimer("next", at: next, send: .due) }
    }

    /// Searches from the start of each day, so that an hour which daylight saving repeats counts once.
    static func time(hour: Int, after now: Date) -> Date? {
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = TimeZone(identifier: "Europe/Berlin")!
        guard let today = calendar.dateInterval(of: .day, for: now) else { return nil }
        let times = [today.start, today.end].compactMap {
            calendar.nextDate(after: $0 - 1, matching: DateComponents(hour: hour), matchingPolicy: .nextTime)
        }
        return times.first { $0 > now }
    }
}

private let importFile = JobKind("import", input: String.self, outcome: Catalog.Message.imported)

private struct Catalog: DurableBehavior {
    static let kind = "catalog"
    enum Message: Codable { case load(String), imported(JobOutcome<Int>) }
    var outcome: JobOutcome<Int>?

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .load(let path): try turn.start(importFile, with: path)
        case .imported(let outcome): self.outcome = outcome
        }
    }
}

private struct Services {
    let clock: ActorClock
    let written: SharedValue<[Int]>

    func charge(_ cents: Int, idempotencyKey: String) async throws -> String { "receipt for \(cents)" }

    func rows(of path: String, from start: Int, limit: Int) async throws -> Range<Int> {
        try await clock.sleep(for: .seconds(10))
        return start..<min(start + limit, 9500)
    }

    func upsert(_ rows: Range<Int>) async throws { written.value.append(rows.lowerBound) }
}

private nonisolated func runImports(on cluster: ActorCluster, written: SharedValue<[Int]>) throws {
    let files = Services(clock: cluster.system.clock, written: written)
    let database = files
    let options = JobOptions(limit: 2, timeout: .seconds(60), checkpointRestartsTimeout: true)
    try cluster.run(importFile, options: options) { path, attempt in
        var count = try attempt.lastCheckpoint(as: Int.self) ?? 0
        while case let rows = try await files.rows(of: path, from: count, limit: 1000), !rows.isEmpty {
            try await database.upsert(rows)
            count += rows.count
            try attempt.saveCheckpoint(count)
        }
        return count
    }
}

@Suite(.admitted(.computing)) struct JobArticleTests {
    @Test("the short form of a job runs")
    func shortForm() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            let bank = Services(clock: cluster.system.clock, written: SharedValue([]))
            try cluster.run(charge) { cents, attempt in try await bank.charge(cents, idempotencyKey: attempt.key) }
        }
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        try cluster.host(Invoice.self).send(.pay(cents: 500), to: "i")
        let invoice = try simulation.run { try await cluster.wait(for: Invoice.self, key: "i") { $0.outcome != nil } }
        #expect(invoice.outcome == .done("receipt for 500"))
    }

    @Test("an import outlasts its timeout, and continues after a crash")
    func longImport() throws {
        let simulation = Simulation(seed: 1)
        let written = SharedValue<[Int]>([])
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            try runImports(on: cluster, written: written)
            return try cluster.host(Catalog.self)
        }
        try #require(servers.cluster(on: NodeID(1))).host(Catalog.self).send(.load("a.csv"), to: "c")
        try simulation.advance(by: .seconds(77))
        servers.cutPower(NodeID(1))
        try servers.restart(NodeID(1))
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        let catalog = try simulation.run {
            try await cluster.wait(for: Catalog.self, key: "c", timeout: .seconds(60)) { $0.outcome != nil }
        }
        #expect(catalog.outcome == .done(9500) && written.value == (0..<10).map { $0 * 1000 })
    }

    @Test("a schedule runs at 03:00 in its time zone, and skips a day while it is busy")
    func schedule() throws {
        let simulation = Simulation(seed: 1)
        let dates = SharedValue<[Date]>([])
        let isBusy = SharedValue(true)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            try cluster.run(report) { [clock = cluster.system.clock] date, attempt in
                if attempt.number == 1 { dates.value.append(date) }
                while isBusy.value { try await clock.sleep(for: .seconds(1)) }
                return Done()
            }
            try cluster.host(Nightly.self).send(.begin, to: "reports")
        }
        var busyHours = 0
        for step in 1...40 where dates.value.count < 2 {
            try simulation.advance(by: .seconds(2))
            servers.setClockShift(of: NodeID(1), seconds: step * 2 * 3600)
            busyHours += 2 * dates.value.count
            isBusy.value = busyHours < 30
        }
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = try #require(TimeZone(identifier: "Europe/Berlin"))
        try #require(dates.value.map { calendar.component(.hour, from: $0) } == [3, 3])
        #expect(calendar.dateComponents([.day], from: dates.value[0], to: dates.value[1]).day == 2)
    }

    @Test(
        "a schedule fires once a day when daylight saving begins or ends",
        arguments: [0, 2, 3, 23],
        [0, 0.005, 1800]
    )
    func daylightSaving(hour: Int, lateness: Double) throws {
        // 27 March and 23 October 2026.
        for start in [1_774_569_600.0, 1_792_713_600] {
            var time = try #require(Nightly.time(hour: hour, after: Date(timeIntervalSince1970: start)))
            for _ in 0..<4 {
                let next = try #require(Nightly.time(hour: hour, after: time + lateness))
                #expect([23, 24, 25].contains(next.timeIntervalSince(time) / 3600))
                time = next
            }
        }
    }

    @Test("charges, an import and a schedule continue through an upgrade and a rollback")
    func deployment() throws {
        let written = SharedValue<[Int]>([])
        let dates = SharedValue<Set<Date>>([])
        let deployment = try RollingDeployment([Invoice.self, Catalog.self, Nightly.self]) { cluster in
            try cluster.run(charge) { cents, _ in "receipt for \(cents)" }
            try runImports(on: cluster, written: written)
            try cluster.run(report) { date, _ in
                dates.value.insert(date)
                return Done()
            }
            try cluster.host(Nightly.self).send(.begin, to: "reports")
        }
        try deployment.run { stage, cluster in
            if stage == 3 { try cluster.host(Catalog.self).send(.load("a.csv"), to: "c") }
            try cluster.host(Invoice.self).send(.pay(cents: stage), to: "i")
            _ = try await cluster.wait(for: Invoice.self, key: "i") { $0.outcome == .done("receipt for \(stage)") }
            deployment.setClocks(days: stage)
            await deployment.simulation.sleep(for: .seconds(5))
            #expect(dates.value.count == stage)
            guard stage == RollingDeployment.stages.last else { return }
            _ = try await cluster.wait(for: Catalog.self, key: "c", timeout: .seconds(200)) {
                $0.outcome == .done(9500)
            }
        }
        #expect(written.value == (0..<10).map { $0 * 1000 })
    }

    @Test("a rate holds through an upgrade and a rollback, and each waiting job runs")
    func deployedRate() throws {
        let charged = SharedValue<[Int]>([])
        let deployment = try RollingDeployment([Invoice.self]) { cluster in
            try cluster.run(charge, options: JobOptions(rate: JobRate(1, per: .seconds(5)))) { cents, _ in
                charged.value.append(cents)
                return "receipt"
            }
        }
        try deployment.run { stage, cluster in
            try cluster.host(Invoice.self).send(.pay(cents: stage), to: "i")
            await deployment.simulation.sleep(for: .milliseconds(500))
            #expect(Duration.seconds(5 * (charged.value.count - 1)) <= deployment.simulation.time)
        }
        #expect(charged.value.count < 7)
        try deployment.simulation.eventually("all jobs run", within: .seconds(60)) { charged.value.count == 7 }
        #expect(charged.value.sorted() == Array(0...6))
    }
}
