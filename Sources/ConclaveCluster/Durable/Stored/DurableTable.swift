/// The durable actors of a cluster. A pure value that every server replicates.
///
/// It stores results, and never runs a handler. Each shard has its own dictionaries, so after a copy for a snapshot a
/// command copies only the shards that it changes.
struct DurableTable: Sendable {
    struct Content: Sendable {
        var states: [ClusterName: StoredState] = [:]
        /// Invariant: none is empty.
        var inboxes: [ClusterName: Inbox] = [:]
        var requests: [ClusterName: RequestLog] = [:]
    }

    /// The last batch of a lane.
    struct Lane: Sendable {
        var sequence: UInt64 = 0
        var results: [UInt8] = []
    }

    /// Not replicated. The result of a command does not depend on which request ids are kept.
    struct Settings: Sendable {
        var requestRetention: Microseconds = 600_000_000
        /// Plants a bug.
        var skipsEpochCheck = false
    }

    /// An actor's inbox has changed, and its next item is due at this time; `.max` if it has none.
    typealias Wake = (actor: ActorKey, due: Microseconds)

    private static let stateOverheadBytes = 160

    /// The last shard epoch or item id.
    var counter: UInt64 = 0
    var map = ShardMap()
    /// By the epoch of each tenure that hosts a kind.
    var lanes: [UInt64: [Lane]] = [:]
    private(set) var shards: [ShardID: Content] = [:]
    /// An estimate of the memory that `shards` takes.
    private(set) var sizeBytes = 0
    /// Not replicated: the machine takes them after each batch.
    var wakes: [Wake] = []
    var settings = Settings()
    /// Has each actor no later than the next expiry of its request ids.
    private var expiries = Agenda()

    func state(of actor: ActorKey) -> StoredState? { shards[actor.shard]?.states[actor.key] }

    func inbox(of actor: ActorKey) -> Inbox? { shards[actor.shard]?.inboxes[actor.key] }

    func requests(of actor: ActorKey) -> RequestLog? { shards[actor.shard]?.requests[actor.key] }

    /// Call this after each change of the tenures.
    mutating func follow(_ ownership: Ownership) {
        lanes = lanes.filter { ownership.tenure(epoch: $0.key) != nil || settings.skipsEpochCheck }
        map.follow(ownership, counter: &counter)
    }

    mutating func apply(_ command: DurableCommand, at now: Microseconds, _ ownership: Ownership)
        throws(UnreadableClusterData) -> ClusterAnswer
    {
        removeExpiredRequests(at: now)
        switch command {
        case .host(let kind, let tenure):
            guard ownership.tenure(epoch: tenure)?.phase == .active else { return .stale }
            guard map.kinds[kind] != nil || map.kinds.count < DurableLimit.kinds else { return .full }
            let others = map.kinds[kind]?.hosts.filter { $0 != tenure } ?? []
            map.kinds[kind, default: ShardMap.Kind()].hosts = (others + [tenure]).sorted()
            if lanes[tenure] == nil { lanes[tenure] = Array(repeating: Lane(), count: DurableLimit.lanes) }
            follow(ownership)
            return .done
        case .commit(let batch):
            let last = lanes[batch.tenure]?[batch.lane]
            guard let last, batch.sequence > last.sequence else {
                try batch.check()
                return if let last, batch.sequence == last.sequence { .committed(last.results) } else { .stale }
            }
            var results: [UInt8] = []
            try batch.forEachCommit { results.append(apply($0, mayGrow: !batch.mustNotGrow, at: now).rawValue) }
            lanes[batch.tenure]?[batch.lane] = Lane(sequence: batch.sequence, results: results)
            return .committed(results)
        case .retry(let actor, let id):
            guard let old = changeInbox(of: actor, { $0.removeSetAside(id) }) else { return .absent }
            var item = InboxItem(id: next(), message: old.message)
            if let name = old.timer, inbox(of: actor)?.timer(named: name) == nil {
                (item.timer, item.interval, item.due) = (name, old.interval, now)
            }
            changeInbox(of: actor) { $0.add(item) }
            wake(actor)
            return .done
        case .discard(let actor, let id):
            return changeInbox(of: actor) { $0.removeSetAside(id) } == nil ? .absent : .done
        }
    }

    // MARK: Commits

    private mutating func apply(_ commit: Commit, mayGrow: Bool, at now: Microseconds) -> CommitResult {
        guard map[commit.actor.shard].epoch == commit.epoch || settings.skipsEpochCheck else { return .stale }
        // Most commits only save.
        if mayGrow, commit.steps.count == 1, case .save(let state) = commit.steps[0] {
            setState(state, of: commit.actor)
            return .applied
        }
        guard fitsInboxes(commit) else { return .inboxFull }
        guard mayGrow || !grows(commit) else { return .noSpace }
        for step in commit.steps { apply(step, to: commit.actor, at: now) }
        if commit.steps.contains(where: \.changesOwnInbox) { wake(commit.actor) }
        return .applied
    }

    private mutating func apply(_ step: CommitStep, to actor: ActorKey, at now: Microseconds) {
        func later(_ delay: Microseconds) -> Microseconds { min(now + delay, DurableLimit.number) }
        switch step {
        case .save(let state): setState(state, of: actor)
        case .delete:
            setState(nil, of: actor)
            changeInbox(of: actor) { $0.removeTimers() }
            noteExpiry(of: actor)
        case .consume(let id):
            guard let old = changeInbox(of: actor, { $0.remove(id) }), old.interval > 0 else { return }
            // Keeps the rhythm, and skips the times that have passed.
            let due = old.due > now ? old.due + old.interval : now + old.interval - (now - old.due) % old.interval
            addTimer(old.timer, to: actor, due: min(due, DurableLimit.number), interval: old.interval, old.message)
        case .send(let receiver, let message):
            let item = InboxItem(id: next(), message: message)
            changeInbox(of: receiver) { $0.add(item) }
            wake(receiver)
        case .startTimer(let name, let delay, let interval, let message):
            apply(.cancelTimer(name), to: actor, at: now)
            addTimer(name, to: actor, due: later(delay), interval: interval, message)
        case .cancelTimer(let name):
            changeInbox(of: actor) { if let id = $0.timer(named: name)?.id { $0.remove(id) } }
        case .remember(let id, let answer):
            changeRequests(of: actor) { $0.remember(RequestLog.Entry(id: id, time: now), answer: answer) }
        case .postpone(let id, let failures, let pause):
            // The handler has returned, so the item does not end the process.
            changeInbox(of: actor) { inbox in
                inbox.change(id) { ($0.failures, $0.due, $0.attempts) = ($0.failures + failures, later(pause), 0) }
            }
        case .setAside(let id, let reason): changeInbox(of: actor) { $0.change(id) { $0.reason = reason } }
        case .attempt(let id):
            let since = next()
            changeInbox(of: actor) { $0.change(id) { ($0.attempts, $0.since) = ($0.attempts + 1, since) } }
        }
    }

    private func fitsInboxes(_ commit: Commit) -> Bool {
        var added: [ActorKey: Int] = [:]
        var started: Set<ClusterName> = []
        for step in commit.steps {
            switch step {
            case .send(let receiver, _): added[receiver, default: 0] += 1
            case .startTimer(let name, _, _, _) where started.insert(name).inserted:
                if inbox(of: commit.actor)?.timer(named: name) == nil { added[commit.actor, default: 0] += 1 }
            case .consume(let id):
                // A repeating timer stays, and one that the commit starts again is not counted above.
                if inbox(of: commit.actor)?.mail.contains(where: { $0.id == id }) == true {
                    added[commit.actor, default: 0] -= 1
                }
            default: break
            }
        }
        return added.allSatisfy {
            $0.value <= 0 || $0.value + (inbox(of: $0.key)?.count ?? 0) <= DurableLimit.inboxItems
        }
    }

    /// An estimate. A commit that ends with a deletion counts as freeing space.
    private func grows(_ commit: Commit) -> Bool {
        let (actor, inbox) = (commit.actor, inbox(of: commit.actor))
        let before = state(of: actor).map { Self.sizeBytes($0, actor) } ?? 0
        if before > 0, commit.steps.last(where: \.changesState) == .delete { return false }
        var bytes = 0
        for step in commit.steps {
            switch step {
            case .save(let state): bytes += Self.sizeBytes(state, actor) - before
            case .consume(let id): bytes -= inbox?.item(id).map { $0.interval > 0 ? 0 : $0.sizeBytes } ?? 0
            case .send(_, let message): bytes += InboxItem.overheadBytes + message.count
            case .startTimer(let name, _, _, let message):
                bytes += InboxItem.overheadBytes + name.count + message.count
                bytes -= inbox?.timer(named: name)?.sizeBytes ?? 0
            case .remember(_, let answer): bytes += RequestLog.overheadBytes + answer.count
            case .delete, .cancelTimer, .postpone, .setAside, .attempt: break
            }
        }
        return bytes > 0
    }

    // MARK: Contents

    private mutating func next() -> UInt64 {
        counter += 1
        return counter
    }

    private mutating func wake(_ actor: ActorKey) {
        wakes.append((actor, inbox(of: actor)?.nextDue ?? .max))
    }

    private mutating func addTimer(
        _ name: ClusterName?,
        to actor: ActorKey,
        due: Microseconds,
        interval: Microseconds,
        _ message: [UInt8]
    ) {
        var item = InboxItem(id: next(), message: message)
        (item.timer, item.due, item.interval) = (name, due, interval)
        changeInbox(of: actor) { $0.add(item) }
    }

    private static func sizeBytes(_ state: StoredState, _ actor: ActorKey) -> Int {
        stateOverheadBytes + actor.key.count + state.bytes.count
    }

    mutating func setState(_ state: StoredState?, of actor: ActorKey) {
        let old = exchange(&shards[actor.shard, default: Content()].states[actor.key], with: state)
        sizeBytes += (state.map { Self.sizeBytes($0, actor) } ?? 0) - (old.map { Self.sizeBytes($0, actor) } ?? 0)
    }

    /// Takes the inbox out of its dictionary, so that the change does not copy it.
    @discardableResult
    mutating func changeInbox<Result>(of actor: ActorKey, _ change: (inout Inbox) -> Result) -> Result {
        var inbox = shards[actor.shard]?.inboxes.removeValue(forKey: actor.key) ?? Inbox()
        sizeBytes -= inbox.sizeBytes
        let result = change(&inbox)
        sizeBytes += inbox.sizeBytes
        if inbox.count > 0 { shards[actor.shard, default: Content()].inboxes[actor.key] = inbox }
        return result
    }

    mutating func changeRequests(of actor: ActorKey, _ change: (inout RequestLog) -> Void) {
        var log = shards[actor.shard]?.requests.removeValue(forKey: actor.key) ?? RequestLog()
        sizeBytes -= log.sizeBytes
        change(&log)
        sizeBytes += log.sizeBytes
        if log.count > 0 { shards[actor.shard, default: Content()].requests[actor.key] = log }
        noteExpiry(of: actor)
    }

    /// An actor without state also loses its last ids, all at once.
    private mutating func noteExpiry(of actor: ActorKey) {
        guard let log = requests(of: actor) else { return }
        if let time = log.surplusSince { expiries.add(actor, at: time + settings.requestRetention) }
        if state(of: actor) == nil { expiries.add(actor, at: log.lastTime + settings.requestRetention) }
    }

    /// The result depends only on the contents, so it is the same on a server that has restored a snapshot.
    private mutating func removeExpiredRequests(at now: Microseconds) {
        while let actor = expiries.takeDue(at: now) {
            let (end, hasState) = (now + 1 - settings.requestRetention, state(of: actor) != nil)
            changeRequests(of: actor) {
                if hasState || $0.lastTime >= end { $0.removeSurplus(before: end) } else { $0 = RequestLog() }
            }
        }
    }
}

extension CommitStep {
    var changesState: Bool {
        switch self {
        case .save, .delete: true
        default: false
        }
    }

    var changesOwnInbox: Bool {
        switch self {
        case .save, .send, .remember: false
        default: true
        }
    }

    /// Whether a timer with this name that was read before this step is no longer valid.
    func ends(timer name: ClusterName) -> Bool {
        switch self {
        case .delete: true
        case .startTimer(let other, _, _, _), .cancelTimer(let other): other == name
        default: false
        }
    }

    /// At least the encoded size.
    var sizeBytes: Int {
        switch self {
        case .save(let state): 32 + state.bytes.count
        case .send(let actor, let message): 32 + actor.kind.count + actor.key.count + message.count
        case .startTimer(let name, _, _, let bytes), .remember(let name, let bytes): 32 + name.count + bytes.count
        case .cancelTimer(let name): 32 + name.count
        case .setAside(_, let reason): 32 + reason.count
        case .delete, .consume, .postpone, .attempt: 32
        }
    }
}

/// Reads the table on the applier, which waits meanwhile.
package struct DurableQuery: Sendable {
    let read: @Sendable (DurableTable) -> Void
}
