import RaftCore

/// Tells when the state of a server has reached three quarters of its limit. A pure value.
struct StateAlarm: Sendable {
    private let limitBytes: Int
    /// The last index and the term at the start. Until then the applier replays sizes that may be long past.
    private let replayed: LogPosition
    private var crossings = Crossings<Int>()

    init(limitBytes: Int, replaying replayed: LogPosition) {
        self.limitBytes = limitBytes
        self.replayed = replayed
    }

    /// Whether to warn now.
    ///
    /// - Parameter now: in nanoseconds.
    mutating func isDue(sizeBytes: Int, after last: LogPosition, at now: @autoclosure () -> UInt64) -> Bool {
        // A new leader may replace the end of the log with fewer entries.
        guard last.index >= replayed.index || last.term > replayed.term else { return false }
        crossings.follow(0, amount: sizeBytes, limit: limitBytes)
        return crossings.hasDue && !crossings.takeDue(at: now()).isEmpty
    }
}

extension MemoryLimit {
    /// - Parameter option: the name under which operators know the limit.
    package func warning(stateBytes used: Int, option: String) -> String {
        """
        all state takes \(used.roundedSize) of its limit of \(stateBytes.roundedSize), which is half of the memory \
        limit. At the limit, writes that add data are refused. Raise \(option) on all servers, or delete data
        """
    }
}
