import ConclaveClusterState
import Synchronization

/// Lets any thread read this server's table and indexes, both from one moment.
///
/// From the first read on, the applier lends its table after each batch, and recalls it before the next command. So the
/// table is never copied, and a lent table has every command that the applier has answered.
final class ReplicaReads: Sendable {
    /// Returns nil to be called again after the next change. It runs under the lock, and must not keep its arguments.
    typealias Lookup<Value> = @Sendable (DurableTable, [StateIndex]) -> Value?

    /// Runs after the lock is released.
    private typealias Effect = @Sendable () -> Void

    private final class Loan: Sendable {
        let table: DurableTable

        init(_ table: DurableTable) { self.table = table }
    }

    private enum Lending: UInt8, AtomicRepresentable { case notBegun, lent, recalled }

    private struct Builder {
        let start: @Sendable (_ number: Int) -> Void
        var isRunning = false
    }

    private struct State {
        /// Whether a read barrier has passed, so that the replay of the log is over.
        var isOpen = false
        var isClosed = false
        var loan: Loan?
        var indexes: [StateIndex] = []
        /// One for each index.
        var builders: [Builder] = []
        var indexedKinds: [ClusterName] = []
        var limitBytes = Int.max
        var waiters: [(number: Int, lookup: Lookup<Effect>, end: Effect)] = []
        var lastWaiter = 0

        /// Starts the builders that have work, and ends the waits that are over.
        mutating func settle() -> [Effect] {
            guard let loan else { return [] }
            var effects: [Effect] = []
            for number in indexes.indices {
                indexes[number].start(with: loan.table)
                guard !indexes[number].pending.isEmpty, !builders[number].isRunning else { continue }
                builders[number].isRunning = true
                effects.append { [start = builders[number].start] in start(number) }
            }
            guard !waiters.isEmpty else { return effects }
            waiters = waiters.filter { waiter in
                guard let effect = waiter.lookup(loan.table, indexes) else { return true }
                effects.append(effect)
                return false
            }
            return effects
        }

        /// The largest index gives way.
        mutating func keepLimit() {
            while limitBytes < .max, indexes.reduce(0, { $0 + $1.memoryBytes }) > limitBytes,
                let largest = indexes.indices.max(by: { indexes[$0].memoryBytes < indexes[$1].memoryBytes })
            {
                indexes[largest].discardAsTooLarge()
            }
        }
    }

    /// An import must not hold the lock for all its keys.
    private static let sliceChanges = 128

    private let state = Mutex(State())
    /// Spares the applier the lock. Relaxed, because only the applier uses it.
    private let lending = Atomic(Lending.notBegun)

    // MARK: On the applier

    /// Call this before the table changes. Returns the kinds whose changes `lend` needs, or nil if nothing was lent.
    ///
    /// An index that is declared before the next `lend` needs no changes, because it starts with that table.
    func recall() -> [ClusterName]? {
        guard lending.load(ordering: .relaxed) == .lent else { return nil }
        lending.store(.recalled, ordering: .relaxed)
        return state.withLock { state in
            state.loan = nil
            return state.indexedKinds
        }
    }

    func lend(_ table: DurableTable, after changes: [DurableTable.Replacement]) {
        guard lending.load(ordering: .relaxed) != .notBegun else { return }
        lending.store(.lent, ordering: .relaxed)
        for start in stride(from: 0, to: changes.count, by: Self.sliceChanges) {
            state.withLock { state in
                for change in changes[start...].prefix(Self.sliceChanges) {
                    for number in state.indexes.indices where state.indexes[number].definition.kind == change.actor.kind
                    {
                        state.indexes[number].apply(change)
                    }
                }
                state.keepLimit()
            }
        }
        update { if $0.isOpen { $0.loan = Loan(table) } }
    }

    /// Call this in a linearizable query.
    func open(_ table: DurableTable) {
        guard !isOpen else { return }
        state.withLock { $0.isOpen = !$0.isClosed }
        lending.store(.recalled, ordering: .relaxed)
        lend(table, after: [])
    }

    /// Call this before a snapshot replaces the table. The next `lend` rebuilds the indexes.
    func reset() {
        // The old values are released after the lock.
        _ = state.withLock { state in
            let empty = state.indexes.map { StateIndex($0.definition) }
            return (state.loan.take(), exchange(&state.indexes, with: empty))
        }
    }

    // MARK: Readers

    var isOpen: Bool { state.withLock { $0.isOpen } }

    /// Nil also while the table is not lent.
    func attempt<Value: Sendable>(_ lookup: (DurableTable, [StateIndex]) -> Value?) -> Value? {
        state.withLock { state in state.loan.flatMap { lookup($0.table, state.indexes) } }
    }

    /// Returns the first result of `lookup`. Nil if the task is cancelled, or if the server stops.
    func wait<Value: Sendable>(for lookup: @escaping Lookup<Value>) async throws -> Value? {
        let (values, continuation) = AsyncStream.makeStream(of: Value.self)
        let resume: Lookup<Effect> = { table, indexes in
            guard let value = lookup(table, indexes) else { return nil }
            return { continuation.yield(value) }
        }
        let (number, effect) = try state.withLock { state -> (Int, Effect?) in
            guard !state.isClosed else { throw ClusterError.stopped }
            if let loan = state.loan, let effect = resume(loan.table, state.indexes) { return (0, effect) }
            guard state.waiters.count < ReadLimit.waiting else {
                throw ClusterError(.limit, "\(ReadLimit.waiting) reads wait on this server already. Try again later")
            }
            state.lastWaiter += 1
            state.waiters.append((state.lastWaiter, resume, { continuation.finish() }))
            return (state.lastWaiter, nil)
        }
        effect?()
        for await value in values { return value }
        state.withLock { $0.waiters.removeAll { $0.number == number } }
        return nil
    }

    /// Ends all waits, and refuses new ones.
    func close() {
        let old = state.withLock { exchange(&$0, with: State(isClosed: true)) }
        for waiter in old.waiters { waiter.end() }
    }

    // MARK: Indexes

    /// Returns the index that has these fields already, or a new one.
    ///
    /// - Parameter limitBytes: of all indexes together.
    func declare(_ new: IndexDefinition, limitBytes: Int, startBuilder: @escaping @Sendable (Int) -> Void) throws
        -> (number: Int, definition: IndexDefinition)
    {
        try update { state in
            guard !state.isClosed else { throw ClusterError.stopped }
            for (number, old) in state.indexes.map(\.definition).enumerated() where old.kind == new.kind {
                if old.paths.map(\.steps) == new.paths.map(\.steps) { return (number, old) }
            }
            guard state.indexes.count < ReadLimit.indexes else {
                throw ClusterError(.limit, "a server has at most \(ReadLimit.indexes) indexes. Remove one")
            }
            state.indexes.append(StateIndex(new))
            state.builders.append(Builder(start: startBuilder))
            if !state.indexedKinds.contains(new.kind) { state.indexedKinds.append(new.kind) }
            state.limitBytes = limitBytes
            return (state.indexes.count - 1, new)
        }
    }

    var sizes: [IndexSize] { state.withLock { $0.indexes.map(IndexSize.init) } }

    func reports(of kind: ClusterName) -> [IndexReport] {
        state.withLock { $0.indexes.filter { $0.definition.kind == kind }.map(IndexReport.init) }
    }

    /// Returns true once in each build of an index.
    func beginLoad(of number: Int) -> Bool { state.withLock { !$0.isClosed && $0.indexes[number].beginLoad() } }

    /// Returns nil if the load has ended, or if the index was reset or discarded.
    func continueLoad<Value: Sendable>(of number: Int, _ step: (inout StateIndex) -> Value) -> Value? {
        state.withLock { state in
            guard !state.isClosed, state.indexes[number].isLoading else { return nil }
            defer { state.keepLimit() }
            return step(&state.indexes[number])
        }
    }

    /// After nil, the next pending state starts a new builder.
    func takePendingShard(of number: Int) -> (shard: Int, states: [ClusterName: StoredState])? {
        update { state in
            guard !state.isClosed else { return nil }
            let next = state.indexes[number].nextPendingShard()
            state.builders[number].isRunning = next != nil
            return next
        }
    }

    func restartPass(of number: Int) { state.withLock { if !$0.isClosed { $0.indexes[number].restartPass() } } }

    func enter(_ listings: [(KeyedState, IndexDefinition.Listing)], in shard: Int, of number: Int) {
        state.withLock { state in
            guard !state.isClosed else { return }
            for (found, listing) in listings { state.indexes[number].enter(listing, of: found, in: shard) }
            state.keepLimit()
        }
    }

    private func update<Value: Sendable>(_ change: (inout State) throws -> Value) rethrows -> Value {
        let (value, effects) = try state.withLock { state in
            let value = try change(&state)
            return (value, state.settle())
        }
        for effect in effects { effect() }
        return value
    }
}
