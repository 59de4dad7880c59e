internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore

/// Founds a cluster, and then runs one `Procedure` after the other. The cluster must be healthy after each.
///
/// Operators always leave a majority running, and faults repair themselves. So each wait must end in time.
struct Operators<Program: LifeProgram>: Sendable {
    /// A run ends after this many procedures, so that its ports and the numbers of its servers suffice.
    private static var procedureLimit: Int { 1_000 }

    let life: ClusterLife<Program>
    var random: SimulationRandom
    /// From the oldest to the newest, including `away`.
    var members: [Installation] = []
    /// The member that is down for several procedures.
    var away: Installation?
    /// The id of a member that never starts.
    var absent: NodeID?
    /// Former members that still have their disks.
    var oldMachines: [Installation] = []
    /// The `--peers` of the current era's founders.
    var founders: [NodeID: UInt16] = [:]
    var hasLateFounder = false
    /// A joiner that may take the place of the late founder before operators remove that id. Its removal is then real.
    var earlyJoiner: Installation?
    /// See `Era.replaysLog`. Nil lets the seed choose.
    var replaysLog: Bool?
    private(set) var eras: [Era] = []
    private(set) var counts: [String: Int] = [:]
    /// How many directories each id has had.
    private(set) var uses: [NodeID: Int] = [:]
    private var lastPort: UInt16 = 7_000
    private var lastMachine: UInt16 = 0
    /// The first member that has reported its removal. That fails the run at its end, so it hides no lost write.
    private var misinformed: Installation?

    init(_ life: ClusterLife<Program>) {
        self.life = life
        random = life.simulation.makeRandom()
        // A few entries for each slow sync would not keep up with the clients.
        if life.slowness != nil { replaysLog = false }
    }

    var simulation: Simulation { life.simulation }
    var era: Era { eras[eras.count - 1] }
    var present: [Installation] { members.filter { $0 !== away } }
    var leader: Installation? { present.first { status(of: $0)?.role == .leader } }

    mutating func work() async throws {
        try await found()
        for _ in 0..<Self.procedureLimit {
            await pause(upTo: .seconds(1))
            let possible = life.options.procedures.filter(isPossible)
            guard simulation.time < life.options.faultPhase, let next = possible.randomElement(using: &random) else {
                return
            }
            record(next.rawValue)
            try await run(next)
            try await waitForHealth()
        }
    }

    /// At the end, every member must work.
    mutating func finish() async throws {
        try rejoin()
        try await waitForHealth()
        if life.slowness != nil { try await restartAll() }
        for server in oldMachines { life.stop(server) }
        for member in members { try await waitForWrite(on: member) }
        guard let misinformed else { return }
        throw SimulationError.violation("standing: \(misinformed.name) reported its removal while it was a member")
    }

    /// After a power cut, no server knows how slow the disks are, and all campaign at about the same time.
    private mutating func restartAll() async throws {
        record("restart-all")
        for member in members { life.stop(member) }
        for member in members { try life.start(member) }
        try await waitForHealth()
    }

    // MARK: Draws and names

    /// Counts a procedure or a variant.
    mutating func record(_ name: String) {
        counts[name, default: 0] += 1
        life.site.story.tell("procedure: \(name)")
    }

    /// Decides on a variant, and counts it.
    mutating func chooses(_ variant: String, oneIn count: Int) -> Bool {
        guard oneIn(count) else { return false }
        record(variant)
        return true
    }

    mutating func oneIn(_ count: Int) -> Bool { Int.random(in: 0..<count, using: &random) == 0 }
    mutating func pick<Element>(_ list: [Element]) -> Element { list[Int.random(in: list.indices, using: &random)] }
    mutating func pause(upTo longest: Duration) async { await simulation.sleep(for: (.zero...longest).draw(&random)) }
    mutating func aim(at server: Installation) { life.aim(at: server.number, or: leader?.number, &random) }

    mutating func nextPort() -> UInt16 {
        lastPort += 2
        return lastPort
    }

    mutating func nextMachine() -> UInt16 {
        lastMachine += 1
        return lastMachine
    }

    mutating func nextNumber(of id: NodeID) -> NodeID {
        defer { uses[id, default: 0] += 1 }
        return Installation.number(of: id, predecessors: uses[id] ?? 0)
    }

    /// A joiner with an empty directory, which has not started yet.
    mutating func newServer(_ id: NodeID, port: UInt16? = nil) -> Installation {
        let options = Installation.Options(port: port ?? nextPort(), machine: nextMachine())
        return Installation(nextNumber(of: id), in: era, options, life.portTable)
    }

    mutating func beginEra(after snapshot: LogPosition) {
        let watch = RaftWatch(
            faultInjection: life.options.faultInjection,
            reusesIDs: true,
            after: snapshot,
            onViolation: { [weak simulation] in simulation?.fail($0) }
        )
        let next = Era(cluster: ClusterID(name: "era-\(eras.count)"), watch: watch, replaysLog: replaysLog ?? oneIn(2))
        eras.append(next)
    }

    // MARK: Requests and waits

    func status(of server: Installation) -> RaftStatus? { life.server(server.number)?.status.current }

    /// Adds or removes a member. Repeats the request through random members until the change is committed.
    mutating func commit(_ step: ConfigurationStep) async throws {
        let text = OperatorText.text(.change([step]))
        let wasMember = era.watch.committedConfiguration.members.contains(step.id)
        let start = simulation.time
        var isSure = true
        try await wait { operators in
            let asked = operators.pick(operators.present.filter { $0.id != step.id })
            let reply = await operators.life.program.request(step, at: asked.number, of: operators.life)
            operators.life.site.story.tell(reply.map { "operators ask \(asked.name) to \(text): \($0.text)" })
            let isMember = operators.era.watch.committedConfiguration.members.contains(step.id)
            if reply?.isDone == true, isMember != wasMember { return nil }
            isSure = false
            return "'\(text)' has not succeeded: \(reply?.text ?? "no answer")"
        }
        // A fault may still hold an earlier attempt, which must not undo the next change of this id.
        if !isSure || simulation.time - start > .milliseconds(250) {
            try await waitForRepairs()
            await simulation.sleep(for: .milliseconds(100))
        }
    }

    /// Repeats a check until it returns no finding.
    mutating func wait(until check: (inout Self) async throws -> String?) async throws {
        let bound = life.options.settlingBound
        let end = simulation.time + bound
        while let finding = try await check(&self) {
            try Unsettled.unless(simulation.time < end, "after \(bound), \(finding)")
            await simulation.sleep(for: .milliseconds(100))
        }
    }

    /// Waits as an operator waits for `conclave health` and `conclave members`.
    mutating func waitForHealth() async throws {
        let goal = era.watch.commitIndex
        try await wait { $0.flaw(before: goal) }
        try await waitForRepairs()
        if let newest = present.last { try await waitForWrite(on: newest) }
        try await wait { $0.flaw(before: goal) }
        misinformed = misinformed ?? members.first { $0.hasReportedRemoval && $0 !== earlyJoiner }
    }

    private mutating func waitForRepairs() async throws {
        life.cancelAim()
        try await wait { $0.life.hasActiveFaults ? "a fault is not repaired" : nil }
    }

    private mutating func waitForWrite(on member: Installation) async throws {
        try await wait { [life] _ in
            if let server = life.server(member.number), await life.program.write(on: server, member.number) {
                return nil
            }
            return "\(member.name) has acknowledged no write"
        }
    }

    private func flaw(before goal: LogIndex) -> String? {
        let committed = era.watch.committedConfiguration
        for member in present {
            let record = committed.record(of: member.id)
            let address = member.record.peerAddress
            guard record?.incarnation == member.number.rawValue, record?.peerAddress == address else {
                let directory = record?.incarnation.map { "server-\($0)" } ?? "no directory"
                return "\(member.name) at \(address) has not joined: the cluster records \(directory) at "
                    + (record?.peerAddress ?? "no address")
            }
            guard let status = status(of: member) else { return "\(member.name) is down" }
            guard status.appliedIndex >= goal, status.configuration == committed else {
                return "\(member.name) has not caught up with \(goal): it has applied \(status.appliedIndex)"
            }
            guard status.standing == .voter || committed.voters.count >= life.program.mostVoters else {
                return "\(member.name) has no vote in \(committed): its standing is \(status.standing)"
            }
        }
        return nil
    }
}
