/// The time by which delays pass. A pure value, as a part of `DurableTable`.
///
/// It begins as the time of day, but makes none of its steps, and never goes back. `shift` is the difference. Before
/// `machineVersion` 2, each command's stamp is its time, and this value does not change.
@usableFromInline
package struct LogTime: Equatable, Sendable {
    /// Set in a stamp that is a log time. Any other stamp is a time of day: see `SteadyClock`.
    package static let steadyFlag: UInt64 = 1 << 63
    /// A larger jump of the time of day is a step. Clocks that agree can cause smaller ones.
    package static let tolerance = 2 * DurableLimit.clockSkew

    /// The time of the latest command.
    package var now: Microseconds
    /// The log time less the time of day.
    package var shift: Int64
    /// The inbox items up to this id were stored without their dates.
    var undatedThrough: UInt64

    package init(now: Microseconds = 0, shift: Int64 = 0, undatedThrough: UInt64 = 0) {
        self.now = now
        self.shift = shift
        self.undatedThrough = undatedThrough
    }

    mutating func advance(to stamp: UInt64) -> Microseconds {
        let stamped = Microseconds(stamp: stamp)
        now = max(now, stamp & Self.steadyFlag == 0 ? time(of: stamped) : stamped)
        return now
    }

    /// Returns by how much the time of day has stepped ahead, or nil if it has made no step.
    mutating func follow(timeOfDay: Microseconds) -> Int64? {
        let step = timeOfDay.signed + shift - now.signed
        guard step.magnitude > Self.tolerance.count else { return nil }
        shift -= step
        return step
    }

    func time(of date: Microseconds) -> Microseconds { Microseconds(bounding: date.signed + shift) }

    package func date(of time: Microseconds) -> Microseconds { Microseconds(bounding: time.signed - shift) }

    /// The time of day that a timer waits for. Nil if it waits for a delay, or for the end of a pause.
    ///
    /// Table versions 0 and 1 do not store which single timers have a date. All of theirs count as such.
    package func date(of timer: InboxItem) -> Microseconds? {
        guard timer.interval == 0, timer.time == 0 else { return nil }
        return timer.date > 0 ? timer.date : timer.id <= undatedThrough ? timer.due : nil
    }
}

extension Microseconds {
    init(stamp: UInt64) { self.init(count: stamp & ~LogTime.steadyFlag) }

    package init(bounding time: Int64) { self = Swift.min(Microseconds(clamping: time), DurableLimit.time) }
}
