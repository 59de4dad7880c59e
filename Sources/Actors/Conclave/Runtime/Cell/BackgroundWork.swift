extension Context {
    /// Starts asynchronous work in the background. Its result comes back as a message made by `message`.
    ///
    /// ```swift
    /// mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
    ///     switch message {
    ///     case .check(let name, let reply):
    ///         context.run({ [fetchScore] in try await fetchScore(name) }) { .fetched($0, reply) }
    ///     case .fetched(let score, let reply): reply(with: score)
    ///     }
    /// }
    /// ```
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
        let job = MessageWork(target: cell, messageWriter { message($0 as! Result<Value, any Error>) })
        call { _ in job.start(work) }
        return BackgroundWork(job: job)
    }

    /// Cancels the task of `work`. Its result is not received, even if it is already in the mailbox.
    ///
    /// ```swift
    /// let work = context.run({ try await account.ask { .balance($0) } }) { .found($0) }
    /// context.cancel(work)
    /// ```
    public func cancel(_ work: BackgroundWork) { call { if work.job.target === $0 { work.job.cancel() } } }
}

/// A handle to work started by `Context.run`. Pass it to `Context.cancel`.
public struct BackgroundWork: @unchecked Sendable {
    // SAFETY: only the context of the actor that started the work acts on it.
    let job: MessageWork
}

final class MessageWork: @unchecked Sendable {
    // SAFETY: only the owning actor uses the variables, and `deinit`.
    /// A `Result` with the value of the work.
    typealias Outcome = any Sendable

    fileprivate let target: ActorCell
    /// Nil once the work is cancelled.
    private var writer: OwnedWriter<Outcome>
    private var task: Task<Void, Never>?
    private var place: WaitingLine<MessageWork>.Ticket = 0
    /// See `ResourceOwner.beginsInitialWork`.
    private(set) var isInitial = false

    fileprivate init(target: ActorCell, _ write: @escaping MessageWriter<Outcome>) {
        self.target = target
        writer = OwnedWriter(write)
    }

    deinit { writer.release() }

    fileprivate func start<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) {
        ThreadState.current.recordSend(in: target.owningSystem)
        place = target.ensureSideTable().activities.work.join(self)
        isInitial = target.sideTable?.resourceOwner?.beginsInitialWork == true
        let baggage = target.packBaggage()
        // A simulation must run all tasks itself. In production, work must not occupy the actors' worker threads.
        let executor: (any TaskExecutor)? = target.system.onOutsider == nil ? nil : target.system.scheduler
        // Detached, so that it inherits nothing from a task that has lent this thread.
        task = Task.detached(executorPreference: executor) { [self] in
            do {
                try await baggage.bindAwaiting { finish(Result<Value, any Error>.success(try await work()), baggage) }
            } catch {
                finish(Result<Value, any Error>.failure(error), baggage)
            }
        }
    }

    /// Releases the closure at once. It may own a reply token, and the asker must not wait for the task to finish.
    func cancel() {
        task?.cancel()
        leave()
        writer.write = nil
    }

    private func leave() {
        task = nil
        _ = target.sideTable?.activities.work.leave(place)
        target.sideTable?.resourceOwner?.resultArrived()
    }

    private func finish(_ outcome: Outcome, _ baggage: Baggage?) {
        target.deliver(ResultSignal(self, outcome, baggage))
    }

    private final class ResultSignal: Signal {
        private let work: MessageWork
        private let outcome: Outcome
        private let packed: Baggage?

        init(_ work: MessageWork, _ outcome: Outcome, _ baggage: Baggage?) {
            self.work = work
            self.outcome = outcome
            packed = baggage
        }

        override var baggage: Baggage? { packed }

        override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
            guard let write = work.writer.write else { return false }
            work.leave()
            if work.isInitial { work.target.setContinuesStart(true) }
            write(outcome, destination)
            return true
        }

        override func finish(in incarnation: IncarnationPointer) {
            if work.isInitial { incarnation.call { $0.setContinuesStart(false) } }
        }
    }
}
