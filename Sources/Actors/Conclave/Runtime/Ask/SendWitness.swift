public import Synchronization

/// Notices if some code may pass a reply token on: it sends, replies, spawns, or starts background work or a task.
///
/// Threads, detached tasks and shared memory escape it.
@usableFromInline
final class SendWitness: Sendable {
    /// A new task inherits this value, and so retains the witness.
    private static let inherited = TaskLocal<SendWitness?>(wrappedValue: nil)

    /// Whether a task may have inherited a key's witness. Relaxed: it is set before such a task starts.
    @usableFromInline static let areKeysInUse = Atomic(false)

    /// Set if the code is a keyed actor's.
    let key: MailboxKeeper?
    /// Set if the code makes the request of this ask.
    private let ask: AskPromise?
    /// Relaxed: it only matters on the thread that sets it.
    private let hasSeenSend = Atomic(false)

    private init(_ key: MailboxKeeper?, _ ask: AskPromise? = nil) { (self.key, self.ask) = (key, ask) }

    @usableFromInline
    func noteSend() {
        hasSeenSend.store(true, ordering: .relaxed)
        key?.loosenAsks()
        if let ask, let open = ask.open { ask.asked.system.openAsks.loosen(open) }
    }

    /// The task may end before the code that started it, which then could not tell that there was a task.
    @usableFromInline
    static func noteSendOfTask() { inherited.get()?.noteSend() }

    /// Returns true if `body` may have passed a token on.
    @usableFromInline @discardableResult
    static func watch(key: MailboxKeeper? = nil, ask: AskPromise? = nil, _ body: () -> Void) -> Bool {
        var witness = SendWitness(key, ask)
        let thread = ThreadState.current
        let outer = thread.pointee.witness
        thread.pointee.witness = .passUnretained(witness)
        inherited.withValue(witness, operation: body)
        thread.pointee.witness = outer
        if !isKnownUniquelyReferenced(&witness) { witness.noteSend() }
        return witness.hasSeenSend.load(ordering: .relaxed)
    }

    /// Watches for tasks that an asynchronous handler starts. Its jobs run inside `watch`, which sees the rest.
    static func watchTasks(_ key: MailboxKeeper, _ body: () async -> Void) async {
        var witness = SendWitness(key)
        await inherited.withValue(witness, operation: body)
        if !isKnownUniquelyReferenced(&witness) { witness.noteSend() }
    }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Whether a send must leave the fast path.
    @inlinable @inline(__always)
    var isWatched: Bool { pointee.witness != nil || pointee.cause != nil || mayRunTaskOfKey }

    @inlinable @inline(__always)
    var mayRunTaskOfKey: Bool { pointee.current == nil && SendWitness.areKeysInUse.load(ordering: .relaxed) }

    /// Called before the running code hands a value to other code.
    @inlinable @inline(__always)
    func noteSend() {
        pointee.witness?._withUnsafeGuaranteedRef { $0.noteSend() }
        if mayRunTaskOfKey { SendWitness.noteSendOfTask() }
    }
}
