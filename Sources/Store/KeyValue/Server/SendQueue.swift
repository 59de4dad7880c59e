import ConclaveNet

/// Sets how much unsent output the kernel takes for one client. The part above `leastBytes` comes from the budget.
///
/// If the connection closes while the kernel has output for it, that output counts for six more minutes. Linux keeps it
/// about that long for a client that does not read.
struct SendQueue {
    /// How far a queue may exceed the budget. A client may not read before it has written more. If the server reads no
    /// more either, both wait forever.
    enum Overdraft {
        case none
        /// For a client that waits for the shared read-ahead. All queues together may take three times the budget.
        case shared
        /// For a client that has reached its own limit for read-ahead: see `forcedBytes`.
        case forced
    }

    /// How often a connection with a long queue calls `shrinkIfDrained`.
    static let checkInterval = Duration.seconds(1)
    private static let leastBytes = 32 << 10

    private let socket: Socket
    private let budget: SendQueueBudget
    private var limitBytes = SendQueue.leastBytes
    /// What the queue has taken regardless of the budget. The connection counts it as read-ahead, which bounds it.
    private(set) var forcedBytes = 0

    init(of socket: Socket, budget: SendQueueBudget) throws(SocketError) {
        self.socket = socket
        self.budget = budget
        try socket.limitUnsentBytes(to: Self.leastBytes)
    }

    var isLong: Bool { limitBytes > Self.leastBytes }

    /// Doubles the limit. Returns false if that is impossible, or would not make the kernel take more.
    mutating func grow(overdraft: Overdraft, now: UInt64) throws(SocketError) -> Bool {
        // Below half of the limit, the limit does not keep the kernel from reporting free space.
        guard limitBytes < SendQueueBudget.longestQueueBytes, socket.queuedBytes >= limitBytes / 2 else { return false }
        let overdraftBytes =
            switch overdraft {
            case .none: 0
            case .shared: budget.limitBytes > .max / 2 ? Int.max : 2 * budget.limitBytes
            case .forced: Int.max
            }
        guard budget.take(limitBytes, now: now, overdraftBytes: overdraftBytes) else { return false }
        if overdraft == .forced { forcedBytes += limitBytes }
        limitBytes *= 2
        try socket.limitUnsentBytes(to: limitBytes)
        return true
    }

    mutating func shrinkIfDrained() throws(SocketError) {
        guard socket.queuedBytes <= Self.leastBytes else { return }
        budget.release(limitBytes - Self.leastBytes)
        limitBytes = Self.leastBytes
        forcedBytes = 0
        try socket.limitUnsentBytes(to: limitBytes)
    }

    /// Call this once, before the socket is closed.
    func close(now: UInt64) {
        guard isLong else { return }
        let keptBytes = min(max(socket.queuedBytes, Self.leastBytes), limitBytes)
        budget.release(limitBytes - keptBytes)
        budget.release(keptBytes - Self.leastBytes, ofSocketClosedAt: now)
    }
}
