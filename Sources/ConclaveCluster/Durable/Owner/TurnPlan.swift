import RaftCore

/// What the replica has for an actor's next turns.
struct LoadedActor: Sendable {
    private static let itemLimit = 256

    let state: StoredState?
    let shard: ShardMap.Shard
    /// The items that are due: timers, then sends.
    private(set) var items: [InboxItem] = []
    let nextDue: Microseconds?
    /// How many of the waiting letters may run.
    let letterCount: Int
    /// The stored answers of their request ids.
    private(set) var answers: [ClusterName: [UInt8]] = [:]

    init(_ actor: ActorKey, for letters: Gate.NextLetters, at now: Microseconds, from table: DurableTable) {
        (state, shard, letterCount) = (table.state(of: actor), table.map[actor.shard], letters.count)
        for id in letters.requestIDs { answers[id] = table.requests(of: actor)?.answer(to: id) }
        let inbox = table.inbox(of: actor)
        nextDue = inbox?.nextDue
        guard let inbox else { return }
        items += inbox.timers.prefix(Self.itemLimit).prefix { $0.due <= now }
        items += inbox.mail.prefix(Self.itemLimit).prefix { $0.due <= now }
    }

    /// Whether a turn in this epoch may repeat one that has ended a process, such as a caller's retry.
    func mayRepeatCrash(inEpoch epoch: UInt64, _ members: Attendance) -> Bool {
        shard.mayRepeatCrash(inEpoch: epoch, members) || shard.suspectThrough > 0 && items.contains { $0.attempts > 0 }
    }
}

extension ShardMap.Shard {
    /// Like that of `LoadedActor`, for turns without inbox items.
    func mayRepeatCrash(inEpoch epoch: UInt64, _ members: Attendance) -> Bool {
        guard suspectThrough > 0 else { return false }
        // After a move, the shard no longer tells why this server had it. And `failedServer` names only the last one.
        return self.epoch != epoch || members.isAnyAbsent || failedServer.map(members.all.contains) == true
    }
}

/// The members of the cluster, and whether one of them is suspended or has no tenure.
struct Attendance {
    var all: [NodeID] = []
    var isAnyAbsent = false
}

/// Chooses an actor's next turns. A pure value.
///
/// A handler that traps ends the process, and leaves no record. So each item that a failed owner may have run is a
/// suspect, and is delivered again only after its attempt is committed:
///
/// 1. All suspects together, because most failures have other causes.
/// 2. After a second failure, one item at a time on the whole server.
/// 3. After a third failure, that item is set aside.
///
/// A substitute first waits for the failed server, which gets its shards back when it rejoins. So the failures hit one
/// server, and the cluster keeps its majority. If that server stays away, trap isolation protects the substitute.
struct TurnPlan {
    /// What the owner knows.
    struct Situation {
        let now: Microseconds
        /// When this server got the shard.
        let ownedSince: Microseconds
        let lease: Microseconds
        /// Whether no other actor on this server is in step 2.
        let mayRunAlone: Bool
    }

    private(set) var inputs: [TurnInput] = []
    /// When to load the actor again.
    private(set) var wakesAt: Microseconds?
    /// Whether the actor is in step 2, or waits to enter it.
    private(set) var needsToRunAlone = false

    init(_ gate: Gate, _ loaded: LoadedActor, _ situation: Situation) {
        if loaded.items.isEmpty { wakesAt = loaded.nextDue }
        addItems(Self.unhandled(loaded.items, after: gate.held), loaded.shard, situation)
        var seen: Set<ClusterName> = []
        for letter in gate.waiting.prefix(loaded.letterCount) {
            guard let id = letter.requestID else {
                inputs.append(.letter(letter))
                continue
            }
            // A repetition waits until the first one is held.
            guard seen.insert(id).inserted else { break }
            let answer = loaded.answers[id] ?? Self.answer(to: id, among: gate.held)
            inputs.append(
                answer.map { .decided(HeldTurn(letter: letter, verdict: Verdict(stored: $0))) } ?? .letter(letter)
            )
        }
    }

    private static func answer(to id: ClusterName, among held: [HeldTurn]) -> [UInt8]? {
        for turn in held where turn.letter?.requestID == id {
            if case .remember(_, let answer)? = turn.steps.last { return answer }
        }
        return nil
    }

    /// Leaves out what the held turns have dealt with. Their commit wakes the actor for the rest.
    private static func unhandled(_ items: [InboxItem], after held: [HeldTurn]) -> [InboxItem] {
        guard !items.isEmpty, !held.isEmpty else { return items }
        let steps = held.flatMap(\.steps)
        var consumed: Set<UInt64> = []
        for step in steps {
            switch step {
            case .consume(let id): consumed.insert(id)
            case .postpone, .setAside, .attempt: return []
            default: break
            }
        }
        return items.filter { item in
            !consumed.contains(item.id) && item.timer.map { name in !steps.contains { $0.ends(timer: name) } } ?? true
        }
    }

    private mutating func addItems(_ items: [InboxItem], _ shard: ShardMap.Shard, _ situation: Situation) {
        func isSuspect(_ item: InboxItem) -> Bool { item.since <= shard.suspectThrough }
        func attempt(_ item: InboxItem) -> TurnInput {
            .decided(HeldTurn(item: .init(item), steps: [.attempt(item.id)]))
        }
        guard let first = items.first else { return }
        inputs = items.prefix { !isSuspect($0) && $0.attempts < 2 }.map { .item($0) }
        guard inputs.isEmpty else { return }
        let patience = situation.lease * (first.attempts == 0 ? 2 : 15)
        if isSuspect(first), first.attempts >= 2 {
            let error = ClusterError(.stopped, "its server failed three times while it was delivered")
            inputs = [.decided(HeldTurn(.item(first), failed: .failed(error), .fatal))]
        } else if isSuspect(first), shard.failedServer != nil, situation.now < situation.ownedSince + patience {
            wakesAt = situation.ownedSince + patience
        } else if first.attempts == 0 {
            inputs = items.filter { isSuspect($0) && $0.attempts == 0 }.map(attempt)
        } else {
            needsToRunAlone = true
            if situation.mayRunAlone { inputs = [isSuspect(first) ? attempt(first) : .item(first)] }
        }
    }
}
