internal import ConclaveSystem
internal import Dispatch

/// Where a system prints its actors' failures and its lost messages. Unless the program calls `ActorSystem.onLog`, all
/// other warnings and errors go there too.
///
/// ```swift
/// let system = ActorSystem("bank", failureOutput: .none)
/// system.onLog { print("\($0.level): \($0.text)") }
/// ```
///
/// Each failure is one line. Actors never wait for the output. In one second, the process prints at most ten failures
/// and five warnings of each kind, and then the number of lines left out. A failed start is not printed if `spawn`
/// throws its error. A shutdown prints at most ten lines about actors, and the number of the others.
public enum FailureOutput: Sendable {
    case standardError
    /// Prints nothing, leaving the same information available in `ActorSystem.onLog` and `ActorSystem.events`.
    case none
}

extension SystemEvent {
    /// The line to print for a failure.
    func failureLine(in system: String, peer: String? = nil) -> String {
        text(peer: peer).failureLine(in: system, limitScalars: 1000)
    }
}

extension String {
    func failureLine(in system: String, limitScalars: Int) -> String {
        let start = String(unicodeScalars.prefix(limitScalars))
        return "conclave: \(system): " + start.split(whereSeparator: \.isNewline).joined(separator: " ").forLog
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

    /// Nanoseconds.
    static var period: UInt64 { 1_000_000_000 }

    private let lines: Int
    private var periodStart: UInt64?
    private var admitted = 0
    /// Lines admitted but not printed yet.
    private var waiting = 0
    private var unprinted = 0

    init(lines: Int) { self.lines = lines }

    mutating func record(at now: UInt64) -> Verdict {
        if periodStart.map({ now >= $0 + Self.period }) ?? true {
            periodStart = now
            admitted = 0
        }
        if max(admitted, waiting) < lines, unprinted == 0 {
            admitted += 1
            waiting += 1
            return .print
        }
        unprinted += 1
        return .count(after: unprinted == 1 ? periodStart.unsafelyUnwrapped + Self.period - now : nil)
    }

    mutating func recordPrinted() { waiting -= 1 }

    mutating func takeUnprinted() -> Int { exchange(&unprinted, with: 0) }
}

/// Prints lines on standard error for all systems of the process.
final class FailureLog: Sendable {
    /// Lines of one kind share a limit, so that a flood of them hides no other kind.
    struct Kind: Hashable {
        /// Written in the library's code, so the number of kinds is limited.
        let name: String
        var isWarning = false

        fileprivate var limit: LineLimit { LineLimit(lines: isWarning ? 5 : 10) }
    }

    private let limits = Guarded<[Kind: LineLimit]>([:])
    /// This queue blocks when standard error blocks. It holds at most ten lines and one count of each kind, the last
    /// lines of each system, and `wholeLimitBytes`.
    private let queue = DispatchQueue(label: "conclave.failures")
    /// The size of the lines of `printWhole` that wait.
    private let wholeBytes = Guarded(0)
    /// See `runSoon`.
    private let postponed = Guarded<[ObjectIdentifier: @Sendable () -> Void]>([:])
    private static var wholeLimitBytes: Int { 16 << 20 }
    /// How long the process waits for unprinted lines when it exits.
    private static var timeout: DispatchTimeInterval { .seconds(1) }

    static let shared: FailureLog = {
        CurrentProcess.atEnd { FailureLog.shared.finish() }
        return FailureLog()
    }()

    func print(_ kind: Kind, _ makeLine: @escaping @Sendable () -> String) {
        switch limits.withLock({ $0[kind, default: kind.limit].record(at: MonotonicClock.now) }) {
        case .print:
            queue.async { [self] in
                Self.write(makeLine())
                limits.withLock { $0[kind]?.recordPrinted() }
            }
        case .count(let delay?):
            queue.asyncAfter(deadline: .now() + .nanoseconds(Int(clamping: delay))) { self.printCount(of: kind) }
        case .count(nil): break
        }
    }

    /// Prints a line regardless of the rate. Returns false, and prints nothing, if too many such lines wait.
    func printWhole(_ line: String) -> Bool {
        let size = line.utf8.count
        let fits = wholeBytes.withLock { bytes in
            guard bytes + size <= Self.wholeLimitBytes else { return false }
            bytes += size
            return true
        }
        guard fits else { return false }
        queue.async { [self] in
            Self.write(line)
            wholeBytes.withLock { $0 -= size }
        }
        return true
    }

    /// Prints a line regardless of the limit. Only for the few lines that sum up the shutdown of a system.
    func printLast(_ text: String, in system: String) { queue.async { Self.write("conclave: \(system): \(text)") } }

    private func printCount(of kind: Kind) {
        guard let count = limits.withLock({ $0[kind]?.takeUnprinted() }), count > 0 else { return }
        Self.write("conclave: \(count) more \(kind.isWarning ? "warnings" : "failures") were not printed")
    }

    /// Runs `body` after one period, or when the process exits. It replaces an earlier `body` of the same owner.
    func runSoon(for owner: AnyObject, _ body: @escaping @Sendable () -> Void) {
        let id = ObjectIdentifier(owner)
        guard postponed.withLock({ $0.updateValue(body, forKey: id) }) == nil else { return }
        queue.asyncAfter(deadline: .now() + .nanoseconds(Int(LineLimit.period))) {
            self.postponed.withLock { $0.removeValue(forKey: id) }?()
        }
    }

    /// Waits until everything is printed. Returns false if that takes too long.
    @discardableResult
    func finish() -> Bool {
        let isDone = DispatchSemaphore(value: 0)
        queue.async { [self] in
            for body in postponed.withLock({ exchange(&$0, with: [:]) }).values { body() }
            // Behind the lines that those have added.
            queue.async { [self] in
                for kind in limits.withLock({ Array($0.keys) }) { printCount(of: kind) }
                isDone.signal()
            }
        }
        return isDone.wait(timeout: .now() + Self.timeout) == .success
    }

    private static func write(_ line: String) { CurrentProcess.writeErrorWithoutSignal(line + "\n") }
}
