import ConclaveFaultSites
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private typealias Old = BasketBuilds.Old
private typealias Noted = BasketBuilds.Noted
private typealias Renamed = BasketBuilds.Renamed
private typealias Bare = BasketBuilds.Bare
private typealias Remarked = BasketBuilds.Remarked

extension BasketSuites {
    @Suite struct MigrationTests {
        private func makeWorld(servers: Int = 1, keys: Int = 25) throws -> BasketWorld {
            try BasketWorld(servers: servers, keys: keys) { $0.migrationBatchCount = 10 }
        }

        @Test("a migration that fails after it has stored states may have taken effect")
        func partialEffect() throws {
            let world = try makeWorld()
            try world.deploy(Renamed.self)
            let error = #expect(throws: ClusterError.self) { _ = try world.migrate(to: Renamed.self) }
            #expect(error?.reason == ClusterError.Reason.incompatible)
            #expect(error?.mayHaveTakenEffect == true)
        }

        @Test("a dry run has the plan, and changes nothing", .proves("migration-2"))
        func plan() throws {
            let world = try makeWorld()
            try world.deploy(Bare.self)
            try world.visit(world.keys[0], as: Bare.self)
            let plan = try world.migrate(to: Bare.self, isDryRun: true)
            #expect(plan.olderStates == [0: 24] && plan.migratedCount == 0)
            #expect(plan.warnings.first?.contains("ends rollbacks") == true)
            #expect(plan.warnings.last?.hasSuffix("are removed: lines.note") == true, "\(plan.warnings)")
            #expect(try world.versions() == [0: 24, 1: 1] && !world.hasLogged("migrates"))
        }

        @Test("a migration converts all states in batches, and a second one has no work", .proves("migration-2"))
        func all() throws {
            let world = try makeWorld()
            try world.deploy(Bare.self)
            let counts = Mutex<[Int]>([])
            let result = try world.migrate(to: Bare.self) { step in counts.withLock { $0.append(step.migratedCount) } }
            #expect(counts.withLock { $0 } == [0, 0, 10, 20, 25, 25])
            #expect("\(result)" == #"migrated 25 of 25 states of "basket" to version 1"#)
            #expect(try world.versions() == [1: 25] && !world.hasNote())
            #expect(world.hasLogged("migrates", "version 0: 25 states", "ends rollbacks"))
            #expect(try world.migrate(to: Bare.self).olderStates.isEmpty)
        }

        @Test("after a migration, a restart decodes no state for its index")
        func restart() throws {
            let world = try makeWorld(keys: 100)
            try world.deploy(Bare.self)
            try world.migrate(to: Bare.self)
            try world.deploy(Bare.self)
            basketDecodings.store(0, ordering: .relaxed)
            let index = try world.cluster().index(Basket<Bare>.self, by: "visits")
            #expect(try world.simulation.run { try await index.count(0) } == 100)
            let count = basketDecodings.load(ordering: .relaxed)
            #expect(count < 20)
        }

        @Test("a migration continues after a crash", .proves("migration-2"))
        func resumes() throws {
            let world = try makeWorld()
            try world.deploy(Bare.self)
            let migration = try StateMigration(
                world.cluster().durableRepairs,
                of: "basket",
                requestID: "r",
                .seconds(9)
            )
            try world.simulation.run {
                _ = try await migration.step(after: migration.step(after: migration.plan()))
            }
            try world.deploy(Bare.self)
            let result = try world.migrate(to: Bare.self)
            #expect(try result.olderStates == [0: 15] && result.migratedCount == 15 && world.versions() == [1: 25])
        }

        @Test("a migration skips what it cannot convert or would lose, and fails", .proves("migration-2"))
        func skips() throws {
            let world = try makeWorld()
            let repairs = try world.cluster().durableRepairs
            let line = BasketWorld.line("broken", visits: -1)
            _ = try world.simulation.run { try await repairs.importStates([line], of: "basket", requestID: "broken") }
            try world.deploy(Noted.self)
            try world.visit("today", as: Noted.self)
            try world.deploy(Renamed.self)
            let latest = Mutex<DurableMigration?>(nil)
            let refusal = try world.refusal {
                try world.migrate(to: Renamed.self) { step in latest.withLock { $0 = step } }
            }
            #expect(refusal.hasPrefix("incompatible: 2 states of"), "\(refusal)")
            let skipped = try #require(latest.withLock { $0?.skipped })
            #expect(skipped["broken"]?.contains("Negative") == true && skipped[world.rare]?.contains("note") == true)
            #expect(try world.versions() == [0: 2, 1: 25] && world.hasNote() && world.hasLogged("skips", "broken"))
        }

        @Test("a migration and a table keep a field that seems renamed", .proves("migration-2"))
        func renamed() throws {
            let world = try makeWorld()
            try world.deploy(Renamed.self)
            let refusal = try world.refusal { try world.migrate(to: Renamed.self) }
            #expect(refusal.hasPrefix("incompatible: 1 state"), "\(refusal)")
            #expect(try world.versions() == [0: 1, 1: 24] && world.hasNote())
            #expect(world.hasLogged("skips", "does not know: lines[0].note"))
            let actor = try ActorKey(kind: "basket", key: world.rare)
            let stored = try #require(try world.read { $0.state(of: actor) })
            #expect(try !StateCells(stored, of: actor, type: Basket<Renamed>.self).isTyped)
            #expect(try StateCells(stored, of: actor, type: Basket<Remarked>.self).isTyped)
        }

        @Test("a migration is refused while a host has a lower version, unless it is forced", .proves("migration-3"))
        func olderHosts() throws {
            let world = try makeWorld(servers: 3)
            try world.deployEverywhere(Bare.self)
            try world.deploy(Old.self, on: 2)
            try world.simulation.advance(by: .seconds(3))
            let refusal = try world.refusal { try world.migrate(to: Bare.self) }
            #expect(refusal.hasPrefix("conflict") && refusal.contains("migrated states: \(NodeID(2))."), "\(refusal)")
            #expect(try world.migrate(to: Bare.self, isDryRun: true).warnings.contains { $0.contains("be refused") })
            #expect(try world.versions() == [0: 25])
            #expect(try world.migrate(to: Bare.self, isForced: true).warnings.contains { $0.contains("may refuse") })
            #expect(try world.versions() == [1: 25])
        }

        @Test("a migration to a version that no server has hosted is refused", .proves("migration-3"))
        func unhosted() throws {
            let world = try makeWorld()
            try world.restartAll()
            let refusal = try world.refusal { try world.migrate(to: Bare.self, isForced: true) }
            #expect(refusal.hasPrefix("conflict: no server hosts version 1"), "\(refusal)")
        }

        @Test(
            "a migration undoes no turn that runs beside it",
            .proves("migration-2"),
            arguments: [nil, PlantedBug.blindMigration]
        )
        func besideTurns(bug: PlantedBug?) throws {
            try PlantedBug.planting(bug) {
                let world = try BasketWorld(servers: 3, keys: 60)
                try world.deployEverywhere(Bare.self)
                let cluster = try world.cluster()
                let baskets = try cluster.host(Basket<Bare>.self)
                let visits = try world.simulation.run { [keys = world.keys] in
                    try await withThrowingTaskGroup(of: Void.self) { group in
                        for (place, key) in keys.enumerated() {
                            group.addTask {
                                try await cluster.system.clock.sleep(for: .microseconds(500 * place))
                                _ = try await baskets.ask(key, timeout: .seconds(30)) { .visit($0) }
                            }
                        }
                        try await cluster.migrate(Basket<Bare>.self)
                        try await group.waitForAll()
                    }
                    return try await cluster.state(of: Basket<Bare>.self, keys: keys).map(\.visits)
                }
                #expect(visits.allSatisfy { $0 == 1 } == (bug == nil))
                #expect(world.hasLogged("stores", "with version 1"))
            }
        }
    }
}

#if os(Linux)
    /// Version 1 traps when it decodes a marked state.
    private struct Crate<Build: BasketBuild>: DurableBehavior {
        static var kind: String { "crate" }
        static var version: Int { Build.version }

        var isMarked = false

        init() {}

        init(from decoder: any Decoder) throws {
            isMarked = try decoder.container(keyedBy: CodingKeys.self).decode(Bool.self, forKey: .isMarked)
            precondition(!isMarked || Build.version == 0, "the test's decoding traps")
        }

        func receive(_ message: consuming BasketMessage, _ turn: inout Turn<Self>) {
            if case .visit(let reply) = message { reply(0) }
        }
    }

    private func migrateCrates() async throws -> DurableMigration? {
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        let old = try await ActorCluster(options, in: ActorSystem("old", workers: 2))
        _ = try await old.host(Crate<Old>.self).ask("a", timeout: .seconds(120)) { .visit($0) }
        let lines = (0..<9).map { #"{"key":"\#($0)","state":{"isMarked":\#($0 == 4)}}"# }
        try await old.durableRepairs.importStates(lines, of: "crate", requestID: "fill", timeout: .seconds(120))
        await old.system.shutdown()
        options.isNewCluster = false
        let new = try await ActorCluster(options, in: ActorSystem("new", workers: 2))
        try new.host(Crate<Bare>.self)
        var latest: DurableMigration?
        let result = try? await new.migrate(Crate<Bare>.self, timeout: .seconds(120)) { latest = $0 }
        await new.system.shutdown()
        return result == nil ? latest : nil
    }

    extension BasketSuites.MigrationTests {
        @Test("a state whose decoding traps is skipped, and the others are migrated")
        func trap() async {
            await #expect(processExitsWith: .success) {
                let latest = try #require(try await migrateCrates())
                #expect(latest.migratedCount == 8 && latest.skipped["4"]?.contains("trapped") == true)
            }
        }
    }
#endif
