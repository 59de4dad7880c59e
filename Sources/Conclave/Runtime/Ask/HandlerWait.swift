// Finds asks that can never be answered, because asynchronous handlers await each other.
//
// An actor receives nothing while its handler awaits an ask. So ask 1 depends on ask 2 if the handler of ask 1's target
// awaits ask 2, and the token of ask 1 is in that target's mailbox or still in that handler. A cycle can close only
// when a request is put into a mailbox, so the search starts there.

internal import Synchronization

/// An ask by an asynchronous handler or hook, or by one of its child tasks.
@usableFromInline
final class HandlerWait: @unchecked Sendable {
    // SAFETY: the lock of `waits` guards `target`. The target writes `receipt` once, before it sets `isReceived`.
    private let asker: ActorCell
    private let promise: AwaitedAsk
    /// False in a child task. The handler may cancel that task and return, so it does not depend on the ask.
    private let blocksAsker: Bool
    private let start: HandlerProgress
    /// The actor that has the request. Nil while the request is on its way to a keyed actor.
    private var target: ActorCell?
    private var receipt: HandlerProgress?
    private let isReceived = Atomic<Bool>(false)

    /// The ask that each actor's handler awaits. One table for the process, because a cycle may span systems.
    private static let waits = Guarded<[ObjectIdentifier: HandlerWait]>([:])

    /// Called before the request is made. Nil unless the calling task is a handler's own task or a child of it, and
    /// the request can reach an asynchronous actor.
    @usableFromInline
    static func begin(_ promise: AwaitedAsk) -> HandlerWait? {
        guard promise.asked.isAsynchronous || promise.asked.forwardedKind != nil else { return nil }
        ThreadState.current.pointee.current?.call { cell in
            guard let role = cell.roleOfCurrentTask else { return }
            promise.handlerWait = HandlerWait(cell, promise, blocksAsker: role == .handler)
        }
        return promise.handlerWait
    }

    private init(_ asker: ActorCell, _ promise: AwaitedAsk, blocksAsker: Bool) {
        self.asker = asker
        self.promise = promise
        self.blocksAsker = blocksAsker
        HandlerProgress.watchTasks(of: asker)
        start = HandlerProgress(of: asker)
    }

    /// Called after the request is made. Nil if the code that made it may have passed the token to another party.
    @usableFromInline
    func confirmed() -> HandlerWait? { start.isLastHandOff ? self : nil }

    /// Sends the request, unless it closes a cycle. A supervisor that forwards it checks that instead.
    @usableFromInline
    func send(_ request: NodePointer) {
        promise.asked.forwardedKind?.attach(self, to: request.payload)
        if !request.dropIfInCycle(at: promise.asked) { promise.send(request) }
    }

    /// Notes that the request goes to `cell`. Returns true if that closes a cycle, and the ask has failed.
    fileprivate func failIfInCycle(at cell: ActorCell) -> Bool {
        let cycle: [HandlerWait]? = Self.waits.withLock { waits in
            // The asker settles the ask before it takes this lock in `end`, so no entry stays behind.
            guard promise.isPending else { return nil }
            target = cell
            if cell === asker { return [self] }
            guard blocksAsker else { return nil }
            waits[ObjectIdentifier(asker)] = self
            return findCycle(in: waits)
        }
        guard let cycle, cycle.allSatisfy({ $0.isInMailbox || HandlerProgress.seesTasks(of: $0.asker) }) else {
            return false
        }
        return promise.end(throwing: AskCycle(actors: cycle.map(\.asker.path)))
    }

    /// Called by the target, just before its handler gets the request.
    func noteReceipt() {
        receipt = ThreadState.current.pointee.current.map { HandlerProgress(of: $0.pointee.cell) }
        // Releasing: see `isInMailbox`.
        isReceived.store(true, ordering: .releasing)
    }

    /// Called by the asker after the ask is settled.
    func end() {
        guard blocksAsker else { return }
        Self.waits.withLock { if $0[ObjectIdentifier(asker)] === self { $0[ObjectIdentifier(asker)] = nil } }
    }

    /// Acquiring: the reader sees `receipt`.
    private var isInMailbox: Bool { !isReceived.load(ordering: .acquiring) }

    /// Asks can be settled and received meanwhile, but never the reverse. So a cycle that is found was whole when the
    /// lock was taken.
    private func findCycle(in waits: [ObjectIdentifier: HandlerWait]) -> [HandlerWait]? {
        var cycle: [HandlerWait] = []
        var wait = self
        // The path may lead into another cycle, whose ask is about to fail.
        while cycle.count < waits.count {
            guard let target = wait.target, let next = waits[ObjectIdentifier(target)], next.promise.isPending,
                wait.isInMailbox || wait.receipt?.isSame(as: next.start) == true
            else { return nil }
            cycle.append(wait)
            if next === self { return cycle }
            wait = next
        }
        return nil
    }
}

extension ActorRef {
    /// Makes and sends the request of an ask by an actor's code, unless the ask closes a cycle.
    @inlinable @inline(never)
    func sendFromHandler<Value>(_ promise: AwaitedAsk, _ request: (Reply<Value>) -> sending Message) {
        let (node, wait) = makeRequest(promise, request)
        if let wait { wait.send(node) } else { promise.send(node) }
    }

    /// A function of its own, because a debug build keeps `message` until its scope ends. The node must have the last
    /// copy of the token: that copy decides with which error an unanswered ask fails.
    @inlinable
    func makeRequest<Value>(
        _ promise: AwaitedAsk,
        _ request: (Reply<Value>) -> sending Message
    ) -> (NodePointer, HandlerWait?) {
        let begun = HandlerWait.begin(promise)
        let message = request(Reply(promise))
        let wait = begun?.confirmed()
        return (makeNode(message, awaitedBy: wait), wait)
    }

    /// Like `makeNode`, for a request that may be part of a cycle.
    @inlinable
    func makeNode(_ message: consuming sending Message, awaitedBy wait: HandlerWait?) -> NodePointer {
        guard let wait, cell.isAsynchronous else { return makeNode(Transferred(consume message).value) }
        return makeNode(message, in: Envelope(baggage: cell.packBaggage(), wait: wait))
    }
}

extension UnsafeMutablePointer where Pointee == NodeHeader {
    /// Called before this message is put into `cell`'s mailbox. If it is a request that closes a cycle, fails the ask,
    /// frees the node and returns true.
    func dropIfInCycle(at cell: ActorCell) -> Bool {
        guard pointee.hasEnvelope, envelope.pointee.wait?.failIfInCycle(at: cell) == true else { return false }
        cell.header.pointee.runtime.discardMessage(payload)
        NodePool.free(self, ThreadState.current)
        return true
    }
}

extension ActorCell {
    /// Only such an actor can be part of a cycle.
    @usableFromInline var isAsynchronous: Bool { header.pointee.runtime.runsHandlersInTasks }

    fileprivate enum TaskRole { case handler, child }

    /// Nil for a task that only starts on the handler's thread, such as `Task.immediate`.
    fileprivate var roleOfCurrentTask: TaskRole? {
        withUnsafeCurrentTask { task in
            guard let task, let handler = relations?.handler else { return nil }
            // SAFETY: both types hold only the reference to the task, and Swift offers no way to compare them.
            if unsafeBitCast(task, to: UInt.self) == unsafeBitCast(handler, to: UInt.self) { return .handler }
            return task.unownedTaskExecutor == relations?.handlerExecutor?.asUnownedTaskExecutor() ? .child : nil
        }
    }
}
