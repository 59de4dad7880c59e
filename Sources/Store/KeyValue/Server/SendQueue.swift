import ConclaveNet

/// Sets how much unsent output the kernel takes for one client. The part above `leastBytes` comes from the budget.
///
/// If the connection closes while the kernel has output for it, that output counts for six more minutes. Linux keeps it
/// about that long for a client that does not read.
struct SendQueue {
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
    mutating func grow(isForced: Bool, now: UInt64) throws(SocketError) -> Bool {
        // Below half of the limit, the limit does not keep the kernel from reporting free space.
        guard limitBytes < SendQueueBudget.longestQueueBytes, socket.queuedBytes >= limitBytes / 2 else { return false }
        guard budget.take(limitBytes, now: now, mayOverdraw: isForced) else { return false }
        if isForced { forcedBytes += limitBytes }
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
