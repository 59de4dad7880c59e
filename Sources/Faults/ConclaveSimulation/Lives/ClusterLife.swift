internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// A run without a plan: `Operators` found a cluster and follow the manual, while clients use every running server.
///
/// Servers find each other by address, and ids are reused. So each `NodeID` here is the number of an `Installation`.
final class ClusterLife<Program: LifeProgram>: FaultTarget {
    let program: Program
    let options: RaftRunOptions
    let portTable: PortTable
    let aims = Mutex(ProcedureFaults())
    let slowness: LastingSlowness?
    private let hosts = Mutex<[NodeID: SimulatedServer<Program.Machine>]>([:])

    init(_ program: Program, _ options: RaftRunOptions) {
        self.program = program
        self.options = options
        let simulation = program.site.simulation
        var random = SimulationRandom(seed: ~simulation.seed &+ 11 << 40)
        let usesNames = options.usesNames ?? (options.profile == .operators && random.happens(perMille: 750))
        portTable = PortTable(story: program.site.story, names: usesNames ? NameServer(simulation) : nil)
        slowness = options.profile == .slow ? LastingSlowness(seed: simulation.seed) : nil
    }

    var site: ClusterSite { program.site }
    var networks: [SimulatedNetwork] { program.networks }
    /// The servers that operators have started and not stopped.
    var ids: [NodeID] { places }
    private var servers: RunningServers<Program.Machine> {
        RunningServers(ids: { self.ids }, server: { self.server($0) })
    }

    func host(_ id: NodeID) -> SimulatedServer<Program.Machine>? { hosts.withLock { $0[id] } }
    func operatorsAllowLoss(of id: NodeID) -> Bool { false }

    /// Does nothing if operators have already started the server.
    func start(_ server: Installation) throws {
        guard !ids.contains(server.number) else { return }
        let mode = server.options.peers.isEmpty ? "--join" : "--peers"
        site.story.tell("operators start \(server.name) at \(server.record.peerAddress) with \(mode)")
        site.withRecord { record in
            record.retired.remove(server.number)
            record.places.append(server.number)
        }
        guard host(server.number) == nil else { return launch(server.number) }
        if let sync = slowness?.sync(of: server), sync > .zero {
            site.story.tell("> each sync of \(server.name) takes \(sync.milliseconds) ms")
            site.setSyncTime(sync, of: server.number)
        }
        let host = try program.install(server)
        hosts.withLock { $0[server.number] = host }
    }

    /// Cuts the server's power. No repair restarts it.
    func stop(_ server: Installation) {
        guard ids.contains(server.number) else { return }
        site.story.tell("\(server.name) stops")
        site.withRecord { record in
            record.retired.insert(server.number)
            record.places.removeAll { $0 == server.number }
        }
        crash(server.number, losesPower: true, isFault: false)
    }

    // MARK: Running

    /// The trace of a failure is the story.
    func run() throws(RaftRunFailure) -> RaftRunReport {
        if options.tellsStory || options.traceCapacity > 0 { site.story.begin() }
        if slowness?.hasDistantLinks == true {
            site.story.tell("> all links have a round trip of 200 ms")
            for network in networks { network.setFaults(.distant) }
        }
        site.network.setFilter { [weak self] _, _, receiver in
            self?.frameArrives(at: receiver)
            return true
        }
        defer { end() }
        do {
            let operators = try simulation.run(deadline: options.faultPhase + RaftRunOptions.overtime) { [self] in
                var operators = Operators(self)
                try await withThrowingTaskGroup(of: Void.self) { clients in
                    for first in 0..<2 { clients.addTask { await self.runClients(from: first) } }
                    defer { clients.cancelAll() }
                    try await operators.work()
                }
                try await operators.finish()
                return operators
            }
            try program.finish(on: servers)
            if let failure = simulation.lateFailure { throw failure }
            return report(on: operators)
        } catch {
            throw RaftRunFailure(error, in: simulation, trace: site.story.lines.map { $0 + "\n" }.joined())
        }
    }

    /// Frees the running servers and their transports, which refer to each other.
    func end() {
        for id in ids { host(id)?.kill() }
        try? simulation.advance(by: .seconds(1))
    }

    /// Runs every second client, one after the other. The gaps keep a run cheap, and let a backup stay current.
    private func runClients(from first: Int) async {
        var random = simulation.makeRandom()
        var client = first
        while !Task.isCancelled {
            let end = simulation.time + .milliseconds(300)
            let numbers = SimulationRandom(seed: random.next())
            await program.work(as: client, on: servers, numbers, until: end)
            await simulation.sleep(for: (.zero ... .seconds(2)).draw(&random))
            client += 2
        }
    }

    private func report(on operators: Operators<Program>) -> RaftRunReport {
        let calls = program.calls
        return RaftRunReport(
            seed: simulation.seed,
            signature: simulation.signature,
            virtualTime: simulation.time,
            operations: calls.made,
            answered: calls.answered,
            commits: Int(operators.era.watch.commitIndex.rawValue),
            elections: operators.eras.reduce(0) { $0 + $1.watch.counts.elections },
            faults: site.story.faultCounts.values.reduce(0, +),
            refusals: portTable.refusalCount,
            faultCounts: site.story.faultCounts,
            procedureCounts: operators.counts,
            story: options.tellsStory ? site.story.lines : []
        )
    }
}
