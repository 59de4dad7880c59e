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
    /// Dropped messages, by the ending actor that will report them. The key nil stands for the shutdown.
    private let dropped = Guarded<[ObjectIdentifier?: DroppedMail]>([:])
    /// Changed under the lock of `dropped`, so that most actors can end without taking it.
    private let isAnyDropped = Atomic<Bool>(false)

    var isShuttingDown: Bool { hasShutdownBegun.load(ordering: .relaxed) }
    var hasDropped: Bool { isAnyDropped.load(ordering: .relaxed) }

    func beginShutdown() { hasShutdownBegun.store(true, ordering: .relaxed) }

    /// - Parameters:
    ///   - recipient: its path, which is computed only for the first message of a summary.
    ///   - reporter: nil for the shutdown.
    func recordDropped(_ count: Int = 1, for recipient: @autoclosure () -> String, by reporter: ActorCell? = nil) {
        let key = reporter.map(ObjectIdentifier.init)
        if dropped.withLock({ ($0[key]?.count += count) != nil }) { return }
        let first = DroppedMail(count: 0, firstRecipient: recipient())
        dropped.withLock { dropped in
            dropped[key, default: first].count += count
            isAnyDropped.store(true, ordering: .relaxed)
        }
    }

    func takeDropped(by reporter: ActorCell?) -> DroppedMail? {
        let key = reporter.map(ObjectIdentifier.init)
        return dropped.withLock { dropped in
            defer { isAnyDropped.store(!dropped.isEmpty, ordering: .relaxed) }
            return dropped.removeValue(forKey: key)
        }
    }
}

/// The messages of a library actor that gets ticks or frames until it ends. The log does not report them as dropped.
package protocol RoutineMessage {}

struct DroppedMail {
    var count: Int
    let firstRecipient: String

    func line(when occasion: String) -> LogLine {
        let text =
            count == 1
            ? "a message for \(firstRecipient) was dropped \(occasion)"
            : "\(count) messages were dropped \(occasion), the first for \(firstRecipient)"
        return LogLine(.warning, text, event: "messagesDropped", ["actor": firstRecipient, "count": "\(count)"])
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
    var takesRoutineMessages: Bool { header.pointee.runtime.messageType is any RoutineMessage.Type }

    /// Counts messages that were waiting for this actor or its `child` when it ended, unless this actor chose to end.
    ///
    /// During a shutdown, `ActorSystem.publishDeadLetter` counts all dead letters instead.
    func recordLeftBehind(_ count: Int = 1, for child: ActorCell? = nil) {
        guard count > 0, !system.endReport.isShuttingDown, !(child ?? self).takesRoutineMessages else { return }
        if case .normal = exitReason { return }
        system.endReport.recordDropped(count, for: (child ?? self).path, by: self)
    }

    /// Counts a message for this ended actor if its ending parent sends it, as in `stopping`.
    func recordLateMailOfParent() {
        guard let parent, ActorCell.caller === parent,
            parent.isEndingChildren, !system.endReport.isShuttingDown,
            !takesRoutineMessages
        else { return }
        system.endReport.recordDropped(for: path, by: parent)
    }

    /// Logs the messages that this actor and its children have dropped, or passes them to a parent that is ending.
    func reportDroppedMail() {
        guard owningSystem._withUnsafeGuaranteedRef({ $0.endReport.hasDropped }),
            let mail = system.endReport.takeDropped(by: self)
        else { return }
        if let parent, parent.isEndingChildren {
            system.endReport.recordDropped(
                mail.count,
                for: mail.firstRecipient,
                by: parent.parent == nil ? nil : parent
            )
        } else {
            system.logLines.publish(mail.line(when: "when actors ended"))
            // The sender of a stop expects that actor to drop its mail, but rarely thinks of its children.
            guard case .standardError = system.failureOutput, mail.firstRecipient != path,
                life.endReason?.isNormal == true
            else { return }
            let text = "conclave: \(system.name): \(mail.line(when: "when \(path) stopped").text)"
            FailureLog.shared.print { text + ". Set stopsAfterMail for the children, and send before `stopping`." }
        }
    }
}

extension ActorSystem {
    /// Called when all actors but the root are gone.
    func summarizeShutdown() {
        if let mail = endReport.takeDropped(by: nil) { publishAndPrintLast(mail.line(when: "during the shutdown")) }
        if let text = endReport.printed.summary { FailureLog.shared.printLast(text, in: name) }
    }

    /// Publishes a line about the whole shutdown. No limit keeps it from standard error.
    func publishAndPrintLast(_ line: LogLine) {
        logLines.publish(line)
        if case .standardError = failureOutput { FailureLog.shared.printLast(line.text.forLog, in: name) }
    }
}
