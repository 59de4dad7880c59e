import ConclaveBytes

/// Names one durable actor.
struct ActorKey: Hashable, Comparable, Sendable, CustomStringConvertible {
    let shard: ShardID
    let key: ClusterName

    init(kind: ClusterName, key: ClusterName) {
        // The hash is part of the stored format.
        var hash = FNV1a()
        kind.forEachPiece { hash.add($0) }
        key.forEachPiece { hash.add($0) }
        shard = ShardID(kind: kind, index: Int(hash.value.mixed % UInt64(ShardID.count)))
        self.key = key
    }

    /// - Parameter shard: that of the key.
    init(_ key: ClusterName, in shard: ShardID) {
        self.shard = shard
        self.key = key
    }

    init(kind: String, key: String) throws(ClusterError) {
        try self.init(kind: ClusterName(kind, as: "a kind"), key: ClusterName(key, as: "a key"))
    }

    var kind: ClusterName { shard.kind }

    var description: String { "\(kind) \(key)" }

    /// The shard's index stands for the kind.
    func hash(into hasher: inout Hasher) {
        hasher.combine(key)
        hasher.combine(UInt8(truncatingIfNeeded: shard.index))
    }

    static func < (a: Self, b: Self) -> Bool { a.shard == b.shard ? a.key < b.key : a.shard < b.shard }
}

/// The actors of one kind that move together.
struct ShardID: Hashable, Comparable, Sendable {
    static let count = 256

    let kind: ClusterName
    let index: Int

    static func < (a: Self, b: Self) -> Bool { a.kind == b.kind ? a.index < b.index : a.kind < b.kind }
}

/// The limits of durable actors. They decide what a command does, so a change needs a new `machineVersion`.
enum DurableLimit {
    static let kinds = 256
    static let stateBytes = 256 << 10
    /// Of a message, and of all answers to one message.
    static let messageBytes = 1 << 20
    /// Of everything that one turn sends and schedules.
    static let turnBytes = 4 << 20
    /// The messages, timers and set-aside messages of one actor.
    static let inboxItems = 10_000
    static let failures: UInt64 = 5
    /// The fields that are recorded for one version of a kind.
    static let fields = 4096
    /// The versions of a kind whose fields are recorded.
    static let versions = 16
    /// The agreed clocks of two servers differ by at most this.
    static let clockSkew: Microseconds = 1_000_000
    static let reasonBytes = 1000
    /// How many commands one server may have in flight.
    static let lanes = 4
    static let endedHosts = 2 * ClusterState.serverLimit
    /// The highest counter. The sum of two cannot overflow.
    static let number: UInt64 = 1 << 60
    /// The highest time and delay.
    static let time = Microseconds(count: 1 << 60)
}

extension ClusterName {
    init(_ text: String, as role: String) throws(ClusterError) {
        guard let name = ClusterName(bytes: text.utf8) else {
            throw ClusterError(.invalid, "\(role) has 1 to \(Self.limitBytes) bytes of UTF-8, not \(text.utf8.count)")
        }
        self = name
    }
}

extension UInt64 {
    /// The finalizer of SplitMix64.
    var mixed: UInt64 {
        var bits = (self ^ self >> 30) &* 0xBF58_476D_1CE4_E5B9
        bits = (bits ^ bits >> 27) &* 0x94D0_49BB_1331_11EB
        return bits ^ bits >> 31
    }
}
