import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Starts, stops, adds and removes the servers of a run, as a person or a script would.
final class Operator<Program: Sendable> {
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
    /// Includes a server that is being added or removed.
    private(set) var members: [NodeID]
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

    init(_ servers: SimulatedActorCluster<Program>, _ runState: RunState) {
        (self.servers, self.runState) = (servers, runState)
        members = servers.servers
        founderCount = members.count
        random = runState.simulation.makeRandom()
    }

    var running: [NodeID] { members.filter { servers.cluster(on: $0) != nil } }

    var leader: NodeID? { running.first { servers.cluster(on: $0)?.status.leader == $0 } }

    // MARK: Processes

    func crash(_ server: NodeID, cutsPower: Bool = false) {
        guard servers.cluster(on: server) != nil else { return }
        runState.note("\(cutsPower ? "cut the power of" : "kill") \(server)")
        runState.noteCrash(of: server)
        if cutsPower { servers.cutPower(server) } else { servers.kill(server) }
    }

    func stop(_ server: NodeID) {
        if let stop = attempt("the stop of \(server)", on: server, { await $0.stop() }) { stops.append(stop) }
    }

    func restart(_ server: NodeID) throws {
        guard servers.cluster(on: server) == nil else { return }
        runState.note("restart \(server)")
        try servers.restart(server)
    }

    func restartAll() throws {
        for server in exchange(&removed, with: []) { crash(server) }
        for server in members { try restart(server) }
    }

    /// Ends the server's process, unless it has this build. After a graceful stop, the next repair restarts it.
    func install(_ build: Build, on server: NodeID, isGraceful: Bool) throws {
        guard runState.build(of: server) != build else { return }
        runState.note("install the \(build) build on \(server)")
        runState.setBuild(build, of: server)
        guard !isGraceful else { return stop(server) }
        crash(server)
        try restart(server)
    }

    // MARK: Clocks

    /// If one more wrong clock would be too many, shifts one that is already wrong.
    func shiftClock(of server: NodeID, seconds: Int) {
        let voterCount = members.count - (change == nil ? 0 : 1)
        let isAllowed = wrongClocks.contains(server) || wrongClocks.isEmpty && voterCount >= 3
        if let victim = isAllowed ? server : wrongClocks.first { setClockShift(of: victim, seconds: seconds) }
    }

    private func setClockShift(of server: NodeID, seconds: Int) {
        guard seconds != 0 || wrongClocks.contains(server) else { return }
        if !wrongClocks.contains(server) { wrongClocks.append(server) }
        runState.note("the clock of \(server) is off by \(seconds) s")
        runState.noteWrongClock()
        servers.setClockShift(of: server, seconds: seconds)
    }

    // MARK: Membership

    /// Adds or removes a server, unless a change is under way. The size stays near that of the start.
    func changeMembers() throws {
        guard change == nil else { return }
        if mayGrow,
            members.count == 1 || members.count < founderCount || members.count == founderCount && random.oneIn(2)
                || random.oneIn(4)
        {
            try addServer(clockShiftSeconds: 0)
        } else if let server = random.pick(2 * wrongClocks.count < members.count - 1 ? members : wrongClocks) {
            change = (.remove(server), nil)
        }
    }

    /// Does nothing while a change is under way. The clock stays right if wrong ones would not be a minority.
    func addServer(clockShiftSeconds: Int) throws {
        guard change == nil, mayGrow else { return }
        let cluster = try servers.startJoiningServer()
        members.append(cluster.id)
        change = (.add(cluster.id, address: cluster.address), nil)
        if wrongClocks.isEmpty, members.count >= 3 { setClockShift(of: cluster.id, seconds: clockShiftSeconds) }
    }

    private var mayGrow: Bool { members.count < min(9, founderCount + 2) }

    /// Ends the processes that have stopped, and repeats a change that has failed.
    func tend() {
        for stop in stops where stop.hasSucceeded.withLock({ $0 != nil }) && runState.isRunning(stop.process) {
            crash(stop.process.server)
        }
        stops.removeAll { !runState.isRunning($0.process) }
        guard let (goal, last) = change else { return }
        let outcome = last?.hasSucceeded.withLock { $0 }
        if outcome == true {
            change = nil
            guard case .remove(let server) = goal else { return }
            runState.note("\(server) is removed")
            members.removeAll { $0 == server }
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
