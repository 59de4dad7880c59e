import ConclaveCoding
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster

private typealias Noted = BasketBuilds.Noted
private typealias Bare = BasketBuilds.Bare
private typealias Remarked = BasketBuilds.Remarked

extension BasketSuites {
    @Suite struct FieldScanTests {
        /// Its scan takes 2 ms for each key.
        private func slowWorld(servers: Int = 1, keys: Int = 150) throws -> BasketWorld {
            try BasketWorld(servers: servers, keys: keys) { $0.scanSliceBytes = 1 }
        }

        private func replaceRare(in world: BasketWorld, on server: UInt64) throws {
            let repairs = try world.cluster(server).durableRepairs
            let json = #"{"visits":5,"lines":[{"quantity":1}]}"#
            try world.simulation.run { [key = world.rare] in
                let revision = try await repairs.state(key, of: "basket").revision
                _ = try await repairs.replaceState(key, of: "basket", with: json, revision: revision, requestID: "r")
            }
        }

        @Test("a raised version answers before it has decoded the older states", .proves("migration-1"))
        func servesAtOnce() throws {
            let world = try BasketWorld(keys: 600)
            try world.deploy(Noted.self)
            basketDecodings.store(0, ordering: .relaxed)
            try world.visit("today", as: Noted.self)
            let count = basketDecodings.load(ordering: .relaxed)
            #expect(count < 200)
            try world.deploy(Bare.self)
            #expect(try world.refusal { try world.visit(world.rare, as: Bare.self) }.hasPrefix("incompatible"))
            #expect(try world.hasNote())
        }

        @Test("a turn during the scan removes a field that the scan has not met", .proves("migration-1"))
        func earlyTurn() throws {
            let world = try slowWorld()
            try world.deploy(Remarked.self)
            try world.visit(world.rare, as: Remarked.self)
            #expect(try world.record().isScanOpen && !world.hasNote())
            try world.simulation.advance(by: .seconds(1))
            try world.deploy(Remarked.self)
            #expect(try world.visit(world.rare, as: Remarked.self) == 2)
        }

        @Test("a restart during the scan repeats it, and removed fields are removed", .proves("migration-1"))
        func restart() throws {
            let world = try slowWorld()
            for _ in 0..<2 {
                try world.deploy(Remarked.self)
                try world.visit("today", as: Remarked.self)
                try #require(try world.record().isScanOpen)
            }
            try world.simulation.advance(by: .seconds(2))
            try #require(try world.record().isScanned)
            #expect(try world.visit(world.rare, as: Remarked.self) == 1 && !world.hasNote())
        }

        @Test("a server that stops leaves its unfinished scan open", .proves("migration-1"))
        func stop() throws {
            let world = try slowWorld()
            try world.deploy(Remarked.self)
            try world.visit("today", as: Remarked.self)
            try #require(try world.record().isScanOpen)
            // Prolongs the moment of a stop in which Raft still accepts commands.
            let server = try world.cluster()
            server.localStatus.shared.withLock { $0.isStopped = true }
            try world.simulation.advance(by: .seconds(1))
            server.localStatus.shared.withLock { $0.isStopped = false }
            #expect(try world.record().isScanOpen)
            try world.deploy(Remarked.self)
            try world.visit("today", as: Remarked.self)
            try world.simulation.advance(by: .seconds(2))
            #expect(try world.record().isScanned)
        }

        @Test("after a crash during the scan, no build drops a field that a turn stored", .proves("migration-1"))
        func crash() throws {
            let world = try slowWorld()
            let repairs = try world.cluster().durableRepairs
            let late = world.keys[world.keys.count - 2]
            let line = BasketWorld.line(late, lines: #"{"quantity":1,"note":"late"}"#)
            _ = try world.simulation.run {
                try await repairs.importStates([line], of: "basket", replacing: true, requestID: "late")
            }
            try world.deploy(Noted.self)
            try world.visit(late, as: Noted.self)
            try #require(try world.record().isScanOpen)
            try world.deploy(Bare.self)
            #expect(try world.refusal { try world.visit(world.rare, as: Bare.self) }.hasPrefix("incompatible"))
            try world.migrate(to: Bare.self)
            #expect(try world.hasNote())
        }

        @Test("another server repeats the scan of a server that has crashed", .proves("migration-1"))
        func takeover() throws {
            let world = try slowWorld(servers: 3)
            try world.restartAll()
            try world.visit("today", as: Remarked.self, on: 2)
            try world.cluster().host(Basket<Remarked>.self)
            try #require(try world.record().isScanOpen)
            world.servers.kill(NodeID(2))
            try world.simulation.advance(by: .seconds(10))
            try #require(try world.record().isScanned)
            #expect(try world.visit(world.rare, as: Remarked.self) == 1 && !world.hasNote())
        }

        @Test("the server that scans replaces an older state at once")
        func replacement() throws {
            let world = try slowWorld()
            try world.deploy(Remarked.self)
            try world.visit("today", as: Remarked.self)
            try replaceRare(in: world, on: 1)
            #expect(try world.record().isScanOpen && !world.hasNote())
        }

        @Test("the types that an interrupted scan has met lose their removed fields")
        func removalAfterCrash() throws {
            let world = try slowWorld()
            let repairs = try world.cluster().durableRepairs
            let line = BasketWorld.line(world.keys[0], lines: #"{"quantity":1,"note":"first"}"#)
            _ = try world.simulation.run {
                try await repairs.importStates([line], of: "basket", replacing: true, requestID: "first")
            }
            try world.deploy(Remarked.self)
            try world.visit("today", as: Remarked.self)
            try #require(try world.record().isScanOpen)
            try world.deploy(Remarked.self)
            try world.visit(world.rare, as: Remarked.self)
            #expect(try !world.hasNote())
        }

        @Test("a later build leaves the kind to the server that scans", .proves("migration-1"))
        func laterBuild() throws {
            let world = try slowWorld(servers: 3, keys: 400)
            try world.restartAll()
            try world.visit("today", as: Noted.self)
            try world.cluster(2).host(Basket<Bare>.self)
            try world.visit("today", as: Bare.self, on: 2)
            try world.simulation.advance(by: .milliseconds(200))
            #expect(try world.record().isScanOpen && world.record().activeHosts.count == 1)
            try replaceRare(in: world, on: 2)
            #expect(try world.record().isScanned && world.hasNote())
            try world.simulation.advance(by: .seconds(2))
            #expect(try world.record().activeHosts.count == 2)
            try world.deploy(Bare.self)
            #expect(try world.refusal { try world.visit(world.rare, as: Bare.self) }.hasPrefix("incompatible"))
        }

        @Test("the scan later decodes the states that it has skipped")
        func secondPass() throws {
            let world = try BasketWorld(keys: 400)
            try world.deploy(Noted.self)
            try world.visit("today", as: Noted.self)
            basketDecodings.store(0, ordering: .relaxed)
            try world.simulation.advance(by: .seconds(5))
            let count = basketDecodings.load(ordering: .relaxed)
            #expect(count == 400)
        }

        @Test("stored paths cover other keys of a dictionary, but no new field")
        func storedPaths() throws {
            struct Value: Codable { var names: [String: BasketBuilds.NotedLine] }
            func bytes(_ key: String, note: String?) throws -> [UInt8] {
                try encodeDurable(Value(names: [key: .init(note: note)]), limit: .max)
            }
            var met = StoredPaths()
            _ = try StoredForm<Value>.knownPaths(in: bytes("a", note: nil), defaults: { [] }, adding: &met)
            #expect(try met.cover(bytes("b", note: nil)) && !met.cover(bytes("a", note: "new")))
            #expect(try !met.cover(Array(bytes("a", note: nil).dropLast())))
        }
    }
}
