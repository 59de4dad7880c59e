import ConclaveClusterState
import ConclaveRaft

/// Decides when `DurableCommand.upkeep` is due. A pure value.
struct Upkeep {
    private let settings: OwnerSettings
    /// Nil while a command is in flight.
    private var quietUntil: Nanoseconds? = 0
    /// The leader may not have noticed a step of the clocks yet. So a command only for that is not repeated at once.
    private var comparesClockAt: Nanoseconds = 0
    /// The latest membership at the last applied command. Each new process needs one to anchor its `SteadyClock`.
    private var latestEpoch: UInt64 = 0
    private var proposedEpoch: UInt64 = 0
    /// When to try the upgrade again. Until then, commands have the oldest version that has an upkeep.
    private var upgradesAt: Nanoseconds = 0
    /// The table's version, if the last command tries to raise it.
    private var upgradesFrom: StoredVersion?
    /// Whether the last command frees memory, while the state and the records of deletions exceed the limit.
    private var isUrgent = false
    /// Why the last command was not admitted.
    private(set) var gap: VersionGap?

    init(_ settings: OwnerSettings) { self.settings = settings }

    mutating func follow(_ view: OwnerView, at moment: OwnerTime, _ effects: inout [OwnerEffect]) {
        let content = view.content
        let now = moment.now
        guard content.ownership.membership(of: settings.own)?.phase == .active, now >= quietUntil ?? .max else {
            return
        }
        let time = moment.logTime
        let freesBytes = time >= content.freesMemoryAt ?? .max ? wantedBytes(view) : 0
        let epoch = content.ownership.memberships.map(\.epoch).max() ?? 0
        let isDue = time >= min(content.reviewsJobsAt ?? .max, content.upkeepAt ?? .max)
        let isForClocks = epoch != latestEpoch || now >= comparesClockAt && !view.isClockSettled
        let upgrades = content.shards.version.needsUpgrade && now >= upgradesAt
        guard upgrades || isDue || isForClocks || freesBytes > 0 else { return }
        quietUntil = nil
        isUrgent = freesBytes > 0 && view.deletionBytes > 0 && view.usedBytes > view.stateLimitBytes ?? .max
        comparesClockAt = now + settings.times.recheck
        proposedEpoch = epoch
        upgradesFrom = upgrades ? content.shards.version : nil
        effects.append(.upkeep(.upkeep(freesBytes: freesBytes, version: upgrades ? .automatic : .v2)))
    }

    mutating func proposed(_ result: Result<ClusterAnswer, RaftError>, at now: Nanoseconds) {
        gap = if case .failure(.notAdmitted(let gap)) = result { gap } else { nil }
        if case .success = result { latestEpoch = proposedEpoch }
        // Older members must not stop the upkeep. Without their versions, a table cannot get its first upkeep either.
        if let gap, let upgradesFrom, gap.found != nil || upgradesFrom.hasUpkeep {
            upgradesAt = now + settings.times.operationTimeout
            quietUntil = now
            return
        }
        quietUntil = now + (gap?.found == nil ? settings.times.tick / 2 : settings.times.operationTimeout)
        if isUrgent, case .success = result { quietUntil = now }
    }

    /// Whether no command is needed for the clocks or for an upgrade.
    func isSettled(_ view: OwnerView) -> Bool {
        latestEpoch == view.content.ownership.memberships.map(\.epoch).max() && view.isClockSettled
            && !view.content.shards.version.needsUpgrade
    }

    /// The log time at which another command is due, unless the replica changes.
    func dueAt(_ view: OwnerView) -> Microseconds? {
        let content = view.content
        let times = [content.reviewsJobsAt, content.upkeepAt, wantedBytes(view) > 0 ? content.freesMemoryAt : nil]
        return times.compactMap(\.self).min()
    }

    /// 0 unless this server is short of memory. The steps are small, so that no more ids leave than necessary.
    private func wantedBytes(_ view: OwnerView) -> Int {
        guard let limit = view.stateLimitBytes, view.usedBytes > limit - limit / 8 else { return 0 }
        return min(limit / 128, DurableCommand.freesLimitBytes)
    }
}

extension OwnerView {
    fileprivate var usedBytes: Int { stateBytes + deletionBytes }
}
