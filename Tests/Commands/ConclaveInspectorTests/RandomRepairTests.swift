import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite("Random repairs", .admitted(.computing))
struct RandomRepairTests {
    @Test("beside turns and crashes, a repair changes exactly its plan, or nothing", .proves("durable-30"))
    func planOrNothing() throws {
        var outcomes: Set<Bool> = []
        for seed in testSeeds(count: UInt64(testSize(quick: 1, full: 6))) {
            var run = try RandomRepairs(seed: seed)
            for round in 0..<16 { outcomes.insert(try run.play(round)) }
            run.world.servers.compareReplicas()
        }
        #expect(outcomes == [false, true], "the test needs both outcomes")
    }

    @Test("beside turns and crashes, a job's retry or cancellation changes only its plan", .proves("durable-30"))
    func interventions() throws {
        var cancellations = 0
        for seed in testSeeds(count: UInt64(testSize(quick: 1, full: 6))) {
            var run = try RandomRepairs(seed: seed)
            for round in 0..<12 { cancellations += try run.intervene(round) }
            run.world.servers.compareReplicas()
        }
        #expect(cancellations > 0)
    }
}

/// Each round makes a plan, and races its commit against one turn, and sometimes against a crash.
private struct RandomRepairs {
    typealias Change = @Sendable (DurableRepairs) async throws -> DurableRepairs.Receipt

    /// What the table has of one key.
    struct Key: Equatable {
        var total: Int?
        var jobs = 0
        var timers = 0
    }

    private static let keys = ["a", "b", "c"]
    /// The total of each key that an import adds.
    private static let importedTotal = 500

    let world: RepairWorld
    private let seed: UInt64
    private var random: TestRandom

    init(seed: UInt64) throws {
        self.seed = seed
        world = try RepairWorld(seed: seed)
        random = TestRandom(seed: seed)
    }

    /// Returns whether the change was made.
    mutating func play(_ round: Int) throws -> Bool {
        let key = Self.keys[random.below(3)]
        try world.add(1, to: key)
        if random.below(2) == 0 { try world.send(.remindLater, to: key) }
        let before = try contents()
        let change = try choose(key, id: "\(round)", before)
        let plan = try world.repair { try await change($0.with(\.isDryRun, true)).plan }
        #expect(try contents() == before, "seed \(seed)")

        let other = random.below(2) == 0 ? key : Self.keys[random.below(3)]
        let startsJob = random.below(3) == 0
        let message = startsJob ? #"{"openAndBill":{}}"# : #"{"add":{"_0":1}}"#
        let turn: Change = { try await $0.send(message, to: other, of: "till", requestID: "turn \(round)") }
        let commit: Change = { try await change($0.with(\.requiredPlanID, plan.id)) }
        try race(commit, turn)
        try world.repair(on: 2, turn)
        let isMade = try world.repair(on: 2) { (try? await change($0.with(\.isDryRun, true)))?.wasRepeated == true }

        func afterTurn(_ contents: [String: Key]) -> [String: Key] {
            var key = contents[other] ?? Key()
            if startsJob { key.jobs += 1 }
            key.total = startsJob ? key.total ?? 1 : (key.total ?? 0) + 1
            return contents.merging([other: key]) { $1 }
        }
        let orders = [
            applying(plan, to: before, read: before).map(afterTurn),
            applying(plan, to: afterTurn(before), read: before),
        ]
        let found = try contents()
        #expect(
            (isMade ? orders : [afterTurn(before)]).contains(found),
            "seed \(seed), round \(round): \(before), \(plan), \(found)"
        )
        return isMade
    }

    /// Retries or cancels one of the jobs that no server can read. Returns the number of jobs that it has cancelled.
    mutating func intervene(_ round: Int) throws -> Int {
        let key = Self.keys[random.below(3)]
        try world.send(.openAndBill, to: key)
        let before = try pendingJobs()
        let job = try #require(before.sorted().randomElement(using: &random))
        let total = try #require(try world.till(key)).total
        let intervention: JobIntervention = random.below(3) == 0 ? .retry : .cancel
        let change: Change = {
            let plan = try await $0.intervene(intervention, inJob: job, of: "bill", timeout: .seconds(10))
            return DurableRepairs.Receipt(plan: plan ?? DurableRepairs.Plan())
        }
        let plan = try world.repair { try await change($0.with(\.isDryRun, true)).plan }
        #expect(try pendingJobs() == before, "seed \(seed)")

        let turn: Change = { try await $0.send(#"{"add":{"_0":1}}"#, to: key, of: "till", requestID: "turn \(round)") }
        let commit: Change = { try await change($0.with(\.requiredPlanID, plan.id)) }
        try race(commit, turn)
        try world.repair(on: 2, turn)
        let planned = plan.count(.cancelJob) == 1 ? before.subtracting([job]) : before
        let found = try pendingJobs()
        #expect(try [before, planned].contains(found) && world.till(key)?.total == total + 1, "seed \(seed), \(plan)")
        return before.count - found.count
    }

    /// The keys of the jobs that are not cancelled.
    private func pendingJobs() throws -> Set<String> {
        let records = try world.repair(on: 2) { try await $0.read(.seconds(10)) { $0.jobs.records } }
        return Set(records.values.flatMap(\.values).filter { !$0.isCancelled }.map(\.job.id.key.text))
    }

    private mutating func choose(_ key: String, id: String, _ contents: [String: Key]) throws -> Change {
        let total = contents[key]?.total ?? 0
        func edit(_ json: String) -> String {
            json.replacing(#""total":\#(total)}"#, with: #""total":\#(total + 100)}"#)
        }
        switch random.below(3) {
        case 0: return { try await $0.delete(key, of: "till", requestID: id) }
        case 1:
            let old = try world.repair { try await $0.state(key, of: "till") }
            let json = edit(old.json)
            return { try await $0.replaceState(key, of: "till", with: json, revision: old.revision, requestID: id) }
        default:
            let missing = Self.keys.filter { contents[$0]?.total == nil }
            let lines = try world.export().map(edit) + missing.map { RepairWorld.line($0, total: Self.importedTotal) }
            return { try await $0.importStates(lines, of: "till", replacing: true, requestID: id) }
        }
    }

    private mutating func race(_ changes: Change...) throws {
        for (index, change) in changes.enumerated() {
            let cluster = try world.cluster(UInt64(index + 1))
            let delay = Duration.microseconds(random.below(4000))
            try world.simulation.run {
                _ = Task(executorPreference: cluster.system.taskExecutor) {
                    try await cluster.system.clock.sleep(for: delay)
                    _ = try await change(cluster.durableRepairs)
                }
            }
        }
        guard random.below(4) == 0 else { return try world.simulation.advance(by: .seconds(1)) }
        try world.simulation.advance(by: .microseconds(random.below(10_000)))
        let victim = world.servers.servers[random.below(3)]
        world.servers.cutPower(victim)
        try world.servers.restart(victim)
        try world.simulation.advance(by: .seconds(12))
    }

    /// Nil if the plan is about other values than these.
    private func applying(_ plan: DurableRepairs.Plan, to contents: [String: Key], read: [String: Key]) -> [String:
        Key]?
    {
        var result = contents
        for step in plan.steps {
            guard contents[step.key]?.total == read[step.key]?.total else { return nil }
            switch DurableRepairs.Plan.Action(rawValue: step.action) {
            case .addKey: result[step.key]?.total = Self.importedTotal
            case .changeKey: break
            case .changeField where step.name == "total": result[step.key]?.total = step.new.flatMap { Int($0) }
            case .removeKey: result[step.key]?.total = nil
            case .removeJob: result[step.key]?.jobs -= 1
            case .removeTimer: result[step.key]?.timers -= 1
            default: return nil
            }
        }
        return result
    }

    private func contents() throws -> [String: Key] {
        let table = try world.repair(on: 2) { try await $0.read(.seconds(10)) { $0 } }
        var contents: [String: Key] = [:]
        for key in Self.keys {
            let actor = try ActorKey(kind: "till", key: key)
            contents[key] = Key(
                total: try table.state(of: actor).map { try OpenedState<Till>($0, of: actor).value.total },
                jobs: table.jobs.started(by: actor, after: 0, limit: 0).total,
                timers: table.inbox(of: actor)?.timers.count ?? 0
            )
        }
        return contents
    }
}
