internal import RaftCore
internal import Synchronization

/// The checker of `Deployments`: each accepted number is booked once, or its loss is both allowed and reported.
final class Bookings: Sendable {
    /// The way of a number to its durable actor.
    enum Kind: String {
        case send
        /// Through a singleton.
        case letter
        case job
        /// From a `stopping` hook.
        case hook
    }

    /// One deployment, in which each server stops once.
    struct Round {
        enum Fault: String, CaseIterable { case slowDisks = "slow-disks", cutLinks = "cut-links" }

        /// Whether a majority runs at all times.
        var keepsMajority = true
        var fault: Fault?
    }

    private struct State {
        var round = Round()
        var lastNumber = 0
        /// The rest is about the current round.
        var accepted: [Int: (kind: Kind, server: NodeID)] = [:]
        var attempts: [Int: Int] = [:]
        var errors: Set<Int> = []
        var deadLetters = 0
        var hasLostLease = false
        /// The actors whose hooks have yet to end. Nil for a process that has lost its lease, and so killed them.
        var owedHooks: [NodeID: [String]] = [:]
    }

    private let state = Mutex(State())

    var round: Round { state.withLock { $0.round } }

    var lastNumber: Int { state.withLock { $0.lastNumber } }

    func begin(_ round: Round) {
        state.withLock { $0 = State(round: round, lastNumber: $0.lastNumber, owedHooks: $0.owedHooks) }
    }

    // MARK: From the program

    func nextNumber() -> Int {
        state.withLock {
            $0.lastNumber += 1
            return $0.lastNumber
        }
    }

    func accept(_ number: Int, _ kind: Kind, from server: NodeID) {
        state.withLock { $0.accepted[number] = (kind, server) }
    }

    func recordAttempt(of number: Int) { state.withLock { $0.attempts[number, default: 0] += 1 } }

    func recordError(about number: Int) { state.withLock { _ = $0.errors.insert(number) } }

    func recordDeadLetter() { state.withLock { $0.deadLetters += 1 } }

    func recordStart(of server: NodeID) { state.withLock { $0.owedHooks[server] = [] } }

    func recordLostLease(of server: NodeID) {
        state.withLock {
            $0.hasLostLease = true
            $0.owedHooks[server] = nil
        }
    }

    func expectHook(of role: String, on server: NodeID) { state.withLock { $0.owedHooks[server]?.append(role) } }

    func recordHook(of role: String, on server: NodeID) {
        state.withLock { state in
            if let index = state.owedHooks[server]?.firstIndex(of: role) { state.owedHooks[server]?.remove(at: index) }
        }
    }

    // MARK: Findings

    /// Call this when the server has stopped.
    func missingHook(on server: NodeID) -> String? {
        state.withLock { $0.owedHooks[server]?.first }.map { "the hook of the \($0) on \(server) has not ended" }
    }

    /// Call this after a round. Numbers that are missing may still arrive.
    func loss(among booked: Set<Int>) -> String? {
        state.withLock { state in
            let missing = state.accepted.filter { !booked.contains($0.key) }.sorted { $0.key < $1.key }
            let round = state.round
            let isWhole = round.keepsMajority && round.fault != .cutLinks
            // An election on slow disks can outlast the leases. That kills singletons, and harms no durable actor.
            let forbidden = missing.filter { isWhole && ($0.value.kind == .send || !state.hasLostLease) }
            if let (number, one) = forbidden.first(where: { $0.value.kind == .send }) ?? forbidden.first {
                let condition = round.fault == nil ? "" : " on slow disks"
                return
                    "\(forbidden.count) numbers are lost\(condition), such as the \(one.kind) \(number) of \(one.server)"
            }
            // Letters vanish with a broken connection, and with the handler of an instance that is killed.
            let losesLetters = round.fault == .cutLinks || state.hasLostLease
            let silent = missing.count { !state.errors.contains($0.key) && ($0.value.kind != .letter || !losesLetters) }
            return silent > state.deadLetters
                ? "\(silent) numbers are lost, with \(state.deadLetters) dead letters" : nil
        }
    }

    /// Without faults, each job ends within its grace.
    var repeatedJob: String? {
        state.withLock { state in
            guard state.round.keepsMajority, state.round.fault == nil else { return nil }
            return state.attempts.filter { $0.value > 1 }.keys.min().map { "a stop has interrupted the job \($0)" }
        }
    }
}
