import Conclave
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
    /// Whether the last command frees memory, while the state and the records of deletions exceed the limit.
    private var isUrgent = false
    private var warnings = WarningLimit()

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
        guard content.shards.version.needsUpgrade || isDue || isForClocks || freesBytes > 0 else { return }
        quietUntil = nil
        isUrgent = freesBytes > 0 && view.deletionBytes > 0 && view.usedBytes > view.stateLimitBytes ?? .max
        comparesClockAt = now + settings.times.recheck
        proposedEpoch = epoch
        effects.append(.upkeep(.upkeep(freesBytes: freesBytes, version: .automatic)))
    }

    mutating func proposed(
        _ result: Result<ClusterAnswer, RaftError>,
        at now: Nanoseconds,
        _ effects: inout [OwnerEffect]
    ) {
        let times = settings.times
        if case .success = result { latestEpoch = proposedEpoch }
        // Only a leader with an earlier build waits for a member that is down.
        if case .failure(.notAdmitted(let gap)) = result,
            warnings.allows(at: now, every: times.reminder, grace: times.shortWait)
        {
            let text = "this server runs no durable actors or jobs until the older servers are upgraded: \(gap)"
            effects.append(.log(.warning, text))
        }
        quietUntil = now + times.tick / 2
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
