import Conclave
import ConclaveClusterState
import ConclaveRemote

/// The names that this server holds for mapped references.
///
/// The log keeps the address of a name's first mapping. This table has the latest mapping, and `find` asks for it.
/// Each method releases a mapping outside the lock, because that can run a user's code.
///
/// The answer to `find` travels like any reference, so it equals the same mapping received in a message.
final class MappedNames: Sendable {
    private struct Entry {
        let token: UInt64
        let address: StoredAddress
        var latest: AnyReference
    }

    private let entries = Guarded<[ClusterName: Entry]>([:])

    /// The address in the log, if `reference` is a mapping that may replace the one that has the name.
    func address(of name: ClusterName, for reference: AnyReference) -> StoredAddress? {
        let new = reference.handle
        guard new.isMapped, let entry = entries.withLock({ $0[name] }) else { return nil }
        let old = entry.latest.handle
        return old.resolved == new.resolved && old.messageType == new.messageType ? entry.address : nil
    }

    /// Nil unless a mapping has the name with this token.
    func latest(of name: ClusterName, token: UInt64) -> AnyReference? {
        guard let entry = entries.withLock({ $0[name] }), entry.token == token else { return nil }
        return entry.latest
    }

    /// Does nothing unless a mapping has the name with this token.
    func pass(_ name: ClusterName, token: UInt64, to reference: AnyReference) {
        _ = entries.withLock { entries -> Entry? in
            guard let entry = entries[name], entry.token == token else { return nil }
            entries[name]?.latest = reference
            return entry
        }
    }

    // MARK: For the `NameRegistrar`

    /// Ignores a reference that is not mapped.
    func add(_ name: ClusterName, token: UInt64, _ address: StoredAddress, _ reference: AnyReference) {
        guard reference.handle.isMapped else { return }
        _ = entries.withLock { $0.updateValue(Entry(token: token, address: address, latest: reference), forKey: name) }
    }

    func remove(_ name: ClusterName) { _ = entries.withLock { $0.removeValue(forKey: name) } }
}
