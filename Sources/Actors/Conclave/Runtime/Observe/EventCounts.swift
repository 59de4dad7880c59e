/// Counts the failures and lost messages of a system since its start, even without subscribers to its events.
public struct EventCounts: Hashable, Sendable {
    /// Messages that no actor received.
    public var deadLetters = 0
    /// Handlers and starts that threw.
    public var failures = 0
    /// Actors that were restarted.
    public var restarts = 0
    /// Messages that found a bounded mailbox full.
    public var overflows = 0
    /// Replies that came too late: their ask had been answered, had timed out or was cancelled.
    public var lateReplies = 0
    /// Children that exceeded their restart intensity.
    public var restartLimitsExceeded = 0
}

extension ActorSystem {
    /// The number of failures and lost messages since the system's start.
    public var counts: EventCounts { counters.withLock { $0 } }

    /// The number of messages since the system's start that no actor received.
    public var deadLetterCount: Int { counts.deadLetters }

    /// The total number of replies that arrived after their ask was answered, timed out or was cancelled.
    public var lateReplyCount: Int { counts.lateReplies }

    func recordLateReply() { counters.withLock { $0.lateReplies += 1 } }

    /// Calls `handler` for each future event, on the thread where the event occurs. The handler must be short and must
    /// not block.
    public func onEvent(_ handler: @escaping @Sendable (SystemEvent) -> Void) { events.observe(handler) }

    /// Publishes an event. Further events caused by its subscribers are only counted, to prevent an endless loop.
    func publish(_ event: @autoclosure () -> SystemEvent) {
        guard events.hasSubscribers else { return }
        let thread = ThreadState.current
        guard !thread.pointee.sends.isPublishing else { return }
        thread.pointee.sends.isPublishing = true
        // An agent's action may be running on this thread. The subscribers' sends must not be held with the action's.
        let held = thread.pointee.sends.held
        thread.pointee.sends.held = nil
        defer {
            thread.pointee.sends.isPublishing = false
            thread.pointee.sends.held = held
        }
        events.publish(event())
    }

    func publishDeadLetter(
        for recipient: @autoclosure () -> String,
        of type: Any.Type,
        from sender: @autoclosure () -> String? = nil,
        _ reason: DeadLetter.Reason,
        isRoutine: @autoclosure () -> Bool = false
    ) {
        counters.withLock { $0.deadLetters += 1 }
        if endReport.isShuttingDown, !isRoutine() { endReport.recordDropped(for: recipient()) }
        publish(.deadLetter(DeadLetter(messageType: type, recipient: recipient(), sender: sender(), reason: reason)))
    }

    /// - Parameter isThrown: whether the error is also thrown to a caller. A thrown error is not printed.
    func publishFailure(of cell: ActorCell, _ error: any Error, isThrown: Bool = false) {
        counters.withLock { $0.failures += 1 }
        recorder.addFailure()
        recorder.recordEnd(of: cell, "\(error)")
        if isThrown {
            publish(.actorFailed(path: cell.path, error: error))
        } else {
            publishAndPrint(.actorFailed(path: cell.path, error: error))
        }
    }

    /// Publishes an event and prints it for the operator, even without subscribers.
    func publishAndPrint(_ event: @autoclosure () -> SystemEvent) {
        if case .standardError = failureOutput, !endReport.isShuttingDown || endReport.printed.admit() {
            FailureLog.shared.print { [event = event(), name] in event.failureLine(in: name) }
        }
        publish(event())
    }

    /// Publishes a line. If the program has set no log, a warning is printed too, as every error is.
    package func publishAndPrint(_ line: LogLine) {
        if line.level == .warning { defaultLog.print(line) }
        logLines.publish(line)
    }

    /// The same for a warning that is a record: the limits on the length and the rate of lines do not apply.
    package func publishAndPrintWhole(_ line: LogLine) {
        defaultLog.printWhole(line)
        logLines.publish(line)
    }
}
