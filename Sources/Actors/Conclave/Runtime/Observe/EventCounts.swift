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

    /// - Parameter peer: the other side's address, if the event is about the actor of a connection.
    func publish(_ event: @autoclosure () -> SystemEvent, peer: String? = nil) {
        logLines.publish(event(), to: events, peer: peer)
    }

    /// - Parameter isReported: the sender gets an error, or another line of the log counts the message.
    func publishDeadLetter(
        for recipient: @autoclosure () -> String,
        of type: Any.Type,
        from sender: @autoclosure () -> String? = nil,
        _ reason: DeadLetter.Reason,
        isReported: Bool = false
    ) {
        counters.withLock { $0.deadLetters += 1 }
        func letter() -> DeadLetter {
            DeadLetter(messageType: type, recipient: recipient(), sender: sender(), reason: reason)
        }
        if !isReported, logLines.isRead, let cause = reason.loss, !isLibraryMessage(type) {
            warnOfLoss(cause, letter)
        }
        publish(.deadLetter(letter()))
    }

    /// - Parameters:
    ///   - isThrown: whether the error is also thrown to a caller. A thrown error is not printed.
    ///   - peer: see `ActorCell.peer`.
    func publishFailure(of cell: ActorCell, _ error: any Error, isThrown: Bool = false, peer: String? = nil) {
        counters.withLock { $0.failures += 1 }
        recorder.addFailure()
        recorder.recordEnd(of: cell, "\(error)")
        if isThrown {
            publish(.actorFailed(path: cell.path, error: error), peer: peer)
        } else {
            publishAndPrint(.actorFailed(path: cell.path, error: error), peer: peer)
        }
    }

    /// Publishes an event and prints it for the operator, even without subscribers.
    func publishAndPrint(_ event: @autoclosure () -> SystemEvent, peer: String? = nil) {
        if logLines.output == .standardError, endReport.mayPrint() {
            FailureLog.shared.print(.init(name: "actorFailed")) { [event = event(), name] in
                event.failureLine(in: name, peer: peer)
            }
        }
        publish(event(), peer: peer)
    }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Runs code that calls the subscribers of events or of the log.
    func publishing(_ body: () -> Void) {
        let wasPublishing = pointee.sends.isPublishing
        pointee.sends.isPublishing = true
        // An agent's action may be running on this thread. The subscribers' sends must not be held with the action's.
        let held = pointee.sends.held
        pointee.sends.held = nil
        defer {
            pointee.sends.isPublishing = wasPublishing
            pointee.sends.held = held
        }
        body()
    }
}
