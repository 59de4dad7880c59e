import ConclaveTestSupport
import Testing

@testable import Conclave

/// Links between the children of a supervisor, in random orders of their steps.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct LinkedGroupTests {
    private typealias Actor = ActorRef<Puppet.Message>

    /// Where the client runs, below the database's supervisor.
    enum Place: CaseIterable { case sibling, nested, dynamic }

    private struct Service {
        let world = SteppedWorld()
        private let starts = Journal<(name: String, actor: Actor)>()

        func references(_ name: String) -> [Actor] { starts.entries.filter { $0.name == name }.map(\.actor) }

        func latest(_ name: String) throws -> Actor { try #require(references(name).last) }

        func part(_ name: String, linkedTo other: String? = nil) -> @Sendable () -> Puppet {
            { [starts] in
                Puppet(starting: { context in
                    starts.note((name, context.myself))
                    if let partner = starts.entries.last(where: { $0.name == other }) { context.link(partner.actor) }
                })
            }
        }

        func spawnClient(_ place: Place, _ context: borrowing Context<Never>) throws {
            let client = part("client", linkedTo: "database")
            switch place {
            case .sibling: try context.spawn(options: .permanent, client)
            case .nested:
                try context.spawn(options: .permanent) { Supervisor { try $0.spawn(options: .permanent, client) } }
            case .dynamic:
                try context.spawn(options: .permanent) {
                    Puppet(starting: { context in
                        context.superviseDynamically()
                        try context.spawn(options: .permanent, client)
                    })
                }
            }
        }
    }

    private func forEachOrder(_ body: (Service, _ settle: () -> Void, Comment) throws -> Void) async throws {
        for seed in testSeeds(count: testSize(quick: 20, full: 200)) {
            var random = TestRandom(seed: seed)
            let service = Service()
            try body(service, { service.world.scheduler.settle(using: &random) }, "\(repeatCommand(seed: seed))")
            await service.world.shutdown()
        }
    }

    @Test(
        "a linked client's failure restarts its database once",
        .proves("link-7", "link-8"),
        arguments: Place.allCases,
        [SupervisionStrategy.restForOne, .oneForAll]
    )
    func failedClient(_ place: Place, _ strategy: SupervisionStrategy) async throws {
        try await forEachOrder { service, settle, seed in
            _ = try service.world.system.spawnSupervisor(strategy: strategy) { context in
                try context.spawn(options: .permanent, service.part("database"))
                try service.spawnClient(place, context)
            }
            settle()
            for round in 1...2 {
                try service.latest("client").act { _ in throw Planned() }
                settle()
                try #require(service.references("database").count == 1 + round, seed)
                try #require(!service.latest("client").cell.isKnownToHaveEnded, seed)
            }
        }
    }

    @Test(
        "a transient child keeps its reference if a sibling's exit comes before its stop",
        .proves("link-8", "start-5", "restart-5"),
        arguments: ["first", "client"],
        [SupervisionStrategy.restForOne, .oneForAll]
    )
    func transientMember(_ stopped: String, _ strategy: SupervisionStrategy) async throws {
        try await forEachOrder { service, settle, seed in
            // One restart is allowed, so the exit must not count as a second one.
            _ = try service.world.system.spawnSupervisor(strategy: strategy, intensity: .otp) { context in
                try context.spawn(options: .permanent, service.part("first"))
                try context.spawn(options: .transient, service.part("database"))
                try service.spawnClient(.sibling, context)
            }
            settle()
            try service.latest(stopped).stop()
            settle()
            let references = service.references("database")
            if stopped == "client", strategy == .restForOne {
                // The client's group does not include the database, which ends as in OTP.
                try #require(references[0].cell.isKnownToHaveEnded, seed)
            } else {
                try #require(references == [references[0], references[0]], seed)
                try #require(!references[0].cell.isKnownToHaveEnded, seed)
            }
        }
    }

    @Test(
        "a significant child that ends with its group does not end its supervisor",
        .proves("link-8", "restart-12"),
        arguments: [RestartType.temporary, .transient],
        [ExitKind.shutdown, .failed]
    )
    func significantMember(_ restart: RestartType, _ exit: ExitKind) async throws {
        try await forEachOrder { service, settle, seed in
            let supervisor = try service.world.system.spawn {
                Supervisor(strategy: .oneForAll, autoShutdown: .anySignificant) { context in
                    try context.spawn(options: .permanent, service.part("database"))
                    let options = SpawnOptions(restart: restart, isSignificant: true)
                    try context.spawn(options: options, service.part("job", linkedTo: "database"))
                }
            }
            settle()
            exit.end(try service.latest("database"))
            settle()
            try #require(!supervisor.cell.isKnownToHaveEnded, seed)
        }
    }

    @Test("a significant child that starts during a group restart ends its parent", .proves("restart-12"))
    func lateChild() async throws {
        let service = Service()
        let parent = try service.world.system.spawn {
            Puppet(starting: { context in
                context.supervise(.oneForAll, autoShutdown: .anySignificant)
                try context.spawn(options: .permanent, service.part("first"))
                let patient = SpawnOptions(restart: .permanent, onStop: .finishHandler)
                try context.spawn(options: patient) { AsyncPuppet() }.act { try await $0.sleep(for: .seconds(1)) }
            })
        }
        service.world.settle()
        try service.latest("first").kill()
        service.world.settle()
        parent.act { try $0.spawn(options: SpawnOptions(isSignificant: true)) { Puppet() }.stop() }
        service.world.settle()
        service.world.advance(by: .seconds(1))
        #expect(parent.cell.isKnownToHaveEnded)
        await service.world.shutdown()
    }

    @Test("after a group restart, a linked exit ends a transient child for good", .proves("restart-2"))
    func afterRestart() async throws {
        try await forEachOrder { service, settle, seed in
            let system = service.world.system
            _ = try system.spawnSupervisor(strategy: .oneForAll) { context in
                try context.spawn(options: .permanent, service.part("first"))
                try context.spawn(options: .transient, service.part("database"))
            }
            try service.latest("first").kill()
            settle()
            try system.spawn(nil, service.part("visitor", linkedTo: "database")).stop()
            settle()
            try #require(service.latest("database").cell.isKnownToHaveEnded, seed)
            try #require(system.counts.restarts == 2, seed)
        }
    }

    @Test(
        "an exit during a backoff ends the next incarnation only if its sender is gone",
        .proves("link-7", "link-8"),
        arguments: [RestartType.temporary, .permanent]
    )
    func exitDuringBackoff(_ restart: RestartType) async throws {
        let service = Service()
        let system = service.world.system
        let backoff = RestartBackoff(.seconds(1), upTo: .seconds(1), jitter: 0)
        let database = try system.spawn(
            options: SpawnOptions(restart: .permanent, backoff: backoff),
            service.part("database")
        )
        database.kill()
        service.world.settle()
        try system.spawn(options: SpawnOptions(restart: restart), service.part("client", linkedTo: "database")).kill()
        service.world.settle()
        for _ in 0..<3 { service.world.advance(by: .seconds(1)) }
        #expect(service.references("database").count == (restart == .temporary ? 3 : 2))
        await service.world.shutdown()
    }
}
