// Finds asynchronous handlers that await each other.
//
// An actor receives nothing while its handler awaits an ask. So a cycle is certain if each of its requests is still in
// a mailbox. A handler that has received a request may have passed its token on, so that cycle counts only at a
// timeout. So does one with a request whose own closure may have given the token away.

internal import Synchronization

/// An ask by an asynchronous handler or hook, or by one of its child tasks.
@usableFromInline
final class HandlerWait: @unchecked Sendable {
    // SAFETY: the lock of `table` guards the variables.
    private struct Table {
        /// By actor: the ask that its handler awaits.
        var ofHandlers: [ObjectIdentifier: HandlerWait] = [:]
        /// By actor. The handler may cancel a child task and return, so these asks make no cycle certain.
        var ofChildTasks: [ObjectIdentifier: WaitingLine<HandlerWait>] = [:]
    }

    private let asker: ActorCell
    private let promise: AwaitedAsk
    private let isInChildTask: Bool
    /// The actor that has the request. Nil while the request is on its way to a keyed actor.
    private var target: ActorCell?
    private var place: WaitingLine<HandlerWait>.Ticket = 0
    /// The ask has timed out in a cycle. It stays a part of it for others that time out before its task resumes.
    private var hasTimedOut = false
    /// Code other than the target's next handlers may have the token. Relaxed: the asker or the target sets the flag
    /// before it takes the lock for an ask of its own, and only then does it matter.
    private let mayBeAnswered = Atomic<Bool>(false)

    /// One table for the process, because a cycle may span systems.
    private static let table = Guarded(Table())

    init(_ task: HandlerTask, _ promise: AwaitedAsk) {
        asker = task.actor
        self.promise = promise
        isInChildTask = task.isChild
    }

    /// Sends the request, unless it closes a cycle. A supervisor that forwards it checks that instead.
    @usableFromInline
    func send(_ request: NodePointer) {
        if !request.dropIfInCycle(at: promise.asked) { promise.send(request) }
    }

    /// Notes that the request goes to `cell`. Returns true if that closes a certain cycle, and the ask has failed.
    fileprivate func failIfInCycle(at cell: ActorCell) -> Bool {
        let cycle: [HandlerWait]? = Self.table.withLock { table in
            // The asker settles the ask before it takes this lock in `end`, so no entry stays behind.
            guard promise.isPending else { return nil }
            promise.listedWait = self
            target = cell
            if cell === asker, !mayBeAnswered.load(ordering: .relaxed) { return [self] }
            guard isInChildTask else {
                table.ofHandlers[ObjectIdentifier(asker)] = self
                return certainCycle(in: table)
            }
            if place == 0 { place = table.ofChildTasks[ObjectIdentifier(asker), default: WaitingLine()].join(self) }
            return nil
        }
        return cycle.map { promise.end(throwing: AskCycle(actors: $0.map(\.asker.path))) } ?? false
    }

    /// Called before the target's handler gets the request, or if the token may not be in the request.
    @usableFromInline
    func noteTokenOut() { mayBeAnswered.store(true, ordering: .relaxed) }

    /// Called by the asker after the ask is settled.
    func end() {
        let id = ObjectIdentifier(asker)
        Self.table.withLock { table in
            promise.listedWait = nil
            if table.ofHandlers[id] === self { table.ofHandlers[id] = nil }
            if place != 0, table.ofChildTasks[id]?.leave(place) != nil, table.ofChildTasks[id]?.isEmpty == true {
                table.ofChildTasks[id] = nil
            }
        }
    }

    /// Asks can be settled meanwhile, but never the reverse. So a cycle that is found was whole at the start.
    private func certainCycle(in table: Table) -> [HandlerWait]? {
        var cycle: [HandlerWait] = []
        var wait = self
        // The path may lead into another cycle.
        while cycle.count < table.ofHandlers.count {
            guard !wait.mayBeAnswered.load(ordering: .relaxed), let target = wait.target,
                let next = table.ofHandlers[ObjectIdentifier(target)], next.promise.isPending
            else { return nil }
            cycle.append(wait)
            if next === self { return cycle }
            wait = next
        }
        return nil
    }

    /// The error for an ask that is timing out, if its target awaits its asker, directly or through other handlers.
    static func cycle(at promise: AwaitedAsk) -> AskCycle? {
        let cycle: [HandlerWait]? = table.withLock { table in
            guard promise.isPending, let first = promise.listedWait else { return nil }
            // A breadth-first search. `from` is the position of the wait that leads to this one.
            var found = [(wait: first, from: -1)]
            var seen = Set<ObjectIdentifier>()
            var next = 0
            while next < found.count, found[next].wait.target !== first.asker {
                if let id = found[next].wait.target.map(ObjectIdentifier.init), seen.insert(id).inserted {
                    let waits = [table.ofHandlers[id]].compactMap(\.self) + (table.ofChildTasks[id]?.all ?? [])
                    found += waits.filter { $0.promise.isPending || $0.hasTimedOut }.map { ($0, next) }
                }
                next += 1
            }
            guard next < found.count else { return nil }
            first.hasTimedOut = true
            return sequence(first: next) { $0 == 0 ? nil : found[$0].from }.map { found[$0].wait }.reversed()
        }
        return cycle.map { AskCycle(actors: $0.map(\.asker.path)) }
    }
}

extension ActorRef {
    /// Makes and sends the request of an ask by an actor's code, unless the ask closes a cycle.
    @inlinable @inline(never)
    func sendFromHandler<Value>(_ promise: AwaitedAsk, _ request: (Reply<Value>) -> sending Message) {
        let wait = promise.handlerWait
        let node = makeRequest(promise, awaitedBy: wait, request)
        if let wait { wait.send(node) } else { promise.send(node) }
    }
}

extension UnsafeMutablePointer where Pointee == NodeHeader {
    /// Called before this message is put into `cell`'s mailbox. If it is a request that closes a cycle, fails the ask,
    /// frees the node and returns true.
    func dropIfInCycle(at cell: ActorCell) -> Bool {
        guard pointee.hasEnvelope, envelope.pointee.wait?.failIfInCycle(at: cell) == true else { return false }
        cell.destroy(self)
        return true
    }
}

extension ActorCell {
    /// Only such an actor can be part of a cycle.
    @usableFromInline var isAsynchronous: Bool { header.pointee.runtime.runsHandlersInTasks }
}
