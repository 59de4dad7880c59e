import ConclaveBytes

/// When the table removes what it knows of requests. A pure value.
struct RequestExpiries: Sendable {
    /// When the time of day last stepped ahead by more than the retention. 0 if it has made another step since.
    ///
    /// By the time of day, all earlier ids are old, so a cluster that is short of memory removes them. But a caller may
    /// still retry them. So each leaves a fingerprint for the rest of its retention.
    var skippedAt: Microseconds = 0
    /// The time of the latest id that has left a fingerprint, or 0.
    var fingerprintedThrough: Microseconds = 0

    // These follow from the contents.

    /// Has each actor no later than the next expiry of its request ids.
    fileprivate var actors = DueQueue()
    /// Has each actor at the time of its oldest request id.
    fileprivate var oldest = DueQueue()
    /// Has each actor at the time of its oldest answer that takes memory.
    fileprivate var oldestAnswers = DueQueue()
    /// The memory of all answers.
    fileprivate(set) var answerBytes = 0
    /// Has each shard with a `forgottenThrough`, at that time or an earlier one.
    fileprivate var shards = SortedSet<Timed<ShardID>>()
}

// The lifetime of request ids. Each result depends only on the contents, so it is the same on a server that has
// restored a snapshot.
extension DurableTable {
    /// Other commands remove what has expired, too. So a busy cluster needs no `upkeep`, and an idle one few.
    private static let upkeepDelay: Microseconds = 10_000_000
    private static let answersPerUpkeep = 8192
    static let fingerprintBytes = 2 * MemoryLayout<UInt64>.stride

    /// When an `upkeep` has something to do, apart from jobs. 0 means at once.
    package var upkeepAt: Microseconds? {
        guard steppedShards.isEmpty else { return 0 }
        let requestsAt = min(expiries.actors.next ?? .max, fingerprintsEndAt ?? .max, forgottenEndsAt ?? .max)
        let time = min(requestsAt, repairs.expiresAt ?? .max, feeds.expiresAt ?? .max)
        return time == .max ? nil : time + Self.upkeepDelay
    }

    /// Whether an `upkeep` can drop records of deletions.
    package var canDropDeletions: Bool { feeds.canFreeMemory(settings.feedLimits) }

    /// The memory of the answers that an `upkeep` can remove.
    package var answerBytes: Int { expiries.answerBytes }

    /// From when an `upkeep` can free memory.
    package var freesMemoryAt: Microseconds? { canDropDeletions ? 0 : freesRequestsAt }

    private var freesRequestsAt: Microseconds? {
        guard let oldest = expiries.oldest.next else { return nil }
        return expiries.skippedAt > 0 && oldest <= expiries.skippedAt ? 0 : oldest + requestsKeptFor
    }

    /// Nil if the actor has not handled this request, or has forgotten it.
    package func find(_ id: ClusterName, of actor: ActorKey) -> RequestLog.Done? {
        if let done = requests(of: actor)?.find(id) { return done }
        guard let fingerprints = shards[actor.shard]?.fingerprints, !fingerprints.isEmpty else { return nil }
        return fingerprints.contains(Self.fingerprint(of: id, actor)) ? (MessageDigest(), []) : nil
    }

    mutating func remember(_ entry: RequestLog.Entry, answer: [UInt8], of actor: ActorKey) {
        func add(to log: inout RequestLog) -> (
            bytes: Int, answerBytes: Int, answerCount: Int, isFirst: Bool, mayExpireEarlier: Bool
        ) {
            let before = log.memoryBytes(of: actor.key)
            let answerBytes = log.answerBytes
            let wentBack = entry.time < log.lastTime
            log.remember(entry, answer: answer)
            let hasSurplus = log.count == RequestLog.keptCount + 1
            let bytes = log.memoryBytes(of: actor.key) - before
            return (bytes, log.answerBytes - answerBytes, log.answerCount, before == 0, wentBack || hasSurplus)
        }
        if sharing.isShared { releaseRequests(of: actor) }
        let added = add(to: &shards[actor.shard, default: Content()].requests[actor.key, default: RequestLog()])
        sizeBytes += added.bytes
        if added.isFirst { expiries.oldest.add(actor, at: entry.time) }
        if added.isFirst || added.mayExpireEarlier { recordExpiry(of: actor) }
        expiries.answerBytes += added.answerBytes
        if added.answerBytes > 0, added.answerCount == 1 { expiries.oldestAnswers.add(actor, at: entry.time) }
        if !map.version.keepsAllAnswers, requests(of: actor)?.hasOlderAnswers == true {
            changeRequests(of: actor) { $0.keepLastAnswers() }
        }
    }

    /// Removes the cluster's oldest answers, and keeps their ids.
    ///
    /// - Parameter bytes: how much to remove. An answer counts as its length, and 96.
    mutating func removeOldestAnswers(bytes: Int) {
        var rest = bytes
        for _ in 0..<Self.answersPerUpkeep {
            guard rest > 0, let actor = expiries.oldestAnswers.first,
                let removed = changeRequests(of: actor, { $0.removeFirstAnswer() })
            else { return }
            rest -= removed + 96
        }
    }

    mutating func recordForgotten(through time: Microseconds, in shard: ShardID) {
        guard map.version.guardsRequestIDs, case let old = shards[shard]?.forgottenThrough ?? 0, time > old else {
            return
        }
        shards[shard, default: Content()].forgottenThrough = time
        if old == 0 { expiries.shards.insert(Timed(time: time, value: shard)) }
    }

    mutating func add(fingerprint: UInt64, to shard: ShardID) {
        guard shards[shard, default: Content()].fingerprints.insert(fingerprint).inserted else { return }
        sizeBytes += Self.fingerprintBytes
    }

    /// An actor without state also loses its last ids, all at once.
    mutating func recordExpiry(of actor: ActorKey) {
        guard let log = requests(of: actor), let first = log.firstTime else { return }
        if log.count > RequestLog.keptCount { expiries.actors.add(actor, at: first + requestsKeptFor) }
        if let lifetime = lastRequestsKeptFor { expiries.actors.add(actor, at: first + lifetime) }
        if state(of: actor) == nil { expiries.actors.add(actor, at: log.lastTime + requestsKeptFor) }
    }

    /// The lifetime of an actor's last ids counts from `machineVersion` 2 on, also for the ids that are stored.
    mutating func beginRequestLifetime() {
        guard lastRequestsKeptFor != nil else { return }
        for (shard, content) in shards {
            for key in content.requests.keys { recordExpiry(of: ActorKey(key, in: shard)) }
        }
    }

    mutating func removeExpiredRequests(at now: Microseconds) {
        func end(_ lifetime: Microseconds) -> Microseconds { now + 1 - min(now + 1, lifetime) }
        while let actor = expiries.actors.takeDue(at: now) {
            let surplusEnd = end(requestsKeptFor)
            let lastEnd = lastRequestsKeptFor.map(end) ?? 0
            let hasState = state(of: actor) != nil
            let latest = changeRequests(of: actor) { log in
                guard hasState || log.lastTime >= surplusEnd else { return exchange(&log, with: RequestLog()).lastTime }
                return max(log.removeSurplus(before: surplusEnd), log.removeSurplus(before: lastEnd, keeping: 0))
            }
            recordForgotten(through: latest ?? 0, in: actor.shard)
        }
        if now >= fingerprintsEndAt ?? .max { removeFingerprints() }
        while now >= forgottenEndsAt ?? .max, let first = expiries.shards.first {
            expiries.shards.remove(first)
            guard let time = shards[first.value]?.forgottenThrough else { continue }
            shards[first.value]?.forgottenThrough = 0
            if time > first.time { recordForgotten(through: time, in: first.value) } else { removeIfEmpty(first.value) }
        }
    }

    /// Removes the cluster's oldest ids, also if they are among an actor's last ones.
    ///
    /// - Parameter bytes: how much to remove. An id counts as its length, that of its answer, and 32.
    mutating func removeOldestRequests(bytes: Int) {
        var rest = bytes
        while rest > 0, time.now >= freesRequestsAt ?? .max, let actor = expiries.oldest.first,
            let (entry, answerBytes) = changeRequests(of: actor, { $0.removeFirst() })
        {
            rest -= entry.id.count + answerBytes + 32
            if entry.time + requestsKeptFor <= time.now {
                recordForgotten(through: entry.time, in: actor.shard)
            } else {
                add(fingerprint: Self.fingerprint(of: entry.id, actor), to: actor.shard)
                expiries.fingerprintedThrough = max(expiries.fingerprintedThrough, entry.time, 1)
            }
        }
    }

    /// Forgets the request ids of a shard whose kind is removed.
    mutating func forgetRequests(of shard: ShardID) {
        for key in shards[shard]?.requests.keys.sorted() ?? [] {
            changeRequests(of: ActorKey(key, in: shard)) { $0 = RequestLog() }
        }
        sizeBytes -= (shards[shard]?.fingerprints.count ?? 0) * Self.fingerprintBytes
        shards[shard]?.fingerprints = []
    }

    private var requestsKeptFor: Microseconds {
        map.version.guardsRequestIDs ? settings.requests.keptFor : settings.requests.retention
    }

    private var lastRequestsKeptFor: Microseconds? {
        map.version.expiresAllRequestIDs ? settings.requests.lastKeptFor : nil
    }

    private var fingerprintsEndAt: Microseconds? {
        expiries.fingerprintedThrough > 0 ? expiries.fingerprintedThrough + requestsKeptFor : nil
    }

    /// A retry of a forgotten request has begun within the retention, and waits for less than `keptFor`.
    private var forgottenEndsAt: Microseconds? {
        map.version.expiresAllRequestIDs ? expiries.shards.first.map { $0.time + 2 * requestsKeptFor } : nil
    }

    /// Part of the stored format.
    private static func fingerprint(of id: ClusterName, _ actor: ActorKey) -> UInt64 {
        var fields = FieldWriter()
        fields.put(actor.key)
        fields.put(id)
        var hash = FNV1a()
        hash.add(fields.bytes)
        return hash.value
    }

    private mutating func removeFingerprints() {
        let time = exchange(&expiries.fingerprintedThrough, with: 0)
        for (shard, content) in shards where !content.fingerprints.isEmpty {
            sizeBytes -= content.fingerprints.count * Self.fingerprintBytes
            shards[shard]?.fingerprints = []
            recordForgotten(through: time, in: shard)
        }
    }

    /// Takes the log out of its dictionary, so that the change does not copy it. Returns nil without a log.
    @discardableResult
    private mutating func changeRequests<Result>(of actor: ActorKey, _ change: (inout RequestLog) -> Result) -> Result?
    {
        if sharing.isShared { releaseRequests(of: actor) }
        guard var log = shards[actor.shard]?.requests.removeValue(forKey: actor.key) else { return nil }
        sizeBytes -= log.memoryBytes(of: actor.key)
        let answerBytes = log.answerBytes
        let result = change(&log)
        if case let freed = answerBytes - log.answerBytes, freed > 0 {
            if sharing.isShared { sharing.requests.releaseElements(of: actor, bytes: freed) }
            expiries.answerBytes -= freed
            expiries.oldestAnswers.remove(actor)
            if let time = log.firstAnswerTime { expiries.oldestAnswers.add(actor, at: time) }
        }
        sizeBytes += log.memoryBytes(of: actor.key)
        expiries.oldest.remove(actor)
        guard let first = log.firstTime else {
            expiries.actors.remove(actor)
            shards[actor.shard]?.requests.shrinkIfSparse()
            return result
        }
        shards[actor.shard]?.requests[actor.key] = log
        expiries.oldest.add(actor, at: first)
        recordExpiry(of: actor)
        return result
    }
}
