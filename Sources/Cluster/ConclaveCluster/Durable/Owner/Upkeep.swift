import Conclave
import ConclaveRaft

/// Proposes `DurableCommand.upkeep` when it is due. Times without a unit are nanoseconds of this process's clock.
struct Upkeep {
    private let parts: ClusterParts
    /// Nil while a command is in flight.
    private var quietUntil: Nanoseconds? = 0
    /// The leader may not have noticed a step of the clocks yet. So a command only for that is not repeated at once.
    private var comparesClockAt: Nanoseconds = 0
    /// The latest membership at the last command. Each new process needs one to anchor its `SteadyClock`.
    private var latestEpoch: UInt64 = 0
    /// Why the last command was not admitted.
    private(set) var gap: VersionGap?

    init(_ parts: ClusterParts) { self.parts = parts }

    mutating func follow(_ content: ReplicaView.Content, _ owner: ActorRef<DurableOwner.Message>) {
        let now = parts.now
        guard content.ownership.membership(of: parts.own)?.phase == .active, now >= quietUntil ?? .max else { return }
        let time = parts.replicaView.logTime
        let freesBytes = time >= content.freesMemoryAt ?? .max ? wantedBytes : 0
        let epoch = content.ownership.memberships.map(\.epoch).max() ?? 0
        let isDue = time >= min(content.reviewsJobsAt ?? .max, content.upkeepAt ?? .max)
        let isForClocks = epoch != latestEpoch || now >= comparesClockAt && !parts.replicaView.steadyClock.isSettled
        guard isDue || isForClocks || freesBytes > 0 else { return }
        quietUntil = nil
        comparesClockAt = now + parts.times.recheck
        latestEpoch = epoch
        let completion = CommandCompletion<ClusterMachine> { owner.send(.upkept($0)) }
        parts.server.propose(DurableCommand.upkeep(freesBytes: freesBytes).encoded, completion)
    }

    mutating func proposed(_ result: Result<ClusterAnswer, RaftError>) {
        gap = if case .failure(.notAdmitted(let gap)) = result { gap } else { nil }
        if case .failure = result { latestEpoch = 0 }
        quietUntil = parts.now + (gap?.found == nil ? parts.times.tick / 2 : parts.times.patience)
    }

    /// The time until `follow` has something to do, unless the replica changes.
    func idleTime(_ content: ReplicaView.Content) -> Nanoseconds {
        guard latestEpoch == content.ownership.memberships.map(\.epoch).max(), parts.replicaView.steadyClock.isSettled
        else { return 0 }
        let times = [content.reviewsJobsAt, content.upkeepAt, wantedBytes > 0 ? content.freesMemoryAt : nil]
        return parts.idleTime(untilLogTime: times.compactMap(\.self).min())
    }

    /// 0 unless this server is short of memory. The steps are small, so that no more ids leave than necessary.
    private var wantedBytes: Int {
        guard let limit = parts.server.memoryLimit?.stateBytes, parts.server.status.stateBytes > limit - limit / 8
        else { return 0 }
        return min(limit / 128, DurableCommand.freesLimitBytes)
    }
}
