/// Tracks which commands one connection is executing. Commands that are executed as a group are timed together.
struct CommandMeter: Sendable {
    enum Outcome {
        /// The connection answered, or the command was about the cluster itself.
        case other
        case read
        case write
        /// The cluster refused the commands or did not answer.
        case failure
    }

    /// If `runs` grows beyond this, its storage is freed after the group.
    private static let keptRuns = 16

    /// The command that was parsed last and has not started.
    var parsed: (id: CommandID, request: RESPRequest)?
    /// The first command of the running group. Nil if no group is running.
    private(set) var first: RESPRequest?
    /// The commands of the running group, as runs of the same command.
    private(set) var runs: [(id: CommandID, count: Int)] = []
    private(set) var count = 0
    var outcome = Outcome.other

    /// Adds the parsed command to the running group, or starts a group with it.
    mutating func startParsed() {
        guard let (id, request) = parsed.take() else { return }
        if count == 0 { first = request }
        if runs.last?.id == id { runs[runs.count - 1].count += 1 } else { runs.append((id, 1)) }
        count += 1
    }

    mutating func endGroup() {
        first = nil
        runs.removeAll(keepingCapacity: runs.count <= Self.keptRuns)
        count = 0
        outcome = .other
    }
}
