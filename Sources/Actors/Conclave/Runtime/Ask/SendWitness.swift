public import Synchronization

/// Notices if some code may pass a reply token on: it sends, replies, spawns, or starts background work or a task.
///
/// Threads, detached tasks and shared memory escape it.
@usableFromInline
final class SendWitness: Sendable {
    /// A new task inherits this value, and so retains the witness.
    private static let inherited = TaskLocal<SendWitness?>(wrappedValue: nil)

    /// Set if the code is a keyed actor's.
    let key: MailboxKeeper?
    /// Set if the code makes the request of this ask.
    private let ask: AskPromise?
    /// Relaxed: it only matters on the thread that sets it.
    private let hasSeenSend = Atomic(false)

    private init(key: MailboxKeeper?, ask: AskPromise? = nil) {
        self.key = key
        self.ask = ask
    }

    @usableFromInline
    func noteSend() {
        hasSeenSend.store(true, ordering: .relaxed)
        key?.loosenAsks()
        if let ask, let keyed = ask.keyed { ask.asked.system.openAsks.loosen(keyed) }
    }

    /// Watches a batch of a keyed actor.
    static func watch(_ key: MailboxKeeper, _ body: () -> Void) {
        let generation = key.beginWatch()
        _ = watch(key: key, ask: nil, body)
        key.endWatch(generation)
    }

    /// Watches the task of an asynchronous handler. Its jobs run in batches, but it may also run on other executors.
    static func watchTask(_ key: MailboxKeeper, _ body: () async -> Void) async {
        let generation = key.beginWatch()
        var witness = SendWitness(key: key)
        await inherited.withValue(witness, operation: body)
        if !isKnownUniquelyReferenced(&witness) { witness.noteSend() }
        key.endWatch(generation)
    }

    /// Watches the closure that makes a request. Returns true if it may have passed the token on.
    @usableFromInline
    static func watch(request ask: AskPromise, _ body: () -> Void) -> Bool {
        let system = ask.keyed?.isAddressed == true ? ask.asked.owningSystem : nil
        system?._withUnsafeGuaranteedRef { $0.openAsks.countTaskWatch(1) }
        defer { system?._withUnsafeGuaranteedRef { $0.openAsks.countTaskWatch(-1) } }
        return watch(key: nil, ask: ask, body)
    }

    private static func watch(key: MailboxKeeper?, ask: AskPromise?, _ body: () -> Void) -> Bool {
        var witness = SendWitness(key: key, ask: ask)
        let thread = ThreadState.current
        let outer = thread.pointee.replies.witness
        thread.pointee.replies.witness = .passUnretained(witness)
        inherited.withValue(witness, operation: body)
        thread.pointee.replies.witness = outer
        if !isKnownUniquelyReferenced(&witness) { witness.noteSend() }
        return witness.hasSeenSend.load(ordering: .relaxed)
    }

    /// The witness of the code that started the calling task.
    @usableFromInline static var ofTask: SendWitness? { inherited.get() }
}

extension OpenAsks {
    /// Whether a task must look for an inherited witness before it sends, which costs more than the send.
    ///
    /// When watched code ends, it notices the tasks that still exist. A task that has ended before leaves no trace, so
    /// it must report its own sends. That matters only while code runs that may have the token of an addressed ask.
    ///
    /// Acquiring: if the watch is over, the caller sees the asks that it has loosened.
    @inlinable @inline(__always)
    var watchesTasks: Bool { counters.pointee.taskWatches.load(ordering: .acquiring) != 0 }

    /// Releasing: see `watchesTasks`.
    func countTaskWatch(_ difference: Int) { counters.pointee.taskWatches.add(difference, ordering: .releasing) }
}

/// What follows the sends of the code on one thread.
@usableFromInline
struct ReplyWatch {
    /// The `Envelope.cause` of the message that is being handled or made.
    @usableFromInline var cause: KeyedAsk?
    /// Not retained: `SendWitness.watch` owns it.
    @usableFromInline var witness: Unmanaged<SendWitness>?
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Whether a send to `cell` must leave the fast path.
    @inlinable @inline(__always)
    func isWatched(sendingTo cell: borrowing ActorCell) -> Bool {
        if pointee.replies.witness != nil || pointee.replies.cause != nil { return true }
        return isWatchedTask(in: cell.owningSystem) && SendWitness.ofTask != nil
    }

    /// Called before the running code hands a value to other code of `system`.
    @inlinable @inline(__always)
    func noteSend(in system: Unmanaged<ActorSystem>) {
        pointee.replies.witness?._withUnsafeGuaranteedRef { $0.noteSend() }
        if isWatchedTask(in: system) { SendWitness.ofTask?.noteSend() }
    }

    @inlinable @inline(__always)
    func isWatchedTask(in system: Unmanaged<ActorSystem>) -> Bool {
        pointee.current == nil && system._withUnsafeGuaranteedRef { $0.openAsks.watchesTasks }
    }

    /// Called after a handler has returned or thrown.
    @inlinable @inline(__always)
    func noteHandlerEnd() { if pointee.replies.witness != nil || pointee.replies.cause != nil { endWatchedHandler() } }

    @usableFromInline @inline(never)
    func endWatchedHandler() {
        pointee.replies.cause = nil
        pointee.replies.witness?._withUnsafeGuaranteedRef { $0.key?.noteHandlerEnd() }
    }
}
