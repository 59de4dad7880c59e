// Examples of Sources/Manual/Testing/TestingOnProcesses.md

import ConclaveHarness

func serveLocks(_ server: HarnessEnvironment) async throws {
    let system = ActorSystem("locks")
    system.onLog { server.log($0.text) }
    let node = try RaftNode(
        server.raftOptions(cluster: "locks"),
        machine: Locks(),
        storage: .directory(server.directory),
        transport: server.transport(),
        in: system
    )
    let client = try RaftClient([node], in: system)
    try server.serve(in: system) { owner in
        try await client.submit(.acquire(lock: "printer", owner: owner), timeout: .seconds(50))?.owner ?? "free"
    }
    try await system.run()
}
