internal import Dispatch

extension ActorRef {
    /// Like `ask`, but blocks the calling thread, which must not be running a handler or a task.
    ///
    /// ```swift
    /// func balance(of account: ActorRef<Account.Message>) throws -> Int {
    ///     try account.askBlocking { .balance($0) }
    /// }
    /// ```
    ///
    /// An action of `Agent.sendBlocking` may call it.
    ///
    /// - Parameters:
    ///   - timeout: how long to block.
    ///   - request: makes the message with the token that the actor replies through.
    /// - Precondition: the caller is no handler or hook, and the system is not simulated. Actors use `Context.ask`.
    /// - Throws: the error that the actor passed to `reply(throwing:)`, or `AskError`.
    @available(*, noasync, message: "use ask, which does not block the thread")
    public func askBlocking<Value>(
        timeout: Duration = .seconds(5),
        _ request: (Reply<Value>) -> sending Message
    ) throws -> sending Value {
        let ask = try BlockingAsk.begin("askBlocking", asking: cell, timeout: timeout)
        ask.send(makeRequest(ask, request))
        return Transferred(NodePool.take(Value.self, try ask.wait())).value
    }
}

/// A behaviour whose parent waits while it runs blocking code on its own thread. That code may make blocking asks.
protocol BlockingDelegate {}

final class BlockingAsk: AskPromise, @unchecked Sendable {
    // SAFETY: constant.
    private let isOver = DispatchSemaphore(value: 0)

    /// Ends the process with `fatalError`, because an optimised build drops the message of a precondition.
    ///
    /// - Parameter method: the public method, for that message.
    static func begin(_ method: StaticString, asking cell: ActorCell, timeout: Duration) throws -> BlockingAsk {
        if cell.system.onOutsider != nil { fatalError("\(method) would block the simulation. Await the reply.") }
        if let caller = ThreadState.current.scheduledIncarnation?.pointee.cell {
            guard caller.header.pointee.runtime is any BlockingDelegate.Type else {
                fatalError(
                    "\(caller.path) must not block its thread with \(method). "
                        + "Use context.ask, await the reply, or send the action with sendBlocking."
                )
            }
            if caller.parent === cell { throw AskError.selfCall }
        }
        let ask = BlockingAsk(asking: cell)
        ask.allowWaiting()
        ask.startTimer(timeout)
        return ask
    }

    override func conclude(isAwaited: Bool) { isOver.signal() }

    func wait() throws -> NodePointer {
        isOver.wait()
        cancelTimer()
        withdrawRequest()
        return try takeOutcome()
    }
}
