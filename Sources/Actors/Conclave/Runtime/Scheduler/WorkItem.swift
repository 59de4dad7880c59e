/// The address of a `CellHeader`, of a task's job with `jobBit`, of a `StandbySlot` with `ticketBit`, or of a node that
/// holds a Swift actor's job with `swiftActorBit`. All are at least 8-byte aligned.
struct WorkItem {
    let bits: UInt

    init(bits: UInt) { self.bits = bits }
    init(_ header: CellPointer) { bits = UInt(bitPattern: header) }
    // SAFETY: an unowned job is one pointer to an aligned object that lives until the job has run.
    init(_ job: UnownedJob) { bits = unsafeBitCast(job, to: UInt.self) | Self.jobBit }
    // SAFETY: the ticket retains its slot until `takeSlot`.
    init(_ slot: StandbySlot) { bits = UInt(bitPattern: Unmanaged.passRetained(slot).toOpaque()) | Self.ticketBit }
    init(_ job: SwiftActorJob) { bits = NodePool.store(job).address | Self.swiftActorBit }

    var header: CellPointer? { bits & Self.kindBits == 0 ? CellPointer(bitPattern: bits) : nil }

    /// Whether the item belongs in the express queue. The caller owns the item, which keeps its actor alive.
    var isExpedited: Bool { header?.pointee.isExpedited == true }

    /// The slot, if this is a ticket. Call it once.
    func takeSlot() -> StandbySlot? {
        guard bits & Self.ticketBit != 0, let slot = UnsafeRawPointer(bitPattern: bits & ~Self.ticketBit) else {
            return nil
        }
        return Unmanaged.fromOpaque(slot).takeRetainedValue()
    }

    /// The job, if it is a Swift actor's. Call it once.
    func takeSwiftActorJob() -> SwiftActorJob? {
        bits & Self.swiftActorBit == 0 ? nil : NodePool.take(SwiftActorJob.self, .at(bits & ~Self.swiftActorBit))
    }

    /// The task's job. Valid only if this item is of no other kind.
    var job: UnownedJob {
        // SAFETY: made from a job by the initialiser above.
        unsafeBitCast(bits & ~Self.jobBit, to: UnownedJob.self)
    }

    private static let jobBit: UInt = 1
    private static let ticketBit: UInt = 2
    private static let swiftActorBit: UInt = 4
    private static var kindBits: UInt { jobBit | ticketBit | swiftActorBit }
}
