internal import Conclave
internal import Synchronization

/// Runs unmodified actors on one thread, under virtual time, in an order drawn from a seed.
///
/// ```swift
/// let simulation = Simulation(seed: 7)
/// let bank = try simulation.machine("bank") { machine in
///     let alice = try machine.system.spawn("alice") { Account() }
///     try machine.system.registry.register("alice", alice)
/// }
/// let balance = try simulation.run {
///     let alice = bank.system.registry.lookup("alice", of: Account.Message.self)
///     return try await alice?.ask { .balance($0) }
/// }
/// ```
///
/// The same seed gives the same steps and the same `signature`, if actors depend on nothing but their messages. Using a
/// `Task`, a dispatch queue, a real socket or a thread fails the run when it is noticed. Real clocks and random numbers
/// are only noticed by `twice(seed:_:)`.
///
/// As in `explore`, the run fails if an actor fails, unless ``allowFailures(where:)`` allows that. It also fails if a
/// durable actor's message is set aside when `run`, `advance` or a similar call returns. End a test with ``settle()``,
/// so that the actors handle the messages that still wait.
///
/// If the process crashes, it first prints the seed to standard error. Use a simulation from one thread at a time.
public final class Simulation: Sendable {
    /// Options that determine a run, together with the seed.
    package struct Configuration: Hashable, Sendable {
        /// How the next ready actor is picked; `random` by default.
        package var schedule = SchedulePolicy.random
        /// Maximum messages per actor turn, 1 by default; larger values run faster but find fewer bugs.
        package var messagesPerBatch = 1
        /// In how many of 1,000 steps a timer may fire before ready actors run, as on a busy machine; 5 by default.
        package var earlyAlarmsPerMille = 5
        /// How far ahead of its deadline a timer may overtake ready actors; 1 ms by default.
        package var earlyAlarmWindow = Duration.milliseconds(1)
        /// Maximum steps without time advancing before the run fails as a livelock; 1,000,000 by default.
        package var stepsWithoutTime = 1_000_000
        /// How many of the last events `trace` keeps; 0 by default, which is fastest.
        package var traceCapacity = 0

        /// The default options.
        package init() {}
    }

    /// The seed of all random decisions.
    public let seed: UInt64
    package let world: SimulatedWorld
    private let outside: MachineScheduler
    private let machines = Mutex<[SimulatedMachine]>([])

    /// Creates a simulation without machines.
    ///
    /// ```swift
    /// let simulation = Simulation(seed: 1)
    /// let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Locks() }
    /// ```
    public convenience init(seed: UInt64) { self.init(seed: seed, Configuration()) }

    package convenience init(seed: UInt64, _ configuration: Configuration) { self.init(seed: seed, configuration, nil) }

    init(seed: UInt64, _ configuration: Configuration, _ explored: ExploredRun?) {
        self.seed = seed
        world = SimulatedWorld(seed: seed, configuration, explored)
        outside = MachineScheduler(machine: world.addMachine("outside"), world)
    }

    deinit { dismantle() }

    var allMachines: [SimulatedMachine] { machines.withLock { $0 } }

    /// Crashes all machines, and releases everything that may hold the simulation.
    func dismantle() {
        crashAll()
        world.forgetEvents()
    }

    func crashAll() {
        let machines = machines.withLock { exchange(&$0, with: []) }
        for machine in machines { machine.crash() }
        world.finishSleepers(on: machines.map(\.number))
    }

    /// Adds a machine and starts it.
    ///
    /// - Parameters:
    ///   - name: the name in the story of a failure.
    ///   - clockPartsPerMillion: how much faster its clock runs than true time. Negative is slower.
    ///   - boot: starts the machine's actors, now and at each restart, on the caller's thread.
    /// - Throws: any error from `boot`.
    public func machine(
        _ name: String,
        clockPartsPerMillion: Int = 0,
        boot: @escaping @Sendable (SimulatedMachine) throws -> Void
    ) throws -> SimulatedMachine {
        let machine = SimulatedMachine(name, in: world, clockPartsPerMillion: clockPartsPerMillion, boot: boot)
        machines.withLock { $0.append(machine) }
        try machine.start()
        return machine
    }

    /// Runs `body` in two simulations and compares their steps, which exposes real clocks and random numbers.
    ///
    /// ```swift
    /// try Simulation.twice(seed: 7) { simulation in try twoTellers(simulation) }
    /// ```
    ///
    /// As in `explore`, the actors that are ready when `body` returns still run.
    ///
    /// - Returns: the result of the first run.
    /// - Throws: any error from `body` in the first run, or a failure of that run that no call has thrown;
    ///   `SimulationError.notRepeatable` if the second run differs.
    public static func twice<Value>(seed: UInt64, _ body: (Simulation) throws -> Value) throws -> Value {
        let first = Simulation(seed: seed)
        let value = try body(first)
        try first.finish()
        let second = Simulation(seed: seed)
        do {
            _ = try body(second)
            try second.finish()
        } catch {
            throw SimulationError.notRepeatable
        }
        guard first.signature == second.signature else { throw SimulationError.notRepeatable }
        return value
    }

    /// Runs what the body of `twice` has left ready. Throws any failure, unless the body has caught it.
    private func finish() throws {
        if let failure = lateFailure { throw failure }
        guard world.currentFailure == nil else { return }
        try checked { world.runReadyWork(atMost: ExploredSchedule.unfairSteps) }
    }

    // MARK: Running

    /// Runs `body` as a task in the simulation, until it returns.
    ///
    /// ```swift
    /// try simulation.run {
    ///     for teller in tellers { teller.send(.pay(70)) }
    /// }
    /// ```
    ///
    /// - Parameters:
    ///   - deadline: the limit in virtual time; one hour by default. Waiting takes no real time.
    ///   - body: must not use other threads or real time.
    /// - Throws: `SimulationError`, or any error from `body`.
    public func run<Value: Sendable>(
        deadline: Duration = .seconds(3600),
        _ body: @escaping @Sendable () async throws -> Value
    ) throws -> Value {
        try running {
            let box = ResultBox<Value>()
            let task = Task(executorPreference: outside) {
                do { box.put(.success(try await body())) } catch { box.put(.failure(error)) }
            }
            let end = world.moment(after: deadline)
            while true {
                if let result = box.value {
                    // A timeout may hide interference: virtual time runs out before another thread can reply.
                    var isLate = false
                    if case .failure(let error as AskError) = result, case .timeout = error { isLate = true }
                    if let failure = isLate ? world.awaitInterference() : world.currentFailure { throw failure }
                    return try result.get()
                }
                if world.step(until: end) { continue }
                let failure = world.awaitInterference() ?? (world.isQuiet ? .stalled : .deadline(deadline))
                task.cancel()
                world.fail(failure)
                throw failure
            }
        }
    }

    /// Runs the simulation for this much virtual time.
    ///
    /// ```swift
    /// try simulation.advance(by: .seconds(3))
    /// ```
    ///
    /// With an endless duration, such as `.seconds(Int.max)`, it returns when nothing is left to happen.
    ///
    /// - Throws: `SimulationError`.
    public func advance(by duration: Duration) throws {
        let end = world.moment(after: duration)
        try running { while world.step(until: end) {} }
        world.passTime(to: end)
    }

    private func running<Value>(_ body: () throws -> Value) throws -> Value {
        try checked { try world.onHomeThread(body) }
    }

    /// Runs one of the test's calls, and then throws the simulation's failure.
    func checked<Value>(_ body: () throws -> Value) throws -> Value {
        let isOutermost = world.failures.beginCall()
        defer { world.failures.endCall() }
        let value = try body()
        // `explore` checks this when its body returns. A single run cannot know which call is the last.
        if isOutermost, !world.isExplored { checkSetAsideMessages() }
        if let failure = world.currentFailure { throw failure }
        return value
    }

    /// Runs everything that is ready, without letting time pass.
    ///
    /// - Throws: `SimulationError`.
    public func settle() throws { try advance(by: .zero) }

    /// Waits for this much virtual time. Use it in place of `Task.sleep`, which waits for real time.
    ///
    /// ```swift
    /// cluster.isolate(leader)
    /// await simulation.sleep(for: .seconds(3))
    /// ```
    ///
    /// It returns as soon as the task is cancelled, and throws nothing, so follow it with `Task.checkCancellation()`.
    /// In a task that is already cancelled, it waits for at most 1 ms, so that a loop around it still lets time pass.
    public func sleep(for duration: Duration) async {
        if Task.isCancelled { return await sleepIgnoringCancellation(for: min(duration, .milliseconds(1))) }
        let caller = world.isExplored ? world.source() : nil
        defer { if Task.isCancelled { world.recordCancelledWait(of: caller) } }
        let sleeper = SleepingTask()
        await withTaskCancellationHandler {
            await world.sleep(sleeper, until: world.moment(after: duration))
        } onCancel: {
            sleeper.wake()
        }
    }

    package func sleepIgnoringCancellation(for duration: Duration) async {
        await world.sleep(SleepingTask(), until: world.moment(after: duration))
    }

    // MARK: Observing

    /// Virtual time since the start.
    public var time: Duration { .nanoseconds(world.now - SimulatedWorld.start) }
    /// The number of actor, task, timer and event steps so far.
    public var steps: Int { world.steps }
    /// A hash of all steps so far: equal for the same steps, in any process.
    public var signature: UInt64 { world.currentTrace.signature }
    /// The last events, if `Configuration.traceCapacity` is above 0.
    package var trace: SimulationTrace { world.currentTrace }

    /// Adds a line to the story of a failure that `explore` finds. It also changes the signature.
    ///
    /// ```swift
    /// var random = simulation.makeRandom()
    /// let cents = Int.random(in: 1...100, using: &random)
    /// simulation.note("pays \(cents)")
    /// ```
    public func note(_ text: String) { world.record(.note, machine: 0, text) }

    /// Fails the run: the function that runs the simulation throws `SimulationError.violation` with this message.
    ///
    /// ```swift
    /// if let number, !seen.insert(number).inserted {
    ///     simulation.fail("ticket \(number) was issued twice")
    /// }
    /// ```
    ///
    /// If no such function runs, the next one throws, or the enclosing `explore` or `twice`. None may follow, so
    /// outside of `explore` the message is then also printed to standard error. End such a test with ``settle()``.
    public func fail(_ complaint: String) { world.fail(violation: complaint) }

    package var lateFailure: SimulationError? { world.failures.unthrown }

    /// Creates an independent generator, for example for a client. Other draws do not change its numbers.
    public func makeRandom() -> SimulationRandom { SimulationRandom(seed: world.draw()) }
}

private final class ResultBox<Value: Sendable>: Sendable {
    private let result = Mutex<Result<Value, any Error>?>(nil)
    // Relaxed, because the same thread sets and reads it. The result has its own lock.
    private let isFull = Atomic(false)

    var value: Result<Value, any Error>? { isFull.load(ordering: .relaxed) ? result.withLock { $0 } : nil }

    func put(_ value: Result<Value, any Error>) {
        result.withLock { $0 = value }
        isFull.store(true, ordering: .relaxed)
    }
}
