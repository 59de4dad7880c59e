public import RaftCore

/// A change of `ClusterState`. Stored in the log: see "An actor cluster's commands" in Internals/Formats.md.
///
/// Commands need no session. Each names an epoch, a token or a ticket, so that a late or repeated one is harmless.
@usableFromInline
package enum ClusterCommand: Hashable, Sendable {
    /// Begins a membership, unless the server still has one.
    case join(NodeID, process: UInt64, leaseNanoseconds: Nanoseconds, mayVote: Bool = true)
    /// From now on the lease cannot be renewed.
    case suspend(epoch: UInt64)
    /// Ends a suspended membership. The proposer has waited until its lease is over.
    case evict(epoch: UInt64)
    /// Begins a graceful stop.
    case retire(epoch: UInt64)
    /// Ends a membership. Only its own process proposes this, after it has ended its actors.
    case leave(epoch: UInt64)
    case register(ClusterName, epoch: UInt64, ticket: UInt64, StoredAddress)
    case release(ClusterName, epoch: UInt64, ticket: UInt64)
    /// The server of this epoch can run this singleton.
    case offer(ClusterName, epoch: UInt64)
    case started(ClusterName, token: UInt64, StoredAddress)
    /// The singleton's instance has ended for good. It moves to the best other candidate.
    case resign(ClusterName, token: UInt64)
    /// Like `resign`, but the candidates take turns, so that a singleton that keeps failing reaches each of them.
    case passOn(ClusterName, token: UInt64)
    /// The cluster was restored or recovered at this time, in microseconds since 1970.
    case restored(at: Microseconds)
}

extension ClusterCommand {
    /// The `machineVersion` that introduced the command. It is the first byte.
    private var version: UInt8 {
        switch self {
        case .join(_, _, _, mayVote: false), .passOn, .restored: 1
        default: 0
        }
    }

    package var encoded: [UInt8] {
        var writer = FieldWriter()
        func put(_ kind: UInt8, _ name: ClusterName?, _ numbers: [UInt64], _ address: StoredAddress? = nil) {
            writer.put(byte: version)
            writer.put(byte: kind)
            if let name { writer.put(name) }
            for number in numbers { writer.put(number) }
            if let address { writer.put(address) }
        }
        switch self {
        case .join(let server, let process, let lease, _): put(1, nil, [server.rawValue, process, lease.count])
        case .suspend(let epoch): put(2, nil, [epoch])
        case .evict(let epoch): put(3, nil, [epoch])
        case .retire(let epoch): put(4, nil, [epoch])
        case .leave(let epoch): put(5, nil, [epoch])
        case .register(let name, let epoch, let ticket, let address): put(6, name, [epoch, ticket], address)
        case .release(let name, let epoch, let ticket): put(7, name, [epoch, ticket])
        case .offer(let name, let epoch): put(8, name, [epoch])
        case .started(let name, let token, let address): put(9, name, [token], address)
        case .resign(let name, let token): put(10, name, [token])
        case .passOn(let name, let token): put(10, name, [token])
        case .restored(let time): put(20, nil, [time.count])
        }
        return writer.bytes
    }

    package init(decoding bytes: ArraySlice<UInt8>) throws(UnreadableClusterData) {
        var from = FieldReader(bytes)
        switch (try from.byte(), try from.byte()) {
        case (0, 1): self = try .join(from.server(), process: from.number(), leaseNanoseconds: from.lease())
        case (1, 1):
            self = try .join(from.server(), process: from.number(), leaseNanoseconds: from.lease(), mayVote: false)
        case (0, 2): self = try .suspend(epoch: from.number())
        case (0, 3): self = try .evict(epoch: from.number())
        case (0, 4): self = try .retire(epoch: from.number())
        case (0, 5): self = try .leave(epoch: from.number())
        case (0, 6): self = try .register(from.name(), epoch: from.number(), ticket: from.number(), from.address())
        case (0, 7): self = try .release(from.name(), epoch: from.number(), ticket: from.number())
        case (0, 8): self = try .offer(from.name(), epoch: from.number())
        case (0, 9): self = try .started(from.name(), token: from.number(), from.address())
        case (0, 10): self = try .resign(from.name(), token: from.number())
        case (1, 10): self = try .passOn(from.name(), token: from.number())
        case (1, 20): self = try .restored(at: from.restoreTime())
        default: throw UnreadableClusterData()
        }
        try from.require(from.isAtEnd)
    }
}

package enum ClusterQuery: Sendable {
    /// Answered with `membership` or `absent`. This query renews a lease.
    case membership(NodeID)
    /// Answered with `bound` or `absent`.
    case name([UInt8])
    /// Answered with `done`.
    case durable(DurableQuery)
}

/// The response to a command or a query.
@usableFromInline
package enum ClusterAnswer: Hashable, Sendable {
    case done
    /// The command names an epoch, a token or a ticket that is no longer current. It had no effect.
    case stale
    /// A limit of `ClusterState` is reached.
    case full
    case taken(by: NodeID)
    case bound(NameBinding)
    case membership(MembershipEntry)
    case absent
    /// A `CommitResult` for each commit of a batch.
    case committed([UInt8])
}

extension ClusterAnswer {
    package var encoded: [UInt8] {
        var writer = FieldWriter()
        switch self {
        case .done: writer.put(byte: 1)
        case .stale: writer.put(byte: 2)
        case .full: writer.put(byte: 3)
        case .absent: writer.put(byte: 4)
        case .taken(let server):
            writer.put(byte: 5)
            writer.put(server.rawValue)
        case .bound(let binding):
            writer.put(byte: 6)
            writer.put(binding)
        case .membership(let membership):
            writer.put(byte: 7)
            writer.put(membership)
        case .committed(let results):
            writer.put(byte: 8)
            writer.put(blob: results)
        }
        return writer.bytes
    }

    package init(decoding bytes: [UInt8]) throws(UnreadableClusterData) {
        var from = FieldReader(bytes[...])
        switch try from.byte() {
        case 1: self = .done
        case 2: self = .stale
        case 3: self = .full
        case 4: self = .absent
        case 5: self = .taken(by: try from.server())
        case 6: self = .bound(try from.binding())
        case 7: self = .membership(try from.membership())
        case 8: self = .committed(try from.blob())
        default: throw UnreadableClusterData()
        }
        try from.require(from.isAtEnd)
    }
}
