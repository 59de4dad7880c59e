import Conclave
import ConclaveClusterState
import ConclaveFaultSites

/// The readers that follow durable actors in this server's replica. Any thread may use it.
///
/// The owner of an actor knows nothing of them, so a move cannot lose one. The applier gives a reader its first state,
/// and records later ones. One task at a time passes these on, because a key may have 100,000 readers, and all commits
/// wait for the applier. So each reader gets its states in the order of the log.
///
/// After loading a snapshot, the applier records the states of all watched actors.
final class StateWatches: Sendable {
    typealias Stream = AsyncThrowingStream<WatchedState, any Error>
    typealias Number = UInt64

    static let limit = 100_000

    private struct Reader {
        let continuation: Stream.Continuation
        /// When a majority confirmed its first state, in nanoseconds of the system's clock.
        let openedAt: Nanoseconds
        /// `Watched.changes` at its first state.
        let firstChange: Int
    }

    private struct Watched {
        var state: WatchedState
        /// Counts the changes of `state`.
        var changes = 0
        /// Whether the readers still lack `state`.
        var isDue = false
        var readers: [Number: Reader] = [:]
    }

    private struct State {
        var lastNumber: Number = 0
        /// The readers that wait for their first state.
        var opening: [Number: Stream.Continuation] = [:]
        /// Invariant: each has a reader.
        var actors: [ActorKey: Watched] = [:]
        /// The number of watches of all readers.
        var count = 0
        var isClosed = false
        /// Has each actor that is due. The task releases its old state, whose value may have the user's `deinit`.
        var due: [(actor: ActorKey, old: WatchedState)] = []
        var isDelivering = false
        /// Set with the first reader.
        var executor: (any TaskExecutor)?
    }

    private let state = Guarded(State())

    var count: Int { state.withLock { $0.count } }

    /// Adds a reader, which gets nothing until `open`. It is removed when its stream ends or is released.
    func add(for actor: ActorKey, on executor: (any TaskExecutor)?) throws(ClusterError) -> (Number, Stream) {
        let (stream, continuation) = Stream.makeStream(
            bufferingPolicy: PlantedBug.staleWatch.fires ? .bufferingOldest(1) : .bufferingNewest(1)
        )
        let number = try state.withLock { (state) throws(ClusterError) -> Number in
            guard !state.isClosed else { throw .stopped }
            guard state.count < Self.limit else {
                throw ClusterError(.limit, "a server has at most 100,000 watches. End some, or use another server")
            }
            state.count += 1
            state.lastNumber += 1
            state.opening[state.lastNumber] = continuation
            state.executor = executor
            return state.lastNumber
        }
        continuation.onTermination = { [weak self] _ in self?.remove(number, of: actor) }
        return (number, stream)
    }

    /// Whether a reader that has got `known` will get another state.
    func hasState(after known: WatchedState, of actor: ActorKey) -> Bool {
        state.withLock { $0.actors[actor].map { $0.state.stored != known.stored } ?? false }
    }

    private func remove(_ number: Number, of actor: ActorKey) {
        // The continuation and the state are released after the lock.
        _ = state.withLock { state -> (Stream.Continuation?, Watched?) in
            let removed =
                state.opening.removeValue(forKey: number)
                ?? state.actors[actor]?.readers.removeValue(forKey: number)?.continuation
            if removed != nil { state.count -= 1 }
            let isLast = state.actors[actor]?.readers.isEmpty == true
            return (removed, isLast ? state.actors.removeValue(forKey: actor) : nil)
        }
    }

    // MARK: On the applier

    /// Gives a reader its first state, and all later ones from now on. Repeating the call changes nothing.
    func open(_ number: Number, of actor: ActorKey, in table: DurableTable, at now: Nanoseconds) {
        let new = WatchedState(table.state(of: actor))
        let opened = state.withLock { state -> (continuation: Stream.Continuation, state: WatchedState)? in
            guard let continuation = state.opening.removeValue(forKey: number) else { return nil }
            let reader = Reader(
                continuation: continuation,
                openedAt: now,
                firstChange: state.actors[actor]?.changes ?? 0
            )
            state.actors[actor, default: Watched(state: new)].readers[number] = reader
            // A due state may be replaced under the lock, so it must stay without a value.
            guard let watched = state.actors[actor], !watched.isDue, watched.state.stored == new.stored else {
                return (continuation, new)
            }
            return (continuation, watched.state)
        }
        if let opened { opened.continuation.yield(opened.state) }
    }

    /// Records the states of these actors, unless their readers have them already.
    func publish(_ changed: [ActorKey], in table: DurableTable) {
        let (starts, executor) = state.withLock { state in
            for actor in changed where !state.actors.isEmpty {
                guard let index = state.actors.index(forKey: actor), case let stored = table.state(of: actor),
                    stored != state.actors.values[index].state.stored
                else { continue }
                let old = exchange(&state.actors.values[index].state, with: WatchedState(stored))
                state.actors.values[index].changes += 1
                if !exchange(&state.actors.values[index].isDue, with: true) { state.due.append((actor, old)) }
            }
            return (!state.due.isEmpty && !exchange(&state.isDelivering, with: true), state.executor)
        }
        if starts { Task(executorPreference: executor) { await self.deliver() } }
    }

    /// A snapshot may have changed any actor.
    func publishAll(in table: DurableTable) { publish(state.withLock { $0.actors }.keys.sorted(), in: table) }

    // MARK: In the task

    private func deliver() async {
        while let due = takeDue() {
            for watched in due {
                // Sorted, so that a simulation repeats.
                let readers = watched.readers.sorted { $0.key < $1.key }
                for (_, reader) in readers where reader.firstChange < watched.changes {
                    reader.continuation.yield(watched.state)
                }
            }
            await Task.yield()
        }
    }

    /// After nil, the next change starts a new task.
    private func takeDue() -> [Watched]? {
        var due: [(actor: ActorKey, old: WatchedState)] = []
        defer { withExtendedLifetime(due) {} }
        return state.withLock { state in
            state.isDelivering = !state.due.isEmpty
            guard state.isDelivering else { return nil }
            due = exchange(&state.due, with: [])
            return due.compactMap { actor, _ in
                guard let index = state.actors.index(forKey: actor),
                    exchange(&state.actors.values[index].isDue, with: false)
                else { return nil }
                return state.actors.values[index]
            }
        }
    }

    // MARK: Failures

    /// Ends the readers that were opened by this time.
    func fail(openedBy time: Nanoseconds, with error: ClusterError) {
        let readers = state.withLock { $0.actors }.values.flatMap(\.readers).filter { $0.value.openedAt <= time }
        for (_, reader) in readers.sorted(by: { $0.key < $1.key }) { reader.continuation.finish(throwing: error) }
    }

    /// Ends all readers, and refuses new ones.
    func close() {
        let opening = state.withLock { state in
            state.isClosed = true
            state.executor = nil
            return state.opening
        }
        for (_, reader) in opening.sorted(by: { $0.key < $1.key }) { reader.finish(throwing: ClusterError.stopped) }
        fail(openedBy: .max, with: .stopped)
    }
}
