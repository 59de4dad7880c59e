import ConclaveCluster
import ConclaveClusterState
import ConclaveSimulation
import Synchronization

/// Migrates carts beside their turns, while upgrades, rollbacks and moves change the build that runs each key.
///
/// It keeps adding keys, so that the old build stores older states after each migration.
///
/// It uses up to 64 carts. The new build raises their version, converts a field and removes two. It migrates them two
/// at a time, beside their turns, and mostly although servers have the old build.
final class CartLoad: Sendable {
    private static let keyLimit = 64

    private let runState: RunState
    private let callers: Callers
    /// The highest count that a reply has shown, for each key by its number.
    private let counts = Mutex<[Int]>([])

    init(_ runState: RunState, _ callers: Callers) {
        self.runState = runState
        self.callers = callers
    }

    /// With small steps, faults meet migrations halfway.
    func configure(_ options: inout ActorClusterOptions) {
        options.durable.migrationBatchCount = 2
    }

    func work(on program: DurableProgram, _ random: inout SimulationRandom) {
        let keyCount = counts.withLock { $0.count }
        if program.build == .new, keyCount > 0, random.oneIn(3) {
            let isForced = !random.oneIn(4)
            let turns = (max(0, keyCount - 4)..<keyCount).map { ($0, Duration.microseconds(random.number(0...20_000))) }
            callers.call(on: program) { try await self.migrate(isForced: isForced, beside: turns, $0, timeout: $1) }
        } else {
            let isNew = keyCount == 0 || keyCount < Self.keyLimit && !random.oneIn(4)
            if isNew { counts.withLock { $0.append(0) } }
            let number = isNew ? keyCount : random.number(0...keyCount - 1)
            callers.call(on: program) { try await self.add(to: number, $0, timeout: $1) }
        }
    }

    /// Each cart has its turns and its fields. If no server has the old build, a migration leaves no older state.
    func verify(_ programs: [DurableProgram]) async throws {
        guard let cluster = programs.first?.cluster else { return }
        if programs.allSatisfy({ $0.build == .new }) {
            try await cluster.migrate(NewCart.self)
            let older = try await cluster.migrate(NewCart.self, isDryRun: true).olderStates
            if !older.isEmpty { runState.fail("migrations", "a migration has succeeded, and has left \(older)") }
        }
        let known = counts.withLock { $0 }
        var found: [String: Int] = [:]
        for try await entry in cluster.durableActors.scan(NewCart.self) {
            let cart = entry.state
            found[entry.key] = cart.count
            if cart.amount != 100 * cart.count || cart.lines.map(\.item) != [entry.key] {
                runState.fail("migrations", "\(entry.key) has lost a field: \(cart)")
            }
        }
        for (number, count) in known.enumerated() { check(found[Self.key(number)] ?? 0, of: number, atLeast: count) }
    }

    private static func key(_ number: Int) -> String { "cart-\(number)" }

    private static func refusalByOldBuild(of key: String) -> ClusterError? {
        guard let kind = ClusterName(bytes: OldCart.kind.utf8), let key = ClusterName(bytes: key.utf8) else {
            return nil
        }
        return .newerState(of: ActorKey(kind: kind, key: key), version: 1, own: 0)
    }

    private func check(_ count: Int, of number: Int, atLeast least: Int) {
        guard count < least else { return }
        runState.fail("migrations", "\(Self.key(number)) has lost a turn: it has \(count) of \(least)")
    }

    /// - Parameter turns: keys, and when each gets a message after the plan is made.
    private func migrate(isForced: Bool, beside turns: [(Int, Duration)], _ program: DurableProgram, timeout: Duration)
        async throws
    {
        var pending = turns
        var latest: DurableMigration?
        defer {
            if let reason = latest?.skipped.values.min(), runState.isRunning(program.process) {
                runState.fail("migrations", "a sound cart was skipped: \(reason)")
            }
        }
        try await program.cluster.migrate(NewCart.self, isForced: isForced, timeout: timeout) { migration in
            latest = migration
            guard !migration.olderStates.isEmpty, runState.isRunning(program.process) else { return }
            for (number, delay) in exchange(&pending, with: []) {
                callers.call(on: program) { program, timeout in
                    try await program.cluster.system.clock.sleep(for: delay)
                    try await self.add(to: number, program, timeout: timeout)
                }
            }
        }
    }

    private func add(to number: Int, _ program: DurableProgram, timeout: Duration) async throws {
        let before = counts.withLock { $0[number] }
        let key = Self.key(number)
        let count: Int
        do {
            switch program.carts {
            case .old(let carts): count = try await carts.ask(key, timeout: timeout) { .add($0) }
            case .new(let carts): count = try await carts.ask(key, timeout: timeout) { .add($0) }
            }
        } catch let error as ClusterError where error.reason == .incompatible {
            // The old build must refuse a state of the new one.
            if error != Self.refusalByOldBuild(of: key) { runState.fail("migrations", "\(key) is refused: \(error)") }
            throw error
        }
        check(count, of: number, atLeast: before + 1)
        counts.withLock { $0[number] = max($0[number], count) }
    }
}
