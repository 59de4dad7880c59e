import Conclave
import ConclaveClusterState
import ConclaveRemote
import RaftCore

/// Passes the packets of the other servers to this server's owner and router.
struct PacketService: Behavior {
    enum Message: RoutineMessage, Sendable {
        case packet([UInt8])
        /// It shares the mailbox with the packets, so that the owner gets it after the connection's last calls.
        case remote(RemoteEvent)
    }

    let local: LocalServer
    let replica: LocalReplica
    let owner: ActorRef<DurableOwner.Message>
    let router: ActorRef<DurableRouter.Message>

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .packet(let bytes): pass(bytes)
        case .remote(let event): owner.send(.remote(event))
        }
    }

    private func pass(_ bytes: [UInt8]) {
        do {
            let time = replica.packetTime(isWriting: false)
            guard let (packet, sender) = try Packet.decode(bytes, for: local.process, at: time) else { return }
            switch packet {
            case .calls(let calls): owner.send(.calls(calls))
            case .outcomes(let outcomes): router.send(.outcomes(outcomes, from: sender))
            case .shutdownNotice: router.send(.shutdownNotice(sender))
            case .settled: owner.send(.settled(sender))
            }
        } catch {
            local.log(.error, "a message for durable actors is unreadable: \(error)")
        }
    }
}

/// The packets for another server. They wait here while the connection's queue is full.
struct PacketQueue {
    let receiver: ServerProcess
    private var packets: ArraySlice<[UInt8]> = []

    init(to receiver: ServerProcess) { self.receiver = receiver }

    var isEmpty: Bool { packets.isEmpty }

    mutating func add(_ packet: Packet, from sender: ServerProcess, at time: PacketTime? = nil) {
        packets += packet.encoded(from: sender, to: receiver.process, at: time)
    }

    mutating func flush(to packetService: ActorRef<EncodedPacket>) {
        while let bytes = packets.first, packetService.offer(EncodedPacket(bytes)) == nil { packets.removeFirst() }
        if packets.isEmpty { packets = [] }
    }
}

/// It travels as plain bytes. Its loss is routine, because a router repeats or reports calls without an outcome.
struct EncodedPacket: Codable, RoutineMessage, Sendable {
    let bytes: [UInt8]

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    init(from decoder: any Decoder) throws { bytes = try decoder.singleValueContainer().decode([UInt8].self) }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(bytes)
    }
}

extension LocalReplica {
    /// If the process is paused between the two readings, their order makes the calls seem older, not younger.
    func packetTime(isWriting: Bool) -> PacketTime {
        // A server that gets calls has compared its clock before.
        guard isWriting else { return PacketTime(now: local.now, agreed: view.logTime) }
        let agreed = view.agreedTime
        return PacketTime(now: local.now, agreed: agreed)
    }
}

extension PeerLinks {
    func packetService(at server: NodeID) -> ActorRef<EncodedPacket> {
        remote.service(Packet.service, at: server, of: EncodedPacket.self)
    }
}
