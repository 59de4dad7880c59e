// An actor that a shutdown has stopped is no subscriber or member any more. But older actors may still be working off
// their mail, and nobody would notice what they publish. So it leaves a trace until the shutdown is over.

extension ActorCell {
    /// Whether a shutdown is stopping the actors, and events for this one count as lost. Any thread may ask.
    var missesEvents: Bool {
        guard owningSystem._withUnsafeGuaranteedRef({ $0.isShutdownCalled }), proxy == nil else { return false }
        let servesClient = parent?.header.pointee.runtime is any ClientHost.Type
        return system.root?.isEndingChildren == true && finishesMail && isOfProgram && !servesClient
    }

    /// Whether the actor has ended, and `missesEvents`. The caller has been notified of that end.
    var leavesTrace: Bool { if case .shutdown = exitReason { missesEvents } else { false } }

    /// Calls `remove` when the trace is no longer needed.
    func afterShutdown(_ remove: @escaping @Sendable () -> Void) {
        guard let root = system.root else { return remove() }
        CallbackWatch(target: root, comesFirst: true) { _ in remove() }.begin()
    }

    /// Counts an event of the calling handler as dropped. It makes `run` throw if that actor had not caught up.
    ///
    /// What `stopping` publishes is a farewell to those that are left.
    func recordMissedEvent(if isWanted: () -> Bool = { true }) {
        guard !ThreadState.current.pointee.sends.isPublishing, missesEvents, let sender = Self.callingHandler,
            sender !== self, sender.isOfProgram, isWanted()
        else { return }
        system.endReport.recordDropped(for: path)
        if system.catchUp.isBehind(sender) { system.recordLoss(messages: 1, of: path) }
    }
}
