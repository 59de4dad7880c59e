internal import Conclave
internal import ConclaveNet
internal import Synchronization

final class MachineScheduler: Scheduler, SimulatedScheduler {
    let machine: Int
    let kernel: any SimulatedKernel
    private let world: SimulatedWorld

    init(machine: Int, _ world: SimulatedWorld) {
        self.machine = machine
        self.world = world
        kernel = MachineKernel(machine: machine, world)
    }

    func schedule(_ cell: RunnableCell) { schedule(cell, usesDisk: false) }

    /// Time does not pass while a handler runs, so nothing really blocks. A slow disk delays the start instead.
    func scheduleOnOwnThread(_ cell: RunnableCell) { schedule(cell, usesDisk: true) }

    func schedule(_ job: RunnableJob) { world.add(.job(job, machine: machine)) }

    /// Detects messages from threads outside the simulation, whose timing is not repeatable. Checking in `schedule` is
    /// not enough, because messages to a running actor bypass it.
    var onOutsider: (@Sendable () -> Void)? { world.recordOutsider }

    func shutdown() async {}

    private func schedule(_ cell: RunnableCell, usesDisk: Bool) {
        let actor = world.isExplored ? cell.info : nil
        world.add(.actor(cell, machine: machine, usesDisk: usesDisk))
        if let actor { world.offerInterruption(afterScheduling: actor) }
    }
}

/// The time of one start of a machine.
final class MachineTime: TimeSource {
    private let machine: Int
    private let world: SimulatedWorld
    private let hasCrashed = Mutex(false)
    private let view = Mutex<(any ServerView)?>(nil)
    // Relaxed, because it changes only between two steps.
    private let skippedTime = Atomic<UInt64>(0)

    init(machine: Int, _ world: SimulatedWorld) {
        self.machine = machine
        self.world = world
    }

    var now: UInt64 { world.now(on: machine) }

    var skipped: UInt64 { skippedTime.load(ordering: .relaxed) }

    /// Nil if the machine runs no server, and after its crash.
    var server: (any ServerView)? {
        get { view.withLock { $0 } }
        // The old value is released outside of the lock, because a deinitializer may ask for the time.
        set { withExtendedLifetime(view.withLock { exchange(&$0, with: newValue) }) {} }
    }

    func isSteady(_ actor: ActorHandle) -> Bool { server?.isOwn(actor) ?? false }

    func recordSkip(of nanoseconds: UInt64) { skippedTime.add(nanoseconds, ordering: .relaxed) }

    func setAlarm(at deadline: UInt64?, _ handler: @escaping @Sendable () -> Void) {
        guard hasCrashed.withLock({ $0 }) else { return world.setAlarm(of: machine, at: deadline, handler) }
        // A task can outlive the crash, and then set a timer. The machine's one alarm belongs to its next start.
        if let deadline { world.at(world.now.addingWithoutOverflow(deadline - min(deadline, now)), handler) }
    }

    func recordCrash() {
        hasCrashed.withLock { $0 = true }
        server = nil
    }
}
