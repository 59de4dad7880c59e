// Which dead letters are warnings, and how a flood of them becomes few lines.

extension DeadLetter.Reason {
    /// Nil if the program has chosen the loss, so that it is no warning.
    ///
    /// No `default` here: each new reason needs a decision.
    var loss: LossWarnings.Cause? {
        switch self {
        case .mailboxFull(.dropOldest), .mailboxFull(.dropNewest), .recipientRestarted: nil
        case .mailboxFull(.rejectNewest), .mailboxFull(.suspendSender), .mailboxFull(.fail): .mailboxFull
        case .ended(.normal), .ended(.shutdown), .ended(.killed), .ended(.noProcess): .ended
        case .ended(.failed): .failed
        case .ended(.noConnection): .noConnection
        case .senderAbandoned: .abandoned
        }
    }
}

/// A message that only the library sends. Its loss is no warning, because the library tells its callers in other ways.
package protocol LibraryMessage {}

func isLibraryMessage(_ type: Any.Type?) -> Bool { type is any LibraryMessage.Type }

/// The parent of actors that each serve one client. Clients come and go, so mail for one that has left is no warning.
package protocol ClientHost {}

extension ActorCell {
    /// Whether this actor serves a client, and ends because that has left.
    func hasLostClient(_ reason: ExitReason?) -> Bool {
        guard case .normal = reason else { return false }
        return parent?.header.pointee.runtime is any ClientHost.Type
    }

    /// Warns of a dead letter whose `SendError` does not reach the program.
    func warnOfRefusal(after reason: ExitReason) {
        guard !hasLostClient(reason) else { return }
        system.warnOfLoss(.ended) {
            let type = header.pointee.runtime.messageType
            return DeadLetter(messageType: type, recipient: path, sender: nil, reason: .ended(reason))
        }
    }
}

extension ActorSystem {
    /// Counts a dead letter in a warning. A shutdown has one line for all.
    func warnOfLoss(_ cause: LossWarnings.Cause, _ letter: () -> DeadLetter) {
        guard endReport.isShuttingDown else {
            return lossWarnings.add(1, cause, at: timers.now) { DroppedMail(letter()) }
        }
        endReport.recordDropped(for: letter().recipient)
        // Too late for that line.
        guard endReport.isSummarized, let mail = endReport.takeDropped(by: nil) else { return }
        lossWarnings.add(mail.count, .afterShutdown, at: timers.now) { mail }
    }
}

/// Warns of a system's dropped messages. The first loss of each cause has a line at once. Further ones are counted,
/// and get one line a second later.
final class LossWarnings: Sendable {
    enum Cause: Hashable {
        case mailboxFull, ended, failed, noConnection, abandoned, afterShutdown
        /// The messages waited when their actors ended.
        case leftBehind

        var occasion: String {
            switch self {
            case .mailboxFull: "because the mailbox was full"
            case .ended: "because the actor had ended or was stopping"
            case .failed: "because of an error"
            case .noConnection: "because the connection to the other server was lost"
            case .abandoned: "because the sender was abandoned"
            case .afterShutdown: "after the shutdown"
            case .leftBehind: "when actors ended"
            }
        }
    }

    private enum Subject: Hashable {
        case cause(Cause)
        case end(of: String)
    }

    private struct State {
        var quota = WarningQuota<Subject>(limit: 4, interval: 10_000_000_000)
        /// The losses without a line, at most one entry for each cause.
        var counted: [(cause: Cause, mail: DroppedMail)] = []
        var dueAt = UInt64.max

        /// Returns false if the cause has no entry.
        mutating func add(_ count: Int, to cause: Cause) -> Bool {
            guard let index = counted.firstIndex(where: { $0.cause == cause }) else { return false }
            counted[index].mail.count += count
            return true
        }
    }

    private let log: SystemLog
    /// A timer would change the steps of a simulation. There, the count waits for a later loss or the shutdown.
    private let usesTimer: Bool
    private let state = Guarded(State())

    init(_ log: SystemLog, usesTimer: Bool) {
        self.log = log
        self.usesTimer = usesTimer
    }

    /// - Parameters:
    ///   - ended: the path of the actor whose end has dropped the messages. Each such actor has a line of its own.
    ///   - mail: computed only for the first message of a line.
    func add(_ count: Int, _ cause: Cause, ended: String? = nil, at now: UInt64, _ mail: () -> DroppedMail) {
        // A log that sends its lines to an actor which has ended must not feed itself.
        guard log.isRead, !ThreadState.current.pointee.sends.isPublishing else { return }
        let (isFirst, isCounted, isDue) = state.withLock { state in
            let isFirst = state.quota.allows(ended.map(Subject.end) ?? .cause(cause), at: now)
            return (isFirst, !isFirst && state.add(count, to: cause), now >= state.dueAt)
        }
        if isFirst {
            publish(mail().line(when: ended.map { "when \($0.forLog) ended" } ?? cause.occasion))
        } else if !isCounted {
            beginCount(of: mail(), cause, at: now)
        }
        if isDue, !usesTimer { flush() }
    }

    private func beginCount(of mail: DroppedMail, _ cause: Cause, at now: UInt64) {
        state.withLock { state in
            if !state.add(mail.count, to: cause) { state.counted.append((cause, mail)) }
            state.dueAt = min(state.dueAt, now.addingWithoutOverflow(LineLimit.period))
        }
        if usesTimer { FailureLog.shared.runSoon(for: self) { self.flush() } }
    }

    /// Writes the lines for the losses that were only counted.
    func flush(isLast: Bool = false) {
        let counted = state.withLock { state in
            state.dueAt = .max
            return exchange(&state.counted, with: [])
        }
        for (cause, mail) in counted { publish(mail.line(when: cause.occasion, isFurther: true), isLast: isLast) }
    }

    private func publish(_ line: LogLine, isLast: Bool = false) {
        ThreadState.current.publishing { log.publishLoss(line, isLast: isLast) }
    }
}
