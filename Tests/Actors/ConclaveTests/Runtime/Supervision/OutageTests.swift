import Conclave
import ConclaveTestSupport
import Testing

/// A child with a backoff whose service stays unreachable.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct OutageTests {
    private static let short = RestartBackoff(.milliseconds(10), upTo: .seconds(1))

    private let world = SteppedWorld()
    private let warnings = Journal<String?>()

    init() {
        world.system.onLog { [warnings] in
            if $0.fields["event"] == "backoffTooShort" { warnings.note($0.fields["child"]) }
        }
    }

    /// Returns whether the child runs again after an outage of a minute.
    private func survivesOutage(_ options: SpawnOptions, _ strategy: SupervisionStrategy = .oneForOne) throws -> Bool {
        let isDown = Guarded(false)
        let journal = Journal<String>()
        let (_, child) = try world.system.spawnSupervisor("parent", strategy: strategy) { context in
            try context.spawn("database", options: options) {
                Puppet(journal, starting: { _ in if isDown.withLock({ $0 }) { throw Planned() } })
            }
        }
        isDown.withLock { $0 = true }
        child.act { _ in throw Planned() }
        child.send(.note("answered"))
        for _ in 0..<6000 { world.advance(by: .milliseconds(10)) }
        isDown.withLock { $0 = false }
        world.advance(by: .seconds(10))
        return journal.entries == ["answered"]
    }

    @Test(
        "a child that restarts without limit outlasts an outage",
        .proves("restart-16"),
        arguments: [SupervisionStrategy.oneForOne, .oneForAll, .restForOne]
    )
    func unlimited(strategy: SupervisionStrategy) async throws {
        var options = SpawnOptions(restart: .permanent, backoff: Self.short)
        options.restartsWithoutLimit = true
        #expect(try survivesOutage(options, strategy))
        #expect(warnings.entries == [])
        await world.shutdown()
    }

    @Test(
        "the log warns exactly if a backoff does not outlast the intensity",
        .proves("restart-7", "restart-17"),
        arguments: [(10, 1000, false), (100, 10_000, true), (500, 500, false), (510, 510, true)]
    )
    func limited(minimum: Int, maximum: Int, survives: Bool) async throws {
        let backoff = RestartBackoff(.milliseconds(minimum), upTo: .milliseconds(maximum), jitter: 0)
        #expect(try survivesOutage(SpawnOptions(restart: .permanent, backoff: backoff)) == survives)
        #expect(warnings.entries == (survives ? [] : ["/parent/database"]))
        await world.shutdown()
    }

    @Test("children of one kind cause one warning", .proves("restart-17"))
    func oneWarning() async throws {
        for number in 1...3 {
            try world.system.spawn("\(number)", options: SpawnOptions(restart: .permanent, backoff: Self.short)) {
                Puppet()
            }
        }
        #expect(warnings.entries == ["/1"])
        await world.shutdown()
    }

    @Test("restarts without limit need a backoff", .proves("restart-16"))
    func needsBackoff() async throws {
        var options = SpawnOptions.permanent
        options.restartsWithoutLimit = true
        let error = try #require(throws: (any Error).self) { try world.system.spawn(options: options) { Puppet() } }
        #expect("\(error)".contains("Set a backoff"))
        await world.shutdown()
    }
}
