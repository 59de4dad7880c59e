internal import Synchronization

/// Counts, for each key, the messages that `offer` has accepted and that are still on their way.
package final class OfferLedger<Key: Hashable & Sendable>: Sendable {
    /// Whether a key with this many messages and bytes may get another message, while all keys have `totalBytes`.
    package typealias Rule = @Sendable (_ count: Int, _ bytes: Int, _ totalBytes: Int) -> Bool

    /// The room of one message, which is free again when this object is released.
    private final class Reservation: Sendable {
        let ledger: OfferLedger
        let key: Key
        let bytes: Int

        init(_ ledger: OfferLedger, _ key: Key, bytes: Int) {
            self.ledger = ledger
            self.key = key
            self.bytes = bytes
        }

        deinit { ledger.state.withLock { $0.add(-1, bytes: -bytes, to: key) } }
    }

    private struct State {
        /// Invariant: no count is 0.
        var keys: [Key: (count: Int, bytes: Int)] = [:]
        var totalBytes = 0

        func hasRoom(for key: Key, _ rule: Rule) -> Bool {
            let (count, bytes) = keys[key] ?? (0, 0)
            return rule(count, bytes, totalBytes)
        }

        mutating func add(_ count: Int, bytes: Int, to key: Key) {
            let old = keys[key] ?? (0, 0)
            keys[key] = old.count + count == 0 ? nil : (old.count + count, old.bytes + bytes)
            totalBytes += bytes
        }
    }

    private let rule: Rule
    /// Not a spin lock, because hashing a key may run the user's code.
    private let state = Mutex(State())

    package init(_ rule: @escaping Rule) { self.rule = rule }

    package func hasRoom(for key: Key) -> Bool { state.withLock { $0.hasRoom(for: key, rule) } }

    /// Returns nil if the key has no room. Otherwise the room stays taken until the result is released.
    package func reserve(for key: Key, bytes: Int = 0) -> (any AnyObject & Sendable)? {
        let isReserved = state.withLock { state in
            guard state.hasRoom(for: key, rule) else { return false }
            state.add(1, bytes: bytes, to: key)
            return true
        }
        return isReserved ? Reservation(self, key, bytes: bytes) : nil
    }
}
