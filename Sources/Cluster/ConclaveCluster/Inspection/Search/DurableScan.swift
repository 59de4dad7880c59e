import ConclaveClusterState

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

extension DurableDirectory {
    /// One durable actor, as a scan finds it.
    public struct Entry<State: DurableBehavior> {
        /// The actor's key.
        public let key: String
        /// The committed state.
        public let state: State
        /// See ``DurableDirectory/Actor/lastTurn``.
        public let lastTurn: Date?

        init(_ stored: StoredState?, of actor: ActorKey, in replica: LocalReplica, time: LogTime) throws {
            key = actor.key.text
            state = try stored.map { try State.read($0, of: actor, in: replica) } ?? State()
            let turnAt = stored?.turnAt ?? 0
            lastTurn = turnAt == 0 ? nil : Date(microseconds: time.date(of: turnAt))
        }
    }

    /// All stored states of a kind whose keys start with `prefix`. Works on every server, and runs no actor.
    ///
    /// ```swift
    /// for try await account in directory.scan(Account.self) where account.state.balance > 10 {
    ///     rich.append(account.key)
    /// }
    /// ```
    ///
    /// The iterating task decodes each state, so a trap in your `init(from:)` is a trap of that task. If this build
    /// cannot use a state, `next` throws `ClusterError` with `incompatible`, and names the key. A further call of
    /// `next` continues after that key.
    ///
    /// `timeout` limits each wait for a majority, not the whole scan. ``DurableScan`` has the guarantees.
    public func scan<State: DurableBehavior>(_ type: State.Type, prefix: String = "", timeout: Duration = .seconds(10))
        -> DurableScan<Entry<State>>
    {
        DurableScan(directory: self, kind: State.kind, prefix: prefix, onlyStates: true, timeout: timeout) {
            [replica = access.replica] actor, stored, facts in
            try Entry(stored, of: actor, in: replica, time: facts.time)
        }
    }

    /// The keys of ``keys(of:prefix:after:limit:timeout:)``, in no order, but in little memory and in one pass.
    ///
    /// `timeout` limits each wait for a majority, not the whole scan. ``DurableScan`` has the guarantees.
    public func scanKeys(of kind: String, prefix: String = "", timeout: Duration = .seconds(10)) -> DurableScan<String>
    {
        DurableScan(directory: self, kind: kind, prefix: prefix, onlyStates: false, timeout: timeout) { actor, _, _ in
            actor.key.text
        }
    }
}

extension DurableDirectory.Entry: Sendable where State: Sendable {}

/// One pass over the keys of a kind: see ``DurableDirectory/scan(_:prefix:timeout:)``.
///
/// `DurableDirectory.scan` has an example.
///
/// - A key that exists during the whole scan arrives once. A key that is created or deleted meanwhile arrives at most
///   once. The order is not that of the keys.
/// - Each state includes every turn that was committed before the iteration began. A scan is no snapshot: two states
///   may be from different moments. Unlike a read or a query, it does not wait for sends that are not handled yet.
/// - The scan reads pages of about 16,000 keys, and holds one at a time. A slow reader delays no turn.
///
/// `next` throws what ``DurableDirectory`` throws. After a timeout, a further call continues at the same place.
public struct DurableScan<Element>: AsyncSequence, Sendable {
    fileprivate let directory: DurableDirectory
    fileprivate let kind: String
    fileprivate let prefix: String
    fileprivate let onlyStates: Bool
    fileprivate let timeout: Duration
    fileprivate let makeElement: @Sendable (ActorKey, StoredState?, ShardReader.Facts) throws -> Element

    /// One scan. It begins with the first call of `next`.
    public struct AsyncIterator: AsyncIteratorProtocol {
        /// The iterating task may run on the workers of the system, which turns need too.
        private static var elementsBetweenYields: Int { 128 }

        private let scan: DurableScan
        private var reader: ShardReader?
        /// The rest of the current shard, the next one last.
        private var rest: [(actor: ActorKey, stored: StoredState?)] = []

        fileprivate init(_ scan: DurableScan) { self.scan = scan }

        /// Returns the next element, or nil after the last.
        public mutating func next() async throws -> Element? {
            if reader == nil {
                let kind = try ClusterName(scan.kind, as: "a kind")
                reader = ShardReader(kind, onlyStates: scan.onlyStates, in: scan.directory, timeout: scan.timeout)
            }
            while rest.isEmpty {
                guard let shard = try await reader?.next() else { return nil }
                let keys = shard.keys.filter { scan.prefix.isEmpty || $0.bytes.starts(with: scan.prefix.utf8) }
                // Sorted, so that a simulation repeats.
                rest = keys.sorted(by: >).map { (ActorKey($0, in: shard.id), shard.states[$0]) }
            }
            if rest.count.isMultiple(of: Self.elementsBetweenYields) { await Task.yield() }
            try Task.checkCancellation()
            let (actor, stored) = rest.removeLast()
            return try scan.makeElement(actor, stored, reader?.facts ?? .init())
        }
    }

    /// Returns an iterator that begins a scan of its own.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }
}
