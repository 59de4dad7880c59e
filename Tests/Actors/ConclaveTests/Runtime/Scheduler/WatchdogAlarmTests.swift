import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct WatchdogAlarmTests {
    /// How many checks are cancelled in ten seconds, if the system wakes and parks at this interval.
    private func cancellations(everyMicroseconds interval: Int) -> Int {
        var watch = DispatchScheduler.Watch(watchdogTimeout: .milliseconds(100))
        return stride(from: 0, to: 10_000_000, by: interval).count { time in
            _ = watch.begin()
            return watch.endEarly(now: UInt64(time) * 1000)
        }
    }

    @Test("rare events never wake the watchdog, and frequent ones rarely reset its alarm")
    func alarms() {
        #expect(cancellations(everyMicroseconds: 50_000) == 200)
        #expect(cancellations(everyMicroseconds: 500) == 80)
    }
}
