internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// The clients of a `ClusterWorkload`, which work all the time, and the checks of a repaired Raft cluster.
final class RaftLoad<Workload: ClusterWorkload>: RunLoad {
    private let world: RaftWorld<Workload>
    private let options: RaftRunOptions
    private let writeCount = Mutex(0)

    init(_ world: RaftWorld<Workload>, _ options: RaftRunOptions) {
        self.world = world
        self.options = options
    }

    private var simulation: Simulation { world.simulation }
    private var workload: Workload { world.workload }

    private var servers: RunningServers<Workload.Machine> {
        RunningServers(ids: { [world] in world.ids }, server: { [world] in world.server($0) })
    }

    var calls: (made: Int, answered: Int) { workload.calls }
    var trace: String { simulation.trace.withOlderNotes }
    var timeline: String? { workload.timeline }

    func runClients() async {
        let end = options.faultPhase
        await withTaskGroup { group in
            for client in 0..<options.clients {
                let random = simulation.makeRandom()
                group.addTask { [self] in await workload.work(as: client, on: servers, random, until: end) }
            }
            if let pause = options.transfersWithin {
                await handOver(simulation.makeRandom(), within: pause, until: end)
            }
        }
    }

    private func handOver(_ random: SimulationRandom, within pause: Duration, until end: Duration) async {
        var random = random
        while simulation.time < end {
            await simulation.sleep(for: .nanoseconds(Int64.random(in: 1...Int64(pause.nanoseconds), using: &random)))
            let target = world.ids.randomElement(using: &random)
            let asked = world.ids.randomElement(using: &random) ?? world.ids[0]
            _ = await world.administrate(.transferLeadership(to: target), at: asked)
        }
    }

    func work(before step: FaultPlan.Step, gap: Duration) async {
        if step.time > simulation.time { await simulation.sleep(for: step.time - simulation.time) }
    }

    func inject(_ fault: Fault) -> FaultOutcome { world.attempt(fault).outcome }

    // MARK: Checks

    func waitForRecovery() async { await simulation.sleep(for: .milliseconds(50)) }

    func isWritable() async -> Bool {
        for id in world.ids where await writes(on: id) { return true }
        return false
    }

    /// The workload has checked each reply.
    func verify() {}

    /// Every server must answer a read and a write over the longest links that the default times allow.
    func probe() async throws {
        guard options.profile.hasNetworkFaults, simulation.seed.isMultiple(of: 2) else { return }
        world.site.story.tell("> a last check: all links get a round trip of 200 ms")
        world.network.setFaults(.distant)
        defer { world.network.setFaults(NetworkFaults()) }
        let end = simulation.time + options.livenessBound * 2
        for id in world.ids {
            while await !readsAndWrites(on: id) {
                try Unsettled.unless(
                    simulation.time < end,
                    "server \(id) did not answer a read and a write at a round trip of 200 ms"
                )
                await waitForRecovery()
            }
        }
        // The last commit index is still on its way to the followers.
        await simulation.sleep(for: .milliseconds(300))
    }

    func finish() throws {
        try workload.finish(on: servers)
        if world.nodeOptions.consensus.waitsForLeader { try checkHeldRequests() }
    }

    /// A server that has just started knows no leader. It must hold a read and a write until it does.
    private func checkHeldRequests() throws {
        let losses = world.site.withRecord { $0.losses }
        let intact = world.places.filter { !losses.contains($0) }
        guard let id = intact.first(where: { world.server($0)?.status.current.role == .follower }) else { return }
        world.site.story.tell("> a last check: \(world.name(id)) restarts, and gets requests at once")
        world.crash(id, losesPower: false, isFault: false)
        world.launch(id)
        let isAnswered = try simulation.run { await self.readsAndWrites(on: id) }
        try Unsettled.unless(isAnswered, "server \(id) did not answer a read and a write within its wait for a leader")
    }

    private func writes(on id: NodeID) async -> Bool {
        guard let server = world.server(id) else { return false }
        let number = writeCount.withLock { count in
            count += 1
            return count
        }
        return await workload.write("alive-\(number)", on: server, id)
    }

    private func readsAndWrites(on id: NodeID) async -> Bool {
        guard let server = world.server(id) else { return false }
        async let isWritten = writes(on: id)
        let isRead = await withCheckedContinuation { continuation in
            server.read(ReadBarrier { continuation.resume(returning: (try? $0.get()) != nil) })
        }
        return await isWritten && isRead
    }
}
