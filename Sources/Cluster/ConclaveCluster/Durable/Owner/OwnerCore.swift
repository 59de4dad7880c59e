import Conclave
import ConclaveClusterState
import ConclaveRaft
import RaftCore

/// Decides when the durable actors of one server load, run, commit and answer.
///
/// A value without clocks, input or output. Its driver reports events with their time, calls `advance` after each group
/// of events, and performs what `takeEffects` returns. The core passes each `Activation` on, and never changes one.
///
/// It needs no lease. If a shard has moved, the next commit of each of its actors is refused.
///
/// It needs no budget either. Each router limits the calls that it waits for, and gives one up only if the shard moves
/// or the connection ends. In both cases, the core drops the calls that have not started.
struct OwnerCore {
    let settings: OwnerSettings
    /// The driver gets them only from `takeEffects`.
    var effects: [OwnerEffect] = []

    private(set) var kinds: [ClusterName: HostedKind] = [:]
    var owned = OwnedShards()
    private var offers: KindOffers
    private var upkeep: Upkeep

    var gates = Gates()
    /// Calls for an epoch that the replica has not reached.
    private var early: [RoutedCall] = []
    /// The calls that were added and have not ended. Invariant: each is in `early` or at one gate.
    var callCount = 0
    var ready = ReadyQueue()
    /// Stored messages and timers wait for the next start, because the singletons that their turns may send to end.
    var pausesInboxes = false
    var waits = WaitingTurns()
    /// The actors that must retry a suspect item alone. Only the first of them may do so now: see `TurnPlan`.
    var isolatedRetries: [GateID] = []
    var commits: PendingCommits

    var repeatedErrors = RepeatedErrors()
    var warnings: [WarningKind: WarningLimit] = [:]
    var alarmAt: Microseconds?
    private var ticksSinceSweep = 0

    init(_ settings: OwnerSettings) {
        self.settings = settings
        offers = KindOffers(settings.times)
        upkeep = Upkeep(settings)
        commits = PendingCommits(settings)
    }

    /// Exchanges the pending effects with an empty buffer, so that both keep their memory.
    mutating func takeEffects(into effects: inout [OwnerEffect]) {
        precondition(effects.isEmpty, "the driver has not performed all effects")
        swap(&self.effects, &effects)
    }

    /// Whether no call, due item or commit is left. A commit in flight keeps its gate busy.
    var isIdle: Bool { callCount == 0 && gates.busyCount == 0 && ready.isEmpty && waits.isEmpty }

    /// A call may have to wait for stored messages, so it lifts a pause.
    var takesMail: Bool { !pausesInboxes || callCount > 0 }

    /// Whether one call is all the work. Its commit then has no other turn to wait for.
    var hasOnlyOneCall: Bool { callCount == 1 && gates.busyCount == 1 }

    /// When the next tick is needed, unless an event comes first. Nil if each tick is.
    var nextWork: (after: Nanoseconds, orAtLogTime: Microseconds?)? {
        guard isIdle, offers.areRecorded(for: owned.membership), upkeep.isSettled(owned.view) else { return nil }
        let sweep = gates.isEmpty ? .max : UInt64(settings.idleTicks - ticksSinceSweep) * settings.times.tick
        return (sweep, [owned.dueQueue.next, upkeep.dueAt(owned.view)].compactMap(\.self).min())
    }

    // MARK: The server

    mutating func host(_ kind: ClusterName, _ hosted: HostedKind) {
        kinds[kind] = hosted
        offers.add(kind, hosted.fields)
    }

    /// Call this after `host`, before `tick`, and whenever the placement may have changed.
    mutating func follow(_ view: OwnerView, at time: OwnerTime) {
        upkeep.follow(view, at: time, &effects)
        let mayHaveMoved = owned.follow(view, as: settings.own, kinds: offers.kinds, at: time.now, &effects)
        offers.follow(owned, at: time.now, &effects)
        if mayHaveMoved { for slot in gates.busy where hasMoved(slot) { finishCommit(slot, .stale, at: time.now) } }
        for (call, epoch) in exchange(&early, with: []) { place(call, epoch) }
    }

    mutating func offered(_ kind: ClusterName, memberEpoch: UInt64, _ result: Result<ClusterAnswer, RaftError>) {
        offers.offered(kind, memberEpoch: memberEpoch, result)
    }

    mutating func upkept(_ result: Result<ClusterAnswer, RaftError>, at now: Nanoseconds) {
        upkeep.proposed(result, at: now, &effects)
    }

    /// - Parameter count: how many ticks this one stands for.
    mutating func tick(count: Int, at now: Nanoseconds) {
        commits.tick(at: now, &effects)
        if callCount > 0 { removeLateCalls(at: now) }
        if !waits.isEmpty { effects.append(.readCapacities(waits.receivers)) }
        ticksSinceSweep += count
        if ticksSinceSweep >= settings.idleTicks {
            ticksSinceSweep = 0
            gates.sweep()
        }
        assert(brokenInvariant == nil, brokenInvariant ?? "")
    }

    // MARK: Calls

    /// Each call ends in exactly one effect: `release` or `finish`.
    mutating func add(_ call: Call, epoch: UInt64) {
        callCount += 1
        place(call, epoch)
    }

    /// The router of `server` has given up its calls, and has told their callers that the outcome is unknown.
    mutating func connectionLost(to server: NodeID) {
        var lost = early.map(\.call).filter { $0.origin.server == server }
        early.removeAll { $0.call.origin.server == server }
        for slot in gates.busy { lost += removeCalls(at: slot) { $0.origin.server == server } }
        for call in lost { finish(call, .failed(.outcomeUnknown)) }
    }

    /// Whether the shard has moved, and no commit will report that. A long batch would outlast the routers' timeout.
    func hasMoved(_ slot: Gates.Slot) -> Bool {
        guard gates[slot].held.isEmpty, !gates[slot].waiting.isEmpty else { return false }
        let id = gates.id(of: slot)
        return owned.shards[id.actor.shard]?.epoch != id.epoch
    }

    private mutating func place(_ call: Call, _ epoch: UInt64) {
        let shard = call.actor.shard
        guard owned.shards[shard]?.epoch == epoch else {
            return epoch > owned.content.shards[shard].epoch ? early.append((call, epoch)) : finish(call, .moved)
        }
        gates[gates.open(GateID(actor: call.actor, epoch: epoch))].add(call)
    }

    mutating func finish(_ call: Call, _ outcome: CallOutcome) {
        precondition(callCount > 0, "a call ends twice")
        callCount -= 1
        effects.append(.finish(call, outcome))
    }

    /// Refuses the asks that are due behind a slow turn. An ask that waits for room fails a little earlier, so
    /// that its caller learns the reason even with a short timeout.
    private mutating func removeLateCalls(at now: Nanoseconds) {
        for slot in gates.busy {
            var obstacle: ClusterError? = gates[slot].waitsForCapacity ? .receiverFull : nil
            if waits.waitsForSpace(gates.id(of: slot)) { obstacle = .sendLacksSpace }
            let limit = obstacle != nil ? now + 2 * settings.times.tick : now
            for call in removeCalls(at: slot, where: { $0.dueAt <= limit }) {
                finish(call, obstacle.map { .failed($0) } ?? .timedOut)
            }
        }
    }

    private mutating func removeCalls(at slot: Gates.Slot, where isRemoved: (Call) -> Bool) -> [Call] {
        let removed = gates[slot].removeUnstartedCalls(where: isRemoved)
        if !removed.isEmpty { gates.markChanged(slot) }
        return removed
    }

    // MARK: Invariants

    /// Nil between any two events. It visits all gates, so only debug builds assert it, at each tick.
    var brokenInvariant: String? {
        let busy = gates.busyCount > 0 ? gates.busy : []
        guard busy.count == gates.busyCount else { return "the count of resting gates is wrong" }
        guard busy.reduce(early.count, { $0 + gates[$1].callCount }) == callCount else {
            return "a call is lost, or has ended and is still there"
        }
        guard commits.slots.sorted() == busy.filter({ !gates[$0].held.isEmpty }) else {
            return "the gates that hold turns must be those that have one commit waiting or in flight"
        }
        return busy.compactMap { gates[$0].brokenInvariant }.first
    }
}
