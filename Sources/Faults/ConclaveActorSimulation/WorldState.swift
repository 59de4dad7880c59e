internal import Conclave
internal import ConclaveCollections

enum Runnable {
    /// `usesDisk`: the actor has its own thread, because it may block, and waits for its machine's disk.
    case actor(RunnableCell, machine: Int, usesDisk: Bool)
    case job(RunnableJob, machine: Int)
    /// The rest of a step of an explored run. It belongs to no machine, because no fault can reach it.
    case interrupted(Interruption)

    var machine: Int {
        switch self {
        case .actor(_, let machine, _), .job(_, let machine): machine
        case .interrupted: -1
        }
    }
}

struct Ready {
    let runnable: Runnable
    /// The number among the `Participants` of an explored run.
    let participant: Int
    /// The step at which it became ready.
    let since: Int

    var machine: Int { runnable.machine }
    var isInterrupted: Bool { if case .interrupted = runnable { true } else { false } }
}

/// What is ready, what is pending, and what time it is. Decides what the loop does next, and runs nothing itself.
///
/// It is not copyable, because a debug build would copy it for each call, and tests run in debug builds.
struct WorldState: ~Copyable {
    enum Next {
        case run(Runnable)
        case call(@Sendable () -> Void)
        case again
        /// Nothing is due by the deadline, or the run has failed.
        case nothing
    }

    struct Event {
        fileprivate enum What {
            case call(@Sendable () -> Void)
            /// Wakes the actor in `waitingForDisk`, or ends the one of `syncs`, that has this event's `order`.
            case diskDone
        }
        fileprivate let deadline: UInt64
        /// Events for the same moment happen in this order.
        fileprivate let order: Int
        fileprivate let what: What
    }

    private struct Machine {
        let name: String
        /// When the alarm fires, in world time; `.max` for never.
        var alarm = UInt64.max
        /// `alarm` on the machine's own clock.
        var ownAlarm: UInt64 = 0
        /// Alarms for the same moment fire in this order.
        var alarmOrder = 0
        var handler: (@Sendable () -> Void)?
        var pausedUntil: UInt64?
        var clock: MachineClock?
        /// The time of a sync, and the delay of each batch of another actor that uses the disk.
        var diskDelay: UInt64 = 0
        /// The path of the actor that waits for its syncs instead.
        var logWriter: String?
        var diskHangsUntil: UInt64 = 0
        /// Until then, only actors with a standby or a thread of their own run.
        var workersBusyUntil: UInt64 = 0
        /// Lets a story tell a restart from the first start.
        var hasBooted = false
        /// Lets a story tell the end of a graceful stop from a crash.
        var hasStopped = false

        mutating func forgetAlarm() {
            alarm = .max
            handler = nil
        }
    }

    /// The next alarm of a machine, or the end of its pause.
    private struct Due {
        static let never = Due(machine: -1, deadline: .max, order: .max, isPause: false)

        let machine: Int
        let deadline: UInt64
        let order: Int
        let isPause: Bool

        /// Whether this is due before `other`, which must belong to a machine with a lower number. At equal deadlines,
        /// the end of a pause does not overtake `other`.
        func isBefore(_ other: Due) -> Bool {
            if deadline != other.deadline { return deadline < other.deadline }
            return !isPause && order < other.order
        }
    }

    let configuration: Simulation.Configuration
    private var random: SimulationRandom
    private var priorities: PrioritySchedule?
    var ready: [Ready] = []
    private var held: [Ready] = []
    /// Pending events, sorted so that the next one due is last.
    private var events: [Event] = []
    /// Actors that wait for a disk or for busy workers, each with the `order` of the event that ends its wait.
    private var waitingForDisk: [(order: Int, Runnable)] = []
    private var syncs: [(order: Int, machine: Int, done: @Sendable () -> Void)] = []
    private var nextOrder = 0
    private(set) var clock: UInt64
    private(set) var stepCount = 0
    private(set) var stepsAtThisMoment = 0
    private var machines: [Machine] = []
    /// Caches the earliest `Due` of all machines. Nil if it must be recomputed.
    private var due: Due?
    private(set) var trace: SimulationTrace
    private(set) var failure: SimulationError?
    /// Nil unless `Simulation.explore` makes this run.
    var explored: ExploredRun?
    /// While set, every ready actor runs before time passes, and before others have run many times.
    var isFair = false
    /// When the last injected fault is repaired.
    var faultsEnd: UInt64 = 0
    var faultLanes = 0
    /// When a machine last started, or when the last fault or repair happened.
    private var disturbedAt: UInt64 = 0
    /// Set while a `FaultDriver` begins or repairs a fault. The driver then adds its own line to the story.
    var isInjecting = false

    /// The initial time in nanoseconds. It is not zero, so that a zero is never mistaken for a valid time.
    static let start: UInt64 = 1_000_000_000

    /// The end of virtual time, after 583 years. What is due later never happens.
    ///
    /// It is a year below `UInt64.max`, so that adding one of our own short delays to the time cannot overflow.
    static let lastMoment = UInt64.max - 1 << 55

    /// How long an actor waits for its standby thread, in nanoseconds.
    private static let standbyDelay: UInt64 = 2_000_000

    /// Priorities hold for at least this many steps at one moment. After that, the actor on top may be polling.
    private static let unfairSteps = 10_000

    init(_ configuration: Simulation.Configuration, _ random: SimulationRandom) {
        self.configuration = configuration
        self.random = random
        clock = Self.start
        trace = SimulationTrace(capacity: configuration.traceCapacity)
        if case .priorities(let changePoints, let expectedSteps) = configuration.schedule {
            priorities = PrioritySchedule(changePoints: changePoints, expectedSteps: expectedSteps, &self.random)
        }
    }

    mutating func fail(_ error: SimulationError) { if failure == nil { failure = error } }

    mutating func draw() -> UInt64 { random.next() }
}

// MARK: - Ready and pending work

extension WorldState {
    var isQuiet: Bool { ready.isEmpty && events.isEmpty && (due ?? findDue()).machine < 0 }

    mutating func add(_ runnable: Runnable) {
        let machine = runnable.machine
        let busyUntil = machines[runnable.machine].workersBusyUntil
        let moment =
            switch runnable {
            case .actor(let cell, _, usesDisk: true):
                max(clock.addingWithoutOverflow(diskDelay(of: cell, on: machine)), machines[machine].diskHangsUntil)
            case .actor(let cell, _, _) where busyUntil > clock && cell.hasStandby:
                min(busyUntil, clock + Self.standbyDelay)
            case .actor, .job, .interrupted: busyUntil
            }
        guard moment > clock else { return makeReady(runnable) }
        waitingForDisk.append((nextOrder + 1, runnable))
        addEvent(at: moment, .diskDone)
    }

    private func diskDelay(of actor: RunnableCell, on machine: Int) -> UInt64 {
        machines[machine].diskDelay == 0 || machines[machine].logWriter == actor.path ? 0 : machines[machine].diskDelay
    }

    /// See `SimulatedMachine.beginSync`.
    mutating func beginSync(
        on machine: Int,
        by writer: ActorHandle,
        least: UInt64,
        done: @escaping @Sendable () -> Void
    )
        -> Bool
    {
        if machines[machine].logWriter == nil { machines[machine].logWriter = writer.path }
        let time = max(least, machines[machine].diskDelay)
        guard time > 0 else { return false }
        syncs.append((nextOrder + 1, machine, done))
        addEvent(at: clock.addingWithoutOverflow(time), .diskDone)
        return true
    }

    private mutating func makeReady(_ runnable: Runnable) {
        let entry = entry(for: runnable)
        if machines[runnable.machine].pausedUntil != nil { held.append(entry) } else { ready.append(entry) }
    }

    private func entry(for runnable: Runnable) -> Ready {
        Ready(runnable: runnable, participant: participant(of: runnable), since: stepCount)
    }

    var nextEventMoment: UInt64 { events.count == 0 ? .max : events[events.count - 1].deadline }

    /// When the next event, alarm or end of a pause is due.
    var nextMoment: UInt64 { mutating get { min(nextDue().deadline, nextEventMoment) } }

    mutating func at(_ moment: UInt64, _ handler: @escaping @Sendable () -> Void) {
        addEvent(at: moment, .call(handler))
    }

    typealias Call = (moment: UInt64, handler: @Sendable () -> Void)

    /// Like `at` for each call, which would take quadratic time for a day of faults.
    mutating func schedule(_ calls: [Call]) {
        for call in calls {
            nextOrder += 1
            events.append(Event(deadline: call.moment, order: nextOrder, what: .call(call.handler)))
        }
        events.sort { ($0.deadline, $0.order) > ($1.deadline, $1.order) }
    }

    private mutating func addEvent(at moment: UInt64, _ what: Event.What) {
        nextOrder += 1
        let index = events.indices.partitioningIndex { events[$0].deadline <= moment }
        events.insert(Event(deadline: moment, order: nextOrder, what: what), at: index)
    }

    /// Removes what may retain the world. The caller releases the result outside of the lock.
    mutating func takeEvents() -> ([Event], ExploredRun?) {
        defer {
            events = []
            explored = nil
        }
        return (events, explored)
    }

    mutating func setAlarm(of machine: Int, at deadline: UInt64?, _ handler: @escaping @Sendable () -> Void) {
        nextOrder += 1
        if due?.machine == machine { due = nil }
        guard let deadline else { return machines[machine].forgetAlarm() }
        machines[machine].alarm = moment(of: deadline, on: machine)
        machines[machine].ownAlarm = deadline
        machines[machine].alarmOrder = nextOrder
        machines[machine].handler = handler
        guard let known = due, let own = ownDue(machine), own.deadline <= known.deadline else { return }
        due = own.deadline < known.deadline ? own : nil
    }

    private func ownDue(_ machine: Int) -> Due? {
        if let end = machines[machine].pausedUntil {
            return Due(machine: machine, deadline: end, order: 0, isPause: true)
        }
        guard machines[machine].handler != nil else { return nil }
        let alarm = machines[machine].alarm
        let order = machines[machine].alarmOrder
        return Due(machine: machine, deadline: alarm, order: order, isPause: false)
    }

    private func findDue() -> Due {
        var best = Due.never
        var machine = 0
        // A loop over a range is slow in a debug build.
        while machine < machines.count {
            if let due = ownDue(machine), due.isBefore(best) { best = due }
            machine += 1
        }
        return best
    }

    private mutating func nextDue() -> Due {
        let next = due ?? findDue()
        due = next
        return next
    }
}

// MARK: - The next step

extension WorldState {
    mutating func next(until deadline: UInt64) -> Next {
        let deadline = min(deadline, Self.lastMoment)
        if let explored { return next(in: explored, until: deadline) }
        if failure != nil { return .nothing }
        if !ready.isEmpty, !isOvertakenByTime() { return .run(takeReady()) }
        let next = nextAlarm(until: deadline)
        if case .nothing = next, !ready.isEmpty { return .run(takeReady()) }
        return next
    }

    /// Whether time passes now although actors are ready, as on a busy machine.
    private mutating func isOvertakenByTime() -> Bool {
        guard !isFair, random.happens(perMille: configuration.earlyAlarmsPerMille) else { return false }
        let latest = clock.addingWithoutOverflow(configuration.earlyAlarmWindow.nanoseconds)
        return nextMoment <= latest
    }

    mutating func nextAlarm(until deadline: UInt64) -> Next {
        while true {
            let due = nextDue()
            if let event = events.last, event.deadline <= min(deadline, due.deadline) { return take(event) }
            guard due.machine >= 0, due.deadline <= deadline else { return .nothing }
            setClock(max(clock, due.deadline))
            if due.isPause {
                resume(due.machine)
                record(.resume, due.machine, "")
                if ready.isEmpty { continue }
                return .again
            }
            let handler = machines[due.machine].handler
            machines[due.machine].forgetAlarm()
            self.due = nil
            countStep(UInt64(due.machine) &+ 1_000)
            record(.timer, due.machine, "")
            return handler.map(Next.call) ?? .again
        }
    }

    /// `event` is the last of `events`.
    private mutating func take(_ event: Event) -> Next {
        events.removeLast()
        setClock(max(clock, event.deadline))
        countStep(UInt64(event.order) << 8 | 2)
        switch event.what {
        case .call(let handler): return .call(handler)
        case .diskDone:
            // Neither list has the event if its machine has crashed.
            if let index = syncs.firstIndex(where: { $0.order == event.order }) {
                return .call(syncs.remove(at: index).done)
            }
            if let index = waitingForDisk.firstIndex(where: { $0.order == event.order }) {
                makeReady(waitingForDisk.remove(at: index).1)
            }
            return .again
        }
    }

    private mutating func setClock(_ moment: UInt64) {
        if moment > clock { stepsAtThisMoment = 0 }
        clock = moment
    }

    /// Advances the clock to `moment`, unless that never comes. No event or alarm may be due before then.
    mutating func passTime(to moment: UInt64) {
        if moment > clock, moment <= Self.lastMoment { setClock(moment) }
        explored?.busySince = clock
    }

    private mutating func takeReady() -> Runnable {
        let index: Int
        switch configuration.schedule {
        case .random: index = ready.count == 1 ? 0 : Int.random(in: 0..<ready.count, using: &random)
        case .inOrder: index = 0
        case .priorities(_, let expectedSteps):
            let limit = min(max(expectedSteps, Self.unfairSteps), configuration.stepsWithoutTime / 2)
            if isFair || stepsAtThisMoment > limit {
                index = 0
                break
            }
            let paths = ready.map { path($0.runnable) }
            index = priorities?.pick(paths, step: stepCount) ?? 0
        }
        countStep(UInt64(index) << 32 | UInt64(ready.count))
        return ready.remove(at: index).runnable
    }

    private func path(_ runnable: Runnable) -> String {
        switch runnable {
        case .actor(let cell, let machine, _): "\(machines[machine].name)\(cell.path)"
        case .job(_, let machine): "\(machines[machine].name)"
        case .interrupted: ""
        }
    }

    mutating func countStep(_ what: UInt64) {
        stepCount += 1
        stepsAtThisMoment += 1
        trace.sign(what)
        trace.sign(clock)
        if stepsAtThisMoment > configuration.stepsWithoutTime { fail(.livelock(steps: stepsAtThisMoment)) }
    }
}

// MARK: - Machines

extension WorldState {
    mutating func addMachine(_ name: String) -> Int {
        machines.append(Machine(name: name))
        return machines.count - 1
    }

    func name(of machine: Int) -> String { machines[machine].name }

    func clockRate(of machine: Int) -> Int { Int(machines[machine].clock?.partsPerMillion ?? 0) }

    func now(on machine: Int) -> UInt64 { machines[machine].clock?.own(at: clock) ?? clock }

    /// When the machine's clock shows `time`.
    func moment(of time: UInt64, on machine: Int) -> UInt64 { machines[machine].clock?.world(at: time) ?? time }

    /// Whether no machine waits for the end of a fault, and no fault has happened for this many nanoseconds.
    func isUndisturbed(for time: UInt64) -> Bool {
        clock >= max(faultsEnd, disturbedAt).addingWithoutOverflow(time) && waitingForDisk.isEmpty && syncs.isEmpty
            && machines.allSatisfy { $0.pausedUntil == nil }
    }

    /// Prepares a machine for a crash. Work that waits for the disk or for the end of a pause becomes ready.
    mutating func beginEnd(of machine: Int) {
        forgetAlarm(of: machine)
        machines[machine].workersBusyUntil = 0
        resume(machine)
        for (_, runnable) in waitingForDisk where runnable.machine == machine { addOnEnd(runnable) }
        waitingForDisk.removeAll { $0.1.machine == machine }
        // The writer has other references until its machine has ended.
        syncs.removeAll { $0.machine == machine }
        machines[machine].logWriter = nil
    }

    /// Removes and returns the machine's first ready actor or job, ignoring the schedule policy.
    mutating func takeReady(on machine: Int) -> Runnable? {
        ready.firstIndex { $0.machine == machine }.map { ready.remove(at: $0).runnable }
    }

    /// Makes work ready on a crashing machine, ignoring the disk's delay.
    mutating func addOnEnd(_ runnable: Runnable) { ready.append(entry(for: runnable)) }

    mutating func forgetAlarm(of machine: Int) {
        machines[machine].forgetAlarm()
        due = nil
    }

    mutating func pause(_ machine: Int, until moment: UInt64) {
        machines[machine].pausedUntil = moment
        due = nil
        held += ready.filter { $0.machine == machine }
        ready.removeAll { $0.machine == machine }
    }

    private mutating func resume(_ machine: Int) {
        guard machines[machine].pausedUntil.take() != nil else { return }
        due = nil
        disturbedAt = clock
        ready += held.filter { $0.machine == machine }
        held.removeAll { $0.machine == machine }
    }

    /// Reschedules the machine's alarm for the changed clock.
    mutating func changeClock(of machine: Int, _ change: (inout MachineClock, UInt64) -> Void) {
        var own = machines[machine].clock ?? MachineClock()
        change(&own, clock)
        machines[machine].clock = own
        due = nil
        guard machines[machine].handler != nil else { return }
        machines[machine].alarm = max(clock, own.world(at: machines[machine].ownAlarm))
    }

    mutating func slowDisk(of machine: Int, by delay: UInt64) { machines[machine].diskDelay = delay }

    mutating func hangDisk(of machine: Int, until moment: UInt64) { machines[machine].diskHangsUntil = moment }

    mutating func occupyWorkers(of machine: Int, until moment: UInt64) { machines[machine].workersBusyUntil = moment }

    func isPaused(_ machine: Int) -> Bool { (machines[machine].pausedUntil ?? 0) > clock }

    /// The nanoseconds until pauses, busy workers and disks release the work that waits now, or that arrives now.
    var remainingDelay: UInt64 {
        let waiting = Set(waitingForDisk.map { $0.0 } + syncs.map(\.order))
        var end = max(clock, events.first { waiting.contains($0.order) }?.deadline ?? 0)
        for machine in machines {
            end = max(end, machine.pausedUntil ?? 0, machine.workersBusyUntil)
            end = max(end, machine.diskHangsUntil, clock.addingWithoutOverflow(machine.diskDelay))
        }
        return end - clock
    }

    mutating func endDelays() {
        for machine in machines.indices {
            machines[machine].workersBusyUntil = 0
            machines[machine].diskHangsUntil = 0
            machines[machine].diskDelay = 0
            resume(machine)
        }
        for (_, runnable) in exchange(&waitingForDisk, with: []) { makeReady(runnable) }
        for sync in exchange(&syncs, with: []) { addEvent(at: clock, .call(sync.done)) }
    }

    // MARK: The trace

    mutating func signAndRecord(_ kind: SimulationTrace.Kind, machine: Int, _ detail: String) {
        trace.sign(UInt64(machine))
        trace.sign(detail)
        record(kind, machine, detail)
    }

    /// Records an event, and adds a line to the story of an explored run.
    mutating func recordEvent(_ kind: SimulationTrace.Kind, machine: Int, _ detail: String) {
        signAndRecord(kind, machine: machine, detail)
        if kind != .note { disturbedAt = clock }
        defer { if kind == .crash { loseCalls(on: machines[machine].name) } }
        guard explored?.story != nil, !isInjecting else { return }
        let name = machines[machine].name
        switch kind {
        case .note: addToStory(.note, detail)
        case .crash:
            addToStory(
                .fault,
                name + (exchange(&machines[machine].hasStopped, with: false) ? " has stopped" : " crashes")
            )
        case .boot: if machines[machine].hasBooted { addToStory(.fault, "\(name) restarts") }
        case .pause: addToStory(.fault, "\(name) pauses for \(detail)")
        default: addToStory(.fault, "the \(kind.rawValue) of \(name): \(detail)")
        }
        if kind == .boot { machines[machine].hasBooted = true }
    }

    mutating func recordGracefulStop(of machine: Int, hasEnded: Bool) {
        machines[machine].hasStopped = hasEnded
        if !hasEnded { addToStory(.fault, "\(machines[machine].name) begins a graceful stop") }
    }

    /// Does not change the signature, so that a fault's text may change.
    mutating func recordFault(_ text: String) {
        disturbedAt = clock
        guard !isInjecting else { return }
        record(.fault, 0, text)
        addToStory(.fault, text)
    }

    mutating func record(_ kind: SimulationTrace.Kind, _ machine: Int, _ detail: String) {
        trace.add(
            SimulationTrace.Event(
                step: stepCount,
                nanoseconds: clock - Self.start,
                machine: machines[machine].name,
                kind: kind,
                detail: detail
            )
        )
    }
}
