/// A line for the log of the host program: see `ActorSystem.onLog`.
public struct LogLine: Hashable, Sendable {
    /// How important a line is. The raw values are those of swift-log's levels.
    public enum Level: String, Comparable, Sendable {
        /// May happen for each message or actor: dead letters, full mailboxes, actor exits, connections.
        case debug
        /// Restarts, elections and changes of membership.
        case info
        /// The system continues, but an operator should check it.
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

    package init(_ level: Level, _ text: String) {
        self.level = level
        self.text = text
    }
}

extension ActorSystem {
    /// Calls `handler` with a line for each future event from this system's actors and its Raft node.
    ///
    /// One warning counts the messages that a stop or the shutdown has dropped. During the shutdown, ten lines about
    /// actors above the level `debug` are passed on, and one more line counts the others.
    ///
    /// - Parameters:
    ///   - level: less important lines are skipped.
    ///   - handler: runs on the thread where the event happens, possibly on several at once. It must not block.
    public func onLog(from level: LogLine.Level = .info, _ handler: @escaping @Sendable (LogLine) -> Void) {
        let quota = ShutdownQuota()
        onEvent { [endReport] event in
            if event.level >= level, event.level == .debug || !endReport.isShuttingDown || quota.admit() {
                handler(LogLine(event.level, "\(event)"))
            }
            if case .actorStopped(path: "/", _) = event, let text = quota.summary {
                handler(LogLine(max(level, .warning), text))
            }
        }
        logLines.observe { if $0.level >= level { handler($0) } }
    }
}

extension SystemEvent {
    fileprivate var level: LogLine.Level {
        switch self {
        case .deadLetter, .actorStopped, .mailboxOverflowed: .debug
        case .actorRestarted, .restartDelayed: .info
        case .workerBlocked, .restartsNearlyUsedUp: .warning
        case .actorFailed, .restartsUsedUp, .restartIntensityExceeded, .handlerOverdue: .error
        }
    }
}
