import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Calls profiles from both builds, while upgrades, rollbacks and moves change the build that runs each key.
///
/// It uses two profiles. The new build adds a field to their state, and an optional field to two messages. Each key
/// runs in the build of its owner.
final class ProfileLoad: Sendable {
    private enum Call {
        /// Only the new build can send a bonus.
        case visit(wantsBonus: Bool)
        case planGrant(after: Duration)
    }

    private let runState: RunState
    private let callers: Callers
    private let keys: [String]
    /// The highest count that a reply has shown, by key.
    private let visitCounts = Mutex<[String: Int]>([:])

    init(_ runState: RunState, _ callers: Callers) {
        self.runState = runState
        self.callers = callers
        keys = (0..<2).map { "profile-\(runState.simulation.seed % 100)-\($0)" }
    }

    /// Whether it is a grant that the old build cannot read. Operators see that after 15 minutes.
    static func needsNewBuild(_ message: DurableDirectory.SetAsideMessage) -> Bool {
        message.keepsPlace && message.kind == ProfileCard.kind && message.messageJSON.contains("\"bonus\"")
    }

    func work(on program: DurableProgram, _ random: inout SimulationRandom) {
        guard let key = random.pick(keys) else { return }
        let call: Call =
            random.oneIn(4) ? .planGrant(after: random.milliseconds(0...8_000)) : .visit(wantsBonus: random.oneIn(2))
        callers.call(on: program) { _ = try await self.ask(key, call, $0, timeout: $1) }
    }

    /// Both builds can change each key, and a grant that the old build cannot read is kept.
    func verify(_ programs: [DurableProgram]) async throws {
        for (place, key) in keys.enumerated() {
            let program = programs[place % programs.count]
            let view = try await ask(key, .visit(wantsBonus: false), program, timeout: Callers.usualTimeout)
            let timers = try await program.cluster.durableActors.actor(key, of: ProfileCard.kind).timers
            try Unsettled.unless(view.card.isGrantPlanned == !timers.isEmpty, "\(key) is \(view) with timers \(timers)")
        }
    }

    private func ask(_ key: String, _ call: Call, _ program: DurableProgram, timeout: Duration) async throws
        -> ProfileView
    {
        var visitCount = visitCounts.withLock { $0[key] ?? 0 }
        var hasBonus = false
        if case .visit(let wantsBonus) = call {
            visitCount += 1
            if case .new = program.profiles { hasBonus = wantsBonus }
        }
        do {
            let view = try await send(call, hasBonus: hasBonus, to: key, program.profiles, timeout: timeout)
            runState.check { () throws(Violation) in try view.check(of: key, visitCount: visitCount, hadBonus: hasBonus)
            }
            visitCounts.withLock { $0[key] = max($0[key] ?? 0, view.card.visitCount) }
            return view
        } catch let error as ClusterError where error.reason == .incompatible && !hasBonus {
            runState.fail("builds", "\(key) has refused a message that both builds know: \(error)")
            throw error
        }
    }

    private func send(
        _ call: Call,
        hasBonus: Bool,
        to key: String,
        _ profiles: DurableProgram.Profiles,
        timeout: Duration
    ) async throws -> ProfileView {
        switch (profiles, call) {
        case (.old(let old), .visit): try await old.ask(key, timeout: timeout) { .visit(hasBonus: false, $0) }
        case (.new(let new), .visit):
            try await new.ask(key, timeout: timeout) { .visit(hasBonus: hasBonus, bonus: hasBonus ? 1 : nil, $0) }
        case (.old(let old), .planGrant(let delay)):
            try await old.ask(key, timeout: timeout) { .planGrant(after: delay, $0) }
        case (.new(let new), .planGrant(let delay)):
            try await new.ask(key, timeout: timeout) { .planGrant(after: delay, $0) }
        }
    }
}
