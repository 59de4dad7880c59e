import ConclaveCluster
package import ConclaveSimulation

/// Runs a workload on a simulated `ActorCluster`, under faults that are drawn from a seed.
package enum ActorRun {
    package static func run(seed: UInt64, _ options: ActorRunOptions) throws(RaftRunFailure) -> RaftRunReport {
        let report = try runOnce(seed: seed, options)
        guard options.isRepeated, (try? runOnce(seed: seed, options))?.signature != report.signature else {
            return report
        }
        let complaint = "\(SimulationError.notRepeatable)"
        throw RaftRunFailure(kind: .broken, seed: seed, complaint: complaint, time: report.virtualTime, trace: "")
    }

    /// How many seeds `find` tries.
    package static let seedLimit: UInt64 = 300

    /// Plants a bug, and returns the first run that shows it. Nil if the checkers miss it.
    package static func find(_ bug: ActorBug) -> RaftRunFailure? {
        for seed in 0..<seedLimit {
            do { _ = try run(seed: seed, ActorRunOptions(planting: bug)) } catch {
                if error.complaint.contains(bug.symptom) { return error }
            }
        }
        return nil
    }

    private static func runOnce(seed: UInt64, _ options: ActorRunOptions) throws(RaftRunFailure) -> RaftRunReport {
        var configuration = Simulation.Configuration()
        // Actors do part of their work at the end of a batch, so both short and long batches matter.
        configuration.messagesPerBatch = seed.isMultiple(of: 2) ? 1 : 16
        let runState = RunState(Simulation(seed: seed, configuration))
        do {
            switch options.workload {
            case .actors: return try play(RemoteWorkload(runState, bug: options.bug), runState, options)
            case .durable:
                let workload = DurableWorkload(runState, bug: options.bug)
                return try HandlerLog.$current.withValue(workload.handlerLog) { try play(workload, runState, options) }
            }
        } catch {
            let (kind, complaint): (RaftRunFailure.Kind, String) =
                switch error {
                case SimulationError.violation(let complaint): (.correctness, complaint)
                case let unsettled as Unsettled: (.liveness, "after the repair: \(unsettled)")
                default: (.broken, "\(error)")
                }
            let time = runState.simulation.time
            throw RaftRunFailure(kind: kind, seed: seed, complaint: complaint, time: time, trace: runState.journal)
        }
    }

    private static func play<Workload: ActorWorkload>(
        _ workload: Workload,
        _ runState: RunState,
        _ options: ActorRunOptions
    ) throws -> RaftRunReport {
        let simulation = runState.simulation
        let servers = try SimulatedActorCluster(simulation, servers: options.servers, options: workload.configure) {
            cluster in
            cluster.system.onLog { runState.note($0.text) }
            return try workload.setUp(cluster, in: runState.process(on: cluster.id))
        }
        defer {
            // The running actors refer to the run state, and so to the simulation.
            for server in servers.servers {
                runState.noteCrash(of: server)
                servers.kill(server)
            }
            try? simulation.advance(by: .seconds(1))
        }
        let faults = try simulation.run(deadline: options.faultPhase + .seconds(3_600)) {
            try await Rounds(workload, servers, runState, options.profile).run(for: options.faultPhase)
        }
        return servers.report(operations: runState.operationCount, faults: faults)
    }
}

/// Alternates rounds of overlapping faults with repairs, after each of which everything must work again.
///
/// Idle time is cheap, and finds little. So the load is light, with a burst just before each fault and repair.
private final class Rounds<Workload: ActorWorkload> {
    /// How long the cluster may take to recover. It includes the timeouts of the calls that are still open.
    private static var recoveryBound: Duration { .seconds(60) }

    private let workload: Workload
    private let person: Operator<Workload.Program>
    private let runState: RunState
    private var random: SimulationRandom
    private var faults: [ActorFault]
    private var faultCount = 0

    private var now: Duration { runState.simulation.time }

    init(
        _ workload: Workload,
        _ servers: SimulatedActorCluster<Workload.Program>,
        _ runState: RunState,
        _ profile: FaultProfile
    ) {
        (self.workload, self.runState) = (workload, runState)
        person = Operator(servers, runState)
        random = runState.simulation.makeRandom()
        faults = ActorFault.allCases.filter { $0.belongs(to: profile) && !Workload.irrelevantFaults.contains($0) }
    }

    /// Returns the number of faults.
    func run(for duration: Duration) async throws -> Int {
        // Some faults hide the effects of others. So half of the seeds leave out about half of the kinds.
        if random.oneIn(2), case let some = faults.filter({ _ in random.oneIn(2) }), !some.isEmpty { faults = some }
        if Workload.startUpTime > .zero { await pass(Workload.startUpTime) }
        repeat {
            for _ in 0..<random.number(1...8) where now < duration {
                await burst()
                let fault = random.pick(faults)
                if try fault?.inject(person, runState, &random) != nil { faultCount += 1 }
                await work(for: fault?.duration(&random) ?? ActorFault.duration(&random))
                guard random.oneIn(2) else { continue }
                await burst()
                try repair()
                await work(for: ActorFault.duration(&random))
            }
            try await recover()
        } while now < duration
        return faultCount
    }

    // MARK: Load

    private func startOperation() {
        guard let server = random.pick(person.servers.servers.filter { person.servers.program(on: $0) != nil }),
            let program = person.servers.program(on: server)
        else { return }
        workload.work(on: program, &random)
    }

    /// Starts operations that are at various steps when it returns.
    private func burst() async {
        for _ in 0..<random.number(2...8) {
            startOperation()
            await pass(.microseconds(random.number(0...2_500)))
        }
    }

    private func work(for duration: Duration) async {
        let end = now + duration
        while now < end {
            startOperation()
            await pass(min(random.milliseconds(1...500), end - now))
        }
    }

    private func pass(_ duration: Duration) async {
        await runState.simulation.sleep(for: duration)
        person.tend()
        workload.check()
    }

    // MARK: Repairs

    private func repair() throws {
        runState.note("repair")
        person.servers.heal()
        person.servers.setNetworkFaults(NetworkFaults())
        for server in person.members { person.servers.machine(of: server).slowDisk(by: .zero) }
        try person.restartAll()
    }

    private func recover() async throws {
        try repair()
        let deadline = now + Self.recoveryBound
        while true {
            await pass(.milliseconds(400))
            do {
                try await verify()
                return runState.note("everything works")
            } catch {
                guard now < deadline else { throw Unsettled(description: "\(error)") }
            }
            try person.restartAll()
        }
    }

    private func verify() async throws {
        try person.requireIdle()
        try runState.requireNoWaits()
        let clusters = person.members.compactMap(person.servers.cluster)
        let programs = person.members.compactMap(person.servers.program)
        try Unsettled.unless(programs.count == person.members.count, "a server has not started")
        for cluster in clusters {
            let status = cluster.status
            let isWhole = status.members.map(\.id) == person.members && status.hasMajority
            try Unsettled.unless(isWhole && status.members.allSatisfy { $0.isActive && $0.isConnected }, "\(status)")
            for traffic in cluster.remote.traffic {
                // Only a living actor has a proxy. Each of the two services has a second address.
                let exports = person.servers.cluster(on: traffic.server)?.remote.exportCount ?? 0
                let isEmpty = traffic.queuedBytes == 0 && traffic.partialBytes == 0 && traffic.openReplies == 0
                try Unsettled.unless(isEmpty && traffic.proxies <= exports + 2, "\(cluster.id) still holds \(traffic)")
            }
        }
        try await workload.verify(programs)
    }
}
