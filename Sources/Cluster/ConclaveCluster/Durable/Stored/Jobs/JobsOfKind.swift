import RaftCore

/// The runners of one kind of job, and the indexes from which they get their jobs. A pure value.
struct JobsOfKind: Sendable {
    /// What a process has said in its latest batch.
    struct Runner: Equatable, Sendable {
        var sequence: UInt64
        /// How many attempts it takes. Nil while it takes no claim at all, as during a stop.
        var slots: Int?
    }

    /// What decides who may claim a waiting job. Jobs with equal conditions share a queue, so no claim skips jobs.
    struct Conditions: Hashable, Sendable {
        var needsSlot = true
        var separation = JobRecord.Separation.none
        var reservedFor: NodeID?
        var avoids: [NodeID] = []
        var unreadableFor: [UInt64] = []
    }

    struct Claims: Sendable {
        var keys: Set<ClusterName> = []
        var takenSlots = 0
    }

    /// A job that changes by itself.
    struct Alarm: Comparable, Sendable {
        let time: Microseconds
        let job: StartedJob

        static func < (a: Self, b: Self) -> Bool { (a.time, a.job.number) < (b.time, b.job.number) }
    }

    var runners: [ServerProcess: Runner] = [:]

    // These follow from the records.

    /// The jobs of the kind, in any state.
    private(set) var count = 0
    private(set) var delayedCount = 0
    /// Invariant: none is empty.
    private(set) var queues: [Conditions: FairQueue] = [:]
    /// Invariant: none is empty.
    private(set) var claims: [ServerProcess: Claims] = [:]
    private(set) var alarms = SortedSet<Alarm>()

    var waitingCount: Int { queues.values.reduce(0) { $0 + $1.count } }

    /// The runners that take claims, in no order.
    func activeRunners(_ ownership: Ownership) -> [ServerProcess] {
        runners.compactMap {
            $0.value.slots != nil && ownership.membership(of: $0.key)?.phase == .active ? $0.key : nil
        }
    }

    /// The waiting jobs that no active runner can read.
    func unreadableCount(_ ownership: Ownership) -> Int {
        let active = activeRunners(ownership)
        return queues.reduce(0) { $0 + (Self.isUnreadable($1.key.unreadableFor, for: active) ? $1.value.count : 0) }
    }

    static func isUnreadable(_ processes: [UInt64], for runners: [ServerProcess]) -> Bool {
        !processes.isEmpty && runners.allSatisfy { processes.contains($0.process) }
    }

    func rank(of record: JobRecord) -> UInt64? {
        record.state == .waiting ? queues[Conditions(record)]?.rank(of: record.job.starter) : nil
    }

    /// - Parameter rank: see `FairQueue.add`.
    mutating func add(_ record: JobRecord, rank: UInt64) {
        count += 1
        if let time = record.changesAt { alarms.insert(Alarm(time: time, job: record.job)) }
        switch record.state {
        case .waiting: queues[Conditions(record), default: FairQueue()].add(record.job, rank: rank)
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
            queues[conditions]?.remove(record.job, thenRank: rank)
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
        guard let preference = record.preference else { return }
        reservedFor = preference.server
        if reservedFor == nil { avoids = record.failedOn }
    }
}

extension Ownership {
    func membership(of process: ServerProcess) -> MembershipEntry? { memberships.first { $0.holder == process } }
}

extension ServerProcess: Comparable {
    static func < (a: Self, b: Self) -> Bool { (a.server, a.process) < (b.server, b.process) }
}
