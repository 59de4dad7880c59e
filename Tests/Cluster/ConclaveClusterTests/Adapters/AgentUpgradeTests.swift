import ConclaveActorSimulation
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@Suite(.admitted(.computing)) struct AgentUpgradeTests {
    private let owner = NodeID(1)
    private let caller = NodeID(2)

    /// The old build owns all diaries, and the new one calls them.
    private func startMixed(_ simulation: Simulation) throws -> DiaryCluster {
        let diaries = try DiaryCluster(simulation, servers: 2)
        try simulation.advance(by: .seconds(3))
        try deploy(.newCaller, to: caller, diaries, simulation)
        return diaries
    }

    private func deploy(_ build: DiaryCluster.Build, to id: NodeID, _ diaries: DiaryCluster, _ simulation: Simulation)
        throws
    {
        try simulation.run { await diaries.deploy(build, to: id) }
        try simulation.advance(by: .seconds(4))
    }

    @Test("an old owner refuses and logs a new function or argument, until its upgrade", .proves("function-1"))
    func oldOwner() throws {
        let simulation = Simulation(seed: 1)
        let diaries = try startMixed(simulation)
        let diary = try #require(try diaries.new("a", on: caller))
        try simulation.run { () async throws in
            #expect(try await diary.call(NewDiary.Write(entry: "one")) == 1)
            let stamp = await clusterReason { _ = try await diary.call(NewDiary.Stamp(entry: "two"), requestID: "2") }
            let trial = await clusterReason { _ = try await diary.call(NewDiary.Write(entry: "no", dryRun: true)) }
            #expect(stamp == .incompatible && trial == .incompatible)
            #expect(diaries.hasLogged("stamp", on: owner))
            diary.cast(NewDiary.Stamp(entry: "no"))
            diary.cast(NewDiary.Write(entry: "no", dryRun: true))
            #expect(try await diary.call(NewDiary.Write(entry: "two")) == 2)
            #expect(diaries.hasLogged("stamp", on: caller) && diaries.hasLogged("dryRun", on: caller, from: .debug))
        }
        try deploy(.new, to: owner, diaries, simulation)
        try simulation.run { () async throws in
            #expect(try await diary.call(NewDiary.Stamp(entry: "three"), requestID: "2") == 3)
            #expect(try await diary.state().entries == ["one", "two", "three"])
        }
    }

    @Test("a field that a new function has set survives a rollback", .proves("function-2"))
    func rollback() throws {
        let simulation = Simulation(seed: 1)
        let diaries = try startMixed(simulation)
        let diary = try #require(try diaries.new("a", on: caller))
        try deploy(.new, to: owner, diaries, simulation)
        #expect(try simulation.run { try await diary.call(NewDiary.Stamp(entry: "one"), requestID: "1") } == 1)
        try deploy(.old, to: owner, diaries, simulation)
        let old = try #require(try diaries.old("a", on: owner))
        try simulation.run { () async throws in
            #expect(try await old.call(OldDiary.Write(entry: "two")) == 2)
            #expect(try await diary.call(NewDiary.Stamp(entry: "one"), requestID: "1") == 1)
            let state = try await diary.state()
            #expect(state.entries == ["one", "two"] && state.stamps == 1)
        }
    }

    @Test("an unreadable stored cast delays no call, and runs after the upgrade", .proves("function-3"))
    func storedCastWaits() throws {
        let simulation = Simulation(seed: 1)
        let diaries = try startMixed(simulation)
        let diary = try #require(try diaries.new("a", on: caller))
        let clerks = try #require(try diaries.clerks(on: caller))
        try simulation.run { () async throws in
            _ = try await clerks.ask("a") { .tryWriting("no", $0) }
            _ = try await clerks.ask("a") { .stamp("two", $0) }
            #expect(try await diary.call(NewDiary.Write(entry: "one")) == 1)
            #expect(diaries.hasLogged("dryRun", on: owner))
        }
        try deploy(.new, to: owner, diaries, simulation)
        let state = try simulation.run { try await diary.wait(timeout: .seconds(90)) { $0.stamps > 0 } }
        #expect(state.entries == ["one", "two"])
    }

    @Test("a stored cast that no build reads is shown to operators, and still waits", .proves("function-3"))
    func storedCastIsListed() throws {
        let simulation = Simulation(seed: 1)
        simulation.allowFailures { path, error in path == "diary/a" && "\(error)".contains("other types") }
        let diaries = try DiaryCluster(simulation, servers: 1)
        try deploy(.newCaller, to: owner, diaries, simulation)
        let clerks = try #require(try diaries.clerks(on: owner))
        _ = try simulation.run { try await clerks.ask("a") { .stamp("one", $0) } }
        try deploy(.old, to: owner, diaries, simulation)
        try simulation.skip(by: .seconds(1000))
        #expect(diaries.hasLogged("waits for another build or an operator", on: owner))
        let directory = try #require(diaries.servers.cluster(on: owner)).durableActors
        let listed = try simulation.run { try await directory.setAsideMessages() }
        #expect(listed.map(\.messageJSON) == [#"{"stamp":{"arguments":{"entry":"one"}}}"#])
        try deploy(.new, to: owner, diaries, simulation)
        let diary = try #require(try diaries.new("a", on: owner))
        let state = try simulation.run { try await diary.wait(timeout: .seconds(90)) { $0.stamps > 0 } }
        #expect(state.entries == ["one"])
    }

    // CONCLAVE_SEEDS=1000 swift test --filter 'AgentUpgradeTests/deploymentUnderFaults'
    @Test("each function takes effect once, under all faults and a deployment", .proves("function-1", "function-2"))
    func deploymentUnderFaults() throws {
        let seeds = testSeeds(count: testSize(quick: 1, full: 6))
        var refusals = 0
        try Simulation.explore(seeds: seeds.count, startingAt: seeds.lowerBound) { simulation in
            let deployment = try Deployment(simulation)
            try deployment.run()
            refusals += deployment.refusals.withLock { $0 }
        }
        if seeds.count > 1 { #expect(refusals > 0, "no new function has reached an old owner") }
    }
}

/// Callers of both builds, while faults happen and the new build is deployed. Odd seeds also roll one server back.
private final class Deployment: Sendable {
    private static let keys = ["a", "b", "c"]
    private static let rounds = 6

    /// How often an old owner has refused a call.
    let refusals = Mutex(0)
    private let simulation: Simulation
    private let diaries: DiaryCluster
    /// The position that each call has returned for its entry.
    private let positions = Mutex<[(key: String, entry: String, position: Int)]>([])

    init(_ simulation: Simulation) throws {
        self.simulation = simulation
        diaries = try DiaryCluster(simulation, servers: 3)
    }

    func run() throws {
        simulation.always("no entry repeats, no dry run writes, and no stamp is lost") {
            [weak servers = diaries.servers] in
            try Self.keys.allSatisfy { key in
                guard let diary = try servers?.state(of: NewDiary.self, key: key) else { return true }
                return Set(diary.entries).count == diary.entries.count && !diary.entries.contains("dry")
                    && diary.stamps == diary.entries.count { $0.hasPrefix("stamp") }
            }
        }
        diaries.servers.injectFaults(for: .seconds(20))
        try simulation.run(deadline: .seconds(600)) {
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { await self.deploy() }
                group.addTask { await self.write() }
                for key in Self.keys { group.addTask { await self.useNewFunctions(of: key) } }
                try await group.waitForAll()
            }
        }
        // A stored cast that has met an old owner waits for a minute or more.
        try simulation.skip(by: .seconds(200))
        try simulation.eventually("all servers read each entry at its position", within: .seconds(300)) {
            try await self.isComplete()
        }
    }

    private func deploy() async {
        var steps: [(DiaryCluster.Build, UInt64)] = [(.new, 1), (.new, 2), (.new, 3)]
        if simulation.seed % 2 == 1 { steps.insert(contentsOf: [(.old, 1), (.new, 1)], at: 2) }
        for (build, server) in steps {
            await simulation.sleep(for: .seconds(4))
            await diaries.deploy(build, to: NodeID(server))
        }
    }

    private func write() async {
        for round in 0..<Self.rounds {
            await simulation.sleep(for: .seconds(2))
            let key = Self.keys[round % Self.keys.count]
            let entry = "write-\(round)"
            let position = await retry { server -> Int? in
                guard let old = try diaries.old(key, on: server) else {
                    return try await diaries.new(key, on: server)?.call(NewDiary.Write(entry: entry), requestID: entry)
                }
                return try await old.call(OldDiary.Write(entry: entry), requestID: entry)
            }
            positions.withLock { $0.append((key, entry, position)) }
        }
    }

    /// Each key begins with another new thing, so that each can meet an old owner.
    private func useNewFunctions(of key: String) async {
        if key == "a" {
            _ = await retry { try await diaries.clerks(on: $0)?.ask(key, requestID: "1") { .stamp("stamp-sent", $0) } }
        } else if key == "b" {
            _ = await retry { try await diaries.new(key, on: $0)?.call(NewDiary.Write(entry: "dry", dryRun: true)) }
        }
        let position = await retry { server in
            try await diaries.new(key, on: server)?.call(NewDiary.Stamp(entry: "stamp"), requestID: "stamp")
        }
        positions.withLock { $0.append((key, "stamp", position)) }
    }

    /// Tries one server after another. An attempt returns nil if its server is down, or has the wrong build.
    private func retry<Value>(_ attempt: (NodeID) async throws -> Value?) async -> Value {
        var count: UInt64 = 0
        while true {
            do {
                if let value = try await attempt(NodeID(count % 3 + 1)) { return value }
            } catch {
                if (error as? ClusterError)?.reason == .incompatible { refusals.withLock { $0 += 1 } }
            }
            count += 1
            await simulation.sleep(for: .milliseconds(300))
        }
    }

    private func isComplete() async throws -> Bool {
        for server in diaries.servers.servers {
            for key in Self.keys {
                guard let entries = try await diaries.new(key, on: server)?.state().entries else { return false }
                let calls = positions.withLock { $0.filter { $0.key == key } }
                guard entries.count == calls.count + (key == "a" ? 1 : 0),
                    calls.allSatisfy({ entries.firstIndex(of: $0.entry) == $0.position - 1 })
                else { return false }
            }
        }
        return true
    }
}
