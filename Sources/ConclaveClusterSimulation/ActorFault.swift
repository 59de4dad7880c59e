import ConclaveCluster
import ConclaveSimulation

/// What can go wrong in a run. Each fault lasts until the next repair, except for pauses, clocks and builds.
enum ActorFault: CaseIterable {
    case partition, oneWayCut, deafServer, pairCut, disconnect, lossyNetwork, thinLink, pause, clockDrift
    case kill, powerCut, quickRestart, blackout, slowDisk, hungDisk
    case gracefulStop, changeOfMembers
    case distantLinks, busyWorkers
    case longPartition, wrongClock, joinerWithWrongClock, otherBuild, rollback

    /// The faults that matter only to durable actors.
    static let durableOnly: Set<ActorFault> = [
        .longPartition, .wrongClock, .joinerWithWrongClock, .otherBuild, .rollback,
    ]

    /// Two clocks may differ by less than a tenth.
    private static let driftPartsPerMillion = 45_000
    /// No clock is behind: a leader that has seen no majority of the clocks agree since its start takes the earliest
    /// one. Timers and request ids from that time end early.
    private static let clockShiftsSeconds = [1, 60, 86_400]

    func belongs(to profile: FaultProfile) -> Bool {
        switch self {
        case .partition, .oneWayCut, .deafServer, .pairCut, .disconnect, .lossyNetwork, .thinLink, .pause, .clockDrift,
            .longPartition, .wrongClock:
            profile == .net || profile == .all
        case .kill, .powerCut, .quickRestart, .blackout, .slowDisk, .hungDisk, .otherBuild, .rollback:
            profile == .disk || profile == .all
        case .distantLinks, .busyWorkers: profile == .net || profile == .all
        case .gracefulStop, .changeOfMembers, .joinerWithWrongClock: profile == .all
        }
    }

    /// The time until the next fault or repair. A long partition outlasts the retention of request ids.
    func duration(_ random: inout SimulationRandom) -> Duration {
        self == .longPartition ? random.milliseconds(9_000...15_000) : Self.duration(&random)
    }

    /// A short time, one near the lease and the other time limits, or one beyond all of them.
    static func duration(_ random: inout SimulationRandom) -> Duration {
        switch random.number(1...8) {
        case 1: random.milliseconds(0...20)
        case 2, 3: random.milliseconds(20...800)
        case 4...7: random.milliseconds(800...4_000)
        default: random.milliseconds(4_000...9_000)
        }
    }

    /// Returns the victim, or nil if no server runs.
    func inject<Program>(_ person: Operator<Program>, _ runState: RunState, _ random: inout SimulationRandom) throws
        -> NodeID?
    {
        guard let victim = (random.oneIn(3) ? person.leader : nil) ?? random.pick(person.running) else { return nil }
        let (servers, others) = (person.servers, person.members.filter { $0 != victim })
        let (machine, other) = (servers.machine(of: victim), random.pick(others) ?? victim)
        var detail = ""
        switch self {
        case .partition, .longPartition:
            let side = [victim] + others.filter { _ in others.count > 2 && random.oneIn(4) }
            servers.partition(Set(side))
            detail = "\(side)"
        case .oneWayCut, .pairCut:
            servers.cut(from: victim, to: other)
            if self == .pairCut { servers.cut(from: other, to: victim) }
            detail = "to \(other)"
        case .deafServer: for other in others { servers.cut(from: other, to: victim) }
        case .disconnect:
            servers.disconnect(victim, other)
            detail = "from \(other)"
        case .lossyNetwork: servers.setNetworkFaults(.swarm(using: &random))
        case .distantLinks: servers.setNetworkFaults(.distant)
        case .thinLink:
            let bitsPerSecond = 20_000 << random.number(0...7)
            servers.limitBandwidth(from: victim, to: other, bitsPerSecond: bitsPerSecond)
            detail = "to \(other), \(bitsPerSecond) bit/s"
        case .pause:
            let duration = Self.duration(&random)
            runState.notePause(of: victim, for: duration)
            servers.pause(victim, for: duration)
            detail = "for \(duration)"
        case .busyWorkers:
            let duration = Self.duration(&random)
            // An actor that is killed meanwhile handles no more messages, but ends only when it gets a worker.
            runState.notePause(of: victim, for: duration)
            machine.occupyWorkers(for: duration)
            detail = "for \(duration)"
        case .clockDrift:
            let rates = person.running.map { ($0, Self.driftPartsPerMillion * random.number(-1...1)) }
            for (server, rate) in rates { servers.machine(of: server).setClockRate(partsPerMillion: rate) }
            detail = rates.map { "\($0): \($1) ppm" }.joined(separator: ", ")
        case .kill, .powerCut: person.crash(victim, cutsPower: self == .powerCut)
        case .quickRestart:
            person.crash(victim, cutsPower: random.oneIn(2))
            try person.restart(victim)
        case .blackout: for server in person.running { person.crash(server, cutsPower: true) }
        case .slowDisk: machine.slowDisk(by: random.milliseconds(1...80))
        case .hungDisk: machine.hangDisk(for: Self.duration(&random))
        case .gracefulStop: person.stop(victim)
        case .changeOfMembers: try person.changeMembers()
        case .wrongClock: person.shiftClock(of: victim, seconds: random.pick([0] + Self.clockShiftsSeconds) ?? 0)
        case .joinerWithWrongClock: try person.addServer(clockShiftSeconds: random.pick(Self.clockShiftsSeconds) ?? 0)
        case .otherBuild:
            try person.install(
                runState.build(of: victim) == .old ? .new : .old,
                on: victim,
                isGraceful: random.oneIn(2)
            )
        case .rollback: for server in person.members { try person.install(.old, on: server, isGraceful: false) }
        }
        runState.note("fault: \(self) at \(victim) \(detail)")
        return victim
    }
}
