import Synchronization

/// Checks that a name or a singleton has one owner at a time, unless one is paused, and that its tokens rise.
final class OwnerLedger: Sendable {
    /// An actor's ownership. It ends when the actor's behaviour is released, which a kill does too.
    final class Claim: Sendable {
        let number: Int
        private let ledger: OwnerLedger

        init(_ number: Int, _ ledger: OwnerLedger) {
            self.number = number
            self.ledger = ledger
        }

        deinit { ledger.end(number) }
    }

    struct Owner: Equatable, Sendable {
        let name: String
        let token: UInt64
        let process: SimulatedProcess
        let claim: Int
    }

    private struct State {
        var lastClaim = 0
        var living: Set<Int> = []
        /// In the order of their grants.
        var owners: [Owner] = []
        var latest: [String: Owner] = [:]
    }

    private let runState: RunState
    private let state = Mutex(State())

    init(_ runState: RunState) { self.runState = runState }

    func nextClaim() -> Int {
        state.withLock { state in
            state.lastClaim += 1
            state.living.insert(state.lastClaim)
            return state.lastClaim
        }
    }

    var owners: [Owner] { state.withLock { $0.owners }.filter { runState.isRunning($0.process) } }

    /// The owner with the highest token so far, even if it has ended.
    func latest(_ name: String) -> Owner? { state.withLock { $0.latest[name] } }

    /// - Parameter predecessor: an owner whose grant was known before this one was asked for.
    func granted(_ owner: Owner, after predecessor: Owner?) {
        guard runState.isRunning(owner.process) else { return }
        // A singleton keeps its token when it restarts in the same process.
        if let predecessor, owner.token < predecessor.token + (owner.process == predecessor.process ? 0 : 1) {
            runState.fail("tokens rise", "\(Self.text(owner)) follows \(Self.text(predecessor))")
        }
        state.withLock { state in
            if state.living.contains(owner.claim) { state.owners.append(owner) }
            if owner.token >= state.latest[owner.name]?.token ?? 0 { state.latest[owner.name] = owner }
        }
        check()
    }

    func end(_ claim: Int) {
        state.withLock { state in
            state.living.remove(claim)
            state.owners.removeAll { $0.claim == claim }
        }
    }

    /// An owner that is awake must have the highest token. That also finds one whose successor has ended already.
    func check() {
        for owner in state.withLock({ $0.owners }) {
            guard let latest = latest(owner.name), latest.token != owner.token || latest.process != owner.process,
                runState.isAwake(owner.process)
            else { continue }
            runState.fail("one owner", "\(Self.text(owner)) still runs after the start of \(Self.text(latest))")
        }
    }

    private static func text(_ owner: Owner) -> String { "\(owner.name) with token \(owner.token) on \(owner.process)" }
}
