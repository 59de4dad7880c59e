import Conclave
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
        var isClosed = false
    }

    private let state = Guarded(State())
    /// Changed under the lock. Relaxed: a router gets its next target after the end of the instance that has set it.
    private let pending = Atomic(false)

    var isPending: Bool { pending.load(ordering: .relaxed) }

    /// Where the router sends.
    var server: NodeID? {
        get { state.withLock { $0.server } }
        set { state.withLock { $0.server = newValue } }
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
