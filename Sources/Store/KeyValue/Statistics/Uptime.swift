import Dispatch

/// A reading of the monotonic clock. Arithmetic on it is cheaper than on a `Duration`, which has 128 bits.
struct Uptime: Sendable {
    var nanoseconds: UInt64 = 0

    static var now: Uptime { Uptime(nanoseconds: DispatchTime.now().uptimeNanoseconds) }

    /// 0 if `start` is later.
    func microseconds(since start: Uptime) -> Int { Int((nanoseconds - min(nanoseconds, start.nanoseconds)) / 1000) }
}
