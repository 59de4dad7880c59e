import ConclaveCluster
import ConclaveSimulation

/// A repaired cluster without load, in which a probe runs imports and causes its own faults.
struct CalmCluster {
    static let starters = ["first", "second"]
    /// Longer than any job of a probe takes.
    static let timeout = Duration.seconds(20)

    let deployment: Deployment<DurableProgram>
    let runState: RunState
    let jobWork: JobWork
    /// The probe's attempts follow this many others in the ledger.
    private let earlierCount: Int

    init(_ deployment: Deployment<DurableProgram>, _ runState: RunState, _ jobWork: JobWork) {
        self.deployment = deployment
        self.runState = runState
        self.jobWork = jobWork
        earlierCount = jobWork.ledger.attempts.count
    }

    var now: Duration { runState.simulation.time }

    /// How many imports all servers run at once.
    var slots: Int { JobWork.limit * deployment.members.count }

    /// The attempts of this probe, in the order in which they have begun.
    var attempts: [AttemptLedger.Attempt] { Array(jobWork.ledger.attempts.dropFirst(earlierCount)) }

    func attempts(of job: Int) -> [AttemptLedger.Attempt] { attempts.filter { $0.job == job } }

    var program: DurableProgram {
        get throws(Unsettled) {
            guard let program = deployment.members.lazy.compactMap(deployment.servers.program).first else {
                throw Unsettled(description: "no server runs")
            }
            return program
        }
    }

    // MARK: Jobs

    /// Starts the jobs in one turn.
    func start(_ jobs: [Import], by starter: String = starters[0]) async throws {
        _ = try await program.customers.ask(starter, timeout: Self.timeout) {
            .start(jobs.map { .import($0) }, throwsAfterwards: false, $0)
        }
    }

    func delete(_ starter: String = starters[0], starting job: Import? = nil) async throws {
        _ = try await program.customers.ask(starter, timeout: Self.timeout) { .leave(starting: job, $0) }
    }

    /// Waits for the first attempt of a job.
    func firstAttempt(of job: Int) async throws -> AttemptLedger.Attempt {
        try await wait("job \(job) waits beside an idle server", for: .seconds(1)) { !attempts(of: job).isEmpty }
        return attempts(of: job)[0]
    }

    /// Waits for the outcomes of the starter's jobs. The jobs in `cancelled` must be cancelled, and all others done.
    func finish(_ count: Int, cancelled: Set<Int> = [], by starter: String = starters[0]) async throws {
        let customer = try await program.cluster.wait(for: Customer.self, key: starter, timeout: Self.timeout) {
            $0.entries.count { !$0.outcomes.isEmpty } >= count
        }
        for entry in customer.entries {
            let key = attempts(of: entry.number).first?.key ?? ""
            let outcome: JobOutcome<String> = cancelled.contains(entry.number) ? .cancelled : .done(key)
            try Unsettled.unless(entry.outcomes == [outcome], "job \(entry.number) has had \(entry.outcomes)")
        }
    }

    /// Waits until the jobs of a deleted starter have ended. No outcome may have stored it again.
    func finishDeleted(_ starter: String = starters[0]) async throws {
        let directory = try program.cluster.durableActors
        let end = now + Self.timeout
        var actor = try await directory.actor(starter, of: Customer.kind)
        while actor.jobCount > 0 {
            try Unsettled.unless(now < end, "a job of the deleted \(starter) does not end")
            await pass(.milliseconds(50))
            actor = try await directory.actor(starter, of: Customer.kind)
        }
        let isGone = actor.stateJSON == nil && actor.waitingMessages == 0
        try Unsettled.unless(isGone, "the deleted \(starter) has got the outcome of a job")
    }

    // MARK: Faults and time

    /// - Parameter fault: gets the server's place in a plan.
    func inject(on server: NodeID, _ fault: (NodeID) -> Fault) {
        deployment.inject(fault(deployment.place(of: server)))
    }

    /// Repairs the faults of the probe, and waits until all servers have rejoined.
    func repair() async throws {
        deployment.inject(.repair)
        try await wait("a server does not rejoin", for: Self.timeout) {
            deployment.members.allSatisfy { server in
                guard let status = deployment.servers.program(on: server)?.cluster.status else { return false }
                return status.hasMajority && status.members.allSatisfy { $0.isActive && $0.isConnected }
            }
        }
    }

    func pass(_ time: Duration) async {
        await runState.simulation.sleep(for: time)
        deployment.tend()
    }

    /// Throws `violation` unless the condition holds within this time.
    func wait(_ violation: String, for time: Duration, until condition: () throws -> Bool) async throws {
        let end = now + time
        while try !condition() {
            try Unsettled.unless(now < end, violation)
            await pass(.milliseconds(50))
        }
    }
}
