import Conclave
import ConclaveClusterState
import ConclaveRaft

extension ActorCluster {
    /// The committed states of a durable actor, beginning with the current one. Works on every server.
    ///
    /// ```swift
    /// for try await order in cluster.states(of: Order.self, key: "17") {
    ///     steps.append(order.step)
    ///     if order.isFinished { break }
    /// }
    /// ```
    ///
    /// ``DurableStates`` has the guarantees. Watching writes nothing, and does not run the actor.
    public func states<Actor: DurableBehavior & Sendable>(of type: Actor.Type, key: String) -> DurableStates<Actor> {
        DurableStates(cluster: self, key: key)
    }

    /// Waits for a committed state of a durable actor that meets a condition. Works on every server.
    ///
    /// ```swift
    /// let order = try await cluster.wait(for: Order.self, key: "17") { $0.isFinished }
    /// ```
    ///
    /// The current state counts too. States may be skipped, so wait for a condition that stays true. The call continues
    /// through moves, elections and times without a majority.
    ///
    /// - Throws: `ClusterError`, with `timeout` if the time is over, or `noMajority` if this server then has none; the
    ///   other errors of ``DurableStates``.
    public func wait<Actor: DurableBehavior & Sendable>(
        for type: Actor.Type,
        key: String,
        timeout: Duration = .seconds(10),
        until condition: @escaping @Sendable (Actor) -> Bool
    ) async throws -> Actor {
        try await withThrowingTaskGroup(of: Actor?.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await self.firstState(of: type, key: key, where: condition) }
            group.addTask {
                do { try await self.system.clock.sleep(for: timeout) } catch { throw self.callError(timedOut: false) }
                return nil
            }
            if case let state?? = try await group.next() { return state }
            guard localStatus.hasMajority else { throw callError(timedOut: true) }
            throw ClusterError(.timeout, "no state of the durable actor met the condition in time. Wait again")
        }
    }

    private func firstState<Actor: DurableBehavior & Sendable>(
        of type: Actor.Type,
        key: String,
        where condition: (Actor) -> Bool
    ) async throws -> Actor {
        while true {
            do {
                for try await state in states(of: type, key: key) where condition(state) { return state }
            } catch let error as ClusterError where error.reason == .noMajority || error.reason == .timeout {
                do { try await system.clock.sleep(for: .nanoseconds(local.times.tick)) } catch {
                    throw callError(timedOut: false)
                }
            }
        }
    }
}

/// The committed states of one durable actor: see ``ActorCluster/states(of:key:)``.
///
/// `ActorCluster.states` has an example.
///
/// - The first state includes every turn that was committed before the iteration began. A key without state gives the
///   value of `init()`, also after a deletion.
/// - States arrive in the order of their commits, whichever server owns the actor. Some may be skipped, but the latest
///   always arrives. A slow reader holds one state, and delays no other reader and no turn.
/// - Each iteration is a watch of its own, which ends with its iterator. A server has at most 100,000.
/// - The watches of a key on one server share the decoded value of each state.
///
/// The sequence ends only by an error. After `noMajority` or `timeout`, iterate again, on any server.
///
/// | error | when |
/// |---|---|
/// | `ClusterError` with `noMajority` | this server has not reached a majority for 2 s, or 10 s at the start |
/// | `timeout` | the first state has not arrived after 10 s, although this server reaches a majority |
/// | `incompatible` | this build cannot use the state |
/// | `invalid`, `limit`, `stopped` | the key is invalid; this server has too many watches; it has stopped |
/// | `CancellationError` | the task is cancelled |
///
/// These times change in proportion to ``ActorClusterOptions/lease``.
public struct DurableStates<Actor: DurableBehavior & Sendable>: AsyncSequence, Sendable {
    fileprivate let cluster: ActorCluster
    fileprivate let key: String

    /// One watch. It begins with the first call of `next`.
    public struct AsyncIterator: AsyncIteratorProtocol {
        private enum Phase {
            case new
            case open(ActorKey, StateWatches.Stream.Iterator)
            case failed
        }

        private let states: DurableStates
        private var phase = Phase.new

        fileprivate init(_ states: DurableStates) { self.states = states }

        /// Waits for the next state. Returns nil only after it has thrown.
        public mutating func next() async throws -> Actor? {
            let actor: ActorKey
            var iterator: StateWatches.Stream.Iterator
            switch exchange(&phase, with: .failed) {
            case .new:
                actor = try ActorKey(kind: Actor.kind, key: states.key)
                iterator = try await states.open(actor).makeAsyncIterator()
            case .open(let key, let open):
                actor = key
                iterator = open
            case .failed: return nil
            }
            defer { recordEndOfWait() }
            var next = try await iterator.next()
            let cluster = states.cluster
            if let first = next, let delay = cluster.registry.options.hooks?.surprises?(Surprise(.lateWatch, actor)) {
                try? await cluster.system.clock.sleep(for: delay)
                if cluster.replica.view.watches.hasState(after: first, of: actor) { next = try await iterator.next() }
            }
            guard let watched = next else { throw CancellationError() }
            let state = try watched.value { try states.decode($0, of: actor) }
            phase = .open(actor, iterator)
            return state
        }
    }

    /// Returns an iterator that begins with the state at its first call.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }

    /// One linearizable query reads the first state and registers the reader, so no commit falls between the two.
    private func open(_ actor: ActorKey) async throws -> StateWatches.Stream {
        let local = cluster.local
        let watches = cluster.replica.view.watches
        let (number, stream) = try watches.add(for: actor, on: local.system.taskExecutor)
        let query = DurableQuery { watches.open(number, of: actor, in: $0, at: local.now) }
        _ = try await cluster.query(.durable(query), timeout: .nanoseconds(local.times.absence))
        return stream
    }

    private func decode(_ stored: StoredState?, of actor: ActorKey) throws -> Actor {
        guard let stored else { return try Actor.initial(of: actor, in: cluster.replica) }
        return try Actor.read(stored, of: actor, in: cluster.replica)
    }
}
