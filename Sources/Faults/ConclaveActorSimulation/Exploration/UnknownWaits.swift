// Finds handlers and attempts that wait for real time.
//
// The runtime does not show what a task waits for. `Task.sleep` ends when a timeout, a stop or the end of the run
// cancels it, but so may a stream or a continuation of the user. So such an end only makes a suspect. The proof is that
// the task continues while the simulation stands still.

internal import Conclave

#if canImport(Glibc)
    internal import Glibc
#elseif canImport(Darwin)
    internal import Darwin
#endif

/// The waits of a run that a cancellation has ended.
struct UnknownWaits {
    /// An exploration waits once for each.
    struct Code: Hashable {
        /// The behaviour, or the kind of job.
        let type: String
        /// Whether it has thrown `CancellationError`. Otherwise it has caught that, or has waited for a stream.
        let hasThrown: Bool
    }

    struct Suspect {
        let participant: Int
        /// For the report: "the handler of /mailer".
        let name: String
        let code: Code
        /// The last step before the moment of the cancellation. Nil if the end of the run has caused it.
        let lastStep: Int?
    }

    /// The first for each `code`.
    fileprivate(set) var suspects: [Suspect] = []
    /// A wait for a channel cannot be told from one for real time, so such a run has no suspects.
    var usesChannels = false
    var hasRunEnded = false
    /// The suspect's participant, in a run that examines it.
    var examined: Int?
    fileprivate var isExaminedInHandler = false
    /// The participants that were cancelled in an ask or in `Simulation.sleep`.
    fileprivate var cleared: Set<Int> = []
}

/// What `Simulation.allowFailures` gets for a suspect.
private struct RealTimeWait: Error, CustomStringConvertible {
    var description: String { "may wait for real time" }
}

/// The instrument of an explored run's machines.
struct HandlerWatch: Instrument {
    private let world: SimulatedWorld
    private let examined: Int?

    init(_ world: SimulatedWorld) {
        self.world = world
        examined = world.locked { $0.explored?.waits.examined }
    }

    func handlerBegins(in actor: ActorInfo, mark: UInt64?) { note(actor, isInHandler: true) }

    func handlerEnded(in actor: ActorInfo, error: (any Error)?) {
        note(actor, isInHandler: false)
        guard Task.isCancelled,
            let participant = world.locked({ $0.explored?.schedule.participants.number(of: actor) }),
            world.locked({ $0.belongsToUser(participant) })
        else { return }
        let code = UnknownWaits.Code(type: actor.behaviorName, hasThrown: error is CancellationError)
        world.suspect(participant, "the handler of \(actor.path)", code: code, path: actor.path)
    }

    private func note(_ actor: ActorInfo, isInHandler: Bool) {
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
    package func noteEnd(ofAttempt key: String, kind: String, error: (any Error)?) {
        guard Task.isCancelled, let worker = source() else { return }
        let code = UnknownWaits.Code(type: "job " + kind, hasThrown: error is CancellationError)
        suspect(worker, "an attempt of the job \(kind)", code: code, path: "\(kind)/\(key)")
    }

    /// A cancellation has ended a wait of the simulation.
    func noteCancelledWait(of participant: Int?) {
        if let participant { locked { _ = $0.explored?.waits.cleared.insert(participant) } }
    }

    fileprivate func suspect(_ participant: Int, _ name: String, code: UnknownWaits.Code, path: String) {
        let isNew = locked { state in
            guard let waits = state.explored?.waits, !waits.usesChannels else { return false }
            return !waits.cleared.contains(participant) && !waits.suspects.contains { $0.code == code }
        }
        guard isNew, !properties.allows(RealTimeWait(), at: path) else { return }
        locked { state in
            guard let run = state.explored else { return }
            let step = run.waits.hasRunEnded ? nil : state.stepCount - state.stepsAtThisMoment
            run.waits.suspects.append(.init(participant: participant, name: name, code: code, lastStep: step))
        }
    }

    /// Ends all timers and sleeps, but runs only the examined participant. Returns whether its handler still waits.
    func examinedStillWaits(on machines: [SimulatedMachine]) -> Bool {
        guard let participant = locked({ $0.explored?.waits.examined }) else { return false }
        var isInHandler: Bool { locked { $0.explored?.waits.isExaminedInHandler == true } }
        func takeReady() -> Runnable? {
            locked { state in
                for machine in machines { state.beginEnd(of: machine.number) }
                let index = state.ready.firstIndex { $0.participant == participant }
                return index.map { state.ready.remove(at: $0).runnable }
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

    /// Runs nothing, and waits in real time. Returns whether another thread has made the examined participant ready.
    func examinedContinues(within limit: Duration) -> Bool {
        let end = ContinuousClock.now + limit
        while !locked({ state in state.ready.contains { $0.participant == state.explored?.waits.examined } }) {
            guard ContinuousClock.now < end else { return false }
            usleep(5_000)
        }
        return true
    }
}
