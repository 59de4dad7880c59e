import Conclave

/// One connection's use of the memory that the unfinished frames of its listener share.
///
/// A client that stops within a long frame would keep the others waiting forever. So it loses its connection.
struct FrameShare {
    /// Each connection has this much by itself.
    static let stepBytes = 16 << 10
    private static let stallNanoseconds: UInt64 = 10_000_000_000

    private let budget: ReadAheadBudget
    private var share: ReadAheadBudget.Share
    private var bytes = 0
    /// When to call `hasStalled`. Nil unless the frame takes shared memory.
    private(set) var checksAt: UInt64?
    /// Whether the frame has changed, or could not, since `checksAt` was set.
    private var isExcused = false

    init(of budget: ReadAheadBudget) {
        self.budget = budget
        share = ReadAheadBudget.Share(of: budget)
    }

    var isGranted: Bool { share.isGranted }

    var readLimitBytes: Int { share.readLimitBytes }

    mutating func update(bytes: Int, for owner: ResourceOwner) {
        _ = share.update(bytes: bytes, for: owner)
        if exchange(&self.bytes, with: bytes) != bytes { isExcused = true }
        checksAt = bytes < Self.stepBytes ? nil : checksAt ?? owner.now + Self.stallNanoseconds
    }

    /// Whether the connection has been ready to read for a whole period without input, while another one waits.
    mutating func hasStalled(isReading: Bool, at now: UInt64) -> Bool {
        if !isReading { isExcused = true }
        guard now >= checksAt ?? .max else { return false }
        checksAt = now + Self.stallNanoseconds
        return !exchange(&isExcused, with: !isReading) && budget.isUsedUp
    }
}
