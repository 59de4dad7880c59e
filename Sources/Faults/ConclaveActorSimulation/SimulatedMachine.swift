public import Conclave
internal import Synchronization

/// A machine with one actor system. It can crash, restart and pause.
///
/// ```swift
/// let bank = try simulation.machine("bank") { machine in
///     try machine.system.registry.register("alice", machine.system.spawn("alice") { Account() })
/// }
/// bank.injectFaults(for: .seconds(30))
/// ```
public final class SimulatedMachine: Sendable {
    /// The name in the story of a failure.
    public let name: String
    private let boot: @Sendable (SimulatedMachine) throws -> Void
    let world: SimulatedWorld
    let number: Int
    private let running = Mutex<(system: ActorSystem, time: MachineTime)?>(nil)

    init(
        _ name: String,
        in world: SimulatedWorld,
        clockPartsPerMillion: Int,
        boot: @escaping @Sendable (SimulatedMachine) throws -> Void
    ) {
        self.name = name
        self.world = world
        self.boot = boot
        number = world.addMachine(name)
        guard clockPartsPerMillion != 0 else { return }
        world.changeClock(of: number) { $0.setRate(partsPerMillion: clockPartsPerMillion, at: $1) }
    }

    /// The current actor system. Each restart creates a new one. The machine must be up.
    public var system: ActorSystem {
        guard let system = running.withLock({ $0?.system }) else { preconditionFailure("\(name) is down") }
        return system
    }

    /// Whether the machine is running.
    public var isUp: Bool { running.withLock { $0 != nil } }

    /// The server that runs on the machine. A crash resets it.
    package var server: (any ServerView)? {
        get { running.withLock { $0?.time }?.server }
        set { running.withLock { $0?.time }?.server = newValue }
    }

    /// Hides a jump of the machine's clock from its server.
    func recordSkip(of nanoseconds: UInt64) {
        guard let (system, time) = running.withLock({ $0 }), time.server != nil else { return }
        time.recordSkip(of: nanoseconds)
        system.postponeSteadyTimers(by: nanoseconds)
    }

    func start() throws {
        let time = MachineTime(machine: number, world)
        let scheduler = MachineScheduler(machine: number, world)
        let watch = world.isExplored ? HandlerWatch(world) : nil
        let system = ActorSystem(name, scheduler: scheduler, time: time, instrument: watch)
        // The failures that a crash causes are not the program's.
        system.onEvent { [weak self] in if let self, isUp { world.observe($0, on: name) } }
        running.withLock { $0 = (system, time) }
        world.record(.boot, machine: number, "")
        try world.onHomeThread { try boot(self) }
    }

    /// Crashes the machine. Its actors, their messages and its connections are lost, and no `stopping` hook runs.
    ///
    /// ```swift
    /// bank.crash()
    /// try simulation.advance(by: .seconds(5))
    /// try bank.restart()
    /// ```
    public func crash() {
        world.finishInterruptedSteps()
        guard let (system, time) = running.withLock({ $0.take() }) else { return }
        world.record(.crash, machine: number, "")
        if world.isExplored, let work = time.server?.work { world.locked { $0.explored?.coverage.add(work) } }
        world.onHomeThread {
            kernel?.crash()
            system.kill()
            world.drain(number)
            system.releaseTimers()
            world.drain(number)
        }
        time.recordCrash()
    }

    /// Reruns the boot closure, first crashing the machine if it is up.
    ///
    /// - Throws: any error from the boot closure. The machine is up regardless.
    public func restart() throws {
        crash()
        try start()
    }

    /// Runs nothing on the machine for this much virtual time. Messages and timers wait.
    ///
    /// ```swift
    /// bank.pause(for: .seconds(2))
    /// ```
    public func pause(for duration: Duration) {
        world.finishInterruptedSteps()
        world.record(.pause, machine: number, "\(duration)")
        world.pause(number, until: world.moment(after: duration))
    }

    /// Changes the rate of the machine's clock and timers; the rate persists across crashes.
    ///
    /// - Parameter partsPerMillion: deviation from true time, -100,000 to 100,000. Negative is slower.
    public func setClockRate(partsPerMillion: Int) {
        precondition(
            (-100_000...100_000).contains(partsPerMillion),
            "a clock rate must be within 100,000 ppm of the right one, not \(partsPerMillion)"
        )
        world.record(.clock, machine: number, "\(partsPerMillion) ppm")
        world.changeClock(of: number) { $0.setRate(partsPerMillion: partsPerMillion, at: $1) }
    }

    /// Makes the machine's clock jump ahead, as after an unnoticed sleep. It is monotonic and cannot jump back.
    public func jumpClock(by duration: Duration) {
        world.record(.clock, machine: number, "\(duration) ahead")
        world.changeClock(of: number) { $0.jump(by: duration.nanoseconds, at: $1) }
    }

    /// Simulates a slow disk; zero removes the delay.
    ///
    /// Each sync of a server's log takes this long, and the writes that arrive meanwhile share the next one. Each batch
    /// of another actor that has its own thread is delayed by this time.
    public func slowDisk(by delay: Duration) {
        world.record(.disk, machine: number, "slower by \(delay)")
        world.slowDisk(of: number, by: delay.nanoseconds)
    }

    /// Calls `done` after the disk's delay, but after `least` at the earliest. Returns false instead if both are zero.
    package func beginSync(by writer: ActorHandle, least: Duration, done: @escaping @Sendable () -> Void) -> Bool {
        world.locked { $0.beginSync(on: number, by: writer, least: least.nanoseconds, done: done) }
    }

    /// Simulates a hung disk: actors on their own threads do not run for this long.
    public func hangDisk(for duration: Duration) {
        world.record(.disk, machine: number, "hangs for \(duration)")
        world.hangDisk(of: number, until: world.moment(after: duration))
    }

    /// Simulates handlers that occupy all workers for this long. Only actors with a standby or their own thread run.
    package func occupyWorkers(for duration: Duration) {
        world.record(.pause, machine: number, "busy workers for \(duration)")
        world.occupyWorkers(of: number, until: world.moment(after: duration))
    }
}
