internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveCluster
internal import ConclaveText
internal import Synchronization

/// Causes the surprises of one cluster in an explored run, while its faults last.
final class Surprises: Sendable {
    private struct Period {
        let driver: FaultDriver
        let duration: Duration
        let end: UInt64
    }

    private let world: SimulatedWorld
    private let seed: UInt64
    private let state: Mutex<(plan: SurprisePlan, period: Period?)>

    /// Nil outside of `explore`.
    init?(_ simulation: Simulation, lease: Duration) {
        guard simulation.world.isExplored else { return nil }
        world = simulation.world
        seed = simulation.seed
        state = Mutex((SurprisePlan(seed: simulation.seed, lease: lease), nil))
    }

    func install(in options: inout DurableOptions) {
        options.addSurprises { self.decide($0) }
        options.changeHooks { $0.surpriseSeed = seed }
        guard !seed.isMultiple(of: 2) else { return }
        options.addSurprises { $0.kind == .lateTimer ? self.timerDelay() : nil }
    }

    /// No real timer is punctual. So each timer of a period has this delay, and no story lists it.
    private func timerDelay() -> Duration? {
        let delay = Duration.milliseconds(1 + seed % 5)
        guard let period = state.withLock({ $0.period }), world.now + delay.nanoseconds < period.end else { return nil }
        return delay
    }

    func begin(with driver: FaultDriver, for duration: Duration) {
        let period = Period(driver: driver, duration: duration, end: world.now + duration.nanoseconds)
        state.withLock { if period.end > $0.period?.end ?? 0 { $0.period = period } }
    }

    private func decide(_ surprise: Surprise) -> Duration? {
        guard let period = state.withLock({ $0.period }), case let now = world.now, now < period.end else { return nil }
        let time = (all: period.duration, left: Duration.nanoseconds(period.end - now))
        guard let candidate = state.withLock({ $0.plan.consider(surprise, time: time) }) else { return nil }
        let driver = period.driver
        let happens = driver.causesSurprise(at: candidate.place, offer: candidate.offer, isDrawn: candidate.isDrawn) {
            InjectedFault(surprise.text(delay: candidate.delay), kind: surprise.kind.rawValue)
        }
        return happens ? candidate.delay : nil
    }
}

extension Surprise {
    fileprivate func text(delay: Duration) -> String {
        let late = "\(delay.secondsText) s late"
        return switch kind {
        case .repeatedTurn: "the turn of \(subject) is not committed, and runs again"
        case .lateTurn: "the next turn of \(subject) is \(late)"
        case .lostCall: "a call to \(subject) is lost before its turn"
        case .lostAnswer: "a call to \(subject) is committed, but its answer is lost"
        case .lateAnswer: "a call to \(subject) is committed, but its answer comes after the timeout"
        case .lateAttempt: "an attempt of the job \(subject) begins \(late)"
        case .repeatedAttempt: "the job \(subject) has done its work, but the result is lost"
        case .timedOutAttempt: "the job \(subject) has done its work, but the attempt counts as timed out"
        case .lateResult: "the job \(subject) has done its work, but the result is \(late)"
        case .lateCancellation: "the cancellation of the job \(subject) is \(late)"
        case .lateTimer: "a timer of \(subject) is \(late)"
        case .interruptedAttempt: "the job \(subject) is interrupted, as by a deployment"
        case .lostAttempt: "the job \(subject) loses its attempt and its latest checkpoints, as in a crash"
        case .failedAttempt: "the job \(subject) fails in the middle of its work"
        case .deferredAttempt: "the job \(subject) is asked to wait in the middle of its work"
        case .earlyTimeout: "the job \(subject) times out in the middle of its work"
        case .hungAttempt: "the job \(subject) times out, but the cancellation of its work is \(late)"
        case .overlappingAttempts: "the job \(subject) begins again while its attempt continues, as in a partition"
        case .lateWatch: "a watch of \(subject) is \(late), and skips the states of that time"
        }
    }
}
