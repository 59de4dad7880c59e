// Whether a commit fits the inboxes and the cluster's space.

package struct InboxCapacity: Sendable {
    package var free: Int
    /// Whether the inbox has sends, whose turns will make more space.
    package let isDraining: Bool
}

extension DurableTable {
    /// What the inboxes say to a commit.
    enum CapacityCheck: Equatable {
        case enough
        /// It fits only because a cycle of full inboxes has extra capacity.
        case inCycle
        /// It fits once this receiver has handled messages.
        case lacking(ActorKey)
        case refused(CommitResult)
    }

    /// A sender waits while its receiver's inbox is full. Where that wait would not end, the inbox takes up to twice
    /// its limit: if the receiver is the sender, waits for the sender, or has no sends to handle. An inbox that is
    /// stuck takes any number of sends, but the owners refuse turns beyond a share of the memory: see `StuckInboxes`.
    func capacity(for commit: Commit) -> CapacityCheck {
        let actor = commit.actor
        let limit = settings.inboxLimit
        let (added, newTimers) = additions(of: commit)
        let exceeding = added.filter { $0.value > 0 && $0.value + load(of: inbox(of: $0.key)) > limit }
        guard !exceeding.isEmpty else { return .enough }
        guard map.version.waitsForCapacity, exceeding.values.allSatisfy({ $0 <= limit }) else {
            return .refused(.inboxFull)
        }
        let isDelivery = commit.steps.contains { $0.deliveredItem != nil }
        var capacity = CapacityCheck.enough
        for (receiver, count) in exceeding.sorted(by: { $0.key < $1.key }) {
            let inbox = inbox(of: receiver) ?? Inbox()
            if receiver == actor, isDelivery || count == newTimers || inbox.mailCount == 0 {
                let timers = map.version.overfillsStuckInboxes ? inbox.timerCount : inbox.count - inbox.mailCount
                let hasTooManyTimers = newTimers > 0 && newTimers + timers > limit
                if hasTooManyTimers || count + load(of: inbox) > 2 * limit { return .refused(.inboxFull) }
            } else if isStuck(receiver) {
                continue
            } else if isDelivery, waits(receiver, for: actor) {
                guard count + load(of: inbox) <= 2 * limit else { return .refused(.cycleFull) }
                capacity = .inCycle
            } else if count > self.capacity(of: receiver).free {
                return .lacking(receiver)
            }
        }
        return capacity
    }

    /// The items that count toward the limit.
    func load(of inbox: Inbox?) -> Int {
        guard let inbox else { return 0 }
        return map.version.overfillsStuckInboxes ? inbox.count - inbox.setAsideCount - inbox.excess : inbox.count
    }

    /// Whether the actor takes no mail: its latest send has failed, it has stalled, or no server hosts it.
    func isStuck(_ actor: ActorKey) -> Bool {
        guard map.version.overfillsStuckInboxes, let inbox = inbox(of: actor) else { return false }
        return inbox.isStuck(at: time.now) || map[actor.shard].owner == 0
    }

    /// The actor is stuck from this time on, unless it handles a send.
    mutating func markStuck(_ actor: ActorKey, at time: Microseconds) {
        guard map.version.overfillsStuckInboxes else { return }
        changeInbox(of: actor) { $0.stuckAt = $0.stuckAt > 0 ? min($0.stuckAt, time) : time }
    }

    /// How many messages fit, unless the inbox is stuck or the sender is in a cycle.
    func capacity(of receiver: ActorKey) -> InboxCapacity {
        let inbox = inbox(of: receiver) ?? Inbox()
        let limit = settings.inboxLimit
        let free = inbox.mailCount == 0 ? min(limit, 2 * limit - load(of: inbox)) : limit - load(of: inbox)
        return InboxCapacity(free: free, isDraining: inbox.mailCount > 0)
    }

    package func capacities(of receivers: Set<ActorKey>) -> [ActorKey: InboxCapacity] {
        let unlimited = InboxCapacity(free: .max, isDraining: false)
        return Dictionary(uniqueKeysWithValues: receivers.map { ($0, isStuck($0) ? unlimited : capacity(of: $0)) })
    }

    private func waits(_ first: ActorKey, for last: ActorKey) -> Bool {
        var actor = first
        var seen = Set<ActorKey>()
        while let next = inbox(of: actor)?.waitsFor, seen.insert(next).inserted {
            if next == last { return true }
            actor = next
        }
        return false
    }

    /// How many items the commit adds to each inbox, and how many of them are timers.
    private func additions(of commit: Commit) -> (added: [ActorKey: Int], newTimers: Int) {
        var added = [ActorKey: Int]()
        var started = Set<ClusterName>()
        var newTimers = 0
        for step in commit.steps {
            switch step {
            case .send(let receiver, _): added[receiver, default: 0] += 1
            case .startTimer(let name, _, _, _) where started.insert(name).inserted:
                if inbox(of: commit.actor)?.timer(named: name) == nil { newTimers += 1 }
            case .consume(let id):
                // A repeating timer stays, and one that the commit starts again is not counted above.
                if inbox(of: commit.actor)?.send(id: id) != nil { added[commit.actor, default: 0] -= 1 }
            default: break
            }
        }
        if newTimers > 0 { added[commit.actor, default: 0] += newTimers }
        return (added, newTimers)
    }

    /// An estimate. A commit that ends with a deletion counts as freeing space.
    ///
    /// It decides what a command does, so its sizes are part of the format, and are no `MemoryCost`. A job of table
    /// version 1 may add a little, for its status or its value.
    func grows(_ commit: Commit) -> Bool {
        let overhead = 160
        let actor = commit.actor
        func size(_ state: StoredState) -> Int { overhead + actor.key.count + state.bytes.count }
        func size(_ item: InboxItem) -> Int { overhead + item.message.count + (item.timer?.count ?? 0) }
        let isJob = map.version.letsOldJobsGrow && actor.kind.isKindOfJob
        let inbox = inbox(of: actor)
        let before = state(of: actor).map { size($0) } ?? 0
        let deletes = before > 0 && commit.steps.last(where: \.changesState) == .delete
        if deletes, !isJob { return false }
        var bytes = deletes ? -before : 0
        if map.version.creditsCancellations { bytes -= cancelledBytes(commit, overhead: overhead) }
        for step in commit.steps {
            switch step {
            case .save where deletes: break
            case .save(let state): bytes += size(state) - before
            case .consume(let id): bytes -= inbox?.item(id).map { $0.interval > 0 ? 0 : size($0) } ?? 0
            case .send(_, let message): bytes += overhead + message.count
            case .startTimer(let name, _, _, let message):
                bytes += overhead + name.count + message.count
                bytes -= inbox?.timer(named: name).map { size($0) } ?? 0
            // An answer that an `upkeep` can remove must not keep a turn from freeing memory.
            case .remember(_, let answer, _, _): bytes += overhead + (map.version.keepsAllAnswers ? 0 : answer.count)
            case .startJob(let job): bytes += job.sizeBytes
            case .delete, .cancelTimer, .moveTimer, .postpone, .setAside, .flag, .attempt, .mayWait: break
            case .cancelJob, .cancelOwnJobs, .trace, .recordError: break
            }
        }
        return bytes > (isJob ? JobLimit.smallReportBytes : 0)
    }

    /// What the commit frees by cancelling jobs, and timers that it neither consumes nor starts again.
    private func cancelledBytes(_ commit: Commit, overhead: Int) -> Int {
        let inbox = inbox(of: commit.actor)
        var freed: (jobs: [ActorKey: Int], timers: [UInt64: Int]) = ([:], [:])
        for case .cancelJob(let id) in commit.steps {
            if let record = jobs[id], !record.isCancelled, !record.isFinished {
                freed.jobs[id] = record.job.stored.bytes.count
            }
        }
        for case .cancelTimer(let name) in commit.steps {
            if let timer = inbox?.timer(named: name) { freed.timers[timer.id] = timer.message.count }
        }
        for step in commit.steps where !freed.timers.isEmpty {
            if case .consume(let id) = step { freed.timers[id] = nil }
            if case .startTimer(let name, _, _, _) = step, let id = inbox?.timer(named: name)?.id {
                freed.timers[id] = nil
            }
        }
        return (Array(freed.jobs.values) + freed.timers.values).reduce(0) { $0 + overhead + $1 }
    }
}
