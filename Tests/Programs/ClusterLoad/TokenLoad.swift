import ConclaveCluster

/// Uses a singleton, a contested name and a group until the process ends, and records each fencing token.
struct TokenLoad {
    /// Short, so that an outage is measured and not the wait for a lost message.
    static let timeout = Duration.milliseconds(100)

    let cluster: ActorCluster
    let journal: Journal

    func start() throws {
        let issuer = try cluster.singleton("issuer") { [journal, id = cluster.id.rawValue] token in
            journal.note("started \(token)")
            return Issuer(grant: Issuer.Grant(token: token, server: id))
        }
        let group = try cluster.group("echoes", of: Echo.Message.self)
        repeatForever { try await ask(issuer) }
        repeatForever { try await holdName(in: group) }
    }

    private func repeatForever(_ step: @escaping @Sendable () async throws -> Void) {
        Task {
            while true {
                try? await step()
                // Paces the load on real processes.
                try await Task.sleep(for: .milliseconds(10))
            }
        }
    }

    private func ask(_ issuer: ActorRef<Issuer.Message>) async throws {
        let start = now()
        let grant = try await issuer.ask(timeout: Self.timeout) { .grant($0) }
        journal.note("singleton \(start) \(grant.token) \(grant.server)")
    }

    /// Each call makes a new actor known to the other servers, which must forget it again.
    private func holdName(in group: Group<Echo.Message>) async throws {
        let echo = try cluster.system.spawn { Echo() }
        defer { echo.stop() }
        group.join(echo)
        group.broadcast(.add(1))
        let start = now()
        if let token = try? await cluster.register(echo, as: "contested", timeout: .seconds(1)) {
            journal.note("name \(start) \(token) \(cluster.id.rawValue)")
        }
        try await cluster.find("contested", of: Echo.Message.self, timeout: Self.timeout).send(.add(1))
    }
}

private struct Issuer: Behavior {
    struct Grant: Codable, Sendable {
        let token: UInt64
        let server: UInt64
    }
    enum Message: Codable, Sendable { case grant(Reply<Grant>) }
    let grant: Grant

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        if case .grant(let reply) = message { reply(grant) }
    }
}
