import ConclaveFaultSites
import RaftCore

/// Holds requests while a server looks for its leader or connects to it, as after a start or an election. A pure value.
///
/// All requests share one wait, which the first of them starts. After it, requests fail at once until something
/// changes. So a server that is cut off does not delay each of its clients.
struct LeaderWait<Order> {
    /// Further requests of operators fail at once.
    static var maximumOrders: Int { 64 }

    private let ticks: UInt64
    /// In ticks. Nil if no request has missed a leader since `reset`.
    private var endsAt: UInt64?
    private var reads: [ReadID] = []
    private var orders: [Order] = []

    /// With zero ticks, no request is held.
    init(ticks: UInt64) { self.ticks = ticks }

    var hasOrders: Bool { !orders.isEmpty }

    func isOver(at now: UInt64) -> Bool { endsAt.map { $0 <= now } ?? false }

    /// Whether a request that finds no leader may wait for one.
    mutating func admits(at now: UInt64) -> Bool {
        guard ticks > 0 else { return false }
        if endsAt == nil { endsAt = now + ticks }
        return !isOver(at: now)
    }

    /// Returns false if the read must fail.
    mutating func hold(read id: ReadID, at now: UInt64) -> Bool {
        guard admits(at: now) else { return false }
        if !PlantedBug.dropsHeldReads.fires { reads.append(id) }
        return true
    }

    /// Returns false if the operator's request must fail.
    mutating func hold(order: Order, at now: UInt64) -> Bool {
        guard orders.count < Self.maximumOrders, admits(at: now) else { return false }
        orders.append(order)
        return true
    }

    /// Removes and returns what is held, for another attempt.
    mutating func takeHeld() -> (reads: [ReadID], orders: [Order]) {
        defer {
            reads = []
            orders = []
        }
        return (reads, orders)
    }

    /// Call this when the leader changes, is linked, or confirms a read.
    mutating func reset() { endsAt = nil }
}
