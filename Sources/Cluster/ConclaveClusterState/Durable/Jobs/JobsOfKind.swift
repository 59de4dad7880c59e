import RaftCore

/// The runners of one kind of job, and the indexes from which they get their jobs. A pure value.
@usableFromInline
package struct JobsOfKind: Sendable {
    /// What a process has said in its latest batch.
    @usableFromInline
    package struct Runner: Equatable, Sendable {
        package var sequence: UInt64
        /// How many attempts it takes. Nil while it takes no claim at all, as during a stop.
        package var slots: Int?
        var pace: JobRateLimiter?

        package init(sequence: UInt64, slots: Int? = nil, pace: JobRateLimiter? = nil) {
            self.sequence = sequence
            self.slots = slots
            self.pace = pace
        }
    }

    /// What decides who may claim a waiting job. Jobs with equal conditions share a queue, so no claim skips jobs.
    struct Conditions: Hashable, Sendable {
        var needsSlot = true
        /// Retries have their own queues, so that they take turns with first attempts.
        var isRetry = false
        var separation = JobRecord.Separation.none
        var reservedFor: NodeID?
        var avoids: [NodeID] = []
        var unreadableFor: [UInt64] = []
    }

    package struct Claims: Sendable {
        package var keys: Set<ClusterName> = []
        var takenSlots = 0
    }

    /// A job that changes by itself.
    struct Alarm: Comparable, Sendable {
        let time: Microseconds
        let job: StartedJob

        static func < (a: Self, b: Self) -> Bool { (a.time, a.job.number) < (b.time, b.job.number) }
    }

    package var runners: [ServerProcess: Runner] = [:]

    // These follow from the records.

    /// The jobs of the kind, in any state.
    package private(set) var count = 0
    package private(set) var delayedCount = 0
    /// Invariant: none is empty.
    private(set) var queues: [Conditions: FairQueue] = [:]
    /// Invariant: none is empty.
    package private(set) var claims: [ServerProcess: Claims] = [:]
    private(set) var alarms = SortedSet<Alarm>()
    /// The attempts of each starter. Invariant: no count is 0.
    private(set) var running: [ActorKey: Int] = [:]

    package var waitingCount: Int { queues.values.reduce(0) { $0 + $1.count } }

    /// - Parameter records: all of this kind.
    func brokenInvariant(_ records: [JobRecord], _ version: StoredVersion) -> String? {
        var new = JobsOfKind()
        for (rank, record) in records.enumerated() {
            new.add(record, rank: UInt64(rank))
            if version.recordsJobEndings, record.claim?.takesSlot == true { new.addRunning(1, of: record.job.starter) }
        }
        let hasClaims = claims.mapValues(\.keys) == new.claims.mapValues(\.keys)
        let hasSlots = claims.mapValues(\.takenSlots) == new.claims.mapValues(\.takenSlots)
        guard hasClaims, hasSlots, running == new.running else { return "the claims differ from the records" }
        let counts = [self, new].map { [$0.count, $0.delayedCount, $0.waitingCount, $0.alarms.count] }
        return countMismatch(of: "the count of all jobs, delayed ones, waiting ones and alarms", counts[0], counts[1])
    }

    /// The runners that take claims, in no order.
    package func activeRunners(_ ownership: Ownership) -> [ServerProcess] {
        runners.compactMap {
            $0.value.slots != nil && ownership.membership(of: $0.key)?.phase == .active ? $0.key : nil
        }
    }

    /// The slowest pace that one of these runners asks for.
    func pace(among active: [ServerProcess]) -> JobRateLimiter? {
        guard runners.values.contains(where: { $0.pace != nil }) else { return nil }
        return active.compactMap { runners[$0]?.pace }.max { ($0.interval, $1.slack) < ($1.interval, $0.slack) }
    }

    /// The waiting jobs that no active runner can read.
    package func unreadableCount(_ ownership: Ownership) -> Int {
        let active = activeRunners(ownership)
        return queues.reduce(0) { $0 + (Self.isUnreadable($1.key.unreadableFor, for: active) ? $1.value.count : 0) }
    }

    package static func isUnreadable(_ processes: [UInt64], for runners: [ServerProcess]) -> Bool {
        !processes.isEmpty && runners.allSatisfy { processes.contains($0.process) }
    }

    func rank(of record: JobRecord) -> UInt64? {
        record.state == .waiting ? queues[Conditions(record)]?.rank(of: record.job.starter) : nil
    }

    /// Retries that avoid different servers have different queues, but share one turn of their starter. So the claim of
    /// one gives the starter a new rank in the other queues.
    ///
    /// - Parameter counter: the table's. Stored reports name tokens from it, so its steps are part of the format.
    mutating func endTurnOfOtherRetries(after record: JobRecord, counter: inout UInt64) {
        let own = Conditions(record)
        guard own.isRetry else { return }
        let starter = record.job.starter
        var others: [(rank: UInt64, conditions: Conditions)] = []
        for (conditions, queue) in queues where conditions.isRetry && conditions != own {
            if let rank = queue.rank(of: starter) { others.append((rank, conditions)) }
        }
        for other in others.sorted(by: { $0.rank < $1.rank }) {
            counter += 1
            queues[other.conditions]?.changePosition(of: starter) { $0.rank = counter }
        }
    }

    mutating func addRunning(_ change: Int, of starter: ActorKey) {
        let count = (running[starter] ?? 0) + change
        running[starter] = count > 0 ? count : nil
        var index = queues.startIndex
        while index != queues.endIndex {
            queues.values[index].changePosition(of: starter) { $0.running = count }
            index = queues.index(after: index)
        }
    }

    /// - Parameter rank: see `FairQueue.add`.
    mutating func add(_ record: JobRecord, rank: UInt64) {
        count += 1
        if let time = record.changesAt { alarms.insert(Alarm(time: time, job: record.job)) }
        switch record.state {
        case .waiting:
            let running = running
            queues[Conditions(record), default: FairQueue()].add(
                record,
                FairQueue.RotationPosition(running: running[record.job.starter] ?? 0, rank: rank)
            )
        case .running(let claim):
            claims[claim.holder, default: Claims()].keys.insert(record.job.id.key)
            if claim.takesSlot { claims[claim.holder]?.takenSlots += 1 }
        case .delayed: delayedCount += 1
        case .paused, .finished: break
        }
    }

    /// - Parameter rank: see `FairQueue.remove`.
    mutating func remove(_ record: JobRecord, thenRank rank: UInt64?) {
        count -= 1
        if let time = record.changesAt { alarms.remove(Alarm(time: time, job: record.job)) }
        switch record.state {
        case .waiting:
            let conditions = Conditions(record)
            queues[conditions]?.remove(record, thenRank: rank)
            if queues[conditions]?.count == 0 { queues[conditions] = nil }
        case .running(let claim):
            claims[claim.holder]?.keys.remove(record.job.id.key)
            if claim.takesSlot { claims[claim.holder]?.takenSlots -= 1 }
            if claims[claim.holder]?.keys.isEmpty == true { claims[claim.holder] = nil }
        case .delayed: delayedCount -= 1
        case .paused, .finished: break
        }
    }
}

extension JobsOfKind.Conditions {
    fileprivate init(_ record: JobRecord) {
        self.init(needsSlot: record.needsSlot, separation: record.separation, unreadableFor: record.unreadableFor)
        isRetry = record.history.retryPlace > 0
        guard let preference = record.preference else { return }
        reservedFor = preference.server
        if reservedFor == nil { avoids = record.failedOn }
    }
}
