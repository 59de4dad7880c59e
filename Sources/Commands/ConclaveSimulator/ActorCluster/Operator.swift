import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Starts, stops, adds and removes the servers of a run, as a person or a script would.
final class Operator<Program: Sendable>: @unchecked Sendable {
    // SAFETY: only the task that runs the faults accesses the variables.

    /// A call that runs on a server.
    private final class Attempt: Sendable {
        let process: SimulatedProcess
        /// Nil while the call runs.
        let hasSucceeded = Mutex<Bool?>(nil)

        init(in process: SimulatedProcess) { self.process = process }
    }

    private enum Change {
        case add(NodeID, address: String)
        case remove(NodeID)
    }

    let servers: SimulatedActorCluster<Program>
    private let runState: RunState
    private let founderCount: Int
    private var random: SimulationRandom
    /// Repeated until it succeeds.
    private var change: (goal: Change, attempt: Attempt?)?
    private var stops: [Attempt] = []
    /// Removed servers run until the next repair, and must do no harm.
    private var removed: [NodeID] = []
    /// The members whose clock was ever wrong, because others may still remember that clock.
    ///
    /// Invariant: they are a minority of the voters. So there is at most one, because the voters can shrink to three.
    private var wrongClocks: [NodeID] = []
    /// The faults that had an effect on the cluster, without the operators' own changes.
    private(set) var faultCount = 0
    /// All faults so far, with the times of the simulation.
    private(set) var history: [FaultPlan.Step] = []

    init(_ servers: SimulatedActorCluster<Program>, _ runState: RunState) {
        self.servers = servers
        self.runState = runState
        founderCount = servers.servers.count
        random = runState.simulation.makeRandom()
        for server in servers.servers { watch(server) }
    }

    /// Includes a server that is being added or removed.
    var members: [NodeID] { servers.members }

    private var running: [NodeID] { members.filter { servers.cluster(on: $0) != nil } }

    /// Handles the faults that need operators, and passes the others to the cluster.
    @discardableResult
    func inject(_ fault: Fault) throws -> FaultOutcome {
        runState.note("fault: \(fault)")
        history.append(FaultPlan.Step(time: runState.simulation.time, fault: fault))
        func on(_ place: NodeID, _ body: (NodeID) -> FaultOutcome) -> FaultOutcome {
            servers.member(in: place).map(body) ?? .skipped("no server is running")
        }
        switch fault {
        case .stop(let place): return on(place, stop)
        case .join(let seconds): return try addServer(clockShiftSeconds: seconds)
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
                runState.notePause(of: server, for: duration)
            }
        case .rot: guard change == nil else { return Self.busy }
        default: break
        }
        let (outcome, text) = servers.face(fault)
        if let text { runState.note(text) }
        if fault == .repair || fault == .check { restartAll() } else if text != nil { faultCount += 1 }
        return outcome
    }

    private static var busy: FaultOutcome { .skipped("a repair or a change of members is under way") }

    // MARK: Processes

    private func watch(_ server: NodeID) {
        servers.onCrash(of: server) { [runState] in
            runState.note("the process of \(server) ends")
            runState.noteCrash(of: server)
        }
    }

    private func stop(_ server: NodeID) -> FaultOutcome {
        guard let stop = attempt("the stop of \(server)", on: server, { await $0.stop() }) else {
            return .skipped("server-\(server.rawValue) is down")
        }
        stops.append(stop)
        return .happened("server-\(server.rawValue) begins a graceful stop")
    }

    func restartAll() {
        for server in exchange(&removed, with: []) { servers.kill(server) }
        for server in members { servers.relaunch(server) }
    }

    /// Ends the server's process, unless it has this build. After a graceful stop, the next repair restarts it.
    private func install(_ build: Build, on server: NodeID, isGraceful: Bool) {
        guard runState.build(of: server) != build else { return }
        runState.note("install the \(build) build on \(server)")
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
        let voterCount = members.count - (change == nil ? 0 : 1)
        let isAllowed = wrongClocks.contains(server) || wrongClocks.isEmpty && voterCount >= 3
        guard let victim = isAllowed ? server : wrongClocks.first else {
            return .skipped("half of the clocks would be wrong")
        }
        setClockShift(of: victim, seconds: seconds)
        return .happened("the time of day of server-\(victim.rawValue) is off by \(seconds) s")
    }

    private func setClockShift(of server: NodeID, seconds: Int) {
        guard seconds != 0 || wrongClocks.contains(server) else { return }
        if !wrongClocks.contains(server) { wrongClocks.append(server) }
        runState.note("the clock of \(server) is off by \(seconds) s")
        runState.noteWrongClock()
        servers.setClockShift(of: server, seconds: seconds)
    }

    // MARK: Membership

    /// Does nothing while a change is under way, a log is damaged, or the cluster is smaller than at its start.
    /// If wrong clocks would no longer be a minority, removes a server with a wrong clock instead.
    private func remove(_ server: NodeID) -> FaultOutcome {
        guard change == nil else { return Self.busy }
        guard members.count >= max(2, founderCount) else { return .skipped("the cluster is too small") }
        guard servers.isWhole else { return Self.busy }
        let victim = 2 * wrongClocks.count < members.count - 1 ? server : wrongClocks[0]
        change = (.remove(victim), nil)
        return .happened("operators begin to remove server-\(victim.rawValue)")
    }

    /// Does nothing while a change is under way. The clock stays right if wrong ones would not be a minority.
    private func addServer(clockShiftSeconds: Int) throws -> FaultOutcome {
        guard change == nil else { return Self.busy }
        guard members.count < WorkloadKind.actors.placeCount(founders: founderCount) else {
            return .skipped("the cluster is too large")
        }
        guard servers.isWhole else { return Self.busy }
        let cluster = try servers.startJoiningServer()
        watch(cluster.id)
        change = (.add(cluster.id, address: cluster.address), nil)
        if wrongClocks.isEmpty, members.count >= 3 { setClockShift(of: cluster.id, seconds: clockShiftSeconds) }
        return .happened("operators begin to add server-\(cluster.id.rawValue)")
    }

    /// Ends the processes that have stopped, and repeats a change that has failed.
    func tend() {
        for stop in stops where stop.hasSucceeded.withLock({ $0 != nil }) && runState.isRunning(stop.process) {
            servers.kill(stop.process.server)
        }
        stops.removeAll { !runState.isRunning($0.process) }
        guard let (goal, last) = change else { return }
        let outcome = last?.hasSucceeded.withLock { $0 }
        if outcome == true {
            change = nil
            guard case .remove(let server) = goal else { return }
            runState.note("\(server) is removed")
            servers.retire(server)
            wrongClocks.removeAll { $0 == server }
            removed.append(server)
        } else if outcome == false || last.map({ !runState.isRunning($0.process) }) ?? true {
            change?.attempt = begin(goal, isFirst: last == nil)
        }
    }

    func requireIdle() throws(Unsettled) {
        try Unsettled.unless(change == nil, "a server could not be added or removed")
        try Unsettled.unless(stops.isEmpty && removed.isEmpty, "a server has not stopped")
    }

    private func begin(_ goal: Change, isFirst: Bool) -> Attempt? {
        switch goal {
        case .add(let server, let address):
            guard let caller = random.pick(running.filter { $0 != server }) else { return nil }
            return attempt("adding \(server)", on: caller) { cluster in
                do { try await cluster.add(server, at: address) } catch let refusal as ChangeRefused {
                    guard refusal.reason == .alreadyMember else { throw refusal }
                }
            }
        case .remove(let server):
            guard let caller = random.pick(running.filter { isFirst || $0 != server }) else { return nil }
            let attempt = attempt("removing \(server)", on: caller) { cluster in
                do { try await cluster.remove(server) } catch let refusal as ChangeRefused {
                    guard refusal.reason == .noSuchMember else { throw refusal }
                }
            }
            // A server that removes itself stops, even if the call fails.
            if caller == server, let attempt { stops.append(attempt) }
            return attempt
        }
    }

    private func attempt(
        _ what: String,
        on server: NodeID,
        _ call: @escaping @Sendable (ActorCluster) async throws -> Void
    ) -> Attempt? {
        guard let cluster = servers.cluster(on: server) else { return nil }
        let attempt = Attempt(in: runState.process(on: server))
        runState.note("\(server) begins \(what)")
        runState.launch(what, on: cluster, in: attempt.process) { [runState] in
            do {
                try await call(cluster)
                attempt.hasSucceeded.withLock { $0 = true }
            } catch {
                runState.note("\(what) has failed: \(error)")
                attempt.hasSucceeded.withLock { $0 = false }
            }
        }
        return attempt
    }
}
