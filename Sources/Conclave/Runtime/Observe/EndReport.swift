// What the log says when actors end: one line for dropped messages, and few lines for a shutdown of any size.

internal import Synchronization

/// Counts dropped messages until the stop that dropped them is over.
///
/// Relaxed everywhere: the flags guard no other data. A parent sees what its children stored, because it receives mail
/// from them before it ends, and they see what it stored before it ordered them to stop.
final class EndReport: Sendable {
    /// The shutdown's lines on standard error.
    let printed = ShutdownQuota()
    private let hasShutdownBegun = Atomic<Bool>(false)
    private let dropped = Guarded((count: 0, firstRecipient: ""))
    /// Changed under the lock of `dropped`, so that most actors can end without taking it.
    private let isAnyDropped = Atomic<Bool>(false)

    var isShuttingDown: Bool { hasShutdownBegun.load(ordering: .relaxed) }
    var hasDropped: Bool { isAnyDropped.load(ordering: .relaxed) }

    func beginShutdown() { hasShutdownBegun.store(true, ordering: .relaxed) }

    /// - Parameter recipient: its path, which is computed only for the first message of a summary.
    func noteDropped(for recipient: @autoclosure () -> String) {
        let isCounted = dropped.withLock { dropped in
            if dropped.count > 0 { dropped.count += 1 }
            return dropped.count > 0
        }
        if isCounted { return }
        let recipient = recipient()
        dropped.withLock { dropped in
            if dropped.count == 0 { dropped.firstRecipient = recipient }
            dropped.count += 1
            isAnyDropped.store(true, ordering: .relaxed)
        }
    }

    /// Returns the line about the messages dropped since the last call, if there are any.
    func takeSummary(when occasion: String) -> LogLine? {
        let (count, recipient) = dropped.withLock { dropped in
            defer { dropped = (0, "") }
            isAnyDropped.store(false, ordering: .relaxed)
            return dropped
        }
        if count == 0 { return nil }
        let text =
            count == 1
            ? "a message for \(recipient) was dropped \(occasion)"
            : "\(count) messages were dropped \(occasion), the first for \(recipient)"
        return LogLine(.warning, text, event: "messagesDropped", ["actor": recipient, "count": "\(count)"])
    }
}

/// Admits the first lines that a shutdown writes to one output. Relaxed: no other data depends on the count.
final class ShutdownQuota: Sendable {
    private static var lines: Int { 10 }
    private let count = Atomic<Int>(0)

    func admit() -> Bool { count.add(1, ordering: .relaxed).newValue <= Self.lines }

    /// Nil if all lines were admitted.
    var summary: String? {
        let total = count.load(ordering: .relaxed)
        return total > Self.lines ? "only the first \(Self.lines) of \(total) events of the shutdown are shown" : nil
    }
}

extension ActorCell {
    /// Counts a message that was waiting when this actor ended, unless the actor chose to end.
    ///
    /// During a shutdown, `ActorSystem.publishDeadLetter` counts all dead letters instead.
    func noteLeftBehind() {
        guard !system.endReport.isShuttingDown else { return }
        if case .normal = exitReason { return }
        system.endReport.noteDropped(for: path)
    }

    /// Logs the dropped messages, unless this actor's end is part of a larger one, which will log them. The
    /// count belongs to the system, so the line may include messages of other actors that are ending.
    func reportDroppedMail() {
        guard owningSystem._withUnsafeGuaranteedRef({ $0.endReport.hasDropped && !$0.endReport.isShuttingDown }),
            parent?.childTable?.takeUnretainedValue().isClosing == false,
            let line = system.endReport.takeSummary(when: "when actors ended")
        else { return }
        system.logLines.publish(line)
    }
}

extension ActorSystem {
    /// Called when all actors but the root are gone.
    func summarizeShutdown() {
        if let line = endReport.takeSummary(when: "during the shutdown") { logLines.publish(line) }
        if let text = endReport.printed.summary { FailureLog.shared.printLast(text, in: name) }
    }
}
