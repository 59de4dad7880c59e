import ConclaveClusterState

/// Counts a server's calls from their acceptance to their outcome: for each key, each front and the server. A pure
/// value.
///
/// A key without room refuses further calls. A server without room pauses each front that has used its share.
///
/// A hung key counts as one key, however many calls it has. So nothing needs to know which keys are slow.
struct CallBudget {
    /// Names a front.
    typealias Share = Int

    /// Each limit may be exceeded by one call.
    struct Limits {
        /// The asks of one key, in addition to its window. Its limits for sends and for offers are twice this.
        var asks: Int
        /// The keys that have calls.
        var keys: Int
        var keyBytes: Int
        /// From here on, only keys with few bytes get more. So a few full keys cannot stop the others.
        var sharedBytes: Int
        var totalBytes: Int
        /// See `KeyQueues`.
        var windowWeight: Int
        /// What a front may have on a full server.
        var share: Load
    }

    struct Load: Equatable {
        var keys = 0
        var bytes = 0
    }

    /// What `take` and `free` need of a call.
    struct Charge {
        let call: Call
        let share: Share
        let sender: PendingCall.Sender
        let isAsk: Bool
    }

    private struct Usage {
        /// The front whose call came first.
        let share: Share
        var asks = 0
        var sends = 0
        /// Those that have reached a front. `reserve` has counted their bytes.
        var offers = 0
        var bytes = 0

        var isEmpty: Bool { asks + sends + offers == 0 }
    }

    /// A key with fewer offered bytes may exceed `sharedBytes`.
    private static let fewOfferedBytes = 64 << 10

    private let limits: Limits
    /// Invariant: none is empty.
    private var keys: [ActorKey: Usage] = [:]
    private var shares: [Load] = []
    private var bytes = 0
    /// An offer takes its room before it enters a front's mailbox. So it must not pause that front, and counts apart.
    private var offers: [ActorKey: (count: Int, bytes: Int)] = [:]
    private var offeredBytes = 0

    init(_ limits: Limits) { self.limits = limits }

    var isEmpty: Bool {
        keys.isEmpty && offers.isEmpty && bytes == 0 && offeredBytes == 0 && shares.allSatisfy { $0 == Load() }
    }

    mutating func addShare() -> Share {
        shares.append(Load())
        return shares.count - 1
    }

    /// Whether the front must pause.
    func isFull(_ share: Share) -> Bool {
        if keys.count >= limits.keys, shares[share].keys >= limits.share.keys { return true }
        return bytes >= limits.totalBytes && shares[share].bytes >= limits.share.bytes
    }

    /// Returns false if the call's key has no room. Otherwise call `free` once.
    mutating func take(_ charge: Charge) -> Bool {
        guard let index = keys.index(forKey: charge.call.actor) else {
            let usage = adding(1, charge, to: Usage(share: charge.share))
            keys[charge.call.actor] = usage
            shares[charge.share].keys += 1
            return true
        }
        // A caller of `sendWhenRoom` sends no more until its call is in the window, and an offer has its room already.
        guard charge.sender != .unconfirmed || hasRoom(keys.values[index], forAsk: charge.isAsk) else { return false }
        keys.values[index] = adding(1, charge, to: keys.values[index])
        return true
    }

    mutating func free(_ charge: Charge) {
        guard let index = keys.index(forKey: charge.call.actor) else {
            preconditionFailure("the call was never counted")
        }
        let usage = adding(-1, charge, to: keys.values[index])
        precondition(usage.asks >= 0 && usage.sends >= 0 && usage.offers >= 0, "a call has freed its room twice")
        guard usage.isEmpty else { return keys.values[index] = usage }
        precondition(usage.bytes == 0, "a key without calls has \(usage.bytes) bytes")
        keys.remove(at: index)
        shares[usage.share].keys -= 1
    }

    private func hasRoom(_ usage: Usage, forAsk isAsk: Bool) -> Bool {
        let window = limits.windowWeight / Call.baseWeight + 1
        guard isAsk ? usage.asks - window < limits.asks : usage.sends - window < 2 * limits.asks else { return false }
        guard usage.bytes - limits.windowWeight < limits.keyBytes else { return false }
        return bytes < limits.sharedBytes || usage.bytes < limits.windowWeight
    }

    /// Also changes the totals.
    private mutating func adding(_ count: Int, _ charge: Charge, to usage: Usage) -> Usage {
        var usage = usage
        guard charge.sender != .offer else {
            usage.offers += count
            return usage
        }
        if charge.isAsk { usage.asks += count } else { usage.sends += count }
        let size = count * charge.call.sizeBytes
        usage.bytes += size
        shares[charge.share].bytes += size
        bytes += size
        return usage
    }

    // MARK: Offers

    func acceptsOffer(for actor: ActorKey) -> Bool {
        let (count, bytes) = offers[actor] ?? (0, 0)
        guard count < 2 * limits.asks, bytes < limits.keyBytes else { return false }
        return offeredBytes < (bytes < Self.fewOfferedBytes ? limits.totalBytes : limits.sharedBytes)
    }

    /// Returns false if the key has no room. Otherwise call `release` once.
    mutating func reserve(bytes: Int, for actor: ActorKey) -> Bool {
        guard acceptsOffer(for: actor) else { return false }
        let old = offers[actor] ?? (0, 0)
        offers[actor] = (old.count + 1, old.bytes + bytes)
        offeredBytes += bytes
        return true
    }

    mutating func release(bytes: Int, for actor: ActorKey) {
        guard let old = offers[actor] else { preconditionFailure("the offer was never counted") }
        offers[actor] = old.count == 1 ? nil : (old.count - 1, old.bytes - bytes)
        offeredBytes -= bytes
    }
}

extension CallBudget.Limits {
    init(_ options: DurableOptions) {
        asks = options.routerLimit
        keys = options.routerLimit
        keyBytes = options.keyLimitBytes
        sharedBytes = 3 * keyBytes
        totalBytes = 4 * keyBytes
        windowWeight = KeyQueues.windowWeight(options)
        share = CallBudget.Load(keys: max(1, keys / 16), bytes: keys * Call.usualWeight / 16)
    }
}
