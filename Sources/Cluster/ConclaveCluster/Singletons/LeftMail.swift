import Conclave
import ConclaveRemote
import RaftCore
import Synchronization

/// The messages that a singleton's instance on this server has left, until they have arrived at its successor.
///
/// They are older than all that any router holds. So this server's router sends them first, and the others wait for it.
/// Any thread may use this.
final class LeftMail<Message: Sendable>: Sendable {
    private struct State {
        var messages = Ring<Message>()
        /// They stand for the routers of other servers.
        var markers: [MailMarker] = []
        var server: NodeID?
        /// The numbers of the replies that have gone there with the messages.
        var replies: Range<UInt64> = 0..<0
        var isClosed = false
    }

    private let state = Guarded(State())
    /// Changed under the lock. Relaxed: a router gets its next target after the end of the instance that has set it.
    private let pending = Atomic(false)

    var isPending: Bool { pending.load(ordering: .relaxed) }

    /// The router sends to this server from now on.
    func follow(_ server: NodeID, _ remote: RemoteNode) {
        let first = isPending ? remote.nextReplyNumber(to: server) : 0
        state.withLock { state in
            state.server = server
            state.replies = first..<first
        }
    }

    /// Returns when all that was taken has arrived.
    func waitForArrival(_ remote: RemoteNode) async {
        guard let server = state.withLock({ $0.server }) else { return }
        let end = remote.nextReplyNumber(to: server)
        state.withLock { $0.replies = min($0.replies.lowerBound, end)..<end }
        await remote.waitForArrival(at: server)
    }

    /// The answers to the passed messages lead through this server.
    func awaitedReplyCount(_ remote: RemoteNode) -> Int {
        let (server, replies) = state.withLock { ($0.server, $0.replies) }
        guard let server, !replies.isEmpty else { return 0 }
        return remote.awaitedReplyCount(from: server, among: replies)
    }

    /// Returns false if no router will send them.
    func add(_ messages: [Message]) -> Bool {
        state.withLock { state in
            if state.isClosed { return false }
            for message in messages { state.messages.append(message) }
            pending.store(true, ordering: .relaxed)
            return true
        }
    }

    func keep(_ marker: MailMarker) { state.withLock { if isPending { $0.markers.append(marker) } } }

    func takeFirst() -> Message? { state.withLock { $0.messages.popFirst() } }

    /// All that was taken has arrived. The markers are released outside of the lock.
    func recordArrival() {
        _ = state.withLock { state -> [MailMarker] in
            guard state.messages.isEmpty else { return [] }
            pending.store(false, ordering: .relaxed)
            return exchange(&state.markers, with: [])
        }
    }

    /// Returns the messages that are given up.
    func close() -> [Message] {
        state.withLock { $0.isClosed = true }
        defer { recordArrival() }
        return Array(AnyIterator(takeFirst))
    }
}
