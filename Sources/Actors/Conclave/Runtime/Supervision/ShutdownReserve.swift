internal import Synchronization

/// Keeps the last quarter of a shutdown's time, but at most 4 s, for `stopping`.
///
/// A hook may save through an older actor. So the order of the stops is given up only step by step: see `Stage`. The
/// library's actors and their descendants are left alone, because a cluster divides its own time.
final class ShutdownReserve: TimerEntry, @unchecked Sendable {
    // SAFETY: constant or guarded.
    private enum Stage {
        /// Puts a probe behind the mail of each actor that is not idle.
        case probe
        /// Hurries the actors that have not reached their probe.
        case behind
        /// Hurries the actors of the same type as the one whose turn it is. A long line of actors usually has one type,
        /// and what they save through has another.
        case alike
        case all
    }

    private final class Probe: Signal, @unchecked Sendable {
        // SAFETY: atomic.
        /// Relaxed: it guards no other data.
        let isReached = Atomic(false)

        override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
            isReached.store(true, ordering: .relaxed)
            return false
        }
    }

    private struct State {
        /// The stages to come, each with the time that is then left, in sixteenths of the reserve.
        ///
        /// `alike` repeats for the next type, and `all` for actors that have been spawned meanwhile.
        var plan: ArraySlice<(stage: Stage, left: UInt64)> = [
            (.probe, 18), (.behind, 16), (.alike, 12), (.alike, 11), (.alike, 10), (.alike, 9),
            (.all, 8), (.all, 6), (.all, 4), (.all, 2),
        ]
        var probes: [(actor: ActorCell, probe: Probe)] = []
        /// Retained, so that no new actor gets the same address.
        var hurried: [ObjectIdentifier: ActorCell] = [:]
    }

    private static var longestNanoseconds: UInt64 { 4_000_000_000 }

    private let root: ActorCell
    private let limit: UInt64
    private let nanoseconds: UInt64
    private let state = Guarded(State())

    /// - Parameter limit: the shutdown's time limit, in nanoseconds on the system's clock.
    init(_ root: ActorCell, limit: UInt64) {
        self.root = root
        self.limit = limit
        nanoseconds = min((limit - min(limit, root.now)) / 4, Self.longestNanoseconds)
    }

    func begin() { if nanoseconds > 0 { planNextStage() } }

    func end() {
        let last = state.withLock { exchange(&$0, with: State(plan: [])) }
        withExtendedLifetime(last) {}  // released outside the lock
        root.system.timers.cancel(self)
    }

    /// Adds the timer under the lock, so that `end` finds it.
    private func planNextStage() {
        state.withLock { state in
            guard let next = state.plan.first else { return }
            root.system.timers.add(self, deadline: limit - nanoseconds * next.left / 16)
        }
    }

    override func fire() {
        guard let stage = state.withLock({ $0.plan.popFirst()?.stage }) else { return }
        switch stage {
        case .probe:
            // Relaxed: an actor that has just got mail is not behind.
            let busy = root.programDescendants.filter { $0.tail.load(ordering: .relaxed) != CellHeader.idle }
            let probes = busy.map { (actor: $0, probe: Probe()) }
            state.withLock { $0.probes = probes }
            for (actor, probe) in probes { actor.deliver(probe) }
        case .behind:
            // Relaxed: an actor that depends on the flag reads it after an order from here.
            root.system.endReport.isHurrying.store(true, ordering: .relaxed)
            let probes = state.withLock { exchange(&$0.probes, with: []) }
            hurry(probes.filter { !$0.probe.isReached.load(ordering: .relaxed) }.map(\.actor))
        case .alike: hurry(actorsLikeCurrent)
        case .all: hurry(root.programDescendants)
        }
        planNextStage()
    }

    /// The other actors of the type whose turn it is. None if that actor is hurried, and so may be all that is slow.
    private var actorsLikeCurrent: [ActorCell] {
        var current = root
        while current.isEndingChildren, let child = current.childTable?.takeUnretainedValue().last {
            if child.markedOrigin == .library { return [] }
            current = child
        }
        let type = current.header.pointee.runtime
        let identifier = ObjectIdentifier(current)
        guard !type.isSupervisor, state.withLock({ $0.hurried[identifier] == nil }) else { return [] }
        return root.programDescendants.filter { $0 !== current && $0.header.pointee.runtime == type }
    }

    /// A running handler gets a quarter of the reserve, but leaves half of the remaining time to `stopping`.
    private func hurry(_ actors: [ActorCell]) {
        let now = root.now
        let end = now + min(nanoseconds / 4, (limit - min(limit, now)) / 2)
        for actor in actors where state.withLock({ $0.hurried.updateValue(actor, forKey: .init(actor)) == nil }) {
            actor.expedite()
            actor.hurry(until: end)
        }
    }
}
