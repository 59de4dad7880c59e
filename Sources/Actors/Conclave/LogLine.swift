internal import Synchronization

/// A line for the log of the host program: see `ActorSystem.onLog`.
///
/// ```swift
/// system.onLog { line in
///     let level = Logger.Level(rawValue: line.level.rawValue) ?? .info
///     logger.log(level: level, "\(line.text)", metadata: line.fields.mapValues { .string($0) })
/// }
/// ```
public struct LogLine: Hashable, Sendable {
    /// How important a line is. The raw values are those of swift-log's levels.
    public enum Level: String, Comparable, Sendable {
        /// May happen for each message or actor: dead letters, full mailboxes, actor exits, connections.
        case debug
        /// Restarts, elections and changes of membership.
        case info
        /// The system continues, but an operator should check it. Lost messages have this level.
        case warning
        /// An actor or a node has failed.
        case error

        /// Whether `a` is less important.
        public static func < (a: Level, b: Level) -> Bool { a.rank < b.rank }

        private var rank: Int {
            switch self {
            case .debug: 0
            case .info: 1
            case .warning: 2
            case .error: 3
            }
        }
    }

    /// How important the line is.
    public let level: Level
    /// A sentence for people to read. The wording may change in any version.
    public let text: String
    /// The same facts for a structured log. Each line has `system` and `event`: <doc:ProcessEffects> lists the others.
    public private(set) var fields: [String: String]

    package init(_ level: Level, _ text: String, event: String, _ fields: [String: String] = [:]) {
        self.level = level
        self.text = text
        self.fields = fields
        self.fields["event"] = event
    }

    var event: String { fields["event"] ?? "" }

    fileprivate func from(system name: String) -> LogLine {
        var line = self
        line.fields["system"] = name
        return line
    }
}

extension ActorSystem {
    /// Calls `handler` with a line for each future event from this system's actors and its Raft node.
    ///
    /// It replaces the default log, which prints all warnings and errors: see `FailureOutput`.
    ///
    /// One warning counts the messages that a stop or the shutdown has dropped. During the shutdown, ten lines about
    /// actors above the level `debug` are passed on, and one more line counts the others.
    ///
    /// - Parameters:
    ///   - level: less important lines are skipped.
    ///   - handler: runs on the thread where the event happens, possibly on several at once. It must not block.
    public func onLog(from level: LogLine.Level = .info, _ handler: @escaping @Sendable (LogLine) -> Void) {
        logLines.isReplaced.store(true, ordering: .relaxed)
        if let warning = trapIsolationWarning, warning.level >= level { handler(warning.from(system: name)) }
        let quota = ShutdownQuota()
        let blocked = BlockedQuota(clock)
        logLines.entries.observe { [endReport, name] entry in
            switch entry {
            case .line(let line): if line.level >= level { handler(line.from(system: name)) }
            case .event(let event, let peer):
                if case .workerBlocked(let worker) = event, !blocked.admit(worker) { return }
                if event.level >= level, event.level == .debug || !endReport.isShuttingDown || quota.admit() {
                    handler(event.line(peer: peer).from(system: name))
                }
                if case .actorStopped(path: "/", _) = event, let text = quota.summary {
                    handler(LogLine(max(level, .warning), text, event: "linesOmitted").from(system: name))
                }
            }
        }
    }
}

/// Names each actor that blocks a worker at most once a minute, and no more actors than can block at the same time.
final class BlockedQuota: Sendable {
    private let clock: ActorClock
    private let quota = Guarded(WarningQuota<String?>(limit: ThreadShares.limit, interval: 60_000_000_000))

    init(_ clock: ActorClock) { self.clock = clock }

    func admit(_ worker: BlockedWorker) -> Bool {
        quota.withLock { [now = clock.now.nanoseconds] in $0.allows(worker.actor, at: now) }
    }
}

extension String {
    /// One line without invisible characters. The path of a keyed actor holds its key, which may come from strangers.
    var forLog: String {
        unicodeScalars.map { $0.isInvisible ? $0.escaped(asASCII: true) : String($0) }.joined()
    }
}

extension Unicode.Scalar {
    /// Whether it controls a terminal, has no glyph, or looks like a space without being U+0020.
    package var isInvisible: Bool {
        switch properties.generalCategory {
        case .control, .format, .lineSeparator, .paragraphSeparator: true
        case .spaceSeparator: self != " "
        // U+2800 is the empty braille pattern.
        default: properties.isDefaultIgnorableCodePoint || value == 0x2800
        }
    }
}

extension SystemEvent {
    /// - Parameter peer: the other side's address, if the event is about the actor of a connection.
    func text(peer: String?) -> String {
        guard let peer, case .actorFailed(let path, let error) = self else { return description }
        return "\(path) (peer \(peer)) failed: \(error)"
    }

    func line(peer: String? = nil) -> LogLine {
        var (event, fields) = facts
        fields["peer"] = peer
        return LogLine(level, text(peer: peer), event: event, fields)
    }

    private var facts: (event: String, fields: [String: String]) {
        switch self {
        case .deadLetter(let letter):
            let fields = [
                "actor": letter.recipient, "messageType": "\(letter.messageType)", "reason": "\(letter.reason)",
                "sender": letter.sender,
            ]
            return ("deadLetter", fields.compactMapValues { $0 })
        case .actorFailed(let path, let error): return ("actorFailed", ["actor": path, "error": "\(error)"])
        case .actorRestarted(let path, let count): return ("actorRestarted", ["actor": path, "count": "\(count)"])
        case .restartDelayed(let path, let delay):
            return ("restartDelayed", ["actor": path, "milliseconds": "\(delay.nanoseconds / 1_000_000)"])
        case .actorStopped(let path, let reason): return ("actorStopped", ["actor": path, "reason": "\(reason)"])
        case .mailboxOverflowed(let path, let rule, let count):
            return ("mailboxOverflowed", ["actor": path, "reason": "\(rule)", "count": "\(count)"])
        case .workerBlocked(let worker): return ("workerBlocked", worker.actor.map { ["actor": $0] } ?? [:])
        case .restartsNearlyUsedUp(let path, let child, let left):
            return ("restartsNearlyUsedUp", ["actor": path, "child": child, "count": "\(left)"])
        case .restartsUsedUp(let path, let child): return ("restartsUsedUp", ["actor": path, "child": child])
        case .restartIntensityExceeded(let path, let child):
            return ("restartIntensityExceeded", ["actor": path, "child": child])
        case .handlerOverdue(let handler):
            return ("handlerOverdue", ["actor": handler.actor, "abandoned": "\(handler.isAbandoned)"])
        }
    }

    fileprivate var level: LogLine.Level {
        switch self {
        case .deadLetter, .actorStopped, .mailboxOverflowed: .debug
        case .actorRestarted, .restartDelayed: .info
        // Long jobs are what a pool is for, and the program cannot change the library's handlers.
        case .workerBlocked(let worker): isLibraryMessage(worker.messageType) ? .info : .warning
        case .restartsNearlyUsedUp: .warning
        case .actorFailed, .restartsUsedUp, .restartIntensityExceeded, .handlerOverdue: .error
        }
    }
}
