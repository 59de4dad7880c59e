import ConclaveClusterState

/// An actor on the server that owns it in this epoch.
struct GateID: Hashable, Sendable {
    let actor: ActorKey
    let epoch: UInt64
}

/// The gates of the actors that have work or have had some lately, with their activations.
///
/// A gate keeps its slot at least until it is idle. So its load, its turns and its commit can refer to it without
/// hashing a key. An idle gate with stored state then rests, if there is free space, so that its next turn needs no
/// load.
struct Gates {
    typealias Slot = Int

    /// The maximum size of all resting gates. Each counts as its encoded state and `overheadBytes`.
    static let restingLimitBytes = 16 << 20
    private static let overheadBytes = 1024

    private struct Entry {
        var id: GateID
        var gate = Gate()
        /// Has the state after the held turns. Nil before the first batch, during one, and after a refusal or a trap.
        var activation: Activation?
        /// Nil until a call has a request id, and while the actor has very many ids. It ends with the activation.
        var requests: RequestFilter?
        /// 0 unless the gate rests.
        var restingBytes = 0
        /// It has rested since before the last sweep.
        var isUnused = false
        var isChanged = false
    }

    private var entries: [Entry] = []
    private var slots: [GateID: Slot] = [:]
    private var free: [Slot] = []
    private(set) var changed: [Slot] = []
    private var restingCount = 0
    private var restingBytes = 0
    /// The activations that are no longer needed. The owner takes them.
    var passivated: [Activation] = []

    var isEmpty: Bool { slots.isEmpty }

    /// The gates that do not rest.
    var busyCount: Int { slots.count - restingCount }

    var busy: [Slot] { slots.values.filter { entries[$0].restingBytes == 0 }.sorted() }

    subscript(slot: Slot) -> Gate {
        _read { yield entries[slot].gate }
        _modify { yield &entries[slot].gate }
    }

    subscript(activation slot: Slot) -> Activation? {
        get { entries[slot].activation }
        _modify { yield &entries[slot].activation }
    }

    subscript(requests slot: Slot) -> RequestFilter? {
        get { entries[slot].requests }
        _modify { yield &entries[slot].requests }
    }

    func id(of slot: Slot) -> GateID { entries[slot].id }

    func find(_ id: GateID) -> Slot? { slots[id] }

    /// Finds or makes a gate, and marks it as changed.
    mutating func open(_ id: GateID) -> Slot {
        let slot = slots[id] ?? add(id)
        markChanged(slot)
        return slot
    }

    mutating func markChanged(_ slot: Slot) {
        guard !exchange(&entries[slot].isChanged, with: true) else { return }
        changed.append(slot)
        if entries[slot].restingBytes > 0 { endRest(slot) }
    }

    mutating func passivate(_ slot: Slot) {
        entries[slot].requests = nil
        if let activation = entries[slot].activation.take() { passivated.append(activation) }
    }

    /// Lets the changed gates that are idle rest, or removes them.
    mutating func settleIdle() {
        var kept = 0
        for index in changed.indices {
            let slot = changed[index]
            guard entries[slot].gate.isIdle else {
                changed[kept] = slot
                kept += 1
                continue
            }
            let order = entries[slot].gate.order
            entries[slot].gate = Gate()
            entries[slot].isChanged = false
            guard let state = entries[slot].activation?.stored, case let bytes = state.bytes.count + Self.overheadBytes,
                restingBytes + bytes <= Self.restingLimitBytes
            else {
                remove(slot)
                continue
            }
            entries[slot].gate.order.hasSeenSends = order.hasSeenSends
            entries[slot].restingBytes = bytes
            restingCount += 1
            restingBytes += bytes
        }
        changed.removeLast(changed.count - kept)
        if slots.isEmpty, entries.count > 256 {
            entries = []
            slots = [:]
            free = []
            changed = []
        }
    }

    /// Removes the gates that have rested since before the last call.
    mutating func sweep() {
        for slot in entries.indices where entries[slot].restingBytes > 0 {
            guard exchange(&entries[slot].isUnused, with: true) else { continue }
            endRest(slot)
            remove(slot)
        }
    }

    mutating func takeChanged() -> [Slot] {
        for slot in changed { entries[slot].isChanged = false }
        // The copy leaves `changed` its memory.
        defer { changed.removeAll(keepingCapacity: true) }
        return changed.map(\.self)
    }

    private mutating func add(_ id: GateID) -> Slot {
        let slot = free.popLast() ?? entries.count
        if slot < entries.count { entries[slot].id = id } else { entries.append(Entry(id: id)) }
        slots[id] = slot
        return slot
    }

    private mutating func endRest(_ slot: Slot) {
        restingCount -= 1
        restingBytes = restingBytes - entries[slot].restingBytes
        entries[slot].restingBytes = 0
        entries[slot].isUnused = false
    }

    private mutating func remove(_ slot: Slot) {
        passivate(slot)
        slots[entries[slot].id] = nil
        free.append(slot)
    }
}
