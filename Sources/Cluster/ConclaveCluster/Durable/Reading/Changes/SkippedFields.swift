import ConclaveClusterState
import ConclaveCoding

/// What a reader's type has failed to read in the states that the reader has passed. A pure value.
///
/// A type does not show the fields of its elements, or the cases of its enums. So a reader finds a change of those by
/// decoding the same states again, and comparing the summaries.
///
/// An unreadable state counts by the field and the value that the type refuses, such as the case `refunded` in
/// `lines.step`. All values of a wrong kind, such as strings in place of an integer, count as one. A saved position may
/// instead hash the error's text. So the reader also computes that digest, and continues if either matches.
struct SkippedFields: Sendable {
    struct Summary: Equatable, Sendable {
        /// The type has read all earlier states completely.
        var firstStamp: Microseconds
        var digest: UInt64 = 0
    }

    /// Why a type cannot decode a state.
    struct Failure: Sendable {
        /// A hash of the field and of what it holds. If the error does not show those, a hash of the state's key, so
        /// that the summary changes when the type learns to read only some of these states.
        let cause: UInt64
        /// A hash of the error's text, which may differ in each process. Some saved positions have it instead.
        let text: UInt64

        init(_ mismatch: FieldAudit.Mismatch, key: ClusterName) {
            text = Array(mismatch.cause.utf8).revision
            if let field = mismatch.field, let found = mismatch.found {
                cause = Array(field.utf8).revision.mixed &+ found
            } else {
                cause = ~key.bytes.revision
            }
        }
    }

    private static let fieldLimit = 4096
    private static let causeLimit = 1_000_000

    private var fields: Set<UInt64> = []
    private var causes: Set<UInt64> = []
    /// Nil if the type has read everything.
    private(set) var summary: Summary?

    func beginning(at stamp: Microseconds) -> Self {
        var copy = self
        copy.summary?.firstStamp = stamp
        return copy
    }

    /// Call this in the order of the feed.
    mutating func add(_ changes: [StoredChanges.Change]) {
        for change in changes {
            addFields(change.unread, of: change)
            guard let cause = change.failure?.cause, causes.count < Self.causeLimit else { continue }
            if causes.insert(cause).inserted { summarize(cause, of: change) }
        }
    }

    /// Adds a change, and counts an unreadable state by the text of its error.
    mutating func addByText(_ change: StoredChanges.Change) {
        addFields(change.unread, of: change)
        if let text = change.failure?.text { addFields([text], of: change) }
    }

    private mutating func addFields(_ hashes: [UInt64], of change: StoredChanges.Change) {
        for hash in hashes where fields.count < Self.fieldLimit && fields.insert(hash).inserted {
            summarize(hash, of: change)
        }
    }

    private mutating func summarize(_ hash: UInt64, of change: StoredChanges.Change) {
        if summary == nil { summary = Summary(firstStamp: change.stored?.turnAt ?? 0) }
        summary?.digest &+= hash.mixed
    }
}
