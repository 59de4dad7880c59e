import ConclaveBytes

/// Names one durable actor.
@usableFromInline
package struct ActorKey: Hashable, Comparable, Sendable, CustomStringConvertible {
    @usableFromInline package let shard: ShardID
    @usableFromInline package let key: ClusterName

    package init(kind: ClusterName, key: ClusterName) {
        // The hash is part of the stored format.
        var hash = FNV1a()
        kind.forEachPiece { hash.add($0) }
        key.forEachPiece { hash.add($0) }
        shard = ShardID(kind: kind, index: Int(hash.value.mixed % UInt64(ShardID.count)))
        self.key = key
    }

    /// - Parameter shard: that of the key.
    @inlinable
    package init(_ key: ClusterName, in shard: ShardID) {
        self.shard = shard
        self.key = key
    }

    @inlinable package var kind: ClusterName { shard.kind }

    @usableFromInline package var description: String { "\(kind) \(key)" }

    /// The shard's index stands for the kind.
    @inlinable
    package func hash(into hasher: inout Hasher) {
        hasher.combine(key)
        hasher.combine(UInt8(truncatingIfNeeded: shard.index))
    }

    @inlinable package static func == (a: Self, b: Self) -> Bool { a.shard == b.shard && a.key == b.key }

    @inlinable
    package static func < (a: Self, b: Self) -> Bool { a.shard == b.shard ? a.key < b.key : a.shard < b.shard }
}

/// The actors of one kind that move together.
@usableFromInline
package struct ShardID: Hashable, Comparable, Sendable {
    @usableFromInline package static let count = 256

    @usableFromInline package let kind: ClusterName
    @usableFromInline package let index: Int

    @inlinable
    package init(kind: ClusterName, index: Int) {
        self.kind = kind
        self.index = index
    }

    @inlinable package static func == (a: Self, b: Self) -> Bool { a.kind == b.kind && a.index == b.index }

    @inlinable
    package static func < (a: Self, b: Self) -> Bool { a.kind == b.kind ? a.index < b.index : a.kind < b.kind }
}

/// The limits of durable actors. They decide what a command does, so a change needs a new `machineVersion`.
@usableFromInline
package enum DurableLimit {
    package static let kinds = 256
    @usableFromInline package static let stateBytes = 256 << 10
    /// The maximum size of a message, and of all answers to one message.
    @usableFromInline package static let messageBytes = 1 << 20
    /// The maximum size of everything that one turn sends and schedules.
    @usableFromInline package static let turnBytes = 4 << 20
    /// The sends and timers of one actor. See `DurableTable.capacity(for:)`.
    package static let inboxItems = 10_000
    /// A full inbox is stuck if it handles no send for this long after it has refused one.
    static let stall: Microseconds = 30_000_000
    package static let failures: UInt64 = 5
    /// The fields that are recorded for one version of a kind.
    package static let fields = 4096
    /// The versions of a kind whose fields are recorded.
    static let versions = 16
    /// The agreed clocks of two servers differ by at most this.
    package static let clockSkew: Microseconds = 1_000_000
    package static let reasonBytes = 1000
    package static let traceBytes = 1024
    /// How many commands one server may have in flight.
    @usableFromInline package static let lanes = 4
    static let endedHosts = 2 * ClusterState.serverLimit
    /// The highest counter. The sum of two cannot overflow.
    @usableFromInline package static let number: UInt64 = 1 << 60
    /// The highest time and delay.
    package static let time = Microseconds(count: 1 << 60)
}

extension UInt64 {
    /// The finalizer of SplitMix64.
    @inlinable package var mixed: UInt64 {
        var bits = (self ^ self >> 30) &* 0xBF58_476D_1CE4_E5B9
        bits = (bits ^ bits >> 27) &* 0x94D0_49BB_1331_11EB
        return bits ^ bits >> 31
    }
}

extension String {
    /// At most `DurableLimit.reasonBytes` of UTF-8.
    package var shortened: [UInt8] { Array(utf8.prefix(DurableLimit.reasonBytes)) }
}
