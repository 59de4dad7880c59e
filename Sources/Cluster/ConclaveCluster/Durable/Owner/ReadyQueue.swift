import ConclaveClusterState

/// The actors whose inboxes have an item that is due. A pure value.
///
/// The kinds take turns, and the actors of a kind are served in the order of their arrival. So none can starve another.
struct ReadyQueue {
    private var queues: [ClusterName: ArraySlice<ActorKey>] = [:]
    /// The keys of `queues`, the next one first.
    private var kinds: ArraySlice<ClusterName> = []
    private var members: Set<ActorKey> = []

    var isEmpty: Bool { members.isEmpty }

    func contains(_ actor: ActorKey) -> Bool { !members.isEmpty && members.contains(actor) }

    /// Does nothing if the actor is already waiting.
    mutating func add(_ actor: ActorKey) {
        guard members.insert(actor).inserted else { return }
        if queues[actor.kind] == nil { kinds.append(actor.kind) }
        queues[actor.kind, default: []].append(actor)
    }

    mutating func take() -> ActorKey? {
        guard let kind = kinds.popFirst(), let actor = queues[kind]?.popFirst() else { return nil }
        if queues[kind]?.isEmpty == true { queues[kind] = nil } else { kinds.append(kind) }
        members.remove(actor)
        // A burst must not keep its memory.
        if members.isEmpty, members.capacity > 4096 { members = [] }
        return actor
    }
}
