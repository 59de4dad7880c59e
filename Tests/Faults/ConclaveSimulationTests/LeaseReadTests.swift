// Reads under a lease (rule P24) on machines with different clocks.

import Conclave
import ConclaveNet
import ConclavePlantedBugs
import ConclaveRaft
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveActorSimulation
@testable import ConclaveSimulation
@testable import RaftCore

@Suite(.admitted(.computing)) struct LeaseReadTests {
    /// Three servers, the first of which leads. By default its clock is as slow as leases allow.
    private struct Cluster: Sendable {
        let simulation: Simulation
        let world: RaftWorld<RegisterWorkload>
        /// When reads at the first server were sent and answered.
        let answers = Answers()
        let old = NodeID(1)
        var others: [NodeID] { world.ids.filter { $0 != old } }

        /// - Parameter isBusy: whether time may pass before all ready actors have run.
        init(seed: UInt64, clock: Int = -100_000, leaseDriftPercent: Int? = 10, isBusy: Bool = true) throws {
            var configuration = Simulation.Configuration()
            if !isBusy { configuration.earlyAlarmsPerMille = 0 }
            simulation = Simulation(seed: seed, configuration)
            var options = RaftRunOptions()
            options.leaseDriftPercent = leaseDriftPercent
            options.clocksPartsPerMillion = [clock]
            world = try RaftWorld(simulation, options)
        }

        func run(_ body: @escaping @Sendable () async throws -> Void) throws { try simulation.run { try await body() } }

        func status(_ id: NodeID) -> RaftStatus {
            guard let server = world.server(id) else { preconditionFailure("\(id) is down") }
            return server.status.current
        }

        func pass(_ milliseconds: Int64) async { await simulation.sleep(for: .milliseconds(milliseconds)) }

        /// Waits until the first server leads and has a lease.
        func settle() async {
            while !world.ids.allSatisfy({ status($0).leader == old }) {
                _ = await transfer(to: old, asking: NodeID(2))
                await pass(50)
            }
            await pass(500)
        }

        func transfer(to target: NodeID, asking id: NodeID) async -> Bool {
            guard let server = world.server(id) else { return false }
            return await withCheckedContinuation { continuation in
                server.administrate(
                    .transferLeadership(to: target),
                    AdminCompletion {
                        if case .success = $0 {
                            continuation.resume(returning: true)
                        } else {
                            continuation.resume(returning: false)
                        }
                    }
                )
            }
        }

        func read() {
            let asked = simulation.time
            world.server(old)?.read(
                QueryCompletion<RegisterMachine>("key") { [answers, simulation] result in
                    if case .success = result { answers.record(asked, simulation.time) }
                }
            )
        }

        /// Loses everything that is sent to the first server, and what it sends to others than `mayReach`.
        func cutOff(mayReach: NodeID? = nil) {
            for other in others {
                world.network.cut(from: other, to: old)
                if other != mayReach { world.network.cut(from: old, to: other) }
            }
        }
    }

    private final class Answers: Sendable {
        private let times = Mutex<[(asked: Duration, answered: Duration)]>([])
        func record(_ asked: Duration, _ answered: Duration) { times.withLock { $0.append((asked, answered)) } }
        var all: [(asked: Duration, answered: Duration)] { times.withLock { $0 } }
    }

    @Test("P24: a lease answers reads at once, even if all links are cut")
    func noRoundTrip() throws {
        for seed in 0..<10 as Range<UInt64> {
            let leased = try Cluster(seed: seed, isBusy: false)
            try leased.run {
                await leased.settle()
                leased.cutOff()
                leased.read()
                await leased.pass(1)
            }
            // Half a microsecond is shorter than every delay of the network, so no message can have been sent.
            #expect(leased.answers.all.map { $0.answered - $0.asked } == [.zero], "seed \(seed)")

            let unleased = try Cluster(seed: seed, leaseDriftPercent: nil)
            try unleased.run {
                await unleased.settle()
                unleased.read()
                await unleased.pass(100)
                unleased.cutOff()
                unleased.read()
                await unleased.pass(3_000)
            }
            #expect(unleased.answers.all.count == 1 && unleased.answers.all.allSatisfy { $0.answered > $0.asked })
        }
    }

    /// Sends reads to a leader without connections. Returns when the last answered read was sent, and when another
    /// leader was elected. Both times count from the loss of the connections.
    private func cutOff(seed: UInt64, clock: Int) throws -> (lastAnswered: Duration, elected: Duration) {
        let cluster = try Cluster(seed: seed, clock: clock)
        let times = Mutex((cut: Duration.zero, elected: Duration.zero))
        try cluster.run {
            await cluster.settle()
            cluster.cutOff()
            times.withLock { $0.cut = cluster.simulation.time }
            while !cluster.others.contains(where: { cluster.status($0).role == .leader }) {
                cluster.read()
                await cluster.pass(1)
            }
            times.withLock { $0.elected = cluster.simulation.time }
            for _ in 0..<1_000 {
                cluster.read()
                await cluster.pass(1)
            }
        }
        let (cut, elected) = times.withLock { $0 }
        return ((cluster.answers.all.map(\.asked).max() ?? cut) - cut, elected - cut)
    }

    @Test("P24: a lease ends before another leader is elected, within the drift bound")
    func cutOff() throws {
        var longest = Duration.zero
        for seed in 0..<20 as Range<UInt64> {
            let (lastAnswered, elected) = try cutOff(seed: seed, clock: -100_000)
            #expect(lastAnswered < elected, "seed \(seed)")
            longest = max(longest, lastAnswered)
            if !TestSettings.isFull, seed >= 4, longest > .milliseconds(100) { break }
        }
        // The lease was used for a while.
        #expect(longest > .milliseconds(100))
    }

    @Test("P24: a clock beyond the drift bound lets two leaders overlap, which is found")
    func beyondTheBound() throws {
        let caught = (0..<20 as Range<UInt64>).contains { seed in
            do { _ = try cutOff(seed: seed, clock: -700_000) } catch { return "\(error)".contains("lease: server") }
            return false
        }
        #expect(caught)
    }

    @Test("P24: a follower that breaks its promise to the leader is found")
    func forgottenPromise() {
        var options = Self.options(clocks: [])
        // Removes the promise, so that only the leader's term counts.
        options.faultInjection.beforeInput = { _, core in core.promiseUntil = 0 }
        options.faultInjection.afterInput = { _, _, core in core.promiseUntil = 0 }
        let caught = (0..<20 as Range<UInt64>).contains { seed in
            do throws(RaftRunFailure) { _ = try RaftSimulation.run(seed: seed, options) } catch {
                return error.checker == "lease promise"
            }
            return false
        }
        #expect(caught)
    }

    @Test("P24, P25: a leader stops using its lease when it transfers leadership")
    func transfer() throws {
        for seed in 0..<20 as Range<UInt64> {
            // On a busy machine, the transfer could begin after the second read.
            let cluster = try Cluster(seed: seed, isBusy: false)
            let target = NodeID(seed % 2 == 0 ? 2 : 3)
            let bothLed = Mutex(false)
            try cluster.run {
                await cluster.settle()
                cluster.read()
                // An unstructured task would run outside of the simulation.
                async let transferred = cluster.transfer(to: target, asking: cluster.old)
                // The target still hears from the leader, but the leader hears from no server.
                cluster.cutOff(mayReach: target)
                await cluster.pass(1)
                for _ in 0..<400 {
                    cluster.read()
                    await cluster.pass(1)
                    let hasNext = cluster.status(target).role == .leader
                    if hasNext, cluster.status(cluster.old).role == .leader { bothLed.withLock { $0 = true } }
                }
                cluster.world.network.healLinks()
                _ = await transferred
            }
            #expect(
                bothLed.withLock { $0 },
                "seed \(seed): the old leader never took itself for one beside the new one"
            )
            #expect(cluster.answers.all.count == 1, "seed \(seed): \(cluster.answers.all)")
        }
    }

    private static func options(clocks: [Int]) -> RaftRunOptions {
        var options = RaftRunOptions()
        options.profile = .net
        options.faultPhase = .seconds(10)
        options.leaseDriftPercent = 10
        options.clocksPartsPerMillion = clocks
        options.transfersWithin = .seconds(3)
        return options
    }

    @Test("P24: lease reads are linearizable under faults, transfers and bounded drift", .proves("raft-4", "store-2"))
    func linearizable() throws {
        for seed in 0..<testSize(quick: 3, full: 6) as Range<UInt64> {
            let clocks =
                [[-100_000, 0, 0], [0, -50_000, 50_000], [100_000, 0, 50_000]][Int(seed % 3)]
            #expect(try RaftSimulation.run(seed: seed, Self.options(clocks: clocks)).answered > 0)
        }
    }
}
