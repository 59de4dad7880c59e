import Synchronization

/// Divides the work in progress among the clients of a server that send long pipelines.
///
/// Each gets an equal share of a fixed amount for its group of commands. So the wait of another client's command does
/// not grow with their number. Clients that have left share a much smaller amount, because no caller waits for them.
///
/// The server still reads ahead as far as it can. If a client closes with unread replies, its kernel discards what it
/// has not sent yet. So reading less would lose writes.
final class PipelineShares: Sendable {
    enum Client {
        /// It has a long pipeline in progress.
        case pipelining
        /// It has commands in progress, and can get no replies.
        case departed
    }

    /// The most for one client.
    static let fullBytes = 1 << 20
    private static let pipeliningBytes = 4 << 20
    private static let departedBytes = 128 << 10
    private static let leastPipeliningBytes = 4 << 10

    /// Relaxed, because they guard no other data.
    private let pipelining = Atomic(0)
    private let departed = Atomic(0)

    func add(_ count: Int, _ client: Client?) {
        switch client {
        case .pipelining: pipelining.add(count, ordering: .relaxed)
        case .departed: departed.add(count, ordering: .relaxed)
        case nil: break
        }
    }

    func bytes(hasDeparted: Bool) -> Int {
        if hasDeparted { return Self.departedBytes / max(1, departed.load(ordering: .relaxed)) }
        let share = Self.pipeliningBytes / max(1, pipelining.load(ordering: .relaxed))
        return min(max(share, Self.leastPipeliningBytes), Self.fullBytes)
    }
}
