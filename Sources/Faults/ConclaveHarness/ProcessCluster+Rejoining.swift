import RaftCore
import Synchronization

// A server that has not rejoined does not fail the run: the test may have deleted its files, or the program may have
// removed it without a report.

extension ProcessCluster {
    /// Short, because a correct test may wait this long in each run.
    private static let rejoinTimeout = Duration.seconds(5)

    /// Finds the servers that the summary names. Call it when links and pauses are repaired.
    func recordServersWithoutRole() async throws {
        guard members.contains(where: \.hasReportedRole) else { return }
        var missing: [HarnessServer] = []
        _ = try await poll(within: options.recoveryTimeout ?? min(options.patience, Self.rejoinTimeout)) {
            () -> Void? in
            missing = serversWithoutRole
            return canElect && missing.contains { $0.isServing && $0.hasReportedRole } ? nil : ()
        }
        state.withLock { [missing] in $0.withoutRole = missing.map(\.id) }
    }

    /// The servers that should run, but neither lead nor follow in the term of the latest leader.
    private var serversWithoutRole: [HarnessServer] {
        let expected = members.filter { !$0.isRemoved && !isKeptDown($0) }
        let term = expected.compactMap(\.role).filter(\.leads).map(\.term).max()
        return expected.filter { server in
            guard let role = server.role else { return true }
            return term != nil && role.term != term
        }
    }
}
