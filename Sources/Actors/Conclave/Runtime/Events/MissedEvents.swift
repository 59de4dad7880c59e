internal import Synchronization

/// The subscribers or members that a shutdown has stopped. Any thread may use it.
///
/// Older actors may still be working off their mail, and their events would vanish. So each leaves a trace
/// until the shutdown is over.
final class MissedEvents: Sendable {
    /// Gets the address of a topic's event.
    typealias Filter = @Sendable (UnsafeRawPointer) -> Bool

    private let traces = Guarded<[(actor: ActorCell, isWanted: Filter?)]>([])
    /// Changed under the lock. Relaxed: the stop of an older actor follows the end of the younger one.
    private let hasTraces = Atomic(false)

    var isEmpty: Bool { !hasTraces.load(ordering: .relaxed) }

    /// Does nothing unless a shutdown is stopping the actors. Clients come and go, so their actors leave no trace.
    ///
    /// - Parameter owner: lives as long as the trace. A named group would otherwise end with its last member.
    func add(_ actor: ActorCell, keeping owner: (any AnyObject & Sendable)? = nil, isWanted: Filter? = nil) {
        guard actor.system.isShutdownCalled, actor.proxy == nil, actor.finishesMail, actor.isOfProgram,
            !(actor.parent?.header.pointee.runtime is any ClientHost.Type), let root = actor.system.root,
            root.isEndingChildren
        else { return }
        let isFirst = traces.withLock { traces in
            hasTraces.store(true, ordering: .relaxed)
            defer { traces.append((actor, isWanted)) }
            return traces.last?.actor.system !== root.system
        }
        guard isFirst else { return }
        CallbackWatch(target: root, comesFirst: true) { _ in
            withExtendedLifetime(owner) { self.forget(root.system) }
        }.begin()
    }

    private func forget(_ system: ActorSystem) {
        // The actors are released outside of the lock.
        _ = traces.withLock { traces in
            let left = traces.filter { $0.actor.system !== system }
            hasTraces.store(!left.isEmpty, ordering: .relaxed)
            return exchange(&traces, with: left)
        }
    }

    /// Makes one dead letter for an event of the calling handler. `run` throws if that actor has a backlog.
    ///
    /// What `stopping` publishes is a farewell to those that are left.
    func record(_ event: UnsafeRawPointer? = nil) {
        guard !isEmpty, !ThreadState.current.pointee.sends.isPublishing, let sender = ActorCell.callingHandler,
            sender.isOfProgram
        else { return }
        let missed = traces.withLock { $0 }.first { actor, isWanted in
            actor !== sender && event.flatMap { isWanted?($0) } ?? true
        }
        guard let actor = missed?.actor else { return }
        actor.publishDeadLetter(sender: nil, .ended(.shutdown))
        if actor.system.catchUp.isBehind(sender) { actor.system.recordLoss(messages: 1, of: actor.path) }
    }
}
