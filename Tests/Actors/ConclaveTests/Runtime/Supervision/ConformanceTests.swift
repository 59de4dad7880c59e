import Conclave
import ConclaveTestSupport
import Testing

/// How a child ends.
enum ExitKind: String, CaseIterable, Sendable {
    case normal, shutdown, failed, killed

    /// Whether OTP's supervisor treats it as abnormal.
    var isAbnormal: Bool { self == .failed || self == .killed }

    /// Ends an actor in this way.
    func end(_ actor: ActorRef<Puppet.Message>) {
        switch self {
        case .normal: actor.act { $0.stop() }
        case .shutdown: actor.stop()
        case .failed: actor.act { _ in throw Planned() }
        case .killed: actor.kill()
        }
    }
}

/// Every combination of exit reason, restart type and strategy, with the stops and starts of OTP's supervisor in order.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct ConformanceTests {
    static let restarts: [RestartType] = [.permanent, .transient, .temporary]
    static let strategies: [SupervisionStrategy] = [.oneForOne, .oneForAll, .restForOne]

    struct Case: Sendable, CustomTestStringConvertible {
        var exit: ExitKind
        var restart: RestartType
        var strategy: SupervisionStrategy

        var testDescription: String { "\(restart) child, \(exit), \(strategy)" }

        var isRestarted: Bool { restart == .permanent || (restart == .transient && exit.isAbnormal) }

        /// For the children a, b, c and d. b ends, and d is temporary. `-` is a stop and `+` a start. A killed actor
        /// has no `stopping` hook.
        var expected: [String] {
            let end = exit == .killed ? [] : ["-b"]
            guard isRestarted else { return end }
            switch strategy {
            case .oneForOne: return end + ["+b"]
            case .oneForAll: return end + ["-d", "-c", "-a", "+a", "+b", "+c"]
            case .restForOne: return end + ["-d", "-c", "+b", "+c"]
            }
        }

        static var all: [Case] {
            ExitKind.allCases.flatMap { exit in
                ConformanceTests.restarts.flatMap { restart in
                    ConformanceTests.strategies.map { Case(exit: exit, restart: restart, strategy: $0) }
                }
            }
        }
    }

    @Test(
        "restart type, exit reason and strategy decide which children restart, in order",
        .proves("restart-2", "restart-3"),
        arguments: Case.all
    )
    func staticChildren(_ row: Case) async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let refs = Journal<ActorRef<Puppet.Message>>()
        let restarts: [(String, RestartType)] = [
            ("a", .permanent), ("b", row.restart), ("c", .transient), ("d", .temporary),
        ]
        try world.system.spawn("supervisor") {
            Supervisor(strategy: row.strategy) { context in
                for (name, restart) in restarts {
                    refs.note(
                        try context.spawn(name, options: SpawnOptions(restart: restart)) {
                            Puppet(
                                starting: { _ in journal.note("+\(name)") },
                                stopping: { _, _ in journal.note("-\(name)") }
                            )
                        }
                    )
                }
            }
        }
        #expect(journal.entries == ["+a", "+b", "+c", "+d"])
        row.exit.end(refs.entries[1])
        world.settle()
        #expect(Array(journal.entries.dropFirst(4)) == row.expected)
        // The children that live are the same actors as before.
        for (index, name) in ["a", "b", "c", "d"].enumerated() {
            let heard = Journal<Int>()
            refs.entries[index].act { _ in heard.note(1) }
            world.settle()
            let isAlive =
                switch name {
                case "b": row.isRestarted
                case "d": !row.isRestarted || row.strategy == .oneForOne
                default: true
                }
            #expect(heard.entries.count == (isAlive ? 1 : 0), "\(name)")
        }
        await world.shutdown()
    }

    struct DynamicCase: Sendable, CustomTestStringConvertible {
        var exit: ExitKind
        var restart: RestartType

        var testDescription: String { "\(restart) dynamic child, \(exit)" }

        var isRestarted: Bool { restart == .permanent || (restart == .transient && exit.isAbnormal) }

        /// For the children a, b and c. b ends.
        var expected: [String] { (exit == .killed ? [] : ["-b"]) + (isRestarted ? ["+b"] : []) }

        static var all: [DynamicCase] {
            ExitKind.allCases.flatMap { exit in
                ConformanceTests.restarts.map { DynamicCase(exit: exit, restart: $0) }
            }
        }
    }

    @Test(
        "a dynamic child is restarted from its argument, as its restart type says",
        .proves("restart-4"),
        arguments: DynamicCase.all
    )
    func dynamicChildren(_ row: DynamicCase) async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let refs = Journal<ActorRef<Puppet.Message>>()
        let supervisor = try world.system.spawn("supervisor") {
            DynamicSupervisor(options: SpawnOptions(restart: row.restart)) { (name: String) in
                Puppet(
                    starting: { _ in journal.note("+\(name)") },
                    stopping: { _, _ in journal.note("-\(name)") }
                )
            }
        }
        let caller = try world.system.spawn { Puppet() }
        for name in ["a", "b", "c"] {
            caller.act { context in
                context.ask(supervisor, { .start(name, $0) }) { answer in
                    .act { _ in refs.note(try answer.get()) }
                }
            }
            world.settle()
        }
        #expect(journal.entries == ["+a", "+b", "+c"])
        row.exit.end(refs.entries[1])
        world.settle()
        #expect(Array(journal.entries.dropFirst(3)) == row.expected)
        // The children that live are the same actors as before.
        for (index, isAlive) in [true, row.isRestarted, true].enumerated() {
            let heard = Journal<Int>()
            refs.entries[index].act { _ in heard.note(1) }
            world.settle()
            #expect(heard.entries.count == (isAlive ? 1 : 0), "\(index)")
        }
        await world.shutdown()
        #expect(journal.entries.suffix(row.isRestarted ? 3 : 2).allSatisfy { $0.hasPrefix("-") })
    }

    @Test(
        "the table has every exit reason, restart type and strategy, static and dynamic",
        .proves("restart-2", "restart-3")
    )
    func wholeTable() {
        let rows = Set(Case.all.map(\.testDescription) + DynamicCase.all.map(\.testDescription))
        #expect(rows.count == 4 * 3 * 3 + 4 * 3)
    }

    @Test("any parent can supervise in this way, from its `started`", arguments: strategies)
    func anyParent(_ strategy: SupervisionStrategy) async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let refs = Journal<ActorRef<Puppet.Message>>()
        try world.system.spawn {
            Puppet(starting: { context in
                context.supervise(strategy)
                for name in ["a", "b"] {
                    refs.note(
                        try context.spawn(name, options: .permanent) {
                            Puppet(starting: { _ in journal.note("+\(name)") })
                        }
                    )
                }
            })
        }
        refs.entries[1].act { _ in throw Planned() }
        world.settle()
        let expected =
            switch strategy {
            case .oneForAll: ["+a", "+b", "+a", "+b"]
            case .oneForOne, .restForOne: ["+a", "+b", "+b"]
            }
        #expect(journal.entries == expected)
        await world.shutdown()
    }
}
