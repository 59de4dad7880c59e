import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveRemote

/// For the thread sanitizer. `Scripts/thread-sanitizer` runs them briefly, and with `--cluster` for a minute each.
@Suite(.admitted(.alone)) struct ClusterStressTests {
    private typealias Message = RemoteDesk.Message
    private static let patience = Duration.seconds(120)

    @Test(
        "names, groups and a singleton work on real sockets while connections are lost",
        .enabled(if: stressDuration(0) > .zero, "needs real time; set CONCLAVE_STRESS_SECONDS"),
        .timeLimit(.minutes(10))
    )
    func namesAmidCuts() async throws {
        let clusters = try await Self.start()
        let end = ContinuousClock.now + stressDuration(0)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for home in clusters {
                let router = try home.singleton("desk") { _ in RemoteDesk(log: RemoteLog()) }
                for other in clusters {
                    group.addTask {
                        for round in 1... {
                            try await Self.use(round, home, from: other, router)
                            if ContinuousClock.now >= end { return }
                        }
                    }
                }
            }
            try await group.waitForAll()
        }
        for cluster in clusters { await cluster.system.shutdown() }
    }

    @Test(
        "durable actors count each request once amid lost connections and full routers",
        .enabled(if: stressDuration(0) > .zero, "needs real time; set CONCLAVE_STRESS_SECONDS"),
        .timeLimit(.minutes(10))
    )
    func durableAmidCuts() async throws {
        let clusters = try await Self.start()
        let end = ContinuousClock.now + stressDuration(0)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for cluster in clusters {
                _ = try cluster.host(DurableSum.self)
                for caller in 0..<4 {
                    group.addTask { try await Self.count("\(cluster.id)/\(caller)", through: cluster, until: end) }
                }
            }
            try await group.waitForAll()
        }
        for cluster in clusters { await cluster.system.shutdown() }
    }

    private static func start() async throws -> [ActorCluster] {
        var clusters: [ActorCluster] = []
        for number: UInt64 in 1...3 {
            var options = ActorClusterOptions(joiningAs: NodeID(number), directory: "")
            if number == 1 { options = ActorClusterOptions(directory: "", isNewCluster: true) }
            options.storage = .memory()
            options.lease = .seconds(10)
            options.durable.idleTicks = 1
            let cluster = try await ActorCluster(options, in: ActorSystem("\(number)", workers: 2))
            try await clusters.first?.add(cluster.id, at: cluster.address, timeout: patience)
            clusters.append(cluster)
        }
        return clusters
    }

    private static func count(_ key: String, through cluster: ActorCluster, until end: ContinuousClock.Instant)
        async throws
    {
        let sums = try cluster.host(DurableSum.self)
        let ballast = [UInt8](repeating: 0, count: 1_000_000)
        // Under the sanitizer, filling the routers takes longer than a brief run may.
        let fillsRouter = key.hasSuffix("0") && stressDuration(0) >= .seconds(30)
        var total = 0
        repeat {
            total += 1
            // A new actor, which is soon passivated.
            _ = try? await sums.ask("\(key)/\(total)", timeout: patience) { .add(1, $0) }
            if total % 100 == 16, fillsRouter { for _ in 0..<50 { sums.send(.ignore(ballast), to: key) } }
            if total % 16 == 0 { cluster.remote.directory.peer(NodeID(1))?.tell(.end(.linkLost("cut"))) }
            var answer: Int?
            while answer == nil {
                do {
                    _ = try await sums.ask(key, requestID: "\(total)", timeout: patience) { .add(1, $0) }
                    answer = try await sums.ask(key, timeout: patience) { .add(0, $0) }
                } catch let error as ClusterError where error.reason == .outcomeUnknown {}
            }
            try #require(answer == total)
        } while total < 16 || ContinuousClock.now < end
    }

    private static func use(_ round: Int, _ home: ActorCluster, from other: ActorCluster, _ router: ActorRef<Message>)
        async throws
    {
        let name = "\(home.id)/\(other.id)/\(round)"
        let actor = try home.system.spawn { RemoteDesk(log: RemoteLog()) }
        try await home.register(actor, as: name, timeout: patience)
        try home.group("desks", of: Message.self).join(actor)
        try other.group("desks", of: Message.self).broadcast(.note(round))
        let found = try await other.find(name, of: Message.self, timeout: patience)
        if round % 8 == 0 { other.remote.directory.peer(home.id)?.tell(.end(.linkLost("cut"))) }
        for target in [found, router] {
            // An ask may fail amid cuts.
            let answer = try? await target.ask(timeout: patience) { .echo(round, $0) }
            #expect((answer ?? round) == round)
        }
        #expect(other.status.members.count > 0)
        actor.stop()
        _ = try await found.terminated()
    }
}
