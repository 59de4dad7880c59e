import ConclaveClusterState
import ConclaveRaft
import Synchronization

/// This server's reading of the `LogTime`. Any thread may read it.
///
/// It is the agreed time of day plus the log's shift. Each recent command and each renewal of the lease *anchors* it to
/// the monotonic clock. If the two then disagree, the time of day has made a step. The monotonic clock counts until an
/// `upkeep` corrects the shift.
///
/// A process without an anchor may not have read the whole log yet. As a leader, it stamps the time of day, and leaves
/// the shift to the table.
final class SteadyClock: Sendable {
    private static let noAnchor = Int64.min

    private let agreed: AgreedClock
    // Relaxed: they guard no other data. If a reader sees only one of two changes, it uses the anchor.
    private let shift = Atomic<Int64>(0)
    /// The log time less the monotonic clock.
    private let anchor = Atomic(noAnchor)

    init(_ agreed: AgreedClock) { self.agreed = agreed }

    var now: (logTime: Microseconds, timeOfDay: Microseconds) {
        let monotonic = agreed.monotonic()
        let timeOfDay = agreed.now(monotonic: monotonic)
        return (Microseconds(bounding: read(timeOfDay, monotonic).time), Microseconds(bounding: timeOfDay))
    }

    /// What a leader writes into a command.
    var stamp: (time: UInt64, timeOfDay: Microseconds) {
        let monotonic = agreed.monotonic()
        let timeOfDay = agreed.latest(monotonic: monotonic)
        let date = Microseconds(bounding: timeOfDay)
        guard anchor.load(ordering: .relaxed) != Self.noAnchor else { return (date.count, date) }
        return (Microseconds(bounding: read(timeOfDay, monotonic).time).count | LogTime.steadyFlag, date)
    }

    /// Whether it has an anchor, and knows of no step that the log lacks.
    var isSettled: Bool {
        let monotonic = agreed.monotonic()
        return read(agreed.latest(monotonic: monotonic), monotonic).isSettled
    }

    /// Only the applier calls this, when the table's time has changed.
    func follow(_ time: LogTime) {
        shift.store(time.shift, ordering: .relaxed)
        let monotonic = agreed.monotonic()
        let own = agreed.latest(monotonic: monotonic) + time.shift
        if agreed.hasMajority, (own - time.now.signed).magnitude <= LogTime.tolerance.count {
            anchor.store(own - monotonic, ordering: .relaxed)
        } else if time.now.signed - monotonic > anchor.load(ordering: .relaxed) + LogTime.tolerance.signed {
            // After a step back, an old command can seem recent during a replay. The later commands disprove that.
            anchor.store(Self.noAnchor, ordering: .relaxed)
        }
    }

    /// Only the applier calls this, whenever the replica is known to be current. So drift does not add up to a step,
    /// and a server of an idle cluster gets its anchor.
    func renew(_ time: LogTime) {
        guard agreed.hasMajority else { return }
        let monotonic = agreed.monotonic()
        let (own, isSettled) = read(agreed.latest(monotonic: monotonic), monotonic)
        let isFirst = anchor.load(ordering: .relaxed) == Self.noAnchor && own >= time.now.signed
        if isSettled || isFirst { anchor.store(own - monotonic, ordering: .relaxed) }
    }

    private func read(_ timeOfDay: Int64, _ monotonic: Int64) -> (time: Int64, isSettled: Bool) {
        let shifted = timeOfDay + shift.load(ordering: .relaxed)
        let anchor = anchor.load(ordering: .relaxed)
        guard anchor != Self.noAnchor else { return (shifted, false) }
        let steady = monotonic + anchor
        return (shifted - steady).magnitude <= LogTime.tolerance.count ? (shifted, true) : (steady, false)
    }
}
