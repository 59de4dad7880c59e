internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveCluster
internal import ConclaveRaft
internal import RaftCore

/// A run without a plan: operators stop all servers gracefully and restart them, again and again.
///
/// They stop them one after another or all at once, mostly under load. They also do so on slow disks, across cut links,
/// and while a peer reconnects. Each stop must end in time and run its hooks. `Bookings` checks the messages.
struct Deployments: Sendable {
    private enum Call: String, CaseIterable { case stop, shutdown }

    private let simulation: Simulation
    private let options: RaftRunOptions
    private let settings: DeployedProgram.Settings
    private let servers: SimulatedActorCluster<DeployedProgram>
    private let bookings = Bookings()
    private let slowWork = SlowWork()
    private var random: SimulationRandom
    private var counts: [String: Int] = [:]
    private var hasLoad = true
    /// How long all disks stall during the current stops.
    private var stallTime = Duration.zero
    /// How much longer the current stop may take.
    private var backlogTime = Duration.zero
    /// The durable actors of the numbers before this one no longer change.
    private var firstOpenNumber = 0
    private var bookedCount = 0

    init(_ simulation: Simulation, _ options: RaftRunOptions) throws {
        self.simulation = simulation
        self.options = options
        var random = simulation.makeRandom()
        let settings = DeployedProgram.Settings(using: &random)
        self.settings = settings
        self.random = random
        servers = try SimulatedActorCluster(simulation, servers: options.nodes) { [bookings, slowWork] in
            var program = try await DeployedProgram($0, settings, bookings)
            if settings.hasSlowWork { program.slowWork = try slowWork.start(on: $0, in: simulation) }
            return program
        }
    }

    private var story: RunStory { servers.story }

    /// The trace of a failure is the story.
    func run() throws(RaftRunFailure) -> RaftRunReport {
        if options.tellsStory || options.traceCapacity > 0 { story.begin() }
        story.tell("the program has \(settings)")
        defer {
            // The running actors refer to the simulation.
            for id in servers.servers { servers.kill(id) }
            try? simulation.advance(by: .seconds(1))
        }
        do {
            let ended = try simulation.run(deadline: options.faultPhase + RaftRunOptions.overtime * options.nodes) {
                var operators = self
                try await waitForHealth()
                repeat { try await operators.deploy() } while simulation.time < options.faultPhase
                return operators
            }
            if let failure = simulation.lateFailure { throw failure }
            return ended.report
        } catch {
            throw RaftRunFailure(error, in: simulation, trace: story.lines.map { $0 + "\n" }.joined())
        }
    }

    private var report: RaftRunReport {
        RaftRunReport(
            seed: simulation.seed,
            signature: simulation.signature,
            virtualTime: simulation.time,
            operations: bookings.lastNumber,
            answered: bookedCount,
            commits: servers.commitCount,
            elections: servers.site.watch.counts.elections,
            faults: Bookings.Round.Fault.allCases.reduce(0) { $0 + counts[$1.rawValue, default: 0] },
            refusals: 0,
            procedureCounts: counts,
            story: options.tellsStory ? story.lines : []
        )
    }

    // MARK: Operators

    private mutating func deploy() async throws {
        let faults = Bookings.Round.Fault.allCases.filter { $0 != .peerReconnects || options.nodes > 2 }
        let fault = oneIn(2) ? pick(faults) : nil
        let isRolling = fault == .peerReconnects || !oneIn(3)
        hasLoad = !oneIn(8)
        let names = [isRolling ? "one-after-another" : "all-at-once", fault?.rawValue, hasLoad ? nil : "without-load"]
        for case let name? in names { record(name) }
        let hasSuccessor = isRolling && options.nodes > 1
        let keepsMajority = !hasSuccessor || options.nodes > 2
        bookings.begin(Bookings.Round(keepsMajority: keepsMajority, hasSuccessor: hasSuccessor, fault: fault))
        let ids =
            try await fault == .peerReconnects ? [disconnectBusySingleton()] : servers.servers.shuffled(using: &random)
        if fault == .slowDisks {
            let time = Duration.milliseconds(pick([50, 200, 500, 900]))
            story.tell("> each sync takes \(time.milliseconds) ms")
            for id in ids { servers.machine(of: id).slowDisk(by: time) }
        }
        for group in isRolling ? ids.map({ [$0] }) : [ids] {
            try await stopUnderLoad(group)
            servers.heal()
            await pause(upTo: .seconds(1))
            story.tell("operators repair the links, and restart what they have stopped")
            for id in group { try servers.restart(id) }
            try await waitForHealth()
            try await wait(upTo: SlowWork.backlogTime) { [slowWork] in
                slowWork.finding.map { SimulationError.violation("deployments: \($0)") }
            }
        }
        for id in ids { servers.machine(of: id).slowDisk(by: .zero) }
        try await checkBookings()
    }

    private mutating func stopUnderLoad(_ group: [NodeID]) async throws {
        stallTime = .zero
        // A server that waits for its own messages gives those of the others more time.
        let spared = oneIn(2) && group.count < options.nodes ? group : []
        // More would give the singleton a backlog that outlasts a shutdown.
        let senders = servers.servers.filter { hasLoad && !spared.contains($0) }.prefix(3)
        try await withThrowingTaskGroup(of: Void.self) { producers in
            for program in senders.compactMap(servers.program) {
                producers.addTask { [self, seed = random.next()] in await produce(on: program, seed: seed) }
            }
            defer { producers.cancelAll() }
            await pause(upTo: .milliseconds(300))
            switch bookings.round.fault {
            case .cutLinks: await cutLinks(of: group[0])
            case .slowDisks: if oneIn(2) { stallDisks() }
            case .peerReconnects:
                producers.addTask { [self, delay = (.zero ... .seconds(1)).draw(&random)] in
                    await simulation.sleep(for: delay)
                    story.tell("> the link returns")
                    servers.heal()
                }
            case nil: for program in group.compactMap(servers.program) { program.sendToBrokenSingletons() }
            }
            for sender in pileUpSlowWork(before: group) {
                producers.addTask { [self] in await slowWork.produce(from: sender, in: simulation) }
            }
            bookings.recordStop()
            try await withThrowingTaskGroup(of: Void.self) { stops in
                for id in group {
                    let call = pick(Call.allCases)
                    counts[call.rawValue, default: 0] += 1
                    stops.addTask { [self] in try await stop(id, with: call) }
                }
                try await stops.waitForAll()
            }
        }
    }

    /// Does that if the slow singleton's server is about to stop alone. Returns the servers that keep sending.
    private mutating func pileUpSlowWork(before group: [NodeID]) -> [(id: NodeID, actors: SlowWork.Actors)] {
        backlogTime = .zero
        let round = bookings.round
        let host = servers.cluster(on: group[0])?.status.singletons.first { $0.name == "slow" }?.server
        guard round.fault == nil, round.hasSuccessor, round.keepsMajority, host == group[0],
            let busy = servers.program(on: group[0])?.slowWork
        else { return [] }
        let senders = servers.servers.filter { $0 != host }.prefix(2).compactMap { id in
            servers.program(on: id)?.slowWork.map { (id: id, actors: $0) }
        }
        record("slow-work")
        backlogTime = SlowWork.backlogTime
        slowWork.pileUp(at: busy, from: senders)
        return senders
    }

    private mutating func stallDisks() {
        stallTime = (.seconds(1) ... .seconds(6)).draw(&random)
        story.tell("> all disks stall for \(stallTime.milliseconds) ms")
        for id in servers.servers { servers.machine(of: id).hangDisk(for: stallTime) }
    }

    private mutating func cutLinks(of id: NodeID) async {
        let others = servers.servers.filter { $0 != id }
        guard !others.isEmpty else { return }
        for other in oneIn(3) ? others : [pick(others)] {
            for (from, to) in pick([[(id, other)], [(other, id)], [(id, other), (other, id)]]) {
                story.tell("> nothing from server-\(from.rawValue) reaches server-\(to.rawValue)")
                servers.cut(from: from, to: to)
            }
        }
        if oneIn(2) { await pause(upTo: .seconds(5)) }
    }

    /// Returns the singleton's server, once it and a peer have lost each other. A third one leads, so no lease ends.
    private mutating func disconnectBusySingleton() async throws -> NodeID {
        let singletons = servers.cluster(on: servers.servers[0])?.status.singletons
        guard let host = singletons?.first(where: { $0.name == "busy" })?.server else {
            throw Unsettled(description: "no server runs the busy singleton")
        }
        let others = servers.servers.filter { $0 != host }.shuffled(using: &random)
        let peer = others[0]
        let leader = others[1]
        try await wait(upTo: options.settlingBound) { [servers] in
            if servers.servers.allSatisfy({ servers.cluster(on: $0)?.status.leader == leader }) { return nil }
            servers.server(leader)?.administrate(.transferLeadership(to: leader), AdminCompletion { _ in })
            return Unsettled(description: "\(leader) has not become the leader")
        }
        story.tell("> the link between server-\(host.rawValue) and server-\(peer.rawValue) is cut")
        let directions = [(host, peer), (peer, host)]
        for (from, to) in directions { servers.cut(from: from, to: to) }
        try await wait(upTo: options.settlingBound) {
            directions.first { from, to in
                servers.cluster(on: from)?.status.members.contains { $0.id == to && $0.isConnected } == true
            }.map { Unsettled(description: "\($0) has not noticed that its link to \($1) is cut") }
        }
        return host
    }

    private func stop(_ id: NodeID, with call: Call) async throws {
        guard let cluster = servers.cluster(on: id) else { throw Unsettled(description: "\(id) has ended by itself") }
        let start = simulation.time
        story.tell("operators call \(call) on server-\(id.rawValue)")
        switch call {
        case .stop:
            // The cluster's stop leaves the program's own actors running.
            let worker = servers.program(on: id)?.slowWork?.worker
            worker?.stop()
            _ = try await worker?.terminated()
            await cluster.stop()
        case .shutdown: await cluster.system.shutdown()
        }
        let time = simulation.time - start
        story.tell("server-\(id.rawValue) has stopped after \(time.milliseconds) ms")
        servers.kill(id)
        try require("hooks", bookings.missingHook(on: id))
        try Unsettled.unless(time < longestTime(of: call), "\(call) on \(id) has taken \(time.milliseconds) ms")
    }

    /// Only a message that cannot be delivered may hold a stop for the 30 s of a stall.
    private func longestTime(of call: Call) -> Duration {
        let round = bookings.round
        guard round.fault == .cutLinks || !round.keepsMajority else {
            return .seconds(settings.brokenCount > 0 && round.fault == nil ? 15 : 25) + stallTime + backlogTime
        }
        return call == .stop ? .seconds(75) : ActorSystem.shutdownTime
    }

    // MARK: Load

    /// Begins with a burst, so that the stop finds a backlog. Slows down later, so that a long stop stays cheap.
    private func produce(on program: DeployedProgram, seed: UInt64) async {
        var random = SimulationRandom(seed: seed)
        let burst = Int.random(in: 0...30, using: &random)
        let gap = Duration.milliseconds([4, 20, 100][Int.random(in: 0..<3, using: &random)])
        for count in 0..<burst + 120 where !Task.isCancelled {
            let kind: Bookings.Kind =
                switch Int.random(in: 0..<20, using: &random) {
                case 0: .job
                case 1...6: .letter
                case 7...9: .notice
                case 10...11: .bill
                default: .send
                }
            guard await program.produce(kind) else { return }
            let longest = count < burst + 60 ? gap : .milliseconds(300)
            if count >= burst { await simulation.sleep(for: (.zero...longest).draw(&random)) }
        }
    }

    // MARK: Checks

    private func waitForHealth() async throws {
        try await wait(upTo: options.settlingBound) {
            servers.servers.first { id in
                guard servers.program(on: id) != nil, let status = servers.cluster(on: id)?.status else { return true }
                return !status.hasMajority || !status.members.allSatisfy { $0.isActive && $0.isConnected }
            }.map { Unsettled(description: "\($0) has not rejoined") }
        }
    }

    /// First waits until nothing changes, because the last jobs and letters need time.
    private mutating func checkBookings() async throws {
        var previous = (lastNumber: -1, booked: [Int]())
        while case let current = (bookings.lastNumber, try booked()), current != previous {
            previous = current
            await simulation.sleep(for: .seconds(3))
        }
        try await wait(upTo: options.settlingBound) { [self] in
            bookings.loss(among: Set(try booked())).map { SimulationError.violation("deployments: \($0)") }
        }
        let numbers = try booked().sorted()
        let repeated = zip(numbers, numbers.dropFirst()).first { $0 == $1 }
        try require("deployments", repeated.map { "the number \($0.0) is booked twice" } ?? bookings.repeatedJob)
        bookedCount += numbers.count { $0 >= firstOpenNumber }
        firstOpenNumber = bookings.lastNumber + 1
    }

    private func booked() throws -> [Int] {
        let keys = Set(
            (min(firstOpenNumber, bookings.lastNumber)...bookings.lastNumber).map(DeployedProgram.Journal.key)
        )
        return try keys.sorted().flatMap { try servers.state(of: DeployedProgram.Journal.self, key: $0)?.numbers ?? [] }
    }

    private func require(_ checker: String, _ finding: String?) throws {
        if let finding { throw SimulationError.violation("\(checker): \(finding)") }
    }

    /// Repeats a check until it returns no failure.
    private func wait(upTo time: Duration, for check: () throws -> (any Error)?) async throws {
        let end = simulation.time + time
        while let failure = try check() {
            guard simulation.time < end else { throw failure }
            await simulation.sleep(for: .milliseconds(100))
        }
    }

    // MARK: Draws

    private mutating func record(_ name: String) {
        counts[name, default: 0] += 1
        story.tell("procedure: \(name)")
    }

    private mutating func oneIn(_ count: Int) -> Bool { Int.random(in: 0..<count, using: &random) == 0 }

    private mutating func pick<Element>(_ list: [Element]) -> Element {
        list[Int.random(in: list.indices, using: &random)]
    }

    private mutating func pause(upTo longest: Duration) async {
        await simulation.sleep(for: (.zero...longest).draw(&random))
    }
}
