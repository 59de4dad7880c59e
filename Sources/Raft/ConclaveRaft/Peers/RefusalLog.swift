package import Conclave
package import ConclaveNet
package import RaftCore
import Synchronization

/// The recent refusals on a server's links, one entry for each peer and reason. A pure value.
package struct RefusalList: Sendable {
    package struct Peer: Hashable, Sendable {
        /// Nil if the other side has connected, and has not introduced itself.
        package var id: NodeID?
        /// The address that this server has dialled, or the host from which the other side has connected.
        package var address: String
        package var isInbound: Bool

        package init(_ id: NodeID?, address: String, isInbound: Bool) {
            self.id = id
            self.address = address
            self.isInbound = isInbound
        }
    }

    package struct Entry: Hashable, Sendable {
        package let peer: Peer
        package let refusal: LinkRefusal
        /// Whether the other side has refused this one.
        package let isByPeer: Bool
        package var count = 1
        /// In nanoseconds.
        package var lastAt: UInt64
    }

    /// The most entries for each direction. So strangers that connect cannot displace the members that are dialled.
    package static let limit = 16
    package static let lifetime = Duration.seconds(600)

    /// The latest comes last.
    private var all: [Entry] = []

    package init() {}

    /// The entries that have not expired, the latest first.
    package func entries(at now: UInt64) -> [Entry] { all.reversed().filter { Self.isRecent($0, at: now) } }

    /// Ignores failures that are no refusals.
    package mutating func record(_ failure: LinkFailure, of peer: Peer, at now: UInt64) {
        var entry: Entry
        switch failure {
        case .refused(let refusal): entry = Entry(peer: peer, refusal: refusal, isByPeer: false, lastAt: now)
        case .refusedByPeer(let refusal): entry = Entry(peer: peer, refusal: refusal, isByPeer: true, lastAt: now)
        case .encryption(.handshake):
            let refusal = LinkRefusal(LinkRefusal.encryptionMissing.code, "\(failure)")
            entry = Entry(peer: peer, refusal: refusal, isByPeer: false, lastAt: now)
        default: return
        }
        all.removeAll { !Self.isRecent($0, at: now) }
        let earlier = all.firstIndex { $0.peer == peer && $0.refusal == entry.refusal && $0.isByPeer == entry.isByPeer }
        if let earlier { entry.count += all.remove(at: earlier).count }
        let alike = all.indices.filter { all[$0].peer.isInbound == peer.isInbound }
        if alike.count >= Self.limit { all.remove(at: alike[0]) }
        all.append(entry)
    }

    /// Removes the entries that a working connection settles. A server that tries TLS or an old secret first is refused
    /// before it has introduced itself, so those of its host go too. A refusal that persists returns within a second.
    package mutating func recordAccepted(_ peer: Peer) {
        all.removeAll {
            guard $0.peer.isInbound == peer.isInbound else { return false }
            return $0.peer.id.map { $0 == peer.id } ?? ($0.peer.address == peer.address)
        }
    }

    private static func isRecent(_ entry: Entry, at now: UInt64) -> Bool { now < entry.lastAt + lifetime.nanoseconds }
}

/// The `RefusalList` of a server's transports. Any thread may use it.
package final class RefusalLog: Sendable {
    private let clock: ActorClock
    private let list = Mutex(RefusalList())

    package init(clock: ActorClock) { self.clock = clock }

    /// The latest first, each with the time since it last happened.
    package var recent: [(entry: RefusalList.Entry, age: Duration)] {
        list.withLock { list in
            let now = clock.now.nanoseconds
            return list.entries(at: now).map { ($0, .nanoseconds(now - min($0.lastAt, now))) }
        }
    }

    func record(_ failure: LinkFailure, of peer: RefusalList.Peer) {
        list.withLock { $0.record(failure, of: peer, at: clock.now.nanoseconds) }
    }

    func recordAccepted(_ peer: RefusalList.Peer) { list.withLock { $0.recordAccepted(peer) } }
}
