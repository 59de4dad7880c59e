internal import Synchronization

/// Postpones the stops of a shutdown until the program's actors are idle. Nothing is refused meanwhile.
///
/// `CatchUpState` decides, and `Forewarning` has the actors' part. The root performs the steps, as system mail. As a
/// timer, this ends a wait that lasts too long, and lets the busy actors count their mail.
final class CatchUp: TimerEntry, @unchecked Sendable {
    // SAFETY: guarded.
    typealias State = CatchUpState<ActorHandle>

    private enum Stage {
        case unused
        case waiting(root: ActorCell, since: UInt64)
        case over(behind: Set<ObjectIdentifier>, time: ClosedRange<UInt64>)
    }

    private struct Shared {
        var stage = Stage.unused
        var state = State(limit: .max)
        /// The actors that have not answered the last request to count.
        var counting: Set<ActorHandle> = []

        var root: ActorCell? { if case .waiting(let root, _) = stage { root } else { nil } }
    }

    private static var longestNanoseconds: UInt64 { 4_000_000_000 }

    private let shared = Guarded(Shared())

    /// A second shutdown may shorten the wait.
    ///
    /// - Parameter deadline: that of the shutdown, in nanoseconds on the system's clock.
    func begin(under root: ActorCell, deadline: UInt64) {
        let now = root.now
        let limit = now + min((deadline - min(deadline, now)) / 6, Self.longestNanoseconds)
        ActorHandle(root).postSystemMail { [self] in
            guard root.life.phase == .running else { return }
            root.system.endReport.beginShutdown()
            let isFirst = shared.withLock { shared in
                shared.state.limit = min(shared.state.limit, limit)
                guard case .unused = shared.stage else { return false }
                shared.stage = .waiting(root: root, since: now)
                return true
            }
            if isFirst { advance() }
            planCount()
        }
    }

    /// Returns the root, unless the wait was over.
    @discardableResult
    func end() -> ActorCell? {
        // The actors are released outside of the lock.
        let last = shared.withLock { shared -> Shared? in
            guard case .waiting(let root, let since) = shared.stage else { return nil }
            let behind = Set(shared.state.behind.map { ObjectIdentifier($0.cell) })
            return exchange(&shared, with: Shared(stage: .over(behind: behind, time: since...max(since, root.now))))
        }
        last?.root?.system.timers.cancel(self)
        return last?.root
    }

    private func stopActors() { end()?.handle(.stop) }

    /// Changes the state. Returns nil unless the shutdown waits.
    @discardableResult
    private func change<Result: Sendable>(_ body: (inout State) -> Result) -> Result? {
        shared.withLock { $0.root == nil ? nil : body(&$0.state) }
    }

    private func atRoot(_ step: @escaping @Sendable () -> Void) {
        shared.withLock { $0.root }?.header.post(.call(step))
    }

    // MARK: Rounds

    private func advance() {
        while let root = shared.withLock({ $0.root }), let step = change({ [now = root.now] in $0.nextStep(at: now) }) {
            switch step {
            case .stop: return stopActors()
            case .mark(let actors, let round):
                return actors.forEach { actor in actor.postSystemMail { actor.cell.placeMark(round: round) } }
            case .look:
                let actors = root.descendants { $0.markedOrigin != .library && $0.shutdown != .brutalKill }
                for actor in actors where actor.finishesMail {
                    // Relaxed: the second look covers a sender that has read the old value.
                    actor.usesFastPath.store(false, ordering: .relaxed)
                    if actor.isActive(or: \.hasOpenWork) { change { $0.foundActive(ActorHandle(actor)) } }
                }
            }
        }
    }

    func recordPassedMark(of actor: ActorCell, hasWork: Bool) {
        if change({ $0.passedMark(ActorHandle(actor), hasWork: hasWork) }) == true { atRoot { self.advance() } }
    }

    /// A pool's worker has sent itself a job of the queue.
    func recordQueuedWork(of actor: ActorCell) {
        if actor.takesPartInCatchUp { change { $0.tookFromQueue(ActorHandle(actor)) } }
    }

    fileprivate func recordArrival(at actor: ActorCell, isSend: Bool) {
        // Relaxed: a proxy's flag is constant, and an actor that ends just now passes its mark at once.
        let takesPart = !actor.hasEnded.load(ordering: .relaxed) && actor.takesPartInCatchUp
        guard isSend else {
            if takesPart { change { $0.makeDue(ActorHandle(actor)) } }
            return
        }
        let sender = ActorCell.caller
        if takesPart, change({ $0.sent(to: ActorHandle(actor), by: sender.map { ActorHandle($0) }) }) != nil { return }
        // Relaxed: the mail of a hurried actor is counted where it is dropped.
        guard let sender, sender !== actor, actor.refusesCaller, isBehind(sender), actor.takesPartInCatchUp,
            actor.sideTable?.wasHurried.load(ordering: .relaxed) != true, ActorCell.callingHandler != nil
        else { return }
        actor.system.recordLoss(messages: 1, of: actor.path)
    }

    /// Whether the wait has ended before this actor had caught up.
    func isBehind(_ actor: ActorCell) -> Bool {
        shared.withLock {
            if case .over(let behind, _) = $0.stage { behind.contains(ObjectIdentifier(actor)) } else { false }
        }
    }

    /// From when the time of a handler that has waited throughout counts, if that is before its ancestors' stop.
    ///
    /// It gets no second `shutdown` time. But it keeps up to a second, because it may wait for another actor's stop.
    func startOfWait(for actor: ActorCell) -> UInt64 {
        guard actor.system.isShutdownCalled, case .over(_, let time) = shared.withLock({ $0.stage }),
            actor.takesPartInCatchUp
        else { return .max }
        let credit = actor.handlerLimit - min(actor.handlerLimit, 1_000_000_000)
        return time.upperBound - min(time.upperBound - time.lowerBound, credit)
    }

    // MARK: Counts

    override func fire() { atRoot { self.count() } }

    private func count() {
        guard let now = shared.withLock({ $0.root })?.now else { return }
        if change({ $0.isHopeless(at: now) }) == true { return stopActors() }
        let actors = shared.withLock { shared in shared.state.busy.filter { shared.counting.insert($0).inserted } }
        for actor in actors { actor.postSystemMail { actor.cell.countForCatchUp() } }
        planCount()
    }

    func record(_ reading: State.Reading, of actor: ActorCell) {
        shared.withLock { shared in
            shared.counting.remove(ActorHandle(actor))
            if shared.root != nil { shared.state.record(reading, of: ActorHandle(actor)) }
        }
    }

    /// Adds the timer under the lock, so that `end` finds it.
    private func planCount() {
        shared.withLock { shared in
            guard let timers = shared.root?.system.timers else { return }
            timers.cancel(self)
            timers.add(self, deadline: min(timers.now + shared.state.pauseBetweenCounts, shared.state.limit))
        }
    }
}

extension ActorCell {
    /// The actor whose handler is calling. Nil in a `stopping` hook.
    static var callingHandler: ActorCell? {
        ThreadState.current.callingIncarnation?.call { $0.life.phase == .running ? $0 : nil } ?? nil
    }

    fileprivate var takesPartInCatchUp: Bool {
        finishesMail && lineage.allSatisfy { $0.markedOrigin != .library && $0.shutdown != .brutalKill }
    }

    /// Tells a shutdown that the calling code gives this actor work. Any thread may call it.
    ///
    /// - Parameter isSend: false for a start, a DOWN and an exit.
    @inline(__always)
    func recordArrival(isSend: Bool = true) {
        guard owningSystem._withUnsafeGuaranteedRef({ $0.isShutdownCalled }) else { return }
        system.catchUp.recordArrival(at: self, isSend: isSend)
    }
}
