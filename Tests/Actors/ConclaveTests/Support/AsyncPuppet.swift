import Conclave

/// An asynchronous actor that does what its messages say.
struct AsyncPuppet: AsyncBehavior {
    typealias Act = @Sendable (borrowing Context<Message>) async throws -> Void

    enum Message {
        case act(Act)
        case count(Reply<Int>)
        case fail(Reply<Int>)
        /// Never replies: waits until it is cancelled.
        case hold(Reply<Int>)
    }

    var journal = Journal<String>()
    var starting: @Sendable (borrowing Context<Message>) throws -> Void = { _ in }
    private var received = 0
    private let life: Life?

    init(
        _ journal: Journal<String> = Journal(),
        ends: Counter? = nil,
        starting: @escaping @Sendable (borrowing Context<Message>) throws -> Void = { _ in }
    ) {
        self.journal = journal
        self.starting = starting
        life = ends.map { Life($0) }
    }

    mutating func started(_ context: borrowing Context<Message>) throws { try starting(context) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
        received += 1
        switch consume message {
        case .act(let act): try await act(context)
        case .count(let reply): reply(received)
        case .fail: throw Planned()
        case .hold(let reply):
            journal.note("holding")
            try await untilCancelled()
            reply(received)
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) async throws { journal.note("batch") }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { journal.note("\(reason)") }
}

private final class Life: Sendable {
    private let ends: Counter
    init(_ ends: Counter) { self.ends = ends }
    deinit { ends.up() }
}

extension ActorRef<AsyncPuppet.Message> {
    func act(_ act: @escaping AsyncPuppet.Act) { send(.act(act)) }
    func settle() async throws { _ = try await ask(timeout: .seconds(45)) { .count($0) } }
}

extension Array where Element: Sendable {
    /// Calls `body` for all elements at the same time.
    func inChildTasks(_ body: @escaping @Sendable (Element) async -> Void) async {
        await withDiscardingTaskGroup { group in
            for element in self { group.addTask { await body(element) } }
        }
    }
}

/// Lets tasks wait until it is opened. Waiting ignores cancellation.
final class AsyncGate: Sendable {
    private let state = Guarded((isOpen: false, waiting: [CheckedContinuation<Void, Never>]()))

    func wait() async {
        await withCheckedContinuation { continuation in
            let isOpen = state.withLock { state in
                if !state.isOpen { state.waiting.append(continuation) }
                return state.isOpen
            }
            if isOpen { continuation.resume() }
        }
    }

    func open() {
        let waiting = state.withLock { state in
            state.isOpen = true
            defer { state.waiting = [] }
            return state.waiting
        }
        for continuation in waiting { continuation.resume() }
    }
}

/// Waits until the task is cancelled.
func untilCancelled() async throws {
    let gate = AsyncGate()
    await withTaskCancellationHandler {
        await gate.wait()
    } onCancel: {
        gate.open()
    }
    try Task.checkCancellation()
}
