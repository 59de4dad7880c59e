import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

#if os(Linux)
    @Suite(.admitted(.realTime)) struct JobTrapTests {
        // Real threads. The lease is long, so that a busy machine changes nothing.
        @Test("with trap isolation, work that traps has the outcome crashed")
        func trap() async {
            await #expect(processExitsWith: .success) {
                try await survivesTrap(in: startServer(ActorSystem("traps", workers: 2, trapIsolation: .upTo(2))))
            }
        }

        @Test("without trap isolation, work that traps ends no second server", .proves("durable-17"))
        func secondServer() async {
            await #expect(processExitsWith: .success) {
                let servers = try await DurableSum.startThreeServers()
                // Each query takes a round of Raft.
                while try await servers[0].durableActors.kinds(timeout: long).first?.shards.count != 3 {}
                let victim = servers[servers[0].status.leader == servers[1].id ? 2 : 1]
                let epoch = servers[0].replica.view.content.ownership.membership(of: victim.id)?.epoch ?? 0
                victim.replica.raft.node.kill()
                // The leader would do the same after a lease.
                _ = try await servers[0].client.submit(ClusterCommand.suspend(epoch: epoch).encoded, timeout: long)
                try await survivesTrap(in: servers[0])
            }
        }

        @Test("a new cluster runs jobs although one founder has not started")
        func absentFounder() async throws {
            let ports = Dictionary(uniqueKeysWithValues: try (1...3).map { (NodeID($0), try RaftPort()) })
            var servers: [ActorCluster] = []
            for id in [NodeID(1), NodeID(2)] {
                var options = ActorClusterOptions(
                    id: id,
                    peers: ports.mapValues { "127.0.0.1:\($0.number)" },
                    directory: ""
                )
                options.storage = .memory()
                options.port = ports[id]
                options.isNewCluster = true
                servers.append(try await ActorCluster(options, in: ActorSystem("server", workers: 2)))
            }
            try servers[0].run(Errand.self) { job, _ in job.name }
            #expect(try await outcomes(of: [Errand(name: "a")], in: servers[0]) == ["a": [.done("a")]])
            for server in servers { await server.system.shutdown() }
        }

        @Test("after work has ignored its timeout, a trap of that job ends no process")
        func trapAfterAbandonedWork() async {
            await #expect(processExitsWith: .success) {
                let cluster = try await startServer(ActorSystem("traps", workers: 2), lease: .seconds(4))
                let backoff = RestartBackoff(.milliseconds(1), upTo: .milliseconds(1))
                let hasHung = SharedValue(false)
                try cluster.run(Errand.self, timeout: .milliseconds(50), backoff: backoff) { _, _ in
                    precondition(!hasHung.value, "the test's work traps")
                    hasHung.value = true
                    // Hangs in a task that the cancellation does not reach. The test never waits for this sleep.
                    try await Task { try await Task.sleep(for: .seconds(3600)) }.value
                    return "late"
                }
                let outcomes = try await outcomes(of: [Errand(name: "a")], in: cluster)
                precondition(outcomes == ["a": [.crashed]], "\(outcomes)")
            }
        }

        @Test("a job whose message traps is paused, and frees its slot")
        func trapInMessage() async {
            await #expect(processExitsWith: .success) {
                let cluster = try await startServer(ActorSystem("traps", workers: 2, trapIsolation: .upTo(2)))
                try cluster.run(Errand.self, limit: 1) { job, _ in
                    if job.name == Errand.trapsIfFailed { throw JobFailure("refused") }
                    return job.name
                }
                let keys = try await cluster.host(Errands.self).ask("first", timeout: long) {
                    .start([Errand(name: Errand.trapsIfFailed)], $0)
                }
                // Each query takes a round of Raft.
                while try await cluster.durableActors.actor(keys[0], of: "conclave.job/errand", timeout: long)
                    .stateJSON?.contains(#""state":"paused""#) != true
                {}
                let outcomes = try await outcomes(of: [Errand(name: "a")], in: cluster)
                precondition(outcomes == ["a": [.done("a")]], "\(outcomes)")
            }
        }
    }

    private let long = Duration.seconds(120)

    private func startServer(_ system: ActorSystem, lease: Duration = .seconds(20)) async throws -> ActorCluster {
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        options.lease = lease
        return try await ActorCluster(options, in: system)
    }

    private func outcomes(of errands: [Errand], in cluster: ActorCluster) async throws -> [String: [JobOutcome<String>]]
    {
        _ = try await cluster.host(Errands.self).ask("s", timeout: long) { .start(errands, $0) }
        return try await cluster.wait(for: Errands.self, key: "s", timeout: long) { $0.outcomes.count == errands.count }
            .outcomes
    }

    private func survivesTrap(in cluster: ActorCluster) async throws {
        try cluster.run(Errand.self) { job, _ in
            await Task.yield()
            async let name = {
                precondition(job.name != "trap", "a child task of the test's work traps")
                return job.name
            }()
            return await name
        }
        let outcomes = try await outcomes(of: [Errand(name: "trap"), Errand(name: "fine")], in: cluster)
        precondition(outcomes == ["trap": [.crashed], "fine": [.done("fine")]], "\(outcomes)")
    }
#endif
