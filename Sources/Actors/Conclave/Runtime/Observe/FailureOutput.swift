internal import ConclavePlatform
internal import Dispatch

#if canImport(Glibc)
    internal import Glibc
#elseif canImport(Darwin)
    internal import Darwin
#endif

/// Where a system reports actor failures, restart limits, and messages that children lose when their parent stops.
/// Unless the program calls `ActorSystem.onLog`, it also gets the failures of durable actors and jobs.
///
/// Each failure is one line. Actors never wait for the output. The process prints at most ten lines per second, and
/// then the number of lines left out. A failed start is not printed if `spawn` throws its error. A shutdown prints
/// at most ten lines, and the number of the others.
public enum FailureOutput: Sendable {
    case standardError
    /// Prints nothing, leaving the same information available in `ActorSystem.onLog` and `ActorSystem.events`.
    case none
}

extension SystemEvent {
    /// The line to print for a failure.
    func failureLine(in system: String) -> String {
        "conclave: \(system): "
            + "\(self)".prefix(1000).split(whereSeparator: \.isNewline).joined(separator: " ")
    }
}

/// Limits how many lines are printed. A plain value: the caller passes the time.
struct LineLimit {
    enum Verdict {
        case print
        /// The line is over the limit and is only counted. For the first such line, `after` is the delay in nanoseconds
        /// until the count is printed.
        case count(after: UInt64?)
    }

    static var lines: Int { 10 }
    /// Nanoseconds.
    static var period: UInt64 { 1_000_000_000 }

    private var periodStart: UInt64?
    private var admitted = 0
    /// Lines admitted but not printed yet.
    private var waiting = 0
    private var unprinted = 0

    mutating func note(at now: UInt64) -> Verdict {
        if periodStart.map({ now >= $0 + Self.period }) ?? true {
            periodStart = now
            admitted = 0
        }
        if max(admitted, waiting) < Self.lines, unprinted == 0 {
            admitted += 1
            waiting += 1
            return .print
        }
        unprinted += 1
        return .count(after: unprinted == 1 ? periodStart.unsafelyUnwrapped + Self.period - now : nil)
    }

    mutating func notePrinted() { waiting -= 1 }

    mutating func takeUnprinted() -> Int { exchange(&unprinted, with: 0) }
}

/// Prints lines on standard error for all systems of the process.
final class FailureLog: Sendable {
    private let limit = Guarded(LineLimit())
    /// This queue blocks when standard error blocks. It holds at most `LineLimit.lines` lines, one count
    /// and the last line of each system.
    private let queue = DispatchQueue(label: "conclave.failures")
    /// How long the process waits for unprinted lines when it exits.
    private static var patience: DispatchTimeInterval { .seconds(1) }

    static let shared: FailureLog = {
        atexit { FailureLog.shared.finish() }
        return FailureLog()
    }()

    func print(_ makeLine: @escaping @Sendable () -> String) {
        switch limit.withLock({ $0.note(at: MonotonicClock.now) }) {
        case .print:
            queue.async { [self] in
                Self.write(makeLine())
                limit.withLock { $0.notePrinted() }
            }
        case .count(let delay?):
            queue.asyncAfter(deadline: .now() + .nanoseconds(Int(clamping: delay))) { self.printCount() }
        case .count(nil): break
        }
    }

    /// Prints a line regardless of the limit. Each system calls this at most once.
    func printLast(_ text: String, in system: String) { queue.async { Self.write("conclave: \(system): \(text)") } }

    private func printCount() {
        let count = limit.withLock { $0.takeUnprinted() }
        if count > 0 { Self.write("conclave: \(count) more failures were not printed") }
    }

    /// Waits until everything is printed. Returns false if that takes too long.
    @discardableResult
    func finish() -> Bool {
        let isDone = DispatchSemaphore(value: 0)
        queue.async {
            self.printCount()
            isDone.signal()
        }
        return isDone.wait(timeout: .now() + Self.patience) == .success
    }

    private static func write(_ line: String) {
        var line = line + "\n"
        line.withUTF8 { bytes in
            // SAFETY: `CChar` has the layout of `UInt8`, and the call does not keep the pointer.
            bytes.withMemoryRebound(to: CChar.self) { conclave_write_error($0.baseAddress, $0.count) }
        }
    }
}
