extension Context {
    /// Starts asynchronous work in the background. Its result comes back as a message made by `message`.
    ///
    ///     context.run { try await client.fetch(url) } then: { .fetched($0) }
    ///
    /// Never blocks: this actor continues with its mailbox. The work runs on Swift's global executor. When the
    /// incarnation ends, the work is cancelled and its result is not received.
    ///
    /// In a simulation, the work is simulated too. It may use actors and `ActorSystem.clock`. Anything that waits for
    /// real time, files or sockets fails the run.
    ///
    /// - Parameters:
    ///   - work: what to do.
    ///   - message: makes this actor's message from the result. Called when the message is received.
    /// - Returns: a handle to pass to `cancel`.
    @discardableResult
    public func run<Value: Sendable>(
        _ work: @escaping @Sendable () async throws -> Value,
        then message: @escaping (Result<Value, any Error>) -> Message
    ) -> BackgroundWork {
        let job = MessageWork(target: cell, makeMessage: message)
        call { _ in job.start(work) }
        return BackgroundWork(job: job)
    }

    /// Cancels the task of `work`. Its result is not received, even if it is already in the mailbox.
    public func cancel(_ work: BackgroundWork) { call { if work.job.target === $0 { work.job.cancel() } } }
}

/// A handle to work started by `Context.run`. Pass it to `Context.cancel`.
public struct BackgroundWork: @unchecked Sendable {
    // SAFETY: only the context of the actor that started the work acts on it.
    let job: AnyMessageWork
}

/// The part of background work that does not depend on its types.
class AnyMessageWork: @unchecked Sendable {
    // SAFETY: only the owning actor uses the variables.
    fileprivate let target: ActorCell
    fileprivate var task: Task<Void, Never>?
    fileprivate private(set) var isCancelled = false
    fileprivate var place: WaitingLine<AnyMessageWork>.Ticket = 0

    fileprivate init(target: ActorCell) { self.target = target }

    func cancel() {
        isCancelled = true
        task?.cancel()
        leave()
    }

    fileprivate func leave() {
        task = nil
        _ = target.relations?.work.leave(place)
    }
}

private final class MessageWork<Value: Sendable, Message>: AnyMessageWork, @unchecked Sendable {
    // SAFETY: `makeMessage` is only called by the owning actor.
    private var makeMessage: ((Result<Value, any Error>) -> Message)?
    fileprivate let baggage: Baggage?

    init(target: ActorCell, makeMessage: @escaping (Result<Value, any Error>) -> Message) {
        self.makeMessage = makeMessage
        baggage = target.packBaggage()
        super.init(target: target)
    }

    /// Avoids recursive release, because the closure may own other work.
    deinit { ThreadState.current.release(makeMessage as Any) { makeMessage = nil } }

    /// Releases the closure at once. It may own a reply token, and the asker must not wait for the task to finish.
    override func cancel() {
        super.cancel()
        makeMessage = nil
    }

    func start(_ work: @escaping @Sendable () async throws -> Value) {
        ThreadState.current.noteSend()
        place = target.require().work.join(self)
        // Detached, so that it inherits nothing from a task that has lent this thread.
        task = Task.detached(executorPreference: target.system.executorOfWork) { [self] in
            do {
                try await baggage.bindAwaiting { finish(.success(try await work())) }
            } catch {
                finish(.failure(error))
            }
        }
    }

    private func finish(_ result: Result<Value, any Error>) { target.deliver(WorkSignal(work: self, result: result)) }

    fileprivate func message(_ result: Result<Value, any Error>) -> Message? {
        if isCancelled { return nil }
        leave()
        return makeMessage?(result)
    }
}

private final class WorkSignal<Value: Sendable, Message>: Signal {
    private let work: MessageWork<Value, Message>
    private let result: Result<Value, any Error>

    init(work: MessageWork<Value, Message>, result: Result<Value, any Error>) {
        self.work = work
        self.result = result
    }

    override var baggage: Baggage? { work.baggage }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        guard let message = work.message(result) else { return false }
        destination.bindMemory(to: Message.self, capacity: 1).initialize(to: message)
        return true
    }
}

extension ActorSystem {
    /// A simulation must run all tasks itself. In production, work must not occupy the actors' worker threads.
    fileprivate var executorOfWork: (any TaskExecutor)? { onOutsider == nil ? nil : scheduler }
}
