internal import Synchronization

/// Counts, for each key, the messages that are still on their way, and whose senders do not wait for them.
final class OfferLedger<Key: Hashable & Sendable>: Sendable {
    /// The capacity that one message takes, which is free again when this object is released.
    private final class Reservation: Sendable {
        let ledger: OfferLedger
        let key: Key

        init(_ ledger: OfferLedger, _ key: Key) {
            self.ledger = ledger
            self.key = key
        }

        deinit { ledger.free(key) }
    }

    /// Messages for each key.
    private let capacity: Int
    /// Invariant: no count is 0. Not a spin lock, because hashing a key may run the user's code.
    private let counts = Mutex<[Key: Int]>([:])

    init(capacity: Int) { self.capacity = capacity }

    /// Returns nil if the key has no capacity. Otherwise the capacity stays taken until the result is released.
    ///
    /// - Parameter keyLimit: a further key has no capacity while this many keys have messages on their way.
    func reserve(for key: Key, keyLimit: Int = .max) -> (any AnyObject & Sendable)? {
        let isReserved = counts.withLock { counts in
            let count = counts[key, default: 0]
            guard count < capacity, count > 0 || counts.count < keyLimit else { return false }
            counts[key] = count + 1
            return true
        }
        return isReserved ? Reservation(self, key) : nil
    }

    private func free(_ key: Key) {
        counts.withLock { counts in
            let count = counts[key, default: 0]
            counts[key] = count > 1 ? count - 1 : nil
        }
    }
}
