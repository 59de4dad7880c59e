package import RaftCore

/// A hash of a server's state. Servers that have applied the same entries have the same hash (rule P31).
package struct StateHash: Hashable, Sendable {
    package let last: LogPosition
    package let hash: UInt64?
}

/// Awaits a state hash. Reports nil if released unfinished.
package final class StateHashCompletion: @unchecked Sendable {
    // SAFETY: `finish` changes only when the completion is finished or destroyed, by the one actor that holds it at
    // that time; messages pass it on. Nil once finished.
    private var finish: (@Sendable (StateHash?) -> Void)?

    package init(_ finish: @escaping @Sendable (StateHash?) -> Void) { self.finish = finish }

    deinit { finish?(nil) }

    func end(_ hash: StateHash) {
        guard let finish = finish.take() else { preconditionFailure("a state was hashed twice for one request") }
        finish(hash)
    }
}
