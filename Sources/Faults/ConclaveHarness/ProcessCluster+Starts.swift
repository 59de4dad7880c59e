import RaftCore

// Some servers listen only when they have reached a majority. If the test restarts them one by one, the first call must
// return before its server listens. That start is *postponed*, and later calls wait for it. Other servers listen
// without a majority, and tests rely on that when `restart` returns. So the lack of a majority alone postpones nothing.

extension ProcessCluster {
    /// Waits until the server listens, or postpones its start. Also returns if it ends, or if another fault pauses it.
    func awaitStart(of server: HarnessServer) async throws {
        let start = ContinuousClock.now
        try await wait(until: startCondition(of: server)) {
            guard await isStarting(server) else { return true }
            if reachesMajority(server) { return false }
            if server.isStartPostponed { return true }
            let isOverdue = ContinuousClock.now - start > options.minorityTimeout ?? options.patience
            guard server.reports.needsMajority || isOverdue else { return false }
            server.isStartPostponed = true
            log.add("server \(server.id.rawValue) does not listen yet, and cannot reach a majority")
            return true
        }
    }

    /// A majority may return without a call that waits for the server, as at the end of a timed pause.
    ///
    /// - Returns: the rest of `timeout`.
    func awaitPostponedStart(of server: HarnessServer, within timeout: Duration) async throws -> Duration {
        guard server.isStartPostponed else { return timeout }
        let start = ContinuousClock.now
        guard try await poll(within: timeout, { await isStarting(server) ? nil : true }) != nil else {
            throw ProcessClusterError(.notSent, "server \(server.id.rawValue) does not listen yet. It needs a majority")
        }
        return timeout - (ContinuousClock.now - start)
    }

    /// A server that has never listened may hang. Only its own report shows that the lack of a majority is the cause.
    func checkPostponedStartsAtEnd() async throws {
        for server in members where server.isStartPostponed {
            if server.reports.needsMajority, !reachesMajority(server) { continue }
            try await wait(until: startCondition(of: server)) { await !isStarting(server) }
        }
    }

    /// Whether the server runs and does not listen yet. Once it listens, its start is no longer postponed.
    private func isStarting(_ server: HarnessServer) async -> Bool {
        guard server.isServing else { return false }
        guard await client.isListening(on: startPort(of: server)) else { return true }
        server.isStartPostponed = false
        return false
    }

    /// Whether the server reaches the leader. Without a leader, whether it reaches enough servers to elect one.
    private func reachesMajority(_ server: HarnessServer) -> Bool {
        func reaches(_ other: HarnessServer) -> Bool {
            other.isServing && Link.between([server.id], and: [other.id]).allSatisfy { proxy.condition(of: $0) != .cut }
        }
        if let leader = members.leader(behind: proxy) { return reaches(member(leader)) }
        return hasMajority(where: reaches)
    }

    private func startPort(of server: HarnessServer) -> UInt16 {
        options.waitsForClientPort ? server.clientPort : server.peerPort
    }

    private func startCondition(of server: HarnessServer) -> String {
        let name = options.waitsForClientPort ? "client" : "peer"
        return "server \(server.id.rawValue) listens on its \(name) port \(startPort(of: server))"
    }
}
