public import Conclave
internal import Synchronization

extension Simulation {
    /// Checks `condition` after every further step, and fails the run as soon as it is false or throws.
    ///
    /// ```swift
    /// simulation.always("alice is not overdrawn") {
    ///     simulation.state(of: alice, as: Account.self)?.total ?? 0 >= 0
    /// }
    /// ```
    ///
    /// The condition must only read, as ``state(of:as:)`` does. It is not checked while a step is interrupted. The
    /// simulation keeps it, so outside of `explore` it should hold the simulation weakly.
    ///
    /// - Parameters:
    ///   - name: what must hold, for the report: "no account is overdrawn".
    ///   - condition: returns whether it holds.
    public func always(_ name: String, _ condition: @escaping @Sendable () throws -> Bool) {
        world.properties.add(name, condition)
    }

    /// Fails an exploration if `condition` holds in none of its runs, which shows that they miss a case.
    ///
    /// ```swift
    /// simulation.sometimes("a bill stays unpaid") {
    ///     try servers.state(of: Subscription.self, key: "ann")?.unpaid == 1
    /// }
    /// ```
    ///
    /// The condition is checked after every further step until it holds, and must only read. It has no effect outside
    /// of `explore`, or when a run is repeated.
    ///
    /// - Parameters:
    ///   - name: what must happen, for the report: "a refund happens". It identifies the condition across the runs.
    ///   - condition: returns whether it has happened. An error counts as false.
    public func sometimes(_ name: String, _ condition: @escaping @Sendable () throws -> Bool) {
        if world.isExplored { world.properties.add(goal: name, condition) }
    }

    /// Runs until all injected faults have healed, and then until `condition` is true. Call this outside of `run`.
    ///
    /// ```swift
    /// try simulation.eventually("alice has paid once", within: .seconds(1)) {
    ///     try await alice.ask { .balance($0) } == 30
    /// }
    /// ```
    ///
    /// From the end of the faults on, every ready actor gets its turn, and no actor is late for a timer.
    ///
    /// - Parameters:
    ///   - name: what must become true, for the report: "all jobs are done".
    ///   - time: the limit in virtual time, counted from the end of the faults.
    ///   - condition: runs repeatedly as a task in the simulation. An error counts as false.
    /// - Throws: `SimulationError`; `violation` if the condition is still false at the limit, or if faults never end.
    public func eventually(
        _ name: String,
        within time: Duration,
        _ condition: @escaping @Sendable () async throws -> Bool
    ) throws {
        let faultsEnd = world.locked { $0.faultsEnd }
        guard faultsEnd <= WorldState.lastMoment else {
            throw SimulationError.violation("\"\(name)\" waits for endless faults. Give injectFaults a shorter time")
        }
        if faultsEnd > world.now { try advance(by: .nanoseconds(faultsEnd - world.now)) }
        world.locked { $0.isFair = true }
        defer { world.locked { $0.isFair = false } }
        // The last check of the condition must also end before virtual time does.
        let lastCheck = Duration.seconds(3600)
        let wait = max(.zero, min(time, .nanoseconds(WorldState.lastMoment - world.now) - lastCheck))
        let limit = timeWithoutLateness + wait
        let firstStep = world.steps
        try run(deadline: wait + lastCheck) { [self] in
            var backoff = Backoff(minimum: .milliseconds(1), maximum: max(wait / 20, .milliseconds(1)))
            while true {
                var detail = ""
                do { if try await condition() { return } } catch { detail = ": \(error)" }
                let left = limit - timeWithoutLateness
                let givesUp = world.locked {
                    $0.explored?.givesUp(on: name, after: firstStep..<$0.stepCount, isOverdue: left <= .zero)
                }
                if givesUp ?? (left <= .zero) { return fail("\"\(name)\" does not hold within \(time)\(detail)") }
                await sleep(for: min(backoff.next(), left))
            }
        }
    }

    /// Leaves out the time that an exploration lets pass while actors have work, so that they can finish it.
    private var timeWithoutLateness: Duration { time - .nanoseconds(world.locked { $0.explored?.lateness ?? 0 }) }

    /// A copy of an actor's behaviour, for the conditions of ``always(_:_:)`` and ``eventually(_:within:_:)``.
    ///
    /// - Returns: nil if the actor has ended, restarts, is in the middle of a handler, or is a remote reference.
    /// - Precondition: the actor belongs to this simulation, and its behaviour has this type.
    public func state<Held: ActorBehavior>(of actor: ActorRef<Held.Message>, as type: Held.Type) -> Held? {
        world.finishInterruptedSteps()
        if world.isExplored, !world.willInspect(actor.path) { return nil }
        return actor.simulatedState(as: type)
    }

    /// Lets actors fail without failing the run, for a test of supervision.
    ///
    /// ```swift
    /// simulation.allowFailures { path, error in path == "/parser" && error is DecodingError }
    /// ```
    ///
    /// This also covers a durable actor's message that is set aside. Its path is the kind and the key, as in
    /// `order/17`, and the error's description is the reason. In `explore`, it also covers a handler or an attempt that
    /// may wait for real time. The description is then "may wait for real time", and a job's path is its kind and key.
    ///
    /// - Parameter isExpected: gets the actor's path and its error. By default, all failures are expected.
    public func allowFailures(
        where isExpected: @escaping @Sendable (_ path: String, _ error: any Error) -> Bool = { _, _ in true }
    ) {
        world.properties.allow(isExpected)
    }
}

/// The user's closures that check a run. They are called and released outside of the lock.
final class Properties: Sendable {
    private struct State {
        var invariants: [(name: String, condition: @Sendable () throws -> Bool)] = []
        /// The conditions of `sometimes` that have not held yet.
        var goals: [(name: String, condition: @Sendable () throws -> Bool)] = []
        var reached: [String: Bool] = [:]
        var allowances: [@Sendable (String, any Error) -> Bool] = []
    }

    private let state = Mutex(State())
    // Relaxed, because it only saves the lock. The thread that adds a condition also runs the next step.
    private let hasConditions = Atomic(false)

    func add(_ name: String, _ condition: @escaping @Sendable () throws -> Bool) {
        state.withLock { $0.invariants.append((name, condition)) }
        hasConditions.store(true, ordering: .relaxed)
    }

    func add(goal name: String, _ condition: @escaping @Sendable () throws -> Bool) {
        state.withLock { state in
            state.goals.append((name, condition))
            if state.reached[name] == nil { state.reached[name] = false }
        }
        hasConditions.store(true, ordering: .relaxed)
    }

    /// Whether each condition of `sometimes` has held.
    var reached: [String: Bool] { state.withLock { $0.reached } }

    func allow(_ rule: @escaping @Sendable (String, any Error) -> Bool) {
        state.withLock { $0.allowances.append(rule) }
    }

    func allows(_ error: any Error, at path: String) -> Bool {
        state.withLock { $0.allowances }.contains { $0(path, error) }
    }

    /// Checks all conditions. Returns the violation of the first invariant that does not hold.
    func check() -> String? {
        guard hasConditions.load(ordering: .relaxed) else { return nil }
        let (goals, invariants) = state.withLock { ($0.goals, $0.invariants) }
        if goals.count > 0 { check(goals: goals) }
        for (name, condition) in invariants {
            do { if try !condition() { return "\"\(name)\" does not hold" } } catch {
                return "\"\(name)\" does not hold: \(error)"
            }
        }
        return nil
    }

    private func check(goals: [(name: String, condition: @Sendable () throws -> Bool)]) {
        for (name, condition) in goals where (try? condition()) == true {
            state.withLock { state in
                state.reached[name] = true
                state.goals.removeAll { $0.name == name }
            }
        }
    }

    func removeAll() { withExtendedLifetime(state.withLock { exchange(&$0, with: State()) }) {} }
}
