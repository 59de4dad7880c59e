import Conclave

/// The readers that follow durable actors in this server's replica. Any thread may use it.
///
/// The owner of an actor knows nothing of them, so a move cannot lose one. Only the applier passes states to readers.
/// So each reader gets them in the order of the log.
final class StateWatches: Sendable {
    /// Nil stands for a key without state.
    typealias Stream = AsyncThrowingStream<StoredState?, any Error>
    typealias Number = UInt64

    static let limit = 100_000

    private struct Reader {
        let continuation: Stream.Continuation
        /// When a majority confirmed its first state, in nanoseconds of the system's clock.
        let openedAt: UInt64
    }

    private struct Watched {
        /// The last state that the readers got.
        var state: StoredState?
        var readers: [Number: Reader] = [:]
    }

    private struct State {
        var lastNumber: Number = 0
        /// The readers that wait for their first state.
        var opening: [Number: Stream.Continuation] = [:]
        /// Invariant: each has a reader.
        var actors: [ActorKey: Watched] = [:]
        /// Of all readers.
        var count = 0
        var isClosed = false
    }

    private let state = Guarded(State())

    var count: Int { state.withLock { $0.count } }

    /// Adds a reader, which gets nothing until `open`. It is removed when its stream ends or is released.
    func add(for actor: ActorKey, keepsOldest: Bool = false) throws(ClusterError) -> (Number, Stream) {
        let (stream, continuation) = Stream.makeStream(
            bufferingPolicy: keepsOldest ? .bufferingOldest(1) : .bufferingNewest(1)
        )
        let number = try state.withLock { (state) throws(ClusterError) -> Number in
            guard !state.isClosed else { throw .stopped }
            guard state.count < Self.limit else {
                throw ClusterError(.limit, "a server has at most 100,000 watches. End some, or use another server")
            }
            (state.lastNumber, state.count) = (state.lastNumber + 1, state.count + 1)
            state.opening[state.lastNumber] = continuation
            return state.lastNumber
        }
        continuation.onTermination = { [weak self] _ in self?.remove(number, of: actor) }
        return (number, stream)
    }

    private func remove(_ number: Number, of actor: ActorKey) {
        // The continuation is released after the lock.
        _ = state.withLock { state -> Stream.Continuation? in
            let removed =
                state.opening.removeValue(forKey: number)
                ?? state.actors[actor]?.readers.removeValue(forKey: number)?.continuation
            if state.actors[actor]?.readers.isEmpty == true { state.actors[actor] = nil }
            if removed != nil { state.count -= 1 }
            return removed
        }
    }

    // MARK: On the applier

    /// Gives a reader its first state, and all later ones from now on. Repeating the call changes nothing.
    func open(_ number: Number, of actor: ActorKey, in table: DurableTable, at now: UInt64) {
        let stored = table.state(of: actor)
        let continuation = state.withLock { state -> Stream.Continuation? in
            guard let continuation = state.opening.removeValue(forKey: number) else { return nil }
            let reader = Reader(continuation: continuation, openedAt: now)
            state.actors[actor, default: Watched(state: stored)].readers[number] = reader
            return continuation
        }
        continuation?.yield(stored)
    }

    /// Passes on the states of these actors, unless their readers have them already.
    func publish(_ changed: [ActorKey], in table: DurableTable) {
        for actor in changed {
            guard let watched = state.withLock({ $0.actors.isEmpty ? nil : $0.actors[actor] }),
                case let stored = table.state(of: actor), stored != watched.state
            else { continue }
            state.withLock { $0.actors[actor]?.state = stored }
            // Sorted, so that a simulation repeats.
            for (_, reader) in watched.readers.sorted(by: { $0.key < $1.key }) { reader.continuation.yield(stored) }
        }
    }

    /// A snapshot may have changed any actor.
    func publishAll(in table: DurableTable) { publish(state.withLock { $0.actors }.keys.sorted(), in: table) }

    // MARK: Failures

    /// Ends the readers that were opened by this time.
    func fail(openedBy time: UInt64, with error: ClusterError) {
        let readers = state.withLock { $0.actors }.values.flatMap(\.readers).filter { $0.value.openedAt <= time }
        for (_, reader) in readers.sorted(by: { $0.key < $1.key }) { reader.continuation.finish(throwing: error) }
    }

    /// Ends all readers, and refuses new ones.
    func close() {
        let opening = state.withLock { state in
            state.isClosed = true
            return state.opening
        }
        for (_, reader) in opening.sorted(by: { $0.key < $1.key }) { reader.finish(throwing: ClusterError.stopped) }
        fail(openedBy: .max, with: .stopped)
    }
}
