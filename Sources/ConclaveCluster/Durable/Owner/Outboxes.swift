import Conclave

/// What the owner has for each router. Verdicts for another server wait until `pack`.
struct Outboxes {
    private struct Outbox {
        var queue: PacketQueue
        var verdicts: [(number: UInt64, verdict: Verdict)] = []
    }

    /// This server's router.
    var router: ActorRef<DurableRouter.Message>?
    private let parts: ClusterParts
    private var outboxes: [Outbox] = []

    init(_ parts: ClusterParts) { self.parts = parts }

    var hasVerdicts: Bool { outboxes.indices.contains { !outboxes[$0].verdicts.isEmpty } }

    mutating func add(_ verdict: Verdict, on letter: Letter) {
        let index = index(of: letter.origin)
        if outboxes[index].verdicts.isEmpty { outboxes[index].verdicts.reserveCapacity(Packet.usualCount) }
        outboxes[index].verdicts.append((letter.number, verdict))
    }

    mutating func addFarewell(to router: ServerProcess) { outboxes[index(of: router)].queue.add(.farewell, parts) }

    mutating func pack() {
        for index in outboxes.indices where !outboxes[index].verdicts.isEmpty {
            guard outboxes[index].queue.receiver != parts.own else { continue }
            outboxes[index].queue.add(.verdicts(exchange(&outboxes[index].verdicts, with: [])), parts)
        }
    }

    /// Sends the packets for which there is room, and the verdicts for this server.
    mutating func send() {
        for index in outboxes.indices {
            let receiver = outboxes[index].queue.receiver
            if receiver == parts.own, !outboxes[index].verdicts.isEmpty {
                let verdicts = exchange(&outboxes[index].verdicts, with: [])
                router?.send(.verdicts(verdicts, from: receiver))
            } else if !outboxes[index].queue.isEmpty {
                outboxes[index].queue.flush(to: parts.post(at: receiver.server))
            }
        }
    }

    mutating func removeEmpty() { outboxes.removeAll { $0.queue.isEmpty && $0.verdicts.isEmpty } }

    private mutating func index(of router: ServerProcess) -> Int {
        if let index = outboxes.indices.first(where: { outboxes[$0].queue.receiver == router }) { return index }
        outboxes.append(Outbox(queue: PacketQueue(to: router)))
        return outboxes.count - 1
    }
}
