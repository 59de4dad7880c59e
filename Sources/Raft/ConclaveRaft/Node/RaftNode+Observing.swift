import Conclave
public import RaftCore

extension RaftNode {
    /// The time since 1970 that the clocks of a majority of the voters have reached.
    ///
    /// ```swift
    /// let isGranted = try await client.submit(Leases.Command(name: "printer", time: node.agreedTime()))
    /// ```
    ///
    /// `apply` must not read a clock. So put this time into the commands that need one. It is this node's own time of
    /// day, unless that differs from the majority's by more than 0.5 s. One wrong clock never moves it ahead.
    ///
    /// The time can go back, and commands can overtake each other. Keep the highest time in your state, and use that.
    ///
    /// Two clocks *agree* if they differ by at most 0.5 s. If no majority agrees, the last agreed time counts as one
    /// more clock. A node that has seen no agreement since its start takes the earliest clock. If all its round trips
    /// took more than 0.5 s, its time may lag by one round trip.
    ///
    /// - Parameter timeout: how long to wait for the clocks of a majority, after a start or a change of the voters.
    /// - Throws: `NotDone` after the timeout; `CancellationError`.
    public func agreedTime(timeout: Duration = .seconds(5)) async throws -> Duration {
        if let microseconds = clock.comparedNow { return .microseconds(microseconds) }
        return try await withThrowingTaskGroup(of: Int64?.self) { [clock, timers] group in
            group.addTask { await clock.firstComparedNow() }
            group.addTask {
                // A shutdown ends the sleep, too.
                do { try await timers.sleep(for: timeout) } catch { try Task.checkCancellation() }
                throw NotDone(.noLeader)
            }
            defer { group.cancelAll() }
            guard case let microseconds?? = try await group.next() else { throw CancellationError() }
            return .microseconds(microseconds)
        }
    }

    /// For each other member, the last entry that it is known to have synced. Nil unless this node leads.
    ///
    /// ```swift
    /// for (member, index) in await node.followerProgress() ?? [:] {
    ///     print("\(member) has \(index.rawValue) of \(node.status.lastIndex.rawValue) entries")
    /// }
    /// ```
    ///
    /// A member lags by the difference to `RaftStatus.lastIndex`. A new leader reports zero until a member answers.
    /// A member that is down does not lag in an idle cluster: see `RaftStatus.silentPeers`.
    public func followerProgress() async -> [NodeID: LogIndex]? {
        let inspection: ConsensusInspection? = await withCheckedContinuation { continuation in
            // A stopped node releases the completion, which then fails.
            let completion = EntryCompletion<ConsensusInspection> { continuation.resume(returning: try? $0.get()) }
            server.inspect(isTracing: false) { completion.succeed($0) }
        }
        guard let inspection, inspection.leader == inspection.id else { return nil }
        return Dictionary(uniqueKeysWithValues: inspection.followers.map { (NodeID($0.id), LogIndex($0.match)) })
    }
}
