import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveDistributed

distributed actor Cashier {
    typealias ActorSystem = ClusterActorSystem

    distributed func pay(seconds: Int) async throws {
        try await actorSystem.cluster.system.clock.sleep(for: .seconds(seconds))
    }

    distributed func paySlowly() async throws { try await pay(seconds: 3) }
}

/// Runs an actor on a thread that may block.
private final class BlockingExecutor: SerialExecutor {
    private let queue = DispatchQueue(label: "vault")

    func enqueue(_ job: UnownedJob) { queue.async { job.runSynchronously(on: self.asUnownedSerialExecutor()) } }
}

distributed actor Strongroom {
    typealias ActorSystem = ClusterActorSystem

    private static let executor = BlockingExecutor()
    private let work: @Sendable () -> Void

    init(actorSystem: ClusterActorSystem, work: @escaping @Sendable () -> Void) {
        self.actorSystem = actorSystem
        self.work = work
    }

    nonisolated var unownedExecutor: UnownedSerialExecutor { Self.executor.asUnownedSerialExecutor() }

    distributed func open() { work() }
}

private func outcome(of call: () async throws -> Void) async -> String {
    do { try await call() } catch { return "\(error)" }
    return "answered"
}

@Suite(.admitted(.realTime)) struct DistributedStopTests {
    enum Ending: CaseIterable {
        case stop, shutdown

        func apply(to cluster: ActorCluster) async {
            switch self {
            case .stop: await cluster.stop()
            case .shutdown: await cluster.system.shutdown()
            }
        }
    }

    @Test("a stop refuses new calls, and answers running ones first", .proves("unique-18"), arguments: Ending.allCases)
    func runningCalls(ending: Ending) throws {
        let pair = try ServerPair()
        let home = ClusterActorSystem(pair.home)
        let away = ClusterActorSystem(pair.away)
        try pair.simulation.run {
            let cashiers = (0..<2).map { _ in Cashier(actorSystem: home) }
            defer { withExtendedLifetime(cashiers) {} }
            try await home.register(cashiers[0], as: "till")
            let far = try cashiers.map { try Cashier.resolve(id: $0.id, using: away) }
            let calls = (far + far).map { cashier in
                Task(executorPreference: pair.away.system.taskExecutor) { try await cashier.paySlowly() }
            }
            await pair.simulation.sleep(for: .milliseconds(100))
            async let stop: Void = ending.apply(to: pair.home)
            await pair.simulation.sleep(for: .seconds(2))
            #expect(await outcome { try await far[0].pay(seconds: 0) }.hasPrefix(AskError.noProcess.description))
            #expect(pair.away.status.nameCount == 1)
            for call in calls { try await call.value }
            await stop
        }
    }

    @Test("calls that never end share one deadline", .proves("unique-18"), arguments: Ending.allCases)
    func endlessCalls(ending: Ending) throws {
        let pair = try ServerPair()
        let home = ClusterActorSystem(pair.home)
        let away = ClusterActorSystem(pair.away, callTimeout: .seconds(100))
        try pair.simulation.run {
            let cashiers = (0..<10).map { _ in Cashier(actorSystem: home) }
            defer { withExtendedLifetime(cashiers) {} }
            let calls = try cashiers.map { try Cashier.resolve(id: $0.id, using: away) }.map { cashier in
                Task(executorPreference: pair.away.system.taskExecutor) { try await cashier.pay(seconds: 1000) }
            }
            await pair.simulation.sleep(for: .seconds(1))
            let start = pair.simulation.time
            await ending.apply(to: pair.home)
            #expect((.seconds(5) ..< .seconds(8)).contains(pair.simulation.time - start))
            for call in calls { await #expect(throws: AskError.self) { try await call.value } }
        }
    }

    @Test("the end of a lease cancels a running call", .proves("unique-18"))
    func leaseEnds() throws {
        let pair = try ServerPair()
        let home = ClusterActorSystem(pair.home)
        try pair.simulation.run {
            let cashier = Cashier(actorSystem: home)
            try await home.register(cashier, as: "till")
            let proxy = try Cashier.resolve(id: cashier.id, using: ClusterActorSystem(pair.home))
            pair.servers.partition([pair.home.id])
            #expect(await outcome { try await proxy.paySlowly() }.contains("killed"))
            withExtendedLifetime(cashier) { #expect(pair.home.distributedCalls.count == 0) }
        }
    }

    // The end of a lease kills the host.
    @Test(
        "calls that wait for a busy actor do not begin after a stop or a kill",
        .proves("unique-18"),
        .timeLimit(.minutes(5)),
        arguments: [false, true]
    )
    func waitingCalls(isKilled: Bool) async throws {
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        let cluster = try await ActorCluster(options, in: ActorSystem("vault", workers: 2, failureOutput: .none))
        let home = ClusterActorSystem(cluster)
        let begun = SharedValue(0)
        let release = DispatchSemaphore(value: 0)
        let vault = Strongroom(actorSystem: home) {
            begun.value += 1
            if begun.value == 1 { release.wait() }
        }
        let caller = ClusterActorSystem(cluster, callTimeout: .seconds(120))
        let proxy = try Strongroom.resolve(id: vault.id, using: caller)
        func wait(until condition: () -> Bool) async throws {
            // Polls, because these calls block real threads, and no event reports their progress.
            while !condition() { try await Task.sleep(for: .milliseconds(1)) }
        }
        let first = Task { try await proxy.open() }
        try await wait { begun.value == 1 }
        let calls = (0..<20).map { _ in Task { try await proxy.open() } }
        try await wait { cluster.distributedCalls.count == 21 }
        if isKilled { home.host(of: vault.id).kill() }
        let stop = Task { if !isKilled { await cluster.stop() } }
        try await wait { cluster.distributedCalls.count == 0 || !cluster.distributedCalls.mayBegin }
        release.signal()
        for call in calls { await #expect(throws: AskError.self) { try await call.value } }
        #expect(await (outcome { try await first.value } == "answered") != isKilled)
        try await vault.open()
        #expect(begun.value == 2)
        await stop.value
        await cluster.system.shutdown()
    }
}
