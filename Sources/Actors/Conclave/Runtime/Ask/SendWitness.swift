/// Notices if some code may pass a reply token on: it sends, replies, spawns, or starts background work or a task.
///
/// Threads, detached tasks and shared memory escape it. A subclass decides what follows.
@usableFromInline
class SendWitness: @unchecked Sendable {
    // SAFETY: no state.

    /// A new task inherits this value, and so retains the witness.
    private static let inherited = TaskLocal<SendWitness?>(wrappedValue: nil)

    /// The witness of the code that started the calling task.
    @usableFromInline static var ofTask: SendWitness? { inherited.get() }

    /// The watched code may pass a token on now. Called on any thread.
    @usableFromInline func recordSend() {}

    /// A handler in the watched code has returned or thrown.
    func recordHandlerEnd() {}

    /// Watches code on the calling thread.
    ///
    /// - Parameter witness: its only reference. Any other one afterwards is that of a task which `body` has started.
    static func watch<Witness: SendWitness>(with witness: inout Witness, _ body: () -> Void) {
        let thread = ThreadState.current
        let outer = thread.pointee.replies.witness
        thread.pointee.replies.witness = .passUnretained(witness)
        inherited.bind(witness, body)
        thread.pointee.replies.witness = outer
        if !isKnownUniquelyReferenced(&witness) { witness.recordSend() }
    }

    /// Like `watch`, for the code of the calling task.
    static func watchTask(with witness: inout SendWitness, _ body: () async -> Void) async {
        await inherited.withValue(witness, operation: body)
        if !isKnownUniquelyReferenced(&witness) { witness.recordSend() }
    }
}

/// What follows the sends of the code on one thread.
@usableFromInline
struct ReplyWatch {
    /// The `Envelope.cause` of the message that is being handled or made.
    @usableFromInline var cause: KeyedAsk?
    /// Not retained: `SendWitness.watch` owns it.
    @usableFromInline var witness: Unmanaged<SendWitness>?
    /// How often `TaskWatches` has found an empty shard on this thread. It wraps around.
    var emptyShardCount: UInt8 = 0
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
    func recordSend(in system: Unmanaged<ActorSystem>) {
        pointee.replies.witness?._withUnsafeGuaranteedRef { $0.recordSend() }
        if isWatchedTask(in: system) { SendWitness.ofTask?.recordSend() }
    }

    @inlinable @inline(__always)
    func isWatchedTask(in system: Unmanaged<ActorSystem>) -> Bool {
        pointee.current == nil && system._withUnsafeGuaranteedRef { $0.taskWatches.isActive }
    }

    /// Called after a handler has returned or thrown.
    @inlinable @inline(__always)
    func recordHandlerEnd() { if pointee.replies.witness != nil || pointee.replies.cause != nil { endWatchedHandler() } }

    @usableFromInline @inline(never)
    func endWatchedHandler() {
        pointee.replies.cause = nil
        pointee.replies.witness?._withUnsafeGuaranteedRef { $0.recordHandlerEnd() }
    }
}
