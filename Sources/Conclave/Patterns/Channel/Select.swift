/// Waits for the next value from any of several channels, or returns nil once all are closed and empty.
///
/// Takes one value from one channel. If several have a value, the first in `cases` is served. So a channel that always
/// has a value delays the later channels.
///
/// - Throws: `CancellationError` if the task is cancelled while it waits. No value is lost in that case.
public func select<Output: Sendable>(_ cases: [SelectCase<Output>]) async throws -> Output? {
    for channel in cases {
        if let output = channel.receiveAtOnce() { return output }
    }
    if cases.isEmpty { return nil }
    let selection = Selection<Output>(openChannels: cases.count)
    var leave: [() -> Void] = []
    defer { for leaveChannel in leave { leaveChannel() } }
    let output = try await withTaskCancellationHandler {
        try await withUnsafeThrowingContinuation { continuation in
            guard selection.start(continuation) else { return }
            leave = cases.map { $0.join(selection) }
        }
    } onCancel: {
        selection.cancel()
    }
    return output?()
}

/// A channel that `select` receives from.
public struct SelectCase<Output: Sendable>: Sendable {
    fileprivate let receiveAtOnce: @Sendable () -> Output?
    /// Queues the selection on the channel. Returns a function that removes it.
    fileprivate let join: @Sendable (Selection<Output>) -> () -> Void

    /// Receives from `channel` and runs `transform` in the task that calls `select`.
    public static func receive<Element>(
        from channel: Channel<Element>,
        _ transform: @escaping @Sendable (Element) -> Output
    ) -> SelectCase {
        SelectCase {
            channel.tryReceive().map(transform)
        } join: { selection in
            let receiver = SelectingReceiver(selection, transform)
            channel.join(receiver)
            return { channel.leave(receiver) }
        }
    }
}

/// A task that waits for several channels. The first channel with a value claims the selection.
private final class Selection<Output: Sendable>: @unchecked Sendable {
    /// Makes the output in the waiting task.
    typealias MakeOutput = @Sendable () -> Output

    // SAFETY: all properties are accessed under `lock`. `continuation` does not change after `start`, and only the
    // thread that claims the selection uses it after that.
    private let lock = SpinLock()
    private var continuation: UnsafeContinuation<MakeOutput?, any Error>?
    private var isClaimed = false
    private var openChannels: Int

    init(openChannels: Int) { self.openChannels = openChannels }

    /// Returns false if the task was already cancelled.
    func start(_ continuation: UnsafeContinuation<MakeOutput?, any Error>) -> Bool {
        lock.lock()
        self.continuation = continuation
        let isCancelled = isClaimed
        lock.unlock()
        if isCancelled { continuation.resume(throwing: CancellationError()) }
        return !isCancelled
    }

    /// Returns true for the first claim only. That caller must resume the task.
    func claim() -> Bool {
        lock.withLock {
            defer { isClaimed = true }
            return !isClaimed
        }
    }

    func resume(_ makeOutput: MakeOutput?) { continuation.unsafelyUnwrapped.resume(returning: makeOutput) }

    func channelIsFinished() {
        let isLast = lock.withLock {
            openChannels -= 1
            return openChannels == 0
        }
        if isLast, claim() { resume(nil) }
    }

    func cancel() {
        lock.lock()
        let waiting = isClaimed ? nil : continuation
        isClaimed = true
        lock.unlock()
        waiting?.resume(throwing: CancellationError())
    }
}

/// A selection waiting on one channel.
private final class SelectingReceiver<Element: Sendable, Output: Sendable>: ChannelWaiter<Element?>,
    @unchecked Sendable
{
    // SAFETY: both properties are constant.
    private let selection: Selection<Output>
    private let transform: @Sendable (Element) -> Output

    init(_ selection: Selection<Output>, _ transform: @escaping @Sendable (Element) -> Output) {
        self.selection = selection
        self.transform = transform
    }

    override func claim() -> Bool { selection.claim() }

    override func resume(returning value: Element?) {
        guard let value else { return selection.channelIsFinished() }
        selection.resume { [transform] in transform(value) }
    }
}
