import ConclaveClusterState
import ConclaveCoding
import Synchronization

/// The type with which a reader decodes the states of a feed. Both functions run the program's code.
struct ReaderType: Sendable {
    /// See `DurableBehavior.readerDigest`.
    let digest: @Sendable () async throws -> UInt64
    /// See `DurableBehavior.decode(_:in:)`.
    let decode: @Sendable ([StoredChanges.Change]) async throws -> [StoredChanges.Change]
}

/// Keeps a state that the feed has decoded for the first access, so that a reader decodes it only once.
final class DecodedState<Actor>: @unchecked Sendable {
    // SAFETY: nothing else refers to `value`, and only the caller that sets `isTaken` uses it.
    private var value: Actor?
    private let isTaken = Atomic(false)

    init(_ value: Actor) { self.value = value }

    /// Relaxed: the value was written before this object was shared.
    func take() -> Actor? { isTaken.exchange(true, ordering: .relaxed) ? nil : value.take() }
}

extension DurableBehavior {
    /// A digest of the version, and of the fields that the value of `init()` shows.
    static var readerDigest: UInt64 {
        declaredFields(of: Self.self).reduce(UInt64(clamping: version).mixed) { ($0 &+ $1).mixed }
    }

    /// Returns the changes with their `decoded`, `unread` and `failure`.
    static func decode(_ changes: [StoredChanges.Change], in replica: LocalReplica) -> [StoredChanges.Change] {
        changes.map { change in
            guard let stored = change.stored else { return change }
            // Each access to an unreadable state decodes it again, and throws the error.
            func open(_ actor: ActorKey, _ audit: FieldAudit?) -> OpenedState<Self>? {
                try? OpenedState(stored, of: actor, in: replica, willSave: false, audit: audit)
            }
            var change = change
            let opened = open(change.actor, nil)
            if let opened {
                change.decoded = DecodedState(opened.value)
                guard opened.hasUnread else { return change }
            }
            // An audit is slow, and most states need none.
            let audit = FieldAudit()
            _ = open(change.actor, audit)
            let fields = [audit.unknown, audit.dropped, audit.retained, audit.refused].joined()
            var unread: [String] = fields.filter { !removedFields.contains($0) }
            if opened == nil {
                change.failure = audit.mismatch.map { [key = change.name] in SkippedFields.Failure($0, key: key) }
                if change.failure == nil { unread.append("") }
            }
            change.unread = unread.map { Array($0.utf8).revision }
            return change
        }
    }
}
