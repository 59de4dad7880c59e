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
    @Suite struct SurveyTests {
        /// Its survey takes 2 ms for each key.
        private func slowWorld(servers: Int = 1, keys: Int = 150) throws -> BasketWorld {
            try BasketWorld(servers: servers, keys: keys) { $0.surveySliceBytes = 1 }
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

        @Test("a turn during the survey removes a field that the survey has not met", .proves("migration-1"))
        func earlyTurn() throws {
            let world = try slowWorld()
            try world.deploy(Remarked.self)
            try world.visit(world.rare, as: Remarked.self)
            #expect(try world.record().isSurveyOpen && !world.hasNote())
            try world.simulation.advance(by: .seconds(1))
            try world.deploy(Remarked.self)
            #expect(try world.visit(world.rare, as: Remarked.self) == 2 && !world.hasLogged("interrupted"))
        }

        @Test("after a crash during the survey, no build drops a field that it has not met", .proves("migration-1"))
        func crash() throws {
            let world = try slowWorld()
            try world.deploy(Noted.self)
            try world.visit("today", as: Noted.self)
            try #require(try world.record().isSurveyOpen)
            try world.deploy(Bare.self)
            #expect(try world.refusal { try world.visit(world.rare, as: Bare.self) }.hasPrefix("incompatible"))
            try world.migrate(to: Bare.self)
            #expect(try world.hasNote() && world.hasLogged("the survey of", "was interrupted"))
        }

        @Test("the types that an interrupted survey has met lose their removed fields")
        func removalAfterCrash() throws {
            let world = try slowWorld()
            let repairs = try world.cluster().durableRepairs
            let line = BasketWorld.line(world.keys[0], lines: #"{"quantity":1,"note":"first"}"#)
            _ = try world.simulation.run {
                try await repairs.importStates([line], of: "basket", replacing: true, requestID: "first")
            }
            try world.deploy(Remarked.self)
            try world.visit("today", as: Remarked.self)
            try #require(try world.record().isSurveyOpen)
            try world.deploy(Remarked.self)
            try world.visit(world.rare, as: Remarked.self)
            #expect(try !world.hasNote())
        }

        @Test("a later build leaves the kind to the server that surveys", .proves("migration-1"))
        func laterBuild() throws {
            let world = try slowWorld(servers: 3, keys: 400)
            try world.restartAll()
            try world.visit("today", as: Noted.self)
            try world.cluster(2).host(Basket<Bare>.self)
            try world.visit("today", as: Bare.self, on: 2)
            try world.simulation.advance(by: .milliseconds(200))
            #expect(try world.record().isSurveyOpen && world.record().activeHosts.count == 1)
            let repairs = try world.cluster(2).durableRepairs
            let refusal = try world.refusal {
                try world.simulation.run { [key = world.rare] in
                    let old = try await repairs.state(key, of: "basket")
                    let json = #"{"visits":5,"lines":[{"quantity":1}]}"#
                    try await repairs.replaceState(
                        key,
                        of: "basket",
                        with: json,
                        revision: old.revision,
                        requestID: "r"
                    )
                }
            }
            #expect(refusal.hasPrefix("conflict"), "\(refusal)")
            try world.simulation.advance(by: .seconds(2))
            #expect(try world.record().activeHosts.count == 2 && !world.hasLogged("interrupted"))
            try world.deploy(Bare.self)
            #expect(try world.refusal { try world.visit(world.rare, as: Bare.self) }.hasPrefix("incompatible"))
        }

        @Test("the survey later decodes the states that it has skipped")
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
