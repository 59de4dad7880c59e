import Conclave
import ConclaveClusterState

/// What the owner has for each router. Outcomes for another server wait until `pack`.
struct Outboxes {
    private struct Outbox {
        var queue: PacketQueue
        var outcomes: [(number: UInt64, outcome: CallOutcome)] = []
    }

    /// This server's router.
    var router: ActorRef<DurableRouter.Message>?
    private let local: LocalServer
    private let links: PeerLinks
    private var outboxes: [Outbox] = []

    init(_ local: LocalServer, _ links: PeerLinks) {
        self.local = local
        self.links = links
    }

    /// False from the first outcome or packet for a router until `removeEmpty` finds that all have left.
    var isEmpty: Bool { outboxes.isEmpty }

    var hasOutcomes: Bool { outboxes.indices.contains { !outboxes[$0].outcomes.isEmpty } }

    mutating func add(_ outcome: CallOutcome, of call: Call) {
        let index = index(of: call.origin)
        if outboxes[index].outcomes.isEmpty { outboxes[index].outcomes.reserveCapacity(Packet.usualCount) }
        outboxes[index].outcomes.append((call.number, outcome))
    }

    mutating func addShutdownNotice(to router: ServerProcess) {
        outboxes[index(of: router)].queue.add(.shutdownNotice, from: local.own)
    }

    mutating func pack() {
        for index in outboxes.indices where !outboxes[index].outcomes.isEmpty {
            guard outboxes[index].queue.receiver != local.own else { continue }
            outboxes[index].queue.add(.outcomes(exchange(&outboxes[index].outcomes, with: [])), from: local.own)
        }
    }

    /// Sends the packets for which there is free space, and the outcomes for this server.
    mutating func send() {
        for index in outboxes.indices {
            let receiver = outboxes[index].queue.receiver
            if receiver == local.own, !outboxes[index].outcomes.isEmpty {
                let outcomes = exchange(&outboxes[index].outcomes, with: [])
                router?.send(.outcomes(outcomes, from: receiver))
            } else if !outboxes[index].queue.isEmpty {
                outboxes[index].queue.flush(to: links.packetService(at: receiver.server))
            }
        }
    }

    mutating func removeEmpty() { outboxes.removeAll { $0.queue.isEmpty && $0.outcomes.isEmpty } }

    private mutating func index(of router: ServerProcess) -> Int {
        if let index = outboxes.indices.first(where: { outboxes[$0].queue.receiver == router }) { return index }
        outboxes.append(Outbox(queue: PacketQueue(to: router)))
        return outboxes.count - 1
    }
}
