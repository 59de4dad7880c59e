import Conclave
import ConclaveClusterState

/// One committed state of a durable actor. All its readers on a server share the decoded value.
final class WatchedState: Sendable {
    /// Nil for a key without state.
    let stored: StoredState?
    /// The decoded state for each type that its readers use. Programs usually have one for a kind.
    private let values = Guarded<[ObjectIdentifier: any Sendable]>([:])

    init(_ stored: StoredState?) { self.stored = stored }

    /// `decode` is the user's code, so it runs without the lock. Readers that arrive meanwhile run it too.
    func value<Value: Sendable>(decode: (StoredState?) throws -> Value) rethrows -> Value {
        let type = ObjectIdentifier(Value.self)
        if let value = values.withLock({ $0[type] }).flatMap({ $0 as? Value }) { return value }
        let value = try decode(stored)
        values.withLock { if $0[type] == nil { $0[type] = value } }
        return value
    }
}
