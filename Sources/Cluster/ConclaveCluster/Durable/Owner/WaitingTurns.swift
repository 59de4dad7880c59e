import ConclaveClusterState

/// The turns that the log has refused for now, and that run again later. A pure value.
///
/// Most wait for capacity in a full inbox, and get it in the order of their arrival. The turn of an inbox item holds
/// back the rest of that inbox, and the turn of a call holds back the later calls.
struct WaitingTurns {
    struct Wait {
        let id: GateID
        let isItem: Bool
        /// The messages that the turn sends, by receiver. Empty if it only waits for the next tick.
        var needs: [(receiver: ActorKey, count: Int)]
        /// When it runs again, even without free space. That run finds a cycle that has formed meanwhile.
        let retriesAt: Nanoseconds

        init(_ id: GateID, isItem: Bool, receivers: [ActorKey], retriesAt: Nanoseconds) {
            self.id = id
            self.isItem = isItem
            self.retriesAt = retriesAt
            needs = Dictionary(receivers.map { ($0, 1) }, uniquingKeysWith: +).sorted { $0.key < $1.key }.map {
                ($0, $1)
            }
        }
    }

    /// May include turns that have run or timed out since. Ending their wait is harmless.
    private var waits: [Wait] = []
    private var heldInboxes: Set<GateID> = []
    /// The gates whose next send has found the cluster full. They wait until `retriesAt`.
    private var spaceWaits: Set<GateID> = []
    private(set) var callCount = 0

    /// Each attempt takes some of the space that a full disk has left for deletions.
    private static let spacePause: Nanoseconds = 5_000_000_000

    var isEmpty: Bool { waits.isEmpty }

    var receivers: Set<ActorKey> { Set(waits.lazy.flatMap(\.needs).map(\.receiver)) }

    func holdsInbox(of id: GateID) -> Bool { !heldInboxes.isEmpty && heldInboxes.contains(id) }

    mutating func add(_ wait: Wait) {
        waits.append(wait)
        if wait.isItem { heldInboxes.insert(wait.id) } else { callCount += 1 }
    }

    func waitsForSpace(_ id: GateID) -> Bool { !spaceWaits.isEmpty && spaceWaits.contains(id) }

    mutating func addWaitForSpace(_ id: GateID, at now: Nanoseconds) {
        heldInboxes.insert(id)
        guard spaceWaits.insert(id).inserted else { return }
        waits.append(Wait(id, isItem: true, receivers: [], retriesAt: now + Self.spacePause))
    }

    /// Use this when the turn of a call has changed the inbox, because it may have removed the item that waits.
    mutating func releaseInbox(of id: GateID) { if !heldInboxes.isEmpty { heldInboxes.remove(id) } }

    /// Removes and returns the waits that are over. Those that have only reached `retriesAt` keep the need that lacks.
    mutating func takeEnded(_ capacities: [ActorKey: InboxCapacity], at now: Nanoseconds) -> [Wait] {
        var capacities = capacities
        var ended = [Wait]()
        for var wait in exchange(&waits, with: []) {
            if wait.isItem, waitsForSpace(wait.id) {
                guard now >= wait.retriesAt else {
                    waits.append(wait)
                    continue
                }
                spaceWaits.remove(wait.id)
            }
            // Only the first full inbox counts, as in the table's search for cycles.
            if let lacking = wait.needs.first(where: { $0.count > capacities[$0.receiver]?.free ?? 0 }) {
                if capacities[lacking.receiver] != nil { wait.needs = [lacking] }
                if capacities[lacking.receiver]?.isDraining == true { capacities[lacking.receiver]?.free = 0 }
                guard now >= wait.retriesAt else {
                    waits.append(wait)
                    continue
                }
            } else {
                for need in exchange(&wait.needs, with: []) { capacities[need.receiver]?.free -= need.count }
            }
            if wait.isItem { heldInboxes.remove(wait.id) } else { callCount -= 1 }
            ended.append(wait)
        }
        return ended
    }
}
