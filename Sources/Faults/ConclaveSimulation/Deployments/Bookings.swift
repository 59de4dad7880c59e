internal import RaftCore
internal import Synchronization

/// The checker of `Deployments`: each accepted number is booked once, or its loss is both allowed and reported.
final class Bookings: Sendable {
    /// The way of a number to its durable actor.
    enum Kind: String {
        case send
        /// Through a singleton.
        case letter
        /// From a turn to a singleton.
        case notice
        /// Through a singleton that books it after the result of `Context.ask`.
        case bill
        case job
        /// From a `stopping` hook.
        case hook

        var needsSingleton: Bool { self == .letter || self == .notice || self == .bill }
    }

    /// One deployment, in which each server stops at most once.
    struct Round {
        enum Fault: String, CaseIterable {
            case slowDisks = "slow-disks"
            case cutLinks = "cut-links"
            /// The connection has ended before the load begins, so no message is inside it.
            case peerReconnects = "peer-reconnects"
        }

        /// False if the servers that stay are no majority. Servers that stop together must keep theirs.
        var keepsMajority = true
        /// Whether a server stays that can take over the singletons.
        var hasSuccessor = true
        var fault: Fault?

        var mayLoseLease: Bool { !keepsMajority || fault == .slowDisks || fault == .cutLinks }
    }

    private struct Entry {
        let kind: Kind
        let server: NodeID
        /// Whether it was accepted after the round's first stop had begun.
        let isLate: Bool
    }

    private struct State {
        var round = Round()
        var lastNumber = 0
        /// The rest is about the current round.
        var accepted: [Int: Entry] = [:]
        var attempts: [Int: Int] = [:]
        var errors: Set<Int> = []
        var deadLetters = 0
        var hasLostLease = false
        var isStopping = false
        /// The actors whose hooks have yet to end. Nil for a process that has lost its lease, and so killed them.
        var owedHooks: [NodeID: [String]] = [:]
    }

    private let state = Mutex(State())

    var round: Round { state.withLock { $0.round } }

    var lastNumber: Int { state.withLock { $0.lastNumber } }

    func begin(_ round: Round) {
        state.withLock { $0 = State(round: round, lastNumber: $0.lastNumber, owedHooks: $0.owedHooks) }
    }

    func recordStop() { state.withLock { $0.isStopping = true } }

    // MARK: From the program

    func nextNumber() -> Int {
        state.withLock {
            $0.lastNumber += 1
            return $0.lastNumber
        }
    }

    func accept(_ number: Int, _ kind: Kind, from server: NodeID) {
        state.withLock { $0.accepted[number] = Entry(kind: kind, server: server, isLate: $0.isStopping) }
    }

    func recordAttempt(of number: Int) { state.withLock { $0.attempts[number, default: 0] += 1 } }

    func recordError(about number: Int) { state.withLock { _ = $0.errors.insert(number) } }

    func recordDeadLetter() { state.withLock { $0.deadLetters += 1 } }

    func recordStart(of server: NodeID) { state.withLock { $0.owedHooks[server] = [] } }

    func recordLostLease(of server: NodeID) {
        state.withLock {
            guard $0.round.mayLoseLease else { return }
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
            let forbidden = missing.filter { _, entry in
                // An election on slow disks can outlast the leases. That kills singletons, and harms no durable actor.
                guard isWhole, entry.kind == .send || !state.hasLostLease else { return false }
                // The last instance of a singleton cannot wait for producers that never end.
                return round.hasSuccessor || !entry.isLate || !entry.kind.needsSingleton
            }
            if let (number, one) = forbidden.first(where: { $0.value.kind == .send }) ?? forbidden.first {
                let condition = round.fault.map { " with \($0.rawValue)" } ?? ""
                return
                    "\(forbidden.count) numbers are lost\(condition), such as the \(one.kind) \(number) of \(one.server)"
            }
            // Letters vanish with a broken connection, and with the handler of an instance that is killed.
            let losesLetters = round.fault == .cutLinks || state.hasLostLease
            let silent = missing.count {
                !state.errors.contains($0.key) && !(losesLetters && $0.value.kind.needsSingleton)
            }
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
