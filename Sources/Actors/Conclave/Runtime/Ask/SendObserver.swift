/// Notices if some code may pass a reply token on: it sends, replies, spawns, or starts background work or a task.
///
/// Threads, detached tasks and shared memory escape it. A subclass decides what follows.
@usableFromInline
class SendObserver: @unchecked Sendable {
    // SAFETY: no state.

    /// A new task inherits this value, and so retains the observer.
    private static let inherited = TaskLocal<SendObserver?>(wrappedValue: nil)

    /// The observer of the code that started the calling task.
    @usableFromInline static var ofTask: SendObserver? { inherited.get() }

    /// The watched code may pass a token on now. Called on any thread.
    @usableFromInline func recordSend() {}

    /// A handler in the watched code has returned or thrown.
    func recordHandlerEnd() {}

    /// Watches code on the calling thread.
    ///
    /// - Parameter sendObserver: its only reference. Any other one afterwards is that of a task which `body` has
    ///   started.
    static func watch<HolderObserver: SendObserver>(with sendObserver: inout HolderObserver, _ body: () -> Void) {
        let thread = ThreadState.current
        let outer = thread.pointee.replies.sendObserver
        thread.pointee.replies.sendObserver = .passUnretained(sendObserver)
        inherited.bind(sendObserver, body)
        thread.pointee.replies.sendObserver = outer
        if !isKnownUniquelyReferenced(&sendObserver) { sendObserver.recordSend() }
    }

    /// Like `watch`, for the code of the calling task.
    static func watchTask(with sendObserver: inout SendObserver, _ body: () async -> Void) async {
        await inherited.withValue(sendObserver, operation: body)
        if !isKnownUniquelyReferenced(&sendObserver) { sendObserver.recordSend() }
    }
}

/// What follows the sends of the code on one thread.
@usableFromInline
struct ReplyWatch {
    /// The `Envelope.cause` of the message that is being handled or made.
    @usableFromInline var cause: KeyedAsk?
    /// Not retained: `SendObserver.watch` owns it.
    @usableFromInline var sendObserver: Unmanaged<SendObserver>?
    /// How often `TaskWatches` has found an empty shard on this thread. It wraps around.
    var emptyShardCount: UInt8 = 0
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Whether a send to `cell` must leave the fast path.
    @inlinable @inline(__always)
    func isWatched(sendingTo cell: borrowing ActorCell) -> Bool {
        if pointee.replies.sendObserver != nil || pointee.replies.cause != nil { return true }
        return isWatchedTask(in: cell.owningSystem) && SendObserver.ofTask != nil
    }

    /// Called before the running code hands a value to other code of `system`.
    @inlinable @inline(__always)
    func recordSend(in system: Unmanaged<ActorSystem>) {
        pointee.replies.sendObserver?._withUnsafeGuaranteedRef { $0.recordSend() }
        if isWatchedTask(in: system) { SendObserver.ofTask?.recordSend() }
    }

    @inlinable @inline(__always)
    func isWatchedTask(in system: Unmanaged<ActorSystem>) -> Bool {
        pointee.current == nil && system._withUnsafeGuaranteedRef { $0.taskWatches.isActive }
    }

    /// Called after a handler has returned or thrown.
    @inlinable @inline(__always)
    func recordHandlerEnd() {
        if pointee.replies.sendObserver != nil || pointee.replies.cause != nil { endWatchedHandler() }
    }

    @usableFromInline @inline(never)
    func endWatchedHandler() {
        pointee.replies.cause = nil
        pointee.replies.sendObserver?._withUnsafeGuaranteedRef { $0.recordHandlerEnd() }
    }
}
