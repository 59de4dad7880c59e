/// An actor on the server that owns it in this epoch.
struct GateID: Hashable, Sendable {
    let actor: ActorKey
    let epoch: UInt64
}

/// The gates of the actors that have work. A pure value.
///
/// A gate keeps its slot until it is idle. So its load, its turns and its flight can refer to it without hashing a key.
struct Gates {
    typealias Slot = Int

    private struct Entry {
        var id: GateID
        var gate = Gate()
        var isChanged = false
    }

    private var entries: [Entry] = []
    private var slots: [GateID: Slot] = [:]
    private var free: [Slot] = []
    private var changed: [Slot] = []

    var count: Int { slots.count }

    var used: [Slot] { slots.values.sorted() }

    subscript(slot: Slot) -> Gate {
        _read { yield entries[slot].gate }
        _modify { yield &entries[slot].gate }
    }

    func id(of slot: Slot) -> GateID { entries[slot].id }

    /// Finds or makes a gate, and marks it as changed.
    mutating func open(_ id: GateID) -> Slot {
        let slot = slots[id] ?? add(id)
        markChanged(slot)
        return slot
    }

    mutating func markChanged(_ slot: Slot) {
        if !exchange(&entries[slot].isChanged, with: true) { changed.append(slot) }
    }

    /// Removes the changed gates that are idle.
    mutating func removeIdle() {
        var kept = 0
        for index in changed.indices {
            let slot = changed[index]
            guard entries[slot].gate.isIdle else {
                changed[kept] = slot
                kept += 1
                continue
            }
            slots[entries[slot].id] = nil
            entries[slot].gate.reset()
            entries[slot].isChanged = false
            free.append(slot)
        }
        changed.removeLast(changed.count - kept)
        if slots.isEmpty, entries.count > 256 { self = Gates() }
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
}
