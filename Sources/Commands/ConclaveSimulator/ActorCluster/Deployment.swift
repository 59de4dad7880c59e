import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// The faults that depend on a workload's program: its builds, its graceful stops, and the clocks that it tolerates.
final class Deployment<Program: Sendable>: @unchecked Sendable {
    // SAFETY: only the task that runs the faults accesses the variables.

    private final class Stop: Sendable {
        let process: SimulatedProcess
        let hasReturned = Mutex(false)

        init(of process: SimulatedProcess) { self.process = process }
    }

    let servers: SimulatedActorCluster<Program>
    private let runState: RunState
    private let founderCount: Int
    private var random: SimulationRandom
    private var stops: [Stop] = []
    /// The members whose clock was ever wrong, because others may still remember that clock.
    ///
    /// Invariant: they are a minority of the voters. So there is at most one, because the voters can shrink to three.
    private var wrongClocks: [NodeID] = []
    /// All faults so far, with the times of the simulation.
    private(set) var history: [FaultPlan.Step] = []

    init(_ servers: SimulatedActorCluster<Program>, _ runState: RunState) {
        self.servers = servers
        self.runState = runState
        founderCount = servers.servers.count
        random = runState.simulation.makeRandom()
        servers.onCrash { [runState] server in
            runState.record("the process of \(server) ends")
            runState.recordCrash(of: server)
        }
    }

    /// Includes a server that is being added or removed.
    var members: [NodeID] { servers.members }

    /// Handles its own faults, and passes the others to the cluster.
    @discardableResult
    func inject(_ fault: Fault) -> FaultOutcome {
        runState.record("fault: \(fault)")
        history.append(FaultPlan.Step(time: runState.simulation.time, fault: fault))
        wrongClocks = wrongClocks.filter(members.contains)
        func on(_ place: NodeID, _ body: (NodeID) -> FaultOutcome) -> FaultOutcome {
            servers.member(in: place).map(body) ?? .skipped("no server is running")
        }
        switch fault {
        case .stop(let place): return on(place, stop)
        case .join(let seconds): return addServer(clockShiftSeconds: seconds)
        case .remove(let place): return on(place, remove)
        case .wrongClock(let place, let seconds): return on(place) { shiftClock(of: $0, seconds: seconds) }
        case .switchBuild(let place):
            return on(place) {
                install(runState.build(of: $0) == .old ? .new : .old, on: $0, isGraceful: random.oneIn(2))
                return .happened("server-\($0.rawValue) gets the \(runState.build(of: $0)) build")
            }
        case .rollback:
            for server in members { install(.old, on: server, isGraceful: false) }
            return .happened("all servers get the old build")
        case .pause(let place, let duration), .busyWorkers(let place, let duration):
            // With busy workers, an actor that is killed handles no more messages, but ends only when it gets a worker.
            if let server = servers.member(in: place), servers.machine(of: server).isUp {
                runState.recordPause(of: server, for: duration)
            }
        case .wipe(let place), .loseWrites(let place), .oldCopy(let place), .rotSnapshot(let place),
            .misdirectWrite(let place), .replace(let place):
            // The cluster may be one voter short until the server is replaced.
            guard wrongClocks.allSatisfy({ $0 == servers.member(in: place) }) else { return Self.tooManyWrongClocks }
        default: break
        }
        let (outcome, text) = servers.applyFault(fault)
        if let text { runState.record(text) }
        if fault == .repair || fault == .check { restartAll() }
        return outcome
    }

    private static var tooManyWrongClocks: FaultOutcome { .skipped("half of the clocks would be wrong") }

    // MARK: Processes

    private func stop(_ server: NodeID) -> FaultOutcome {
        guard let cluster = servers.cluster(on: server) else { return .skipped("server-\(server.rawValue) is down") }
        let stop = Stop(of: runState.process(on: server))
        runState.launch("the stop of \(server)", on: cluster, in: stop.process) {
            await cluster.stop()
            stop.hasReturned.withLock { $0 = true }
        }
        stops.append(stop)
        return .happened("server-\(server.rawValue) begins a graceful stop")
    }

    /// Ends the processes that have stopped.
    func tend() {
        for stop in stops where stop.hasReturned.withLock({ $0 }) && runState.isRunning(stop.process) {
            servers.kill(stop.process.server)
        }
        stops.removeAll { !runState.isRunning($0.process) }
    }

    var isStopping: Bool { !stops.isEmpty }

    /// Also ends the servers that were removed.
    func restartAll() {
        for server in servers.servers where !members.contains(server) { servers.kill(server) }
        for server in members { servers.relaunch(server) }
    }

    /// Ends the server's process, unless it has this build. After a graceful stop, the next repair restarts it.
    private func install(_ build: Build, on server: NodeID, isGraceful: Bool) {
        guard runState.build(of: server) != build else { return }
        runState.record("install the \(build) build on \(server)")
        runState.setBuild(build, of: server)
        guard !isGraceful else {
            _ = stop(server)
            return
        }
        servers.kill(server)
        servers.relaunch(server)
    }

    // MARK: Clocks

    /// If one more wrong clock would be too many, shifts one that is already wrong.
    private func shiftClock(of server: NodeID, seconds: Int) -> FaultOutcome {
        let voterCount = members.count - (servers.hasStableMembers && servers.isWhole ? 0 : 2)
        let isAllowed = wrongClocks.contains(server) || wrongClocks.isEmpty && voterCount >= 3
        guard let victim = isAllowed ? server : wrongClocks.first else { return Self.tooManyWrongClocks }
        setClockShift(of: victim, seconds: seconds)
        return .happened("the time of day of server-\(victim.rawValue) is off by \(seconds) s")
    }

    private func setClockShift(of server: NodeID, seconds: Int) {
        guard seconds != 0 || wrongClocks.contains(server) else { return }
        if !wrongClocks.contains(server) { wrongClocks.append(server) }
        runState.record("the clock of \(server) is off by \(seconds) s")
        runState.recordWrongClock()
        servers.setClockShift(of: server, seconds: seconds)
    }

    // MARK: Membership

    /// Does nothing if the cluster is smaller than at its start. If wrong clocks would no longer be a minority, removes
    /// a server with a wrong clock instead.
    private func remove(_ server: NodeID) -> FaultOutcome {
        guard members.count >= max(2, founderCount) else { return .skipped("the cluster is too small") }
        let victim = 2 * wrongClocks.count < members.count - 1 ? server : wrongClocks[0]
        return servers.applyFault(.remove(place(of: victim))).outcome
    }

    /// The clock stays right if wrong ones would not be a minority.
    private func addServer(clockShiftSeconds seconds: Int) -> FaultOutcome {
        guard members.count < WorkloadKind.actors.placeCount(founders: founderCount) else {
            return .skipped("the cluster is too large")
        }
        let outcome = servers.applyFault(.join(seconds: seconds)).outcome
        if case .happened = outcome, wrongClocks.isEmpty, members.count >= 3, let newcomer = members.last {
            setClockShift(of: newcomer, seconds: seconds)
        }
        return outcome
    }

    /// The server's number in a plan.
    func place(of server: NodeID) -> NodeID {
        guard let index = members.firstIndex(of: server) else { preconditionFailure("\(server) is no member") }
        return NodeID(UInt64(index + 1))
    }
}
