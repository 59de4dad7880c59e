import Conclave
import RaftCore

/// The part of a peer that other threads use: the transport, senders that resolve an address, and observers.
final class Peer: Sendable {
    private struct State {
        var actor: ActorRef<PeerBehavior.Message>?
        var isWanted = false
        var starts: UInt64 = 0
        var session: Session?
        var traffic: RemoteTraffic
        /// The cost of the frames in the actor's mailbox.
        var inboxBytes = 0
    }

    /// A peer that respects its credit stays far below this.
    private static let inboxLimitBytes = 16 * WireLimit.windowBytes

    let id: NodeID
    let directory: Directory
    private let state: Guarded<State>

    init(_ id: NodeID, _ directory: Directory) {
        self.id = id
        self.directory = directory
        state = Guarded(State(traffic: RemoteTraffic(server: id)))
    }

    var session: Session? { state.withLock { $0.session } }

    /// Nil for a server that is no longer a peer.
    var traffic: RemoteTraffic? {
        let (known, session) = state.withLock { ($0.isWanted ? $0.traffic : nil, $0.session) }
        guard var traffic = known, let session else { return known }
        traffic.process = session.process
        session.state.withLock { state in
            traffic.messagesSent += state.messagesSent
            traffic.queuedBytes = state.queue.sizeBytes
            traffic.openReplies = state.replies.count
            traffic.proxies = state.proxies.count
        }
        return traffic
    }

    var isWanted: Bool { state.withLock { $0.isWanted } }

    func setWanted(_ isWanted: Bool) {
        state.withLock { $0.isWanted = isWanted }
        tell(.wantChanged)
    }

    func tell(_ message: PeerBehavior.Message) { state.withLock { $0.actor }?.send(message) }

    /// Throws if the transport must close the connection.
    func receive(_ frame: UnsafeRawBufferPointer) throws(AssociationEnd) {
        do throws(AssociationEnd) {
            guard frame.count <= WireLimit.frameBytes else { throw .malformed("it has \(frame.count) bytes") }
            var reader = RecordReader(frame)
            let header = try FrameHeader(from: &reader)
            let records = try reader.take(reader.remaining)
            let (actor, hasCapacity) = state.withLock { state in
                let hasCapacity = state.inboxBytes < Self.inboxLimitBytes
                if hasCapacity { state.inboxBytes += Self.cost(records.count) }
                return (state.actor, hasCapacity)
            }
            guard hasCapacity else { throw .malformed("it exceeds the peer's credit") }
            actor?.send(.frame(header, Array(records)))
        } catch {
            tell(.end(error))
            throw error
        }
    }

    private static func cost(_ recordBytes: Int) -> Int { recordBytes + 8 }

    // MARK: For the peer's actor

    /// Returns an endpoint that is newer than all of the actor's earlier incarnations.
    func start(_ actor: ActorRef<PeerBehavior.Message>) -> Endpoint {
        endSession(.stopped)
        return state.withLock { state in
            state.actor = actor
            defer { state.starts += 1 }
            return Endpoint(process: directory.process, epoch: state.starts << 40 + 1)
        }
    }

    /// Called when the actor takes a frame out of its mailbox.
    func recordFrame(recordBytes: Int) {
        state.withLock { state in
            state.inboxBytes -= Self.cost(recordBytes)
            state.traffic.bytesReceived += recordBytes
        }
    }

    func count(_ change: (inout RemoteTraffic) -> Void) { state.withLock { change(&$0.traffic) } }

    func begin(_ session: Session) {
        state.withLock { state in
            state.session = session
            state.traffic.associations += 1
        }
        directory.onEvent(.associated(id, process: session.process))
    }

    func endSession(_ reason: AssociationEnd) {
        guard let session = state.withLock({ $0.session.take() }) else { return }
        session.end()
        let sent = session.state.withLock { $0.messagesSent }
        count { traffic in
            traffic.messagesSent += sent
            traffic.partialBytes = 0
        }
        directory.onEvent(.lost(id, reason))
    }

    /// Called after the actor has ended.
    func close() {
        endSession(.stopped)
        _ = state.withLock { $0.actor.take() }
    }
}
