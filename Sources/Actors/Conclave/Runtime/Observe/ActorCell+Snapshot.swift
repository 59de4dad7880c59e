internal import Synchronization

extension ActorCell {
    /// Answers a snapshot's inquiry. Called with the scheduling right, outside the mailbox loop.
    func answer(_ inquiry: Inquiry) {
        system.inquiries.withLock { $0[ObjectIdentifier(self)] = nil }
        inquiry.answer()
    }

    /// Nil if the actor has ended. The caller has the scheduling right.
    var stateFromInside: ActorSnapshot.State? {
        switch life.phase {
        // Relaxed: the caller has the scheduling right.
        case .starting where isStarting.load(ordering: .relaxed), .running where isStarting.load(ordering: .relaxed):
            .starting
        case .running where awaitsRestart: .suspended
        case .starting, .running: isWaitingInHandler ? .handling : .receiving
        case .ending: .ending
        case .suspended: .suspended
        case .terminated: nil
        }
    }

    /// The state of an actor that did not answer in time.
    func stateFromOutside(isRunning: Bool) -> ActorSnapshot.State {
        isStarting.load(ordering: .relaxed) ? .starting : isRunning ? .handling : .waitingForWorker
    }

    /// In nanoseconds: see `ActorSnapshot.Details.waitTime`. The caller has the scheduling right.
    var waitTime: UInt64? { isWaitingInHandler && !awaitsRestart ? sideTable?.waitWatch?.age ?? 0 : nil }

    /// Nil if the actor has ended. The caller has the scheduling right.
    var snapshotFromInside: ActorSnapshot? {
        guard let state = stateFromInside else { return nil }
        let waitTime = waitTime
        let details = ActorSnapshot.Details(
            restartCount: sideTable?.starts.restartCount ?? 0,
            stashDepth: sideTable?.stash.count ?? 0,
            timerCount: sideTable?.activities.timers.count ?? 0,
            watcherCount: sideTable.map { $0.watchers.listings.count + $0.watchers.watches.count } ?? 0,
            monitoring: sideTable?.activities.monitoring.all.map(\.target.path) ?? [],
            links: sideTable?.links.all.compactMap { $0.first(where: \.isActive)?.other(than: self).path } ?? [],
            failure: sideTable?.agentFailure,
            waitTime: waitTime.map { .nanoseconds(Int64(clamping: $0)) }
        )
        let current = state == .handling ? currentMessage(age: waitTime ?? 0) : nil
        return describe(state, current: current, details: details)
    }

    /// Describes an actor that did not answer in time. Reads only constants and what is atomic or has its own lock.
    func snapshotFromOutside(_ state: ActorSnapshot.State, since age: UInt64) -> ActorSnapshot {
        describe(state, current: state == .handling ? currentMessage(age: age) : nil)
    }

    private func currentMessage(age: UInt64) -> ActorSnapshot.CurrentMessage {
        .init(type: header.pointee.runtime.messageType, age: .nanoseconds(Int64(clamping: age)))
    }

    /// Only the holder of the scheduling right has `details`, and may walk the mailbox.
    private func describe(
        _ state: ActorSnapshot.State,
        current: ActorSnapshot.CurrentMessage? = nil,
        details: ActorSnapshot.Details? = nil
    ) -> ActorSnapshot {
        ActorSnapshot(
            path: path,
            label: label,
            messageType: header.pointee.runtime.messageType,
            state: state,
            current: current,
            mailboxDepth: details == nil ? lane?.counts.waiting : countWaitingMail(),
            mailboxCapacity: lane?.capacity == .max ? nil : lane?.capacity,
            overflowCount: lane?.counts.overflows ?? 0,
            details: details
        )
    }

    /// Walks an unbounded mailbox, so that sending and receiving need not update a counter.
    func countWaitingMail() -> Int {
        let listed = header.pointee.nodes.lazy.filter { $0.pointee.kind == .message || $0.pointee.kind == .signal }
        var count = listed.prefix(ActorSnapshot.countLimit).count { _ in true }
        count += lane?.counts.waiting ?? 0
        // A key's parent has accepted these messages, so their senders no longer have them.
        if header.pointee.keyedRole == .key { count += bounded.waiterCount }
        return count + ((header.pointee.runtime as? any QueueingBehavior.Type)?.queueLength(in: self) ?? 0)
    }
}

extension ActorSnapshot {
    /// Stands for the root of a system that has ended.
    static let nothing = ActorSnapshot(
        path: "/",
        label: "/",
        messageType: Never.self,
        state: .ending,
        current: nil,
        mailboxDepth: 0,
        mailboxCapacity: nil,
        overflowCount: 0,
        details: nil
    )
}

extension DispatchScheduler {
    package func runningCells() -> [UInt] {
        lock.lock()
        defer { lock.unlock() }
        return workerSlots.compactMap { slot in
            // Relaxed: the address is only compared with that of an actor that another reference keeps alive.
            let address = slot.thread?.pointee.running.load(ordering: .relaxed) ?? 0
            return address > ThreadState.job ? address : nil
        }
    }
}
