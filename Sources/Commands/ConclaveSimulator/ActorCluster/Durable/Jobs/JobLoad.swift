import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Starts and cancels jobs, whose service is slow and fails before or after its effect.
final class JobLoad: Sendable {
    private struct Unavailable: Error {}

    private struct State {
        var random: SimulationRandom
        var lastNumber = 0
        /// The keys with which work has begun.
        var begun: Set<String> = []
        /// The keys for which work has returned a value.
        var returned: Set<String> = []
    }

    private let runState: RunState
    private let callers: Callers
    private let watchers: Watchers
    private let state: Mutex<State>

    init(_ runState: RunState, _ callers: Callers) {
        self.runState = runState
        self.callers = callers
        watchers = Watchers(runState, keys: (0..<2).map { "customer-\(runState.simulation.seed % 100)-\($0)" })
        state = Mutex(State(random: runState.simulation.makeRandom()))
    }

    func setUp(_ program: DurableProgram) throws {
        let cluster = program.cluster
        let backoff = RestartBackoff(.milliseconds(100), upTo: .seconds(2))
        try cluster.run(Charge.self, limit: 2, timeout: .seconds(2), backoff: backoff) { [weak self, weak cluster] in
            guard let self, let cluster else { throw Unavailable() }
            return try await charge($0, key: $1.key, on: cluster)
        }
        watchers.start(on: program)
    }

    /// Starts an operation at each third call. It has its own random numbers, so the other loads keep their mix.
    func work(on program: DurableProgram) {
        let (key, choice, number) = state.withLock { [keys = watchers.keys] state in
            state.lastNumber += 1
            return (state.random.pick(keys), state.random.number(1...24), state.lastNumber)
        }
        guard let key, choice <= 8 else { return }
        callers.call(on: program) { [watchers] program, timeout in
            let turnCount = try await program.customers.ask(key, timeout: timeout) {
                choice <= 2 ? .cancelLast($0) : .start(number, throwsAfterwards: choice == 3, $0)
            }
            watchers.noteAnswer(turnCount: turnCount, of: key)
        }
    }

    private func charge(_ job: Charge, key: String, on cluster: ActorCluster) async throws -> String {
        let (delay, luck) = state.withLock { state in
            state.begun.insert(key)
            return (state.random.milliseconds(0...2_400), state.random.number(1...8))
        }
        // A read is often faster than a commit. `verify` finds the work of turns that are never committed.
        if luck <= 2 {
            let customer = try await cluster.wait(for: Customer.self, key: job.customer) { _ in true }
            if !customer.entries.contains(where: { $0.job.key == key }) { failUncommitted(key) }
        }
        try await cluster.system.clock.sleep(for: luck.isMultiple(of: 2) ? delay : .zero)
        if luck >= 7 { throw Unavailable() }
        if job.isRefused { throw JobFailure("refused") }
        state.withLock { _ = $0.returned.insert(key) }
        return key
    }

    private func failUncommitted(_ key: String) {
        runState.fail("jobs", "the work of \(key) has begun before its commit")
    }

    // MARK: After a repair

    func verify(_ programs: [DurableProgram]) async throws {
        let cluster = programs[0].cluster
        let begun = state.withLock { $0.begun }
        var customers: [Customer] = []
        for key in watchers.keys {
            customers.append(try await cluster.wait(for: Customer.self, key: key) { _ in true })
        }
        let kind = "conclave.job/" + Charge.kind
        let stored = try await cluster.durableActors.keys(of: kind)
        // A key without state has only messages, such as a cancellation that has come after the outcome.
        var withState: Set<String> = []
        for key in stored where try await cluster.durableActors.actor(key, of: kind).stateJSON != nil {
            withState.insert(key)
        }
        let entries = customers.flatMap(\.entries)
        if let key = begun.subtracting(entries.map(\.job.key)).min() { return failUncommitted(key) }
        for entry in entries {
            if let finding = finding(entry, isStored: withState.contains(entry.job.key)) {
                return runState.fail("jobs", "\(entry.job.key) \(finding)")
            }
        }
        let open = entries.filter(\.outcomes.isEmpty).map(\.job.key)
        try Unsettled.unless(open.isEmpty && stored.isEmpty, "the jobs \(open + stored) have no outcome")
        try watchers.requireLatest(customers, on: programs)
    }

    private func finding(_ entry: Customer.Entry, isStored: Bool) -> String? {
        guard let outcome = entry.outcomes.first else { return nil }
        guard entry.outcomes.count == 1, !isStored else {
            return "must have one outcome, but has had \(entry.outcomes) and is \(isStored ? "still" : "not") stored"
        }
        let hasCause =
            switch outcome {
            case .done(let key): key == entry.job.key && state.withLock { $0.returned.contains(key) }
            case .failed(let failure):
                failure.description == "refused" && Charge(customer: "", number: entry.number).isRefused
            case .cancelled: entry.isCancelled
            case .crashed: runState.endedProcessCount >= 3
            }
        return hasCause ? nil : "has the outcome \(outcome) without a cause"
    }
}
