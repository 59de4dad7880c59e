import ConclaveCluster
import ConclaveClusterState
import ConclaveSimulation
import Synchronization

/// Starts, cancels and retries jobs, and checks their outcomes after a repair.
///
/// It uses two customers. They start and cancel jobs, also in turns that throw. An operator cancels and retries jobs
/// too. Each process watches both customers, one of them with a slow reader.
///
/// It also uses a guest. It starts endless imports, and then deletes itself.
final class JobLoad: Sendable {
    /// A customer that deletes itself. Nothing else ends its imports.
    private static let guest = "guest"

    private enum Call {
        case start(Customer.Order, throwsAfterwards: Bool)
        case cancelLast
        case visit(Import, for: Duration)
        case intervene(JobIntervention, key: String, kind: String)
    }

    private struct State {
        var random: SimulationRandom
        var lastNumber = 0
        var checkCount = 0
        /// The keys that an operator has tried to cancel.
        var cancelled: Set<String> = []
    }

    private let jobWork: JobWork
    private let runState: RunState
    private let callers: Callers
    private let watchers: Watchers
    /// Where all work fails, except after a repair. Half of the seeds have such a server.
    private let brokenServers: Set<NodeID>
    private let state: Mutex<State>

    init(_ runState: RunState, _ callers: Callers) {
        self.runState = runState
        self.callers = callers
        jobWork = JobWork(runState)
        watchers = Watchers(runState, keys: (0..<2).map { "customer-\(runState.simulation.seed % 100)-\($0)" })
        var random = runState.simulation.makeRandom()
        brokenServers = random.oneIn(2) ? [NodeID(UInt64(random.number(1...3)))] : []
        state = Mutex(State(random: random))
    }

    func configure(_ options: inout ActorClusterOptions) { jobWork.office.configure(&options) }

    func setUp(_ program: DurableProgram) throws {
        try jobWork.register(on: program)
        watchers.start(on: program)
    }

    /// Starts an operation at each third call. It has its own random numbers, so the other loads keep their mix.
    func work(on program: DurableProgram) {
        jobWork.setService(isRepaired: false, brokenServers: brokenServers)
        let key = state.withLock { $0.random.pick(watchers.keys) }
        let call = state.withLock { choose(for: program.build, &$0) }
        guard let key, let call else { return }
        callers.call(on: program) { try await self.send(call, to: key, $0, timeout: $1) }
    }

    private func choose(for build: Build, _ state: inout State) -> Call? {
        state.lastNumber += 1
        let number = state.lastNumber
        let order: Customer.Order
        switch state.random.number(1...72) {
        case 1...11: order = .charge(number, currency: build == .new && state.random.oneIn(3) ? "JPY" : nil)
        case 12...14: order = .import(Import(number: number, steps: state.random.number(1...30), failure: .random))
        case 15, 16: order = .report(number)
        case 25: order = .ping(number)
        case 17: return .visit(Import(number: number, steps: nil), for: state.random.milliseconds(0...2_000))
        case 18...21: return .cancelLast
        case 22...24:
            guard let attempt = state.random.pick(Array(jobWork.ledger.attempts.suffix(8))) else { return nil }
            return .intervene(state.random.oneIn(3) ? .cancel : .retry, key: attempt.key, kind: attempt.kind)
        default: return nil
        }
        return .start(order, throwsAfterwards: state.random.oneIn(6))
    }

    private func send(_ call: Call, to key: String, _ program: DurableProgram, timeout: Duration) async throws {
        let customers = program.customers
        switch call {
        case .start(let order, let throwsAfterwards):
            let count = try await customers.ask(key, timeout: timeout) {
                .start([order], throwsAfterwards: throwsAfterwards, $0)
            }
            watchers.recordAnswer(turnCount: count, of: key)
        case .cancelLast:
            watchers.recordAnswer(
                turnCount: try await customers.ask(key, timeout: timeout) { .cancelLast($0) },
                of: key
            )
        case .visit(let job, let time):
            _ = try await customers.ask(Self.guest, timeout: timeout) { .visit(job, for: time, $0) }
        case .intervene(.cancel, let job, let kind): try await cancel(job, of: kind, program, timeout: timeout)
        case .intervene(.retry, let job, let kind):
            try await program.cluster.durableActors.retryJob(job, of: kind, timeout: timeout)
        }
    }

    private func cancel(_ key: String, of kind: String, _ program: DurableProgram, timeout: Duration) async throws {
        state.withLock { _ = $0.cancelled.insert(key) }
        try await program.cluster.durableActors.cancelJob(key, of: kind, timeout: timeout)
    }

    // MARK: After a repair

    /// Lets the open jobs end soon.
    func repairService() { jobWork.setService(isRepaired: true) }

    /// Counts a check. After each third one, returns the next probe. The seed decides where they begin.
    func takeProbe() -> JobProbe? {
        let count = state.withLock { state in
            defer { state.checkCount += 1 }
            return state.checkCount
        }
        return count.isMultiple(of: 3) ? probe(number: count / 3) : nil
    }

    var nextProbe: JobProbe { probe(number: (state.withLock { $0.checkCount } + 2) / 3) }

    func run(_ probe: JobProbe, _ deployment: Deployment<DurableProgram>) async {
        await probe.run(deployment, runState, jobWork)
    }

    private func probe(number: Int) -> JobProbe {
        let probes = JobProbe.allCases
        let first = Int(runState.simulation.seed % UInt64(probes.count))
        return probes[(first + number) % probes.count]
    }

    func verify(_ programs: [DurableProgram]) async throws {
        let cluster = programs[0].cluster
        // The jobs of the guest and of the probes have other starters.
        let begun = jobWork.ledger.attempts.filter { $0.kind != Import.kind && $0.kind != Ping.kind }.map(\.key)
        var customers: [Customer] = []
        for key in watchers.keys {
            customers.append(try await cluster.wait(for: Customer.self, key: key) { _ in true })
        }
        var stored: [String] = []
        for kind in [NewCharge.kind, Import.kind, Report.kind.name, Ping.kind] {
            stored += try await cluster.durableActors.keys(of: "conclave.job/" + kind)
        }
        let entries = customers.flatMap(\.entries)
        if let key = Set(begun).subtracting(entries.compactMap(\.job?.key)).min() {
            return jobWork.failUncommitted(key)
        }
        for entry in entries {
            guard let key = entry.job?.key else { return runState.fail("jobs", "no job belongs to \(entry.outcomes)") }
            if let finding = finding(entry, key, isStored: stored.contains(key)) {
                return runState.fail("jobs", "\(key) \(finding)")
            }
        }
        let open = entries.filter(\.outcomes.isEmpty)
        for entry in open { try await help(entry, programs) }
        let keys = Set(open.compactMap(\.job?.key) + stored).sorted()
        try Unsettled.unless(keys.isEmpty, "the jobs \(keys) have no outcome")
        try watchers.requireLatest(customers, on: programs)
    }

    /// Does what an operator must: cancels a job that no member can run, and retries a job that is paused.
    private func help(_ entry: Customer.Entry, _ programs: [DurableProgram]) async throws {
        guard let key = entry.job?.key else { return }
        let directory = programs[0].cluster.durableActors
        let lacksBuild = entry.needsNewBuild && programs.allSatisfy { $0.build == .old }
        let lacksServer = entry.kind == Report.kind.name && !programs.contains { $0.cluster.id == jobWork.reportServer }
        if lacksBuild || lacksServer {
            try await cancel(key, of: entry.kind, programs[0], timeout: Callers.usualTimeout)
        } else if try await directory.isPaused(key, of: entry.kind) {
            if entry.kind != Import.kind, runState.endedProcessCount < 3 {
                runState.fail("jobs", "\(key) is paused without a cause")
            }
            try await directory.retryJob(key, of: entry.kind)
        }
    }

    private func finding(_ entry: Customer.Entry, _ key: String, isStored: Bool) -> String? {
        guard let outcome = entry.outcomes.first else { return nil }
        guard entry.outcomes.count == 1, !isStored else {
            return "must have one outcome, but has had \(entry.outcomes) and is \(isStored ? "still" : "not") stored"
        }
        let hasCause =
            switch outcome {
            case .cancelled, .done(JobWork.partialValue):
                entry.isCancelled || state.withLock { $0.cancelled.contains(key) }
            case .done(let value): value == key && jobWork.ledger.attempts(of: key).contains(where: \.hasValue)
            case .failed(let failure) where entry.kind == NewCharge.kind:
                failure == JobWork.refusal && OldCharge.isRefused(entry.number)
            case .failed(let failure): entry.kind == Report.kind.name && JobWork.reportFailures.contains(failure)
            // No work traps, and a suspicion ends no job.
            case .crashed: false
            }
        return hasCause ? nil : "has the outcome \(outcome) without a cause"
    }
}

extension DurableDirectory {
    func isPaused(_ key: String, of kind: String) async throws -> Bool {
        try await actor(key, of: "conclave.job/" + kind).stateJSON?.contains(#""state":"paused""#) == true
    }
}
