internal import Dispatch

extension ActorRef {
    /// Like `ask`, but blocks the calling thread, which must not be running an actor or a task.
    ///
    /// - Precondition: no actor runs on the calling thread, and the system is not simulated. Actors use `Context.ask`.
    /// - Throws: the error that the actor passed to `reply(throwing:)`, or `AskError`.
    @available(*, noasync, message: "use ask, which does not block the thread")
    public func askBlocking<Value>(
        timeout: Duration = .seconds(5),
        _ request: (Reply<Value>) -> sending Message
    ) throws -> sending Value {
        let ask = BlockingAsk.begin(asking: cell, timeout: timeout)
        ask.send(makeRequest(ask, request))
        return Transferred(NodePool.take(Value.self, try ask.wait())).value
    }
}

final class BlockingAsk: AskPromise, @unchecked Sendable {
    // SAFETY: constant.
    private let isOver = DispatchSemaphore(value: 0)

    static func begin(asking cell: ActorCell, timeout: Duration) -> BlockingAsk {
        if let caller = ThreadState.current.pointee.current?.pointee.cell {
            preconditionFailure("\(caller.path) must use context.ask: askBlocking would block its thread")
        }
        precondition(cell.system.onOutsider == nil, "askBlocking would block the simulation. Use ask.")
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
