import Conclave
package import ConclaveRaft
import Synchronization

/// What a `KeyValueMachine` shares with the rest of its server. Any thread may use it.
package final class SharedStoreState: Sendable {
    private struct State {
        var keyCount = 0
        var expiringCount = 0
        var expiredCount = 0
        var meanDeadline: UnixMilliseconds?
        var firstDeadline: UnixMilliseconds?
        var time: UnixMilliseconds = 0
        var revision: UInt64 = 0
        var listener: (any StoreListener)?
        var keyEvents = KeyEventSelection()
        /// Holds instead of `keyEvents`, until the store has it. See `KeyEventSelection.announcement`.
        var announcedKeyEvents: KeyEventSelection?
        var keyEventsProposer: ActorRef<KeyEventsProposer.Message>?
        var expirer: ActorRef<Expirer.Message>?
        /// The deadline that the expirer waits for.
        var awaitedDeadline = UnixMilliseconds.max
    }

    let clock: LogClock
    /// Nil outside a simulation.
    let probe: (any StoreProbe)?
    private let state = Mutex(State())

    package init(clock: AgreedClock = AgreedClock(), probe: (any StoreProbe)? = nil) {
        self.clock = LogClock(clock)
        self.probe = probe
    }

    /// What is wrong with this server's clock or with the store's time, for operators.
    package var timeProblems: [String] {
        let ahead = clock.aheadMilliseconds.map {
            "the store's time is \($0 / 1000) s ahead: check the clocks, then send RAFT.REPAIR_TIME"
        }
        return [clock.agreed.problem, ahead].compactMap { $0 }
    }

    package var keyCount: Int { state.withLock { $0.keyCount } }

    /// The keys that this server has removed as expired since `resetExpiredCount`.
    var expiredCount: Int { state.withLock { $0.expiredCount } }

    func resetExpiredCount() { state.withLock { $0.expiredCount = 0 } }

    var expiring: ServerInfo.Expiring {
        let (count, mean) = state.withLock { ($0.expiringCount, $0.meanDeadline) }
        return ServerInfo.Expiring(count: count, meanMilliseconds: max(0, (mean ?? 0) - clock.now))
    }

    var listener: (any StoreListener)? { state.withLock { $0.listener } }

    /// A store keeps its first listener, so a later one must forward to that.
    func listen(_ listener: any StoreListener) {
        state.withLock { state in
            state.listener = listener
            listener.select(state.announcedKeyEvents ?? state.keyEvents)
        }
    }

    var keyEvents: KeyEventSelection { state.withLock { $0.keyEvents } }

    /// Calls the listener under the lock, so that `listen` cannot pass it an older selection afterwards.
    func select(_ keyEvents: KeyEventSelection) {
        state.withLock { state in
            state.keyEvents = keyEvents
            state.announcedKeyEvents = nil
            state.listener?.select(keyEvents)
        }
    }

    var announcedKeyEvents: KeyEventSelection? { state.withLock { $0.announcedKeyEvents } }

    func announce(_ keyEvents: KeyEventSelection) {
        let proposer: ActorRef<KeyEventsProposer.Message>? = state.withLock { state in
            state.announcedKeyEvents = keyEvents
            state.listener?.select(keyEvents)
            return state.keyEventsProposer
        }
        proposer?.send(.announced)
    }

    /// Tells `proposer` of each announcement, also of one that was applied before this call.
    func sendAnnouncements(to proposer: ActorRef<KeyEventsProposer.Message>) {
        state.withLock { $0.keyEventsProposer = proposer }
        if announcedKeyEvents != nil { proposer.send(.announced) }
    }

    /// What an absolute deadline is converted by. A simulation compares the log with the requests, so it has none.
    var aheadMilliseconds: Int64 { probe == nil ? clock.aheadMilliseconds ?? 0 : 0 }

    /// Returns the first deadline, and whether the log's time has passed it. Wakes `expirer` if an earlier one appears.
    func awaitDeadline(_ expirer: ActorRef<Expirer.Message>) -> (deadline: UnixMilliseconds, isOverdue: Bool)? {
        state.withLock { state in
            state.expirer = expirer
            state.awaitedDeadline = state.firstDeadline ?? .max
            return state.firstDeadline.map { ($0, $0 < state.time) }
        }
    }

    func publish(_ store: KeyValueStore) {
        let expirer: ActorRef<Expirer.Message>? = state.withLock { state in
            if state.revision != store.history.revision { clock.logReached(store.time, shift: store.timeShift) }
            state.revision = store.history.revision
            state.keyCount = store.count
            state.expiredCount += store.expiredCount
            state.expiringCount = store.pairs.deadlines.count
            state.meanDeadline = store.pairs.deadlines.meanDeadline
            state.firstDeadline = store.pairs.deadlines.first?.deadline
            state.time = store.time
            return state.firstDeadline ?? .max < state.awaitedDeadline ? state.expirer.take() : nil
        }
        expirer?.send(.check)
    }
}
