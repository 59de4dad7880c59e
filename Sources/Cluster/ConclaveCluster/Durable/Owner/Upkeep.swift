import Conclave
import ConclaveClusterState
import ConclaveRaft

/// Decides when `DurableCommand.upkeep` is due. A pure value.
struct Upkeep {
    /// Answers keep one part in this many of the limit, so that a prompt retry gets its answer in a full cluster too.
    static let answerShare = 16

    private let settings: OwnerSettings
    /// Nil while a command is in flight.
    private var quietUntil: Nanoseconds? = 0
    /// The leader may not have noticed a step of the clocks yet. So a command only for that is not repeated at once.
    private var comparesClockAt: Nanoseconds = 0
    /// The latest membership at the last applied command. Each new process needs one to anchor its `SteadyClock`.
    private var latestEpoch: UInt64 = 0
    private var proposedEpoch: UInt64 = 0
    /// A command that removes answers waits for `quietUntil` only after a failure.
    private var hasFailed = false
    /// Whether the last command frees memory, while the state and the records of deletions exceed the limit.
    private var isUrgent = false
    private var warnings = WarningLimit()
    /// Whether the last command raises the table to `StoredVersion.latest`.
    private var isUpgrade = false
    /// After a refusal, that upgrade waits until this time, or until another process joins.
    private var refusedUpgrade: (until: Nanoseconds, epoch: UInt64) = (0, 0)
    private var upgradeWarnings = WarningLimit()

    init(_ settings: OwnerSettings) { self.settings = settings }

    mutating func follow(_ view: OwnerView, at moment: OwnerTime, _ effects: inout [OwnerEffect]) {
        let content = view.content
        let now = moment.now
        guard let quietEnd = quietUntil else { return }
        guard content.ownership.membership(of: settings.own)?.phase == .active else { return }
        let answerBytes = surplusAnswerBytes(view)
        guard now >= quietEnd || answerBytes > 0 && !hasFailed else { return }
        let time = moment.logTime
        let freesBytes = time >= content.freesMemoryAt ?? .max ? wantedBytes(view) : 0
        let epoch = content.ownership.memberships.map(\.epoch).max() ?? 0
        let isDue = time >= min(content.reviewsJobsAt ?? .max, content.upkeepAt ?? .max)
        let isForClocks = epoch != latestEpoch || now >= comparesClockAt && !view.isClockSettled
        let version = content.shards.version
        isUpgrade = version != .latest && (now >= refusedUpgrade.until || epoch != refusedUpgrade.epoch)
        guard isUpgrade || version.needsUpgrade || isDue || isForClocks || freesBytes + answerBytes > 0 else { return }
        quietUntil = nil
        isUrgent = freesBytes > 0 && view.deletionBytes > 0 && view.usedBytes > view.stateLimitBytes ?? .max
        comparesClockAt = now + settings.times.recheck
        proposedEpoch = epoch
        let needed: StoredVersion = isUpgrade || version == .latest ? .latest : .automatic
        effects.append(.upkeep(.upkeep(freesBytes: freesBytes, answerBytes: answerBytes, version: needed)))
    }

    mutating func proposed(
        _ result: Result<ClusterAnswer, RaftError>,
        at now: Nanoseconds,
        _ effects: inout [OwnerEffect]
    ) {
        let times = settings.times
        hasFailed = if case .success = result { false } else { true }
        if !hasFailed { latestEpoch = proposedEpoch }
        if isUpgrade, case .failure(.notAdmitted(let gap)) = result { return postponeUpgrade(gap, at: now, &effects) }
        // Only a leader with an earlier build waits for a member that is down.
        if case .failure(.notAdmitted(let gap)) = result,
            warnings.allows(at: now, every: times.reminder, grace: times.shortWait)
        {
            let text = "this server runs no durable actors or jobs until the older servers are upgraded: \(gap)"
            effects.append(.log(.warning, text))
        }
        quietUntil = now + times.tick / 2
        if isUrgent, !hasFailed { quietUntil = now }
    }

    /// The refused command may have had other work, so one of the older version can follow at once.
    private mutating func postponeUpgrade(_ gap: VersionGap, at now: Nanoseconds, _ effects: inout [OwnerEffect]) {
        let times = settings.times
        refusedUpgrade = (now + times.recheck, proposedEpoch)
        quietUntil = now
        comparesClockAt = now
        guard upgradeWarnings.allows(at: now, every: times.reminder, grace: times.reminder) else { return }
        let text =
            "a durable actor keeps only 64 answers of at most 4 KiB for retries, until all members run this build"
        effects.append(.log(.warning, "\(text). Upgrade, start or remove the member: \(gap)"))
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

    /// Answers go before `wantedBytes` takes ids and deletions.
    private func surplusAnswerBytes(_ view: OwnerView) -> Int {
        guard let limit = view.stateLimitBytes, view.content.shards.version.keepsAllAnswers else { return 0 }
        let surplus = min(view.usedBytes - (limit - limit / 4), view.content.answerBytes - limit / Self.answerShare)
        // Each new answer must not need a command of its own.
        return surplus > 0 ? surplus + limit / 128 : 0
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
