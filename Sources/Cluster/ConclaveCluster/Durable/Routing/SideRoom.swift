import ConclaveFaultSites

/// The calls of a router that have given their room to other calls, so that a slow key cannot fill it. A pure value.
///
/// Only their memory is limited. A call that exceeds this limit keeps its room, and so slows down its kind.
struct SideRoom {
    /// Further keys count as ordinary ones.
    static let slowKeyLimit = 1000

    private let sharedLimitBytes: Int
    private let reserveEndBytes: Int
    /// Without offered calls, which `DurableOffers` limits.
    private var bytes = 0
    /// The room that this batch has freed, by share. Empty if it has freed none.
    private var freedWeights: [Int] = []
    /// When an owner has last reported each key, in nanoseconds.
    private var slowKeys: [ActorKey: Nanoseconds] = [:]

    init(_ options: DurableOptions) {
        sharedLimitBytes = options.sharedLimitBytes
        reserveEndBytes = options.reserveEndBytes
    }

    var hasSlowKeys: Bool { !slowKeys.isEmpty }

    func isSlow(_ actor: ActorKey) -> Bool { !slowKeys.isEmpty && slowKeys[actor] != nil }

    /// Returns the keys that were not known to be slow.
    mutating func noteSlow(_ actors: [ActorKey], at now: Nanoseconds) -> [ActorKey] {
        guard !PlantedBug.sharedRoom.fires else { return [] }
        return actors.filter { actor in
            (slowKeys.count < Self.slowKeyLimit || isSlow(actor)) && slowKeys.updateValue(now, forKey: actor) == nil
        }
    }

    mutating func forgetSlowKeys(reportedBefore time: Nanoseconds) {
        if !slowKeys.isEmpty { slowKeys = slowKeys.filter { $0.value >= time } }
    }

    /// Whether a call that would wait behind its key's window must fail instead. The reserve is for the windows.
    func refuses(_ pending: PendingCall) -> Bool {
        bytes >= sharedLimitBytes && pending.holdsRoom && pending.sender == .unconfirmed && isSlow(pending.call.actor)
    }

    /// Frees the call's room, unless the limit is reached.
    mutating func moveAside(_ pending: inout PendingCall) {
        guard pending.holdsRoom else { return }
        if pending.sender != .offer {
            guard bytes < sharedLimitBytes || bytes < reserveEndBytes && isSlow(pending.call.actor) else { return }
            bytes += pending.call.sizeBytes
        }
        freeRoom(of: pending)
        pending.holdsRoom = false
    }

    /// Call this once for each call of the router, when it ends.
    mutating func remove(_ pending: PendingCall) {
        if pending.holdsRoom { return freeRoom(of: pending) }
        if pending.sender != .offer { bytes -= pending.call.sizeBytes }
    }

    /// Passes the room that was freed since the last call to `free`, by share.
    mutating func takeFreed(_ free: ([Int]) -> Void) {
        guard !freedWeights.isEmpty else { return }
        free(freedWeights)
        freedWeights.removeAll(keepingCapacity: true)
    }

    private mutating func freeRoom(of pending: PendingCall) {
        while freedWeights.count <= pending.share { freedWeights.append(0) }
        freedWeights[pending.share] += pending.call.weight
    }
}
