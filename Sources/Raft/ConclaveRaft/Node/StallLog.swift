import Conclave
import Synchronization

/// Warns of a stalled write at most once a minute, because on a slow disk every write stalls.
final class StallLog: Sendable {
    private let text: String
    private let clock: ActorClock
    private let lines: SystemLog
    private let limit = Mutex(WarningLimit())

    /// - Parameters:
    ///   - directory: nil for a disk in memory.
    ///   - options: the names of the options to raise.
    init(directory: String?, options: String, in system: ActorSystem) {
        text = """
            a write has taken two election timeouts. Check for a failing or overloaded disk\
            \(directory.map { " under \($0)" } ?? ""). If it is always this slow, give calls longer timeouts. If its \
            syncs take over 1 s and there are other servers, also raise \(options)
            """
        clock = system.clock
        lines = system.logLines
    }

    func record(as line: (String) -> LogLine) {
        let now = clock.now.nanoseconds
        guard limit.withLock({ $0.allows(at: now, every: Duration.seconds(60).nanoseconds) }) else { return }
        lines.publish(line(text))
    }
}
