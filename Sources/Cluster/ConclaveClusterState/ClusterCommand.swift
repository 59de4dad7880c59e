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
    /// Tells of a graceful stop, if a peer's queue has no space for the notice. The durable actors move at once.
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
    private var version: StoredVersion {
        switch self {
        case .join(_, _, _, mayVote: false), .passOn, .restored: .v1
        default: .v0
        }
    }

    package var encoded: [UInt8] {
        var writer = FieldWriter()
        func put(_ code: ClusterCommandCode, _ name: ClusterName?, _ numbers: [UInt64], _ address: StoredAddress? = nil)
        {
            writer.put(code: version)
            writer.put(code: code)
            if let name { writer.put(name) }
            for number in numbers { writer.put(number) }
            if let address { writer.put(address) }
        }
        switch self {
        case .join(let server, let process, let lease, _): put(.join, nil, [server.rawValue, process, lease.count])
        case .suspend(let epoch): put(.suspend, nil, [epoch])
        case .evict(let epoch): put(.evict, nil, [epoch])
        case .retire(let epoch): put(.retire, nil, [epoch])
        case .leave(let epoch): put(.leave, nil, [epoch])
        case .register(let name, let epoch, let ticket, let address): put(.register, name, [epoch, ticket], address)
        case .release(let name, let epoch, let ticket): put(.release, name, [epoch, ticket])
        case .offer(let name, let epoch): put(.offer, name, [epoch])
        case .started(let name, let token, let address): put(.started, name, [token], address)
        case .resign(let name, let token): put(.resign, name, [token])
        case .passOn(let name, let token): put(.resign, name, [token])
        case .restored(let time): put(.restored, nil, [time.count])
        }
        return writer.bytes
    }

    package init(decoding bytes: ArraySlice<UInt8>) throws(UnreadableClusterData) {
        var from = FieldReader(bytes)
        switch (try from.code(StoredVersion.self), try from.code(ClusterCommandCode.self)) {
        case (.v0, .join): self = try .join(from.server(), process: from.number(), leaseNanoseconds: from.lease())
        case (.v1, .join):
            self = try .join(from.server(), process: from.number(), leaseNanoseconds: from.lease(), mayVote: false)
        case (.v0, .suspend): self = try .suspend(epoch: from.number())
        case (.v0, .evict): self = try .evict(epoch: from.number())
        case (.v0, .retire): self = try .retire(epoch: from.number())
        case (.v0, .leave): self = try .leave(epoch: from.number())
        case (.v0, .register):
            self = try .register(from.name(), epoch: from.number(), ticket: from.number(), from.address())
        case (.v0, .release): self = try .release(from.name(), epoch: from.number(), ticket: from.number())
        case (.v0, .offer): self = try .offer(from.name(), epoch: from.number())
        case (.v0, .started): self = try .started(from.name(), token: from.number(), from.address())
        case (.v0, .resign): self = try .resign(from.name(), token: from.number())
        case (.v1, .resign): self = try .passOn(from.name(), token: from.number())
        case (.v1, .restored): self = try .restored(at: from.restoreTime())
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
        case .done: writer.put(code: AnswerCode.done)
        case .stale: writer.put(code: AnswerCode.stale)
        case .full: writer.put(code: AnswerCode.full)
        case .absent: writer.put(code: AnswerCode.absent)
        case .taken(let server):
            writer.put(code: AnswerCode.taken)
            writer.put(server.rawValue)
        case .bound(let binding):
            writer.put(code: AnswerCode.bound)
            writer.put(binding)
        case .membership(let membership):
            writer.put(code: AnswerCode.membership)
            writer.put(membership)
        case .committed(let results):
            writer.put(code: AnswerCode.committed)
            writer.put(blob: results)
        }
        return writer.bytes
    }

    package init(decoding bytes: [UInt8]) throws(UnreadableClusterData) {
        var from = FieldReader(bytes[...])
        switch try from.code(AnswerCode.self) {
        case .done: self = .done
        case .stale: self = .stale
        case .full: self = .full
        case .absent: self = .absent
        case .taken: self = .taken(by: try from.server())
        case .bound: self = .bound(try from.binding())
        case .membership: self = .membership(try from.membership())
        case .committed: self = .committed(try from.blob())
        }
        try from.require(from.isAtEnd)
    }
}
