import Conclave
import ConclaveNet
import RaftCore

/// The links to former peers, which stay open for their last frames.
///
/// A peer never has two links, because a sink cannot tell whose `linkDown` it gets. So a peer that is added again takes
/// its retired link back, or waits until that link has stopped.
struct RetiredLinks {
    static let grace = Duration.seconds(1)

    private var open: [NodeID: (link: ActorRef<PeerLink.Message>, number: Int)] = [:]
    private var stopping: Set<NodeID> = []
    private var lastNumber = 0

    /// Returns the number for `beginStop`, or nil if the link is retired already.
    mutating func add(_ link: ActorRef<PeerLink.Message>, to peer: NodeID) -> Int? {
        guard open[peer] == nil, !isStopping(peer) else { return nil }
        lastNumber += 1
        open[peer] = (link, lastNumber)
        return lastNumber
    }

    mutating func takeBack(_ peer: NodeID) -> ActorRef<PeerLink.Message>? { open.removeValue(forKey: peer)?.link }

    /// Returns the link to stop, or nil if it was taken back since `add` returned this number.
    mutating func beginStop(_ peer: NodeID, number: Int) -> ActorRef<PeerLink.Message>? {
        guard open[peer]?.number == number else { return nil }
        stopping.insert(peer)
        return takeBack(peer)
    }

    func isStopping(_ peer: NodeID) -> Bool { stopping.contains(peer) }

    mutating func stopped(_ peer: NodeID) { stopping.remove(peer) }
}
