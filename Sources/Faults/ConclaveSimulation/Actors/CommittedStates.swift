internal import ConclaveCluster
internal import RaftCore
internal import Synchronization

/// Reads the states of durable actors from the replica that is furthest ahead, and keeps them until a replica changes.
///
/// Conditions read the same keys after each step, and few steps change a replica. This object keeps no table, because
/// the next command would then have to copy it.
///
/// After a replica has started, changed or ended, the next call reads the key's bytes again, and decodes them only if
/// they differ. Callers share a decoded value only if its type is `Sendable` and it has no instance of a class.
final class CommittedStates: @unchecked Sendable {
    // SAFETY: the variables of this class and of its entries are only accessed under `lock`.

    typealias Replica = (cluster: ActorCluster?, index: LogIndex)

    /// Stored bytes, which each caller decodes.
    private class Reading {
        let source: ReplicatedState

        init(_ source: ReplicatedState) { self.source = source }
    }

    /// Stored bytes and their decoded value, which callers share.
    private final class SharedReading<Actor>: Reading {
        let value: Actor

        init(_ value: Actor, from source: ReplicatedState) {
            self.value = value
            super.init(source)
        }
    }

    /// What one type has read for one key.
    private final class Entry {
        let type: ObjectIdentifier
        let key: String
        /// For an ASCII key, an equal string with as many bytes has the same bytes.
        let isASCII: Bool
        /// Another entry whose key is an equal string.
        let next: Entry?
        var reading: Reading
        /// The latest revision at which the replica had the source of `reading`.
        var revision: Int

        init(_ type: ObjectIdentifier, _ key: String, _ reading: Reading, revision: Int, next: Entry?) {
            self.type = type
            self.key = key
            isASCII = key.utf8.allSatisfy { $0 < 0x80 }
            self.next = next
            self.reading = reading
            self.revision = revision
        }

        /// Keys are bytes, and equal strings may have different bytes.
        func isOf(_ type: ObjectIdentifier, equalKey other: String) -> Bool {
            if self.type != type { return false }
            return isASCII ? key.utf8.count == other.utf8.count : key.utf8.elementsEqual(other.utf8)
        }
    }

    /// With more keys than this, it forgets them all.
    private static let keyLimit = 100_000

    private let lock = Mutex(())
    private var entries: [String: Entry] = [:]
    /// Counts the changes of all replicas.
    private var revision = 0
    /// The server whose replica is read, once it is known for this revision.
    private weak var latest: ActorCluster?
    /// The last entry of the log whose effect a caller has seen.
    private var shownIndex = LogIndex.zero

    /// Call this when a replica has started, changed or ended.
    func recordChange() {
        lock.withLock { _ in
            revision += 1
            latest = nil
        }
    }

    /// See `SimulatedActorCluster.state(of:key:)`. The user's decoder runs without the lock.
    ///
    /// - Parameters:
    ///   - isSendable: whether callers may share a value.
    ///   - replicas: returns those of the running servers.
    func state<Actor: DurableBehavior>(
        of type: Actor.Type,
        key: String,
        isSendable: Bool,
        replicas: () -> [Replica]
    ) throws -> Actor? {
        let id = ObjectIdentifier(type)
        var known: Reading?
        var isCurrent = false
        lock.withLock { _ in
            guard let entry = entry(id, key) else { return }
            known = entry.reading
            isCurrent = entry.revision == revision
        }
        if isCurrent, let known { return try value(of: known) }

        let current = lock.withLock { _ in revision }
        guard let source = try latestCluster(among: replicas)?.replicatedState(of: type, key: key) else { return nil }
        if let known, known.source == source {
            keep(known, id, key, at: current)
            return try value(of: known)
        }
        let decoded = try source.decode(as: type)
        let isShared = isSendable && decoded.isShareable
        keep(isShared ? SharedReading(decoded.value, from: source) : Reading(source), id, key, at: current)
        return decoded.value
    }

    private func value<Actor: DurableBehavior>(of reading: Reading) throws -> Actor {
        if let shared = reading as? SharedReading<Actor> { return shared.value }
        return try reading.source.decode(as: Actor.self).value
    }

    /// Nil if no replica has reached `shownIndex`.
    private func latestCluster(among replicas: () -> [Replica]) -> ActorCluster? {
        if let known = lock.withLock({ _ in latest }) { return known }
        guard let (cluster, index) = replicas().max(by: { $0.index < $1.index }) else { return nil }
        return lock.withLock { _ in
            guard index >= shownIndex else { return nil }
            shownIndex = index
            latest = cluster
            return cluster
        }
    }

    private func entry(_ type: ObjectIdentifier, _ key: String) -> Entry? {
        var candidate = entries[key]
        while let entry = candidate {
            if entry.isOf(type, equalKey: key) { return entry }
            candidate = entry.next
        }
        return nil
    }

    private func keep(_ reading: Reading, _ type: ObjectIdentifier, _ key: String, at revision: Int) {
        lock.withLock { _ in
            if let entry = entry(type, key) {
                entry.reading = reading
                entry.revision = revision
                return
            }
            if entries.count >= Self.keyLimit { entries = [:] }
            entries[key] = Entry(type, key, reading, revision: revision, next: entries[key])
        }
    }
}
