// Finds handlers and attempts that wait for real time.
//
// The runtime does not show what a task waits for. `Task.sleep` ends when a timeout, a stop or the end of the run
// cancels it, but so may a stream or a continuation of the user. So such an end only makes a suspect. The proof is that
// the task continues while the simulation stands still.

internal import Conclave
internal import ConclaveSystem

/// The waits of a run that a cancellation has ended.
struct UnknownWaits {
    struct Suspect {
        let participant: Int
        /// For the report: "the handler of /mailer".
        let name: String
        /// The behaviour, or the kind of job. An exploration waits once for each.
        let code: String
        /// The last step before the moment of the cancellation. Nil if the end of the run has caused it.
        let lastStep: Int?
    }

    /// The first for each `code`.
    fileprivate(set) var suspects: [Suspect] = []
    var hasRunEnded = false
    /// The suspect's participant, in a run that examines it.
    var examined: Int?
    fileprivate var isExaminedInHandler = false
    /// The participants that were cancelled in a wait of the library, or whose tasks were.
    fileprivate var cleared: Set<Int> = []
}

/// What `Simulation.allowFailures` gets for a suspect.
private struct RealTimeWait: Error, CustomStringConvertible {
    var description: String { "may wait for real time" }
}

/// The instrument of an explored run's machines.
struct HandlerWatch: ActorInstrument {
    private let world: SimulatedWorld
    private let examined: Int?

    init(_ world: SimulatedWorld) {
        self.world = world
        examined = world.locked { $0.explored?.waits.examined }
    }

    func handlerBegins(in actor: ActorInfo, mark: UInt64?) { record(actor, isInHandler: true) }

    func handlerEnded(in actor: ActorInfo, error: (any Error)?) {
        record(actor, isInHandler: false)
        guard Task.isCancelled,
            let participant = world.locked({ $0.explored?.schedule.participants.number(of: actor) }),
            world.locked({ $0.belongsToUser(participant) })
        else { return }
        world.suspect(participant, "the handler of \(actor.path)", code: actor.behaviorName, path: actor.path)
    }

    private func record(_ actor: ActorInfo, isInHandler: Bool) {
        guard let examined else { return }
        world.locked { state in
            guard let run = state.explored, run.schedule.participants.number(of: actor) == examined else { return }
            run.waits.isExaminedInHandler = isInHandler
        }
    }
}

extension SimulatedWorld {
    /// A suspect gets past this many waits of the simulation in a row.
    private static let waitsToEnd = 20
    /// One that takes more steps than this meanwhile is busy, and does not wait.
    private static let stepsToEnd = 200

    /// Called in the task of an attempt that has returned or thrown.
    package func recordEnd(ofAttempt key: String, kind: String) {
        guard Task.isCancelled, let worker = source() else { return }
        suspect(worker, "an attempt of the job \(kind)", code: "job " + kind, path: "\(kind)/\(key)")
    }

    /// A cancellation has ended a wait of the simulation.
    func recordCancelledWait(of participant: Int?) {
        locked { state in
            guard let participant, let run = state.explored else { return }
            run.waits.cleared.insert(run.schedule.participants.owner(of: participant))
        }
    }

    fileprivate func suspect(_ participant: Int, _ name: String, code: String, path: String) {
        let isNew = locked { state in
            guard let waits = state.explored?.waits else { return false }
            return !waits.cleared.contains(participant) && !waits.suspects.contains { $0.code == code }
        }
        guard isNew, !properties.allows(RealTimeWait(), at: path) else { return }
        locked { state in
            guard let run = state.explored else { return }
            let step = run.waits.hasRunEnded ? nil : state.stepCount - state.stepsAtThisMoment
            run.waits.suspects.append(.init(participant: participant, name: name, code: code, lastStep: step))
        }
    }

    /// Ends all timers and sleeps, but runs only the suspect and its tasks. Returns whether its handler still waits.
    func examinedStillWaits(on machines: [SimulatedMachine]) -> Bool {
        var isInHandler: Bool { locked { $0.explored?.waits.isExaminedInHandler == true } }
        func takeReady() -> Runnable? {
            locked { state in
                for machine in machines { state.beginEnd(of: machine.number) }
                return state.readyExamined.map { state.ready.remove(at: $0).runnable }
            }
        }
        return onHomeThread {
            var steps = 0
            for _ in 0..<Self.waitsToEnd where isInHandler {
                for machine in machines where machine.isUp { machine.system.releaseTimers() }
                for sleeper in locked({ $0.explored?.sleepers ?? [:] }).values { sleeper.wake() }
                while isInHandler, let next = takeReady() {
                    steps += 1
                    if steps > Self.stepsToEnd { return false }
                    run(next)
                }
            }
            return isInHandler
        }
    }

    /// Runs nothing, and waits in real time. Returns whether another thread has resumed the suspect or its tasks.
    func examinedContinues(within limit: Duration) -> Bool {
        let end = ContinuousClock.now + limit
        while locked({ $0.readyExamined }) == nil {
            guard ContinuousClock.now < end else { return false }
            SystemThread.sleep(for: .milliseconds(5))
        }
        return true
    }
}

extension WorldState {
    /// The index in `ready` of the examined suspect, or of one of its tasks.
    fileprivate var readyExamined: Int? {
        guard let run = explored else { return nil }
        return ready.firstIndex { run.schedule.participants.owner(of: $0.participant) == run.waits.examined }
    }
}
