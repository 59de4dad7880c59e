internal import Conclave
import ConclaveBytes

/// What the world keeps for a run of `Simulation.explore`, under its lock. Times are in nanoseconds.
///
/// It is a class because a debug build would copy a struct for each read, and tests run in debug builds.
final class ExploredRun {
    struct Ask {
        let asker: Int
        let start: UInt64
        let latenessAtStart: UInt64
        /// The actor that got the request.
        var asked: Int?
        /// For a story: the key that was asked, and whether the request is one of a cluster's own.
        var key: String?
        var isOfCluster = false
    }

    /// An ask of the test that has timed out.
    struct UnansweredAsk {
        let id: ObjectIdentifier
        let asked: Int
        let start: UInt64
        /// Nil once the reply is destroyed.
        weak var promise: AnyObject?
    }

    struct Moment {
        let time: UInt64
        let step: Int
        /// Whether a durable actor's turn ran, so that its commit follows.
        let isTurn: Bool
    }

    /// A condition of `eventually` that has failed the run.
    struct UnmetCondition {
        let name: String
        /// Whether a hurried run would have given up on it sooner.
        let isSlow: Bool
    }

    /// How much time may pass in a run while actors are ready. It is well below the default timeout of an ask.
    static let latenessLimit: UInt64 = 1_000_000_000
    /// A run is a livelock if some participant is ready during this many steps in a row.
    static let livelockSteps = 250_000
    /// After this many such steps, the timeout of an ask counts as the program's failure.
    private static let slowAskSteps = 100_000
    /// A wait of `eventually` is slow after this many steps, if they are also a quarter of those before it.
    private static let briefWaitSteps = 2_000
    private static let userMomentLimit = 200

    var schedule: ExploredSchedule
    /// Nil unless the run is for a report.
    var story: Story?
    /// How long an interrupted step waits for another step to end, in real time.
    let stepTimeoutMilliseconds: Int

    /// The participant whose step runs. Nil between steps, and while a timer or an event fires.
    var running: Int?
    var isFiring = false
    /// Above 0 while a step calls into the simulation, as for a crash. It cannot be interrupted then.
    var nesting = 0
    /// The number of interrupted steps. They are also in `WorldState.ready`.
    var interruptedCount = 0
    /// Whether a helper thread has started since the end of the last step.
    var hasHelpers = false
    /// Steps that wait until all interrupted ones have ended.
    var waiting: [Interruption] = []
    /// The step that did not end while another one was interrupted, probably because that one holds a lock.
    var stuckStep: Int?
    /// The participant that was interrupted then, if it was the only one.
    var lockHolder: Participant?
    /// The actors and their tasks that wait in `Simulation.sleep`, by the number of the call.
    var sleepers: [Int: SleepingTask] = [:]
    var sleepCount = 0
    var waits = UnknownWaits()
    /// The latest step of one of the user's participants.
    var lastUserStep = 0

    /// The number of steps since no participant was ready. A full batch counts once for each of its messages.
    var busySteps = 0
    var busySince = WorldState.start
    var lastIdleStep = 0
    /// The time that has passed while participants were ready.
    var lateness: UInt64 = 0
    /// The end of the test's current `sleep` or `advance`, and the lateness when it was first seen.
    private var testWait: (end: UInt64, latenessAtStart: UInt64) = (0, 0)
    var asks: [ObjectIdentifier: Ask] = [:]
    /// For each participant, the ask whose request it sends next.
    var unsentAsks: [Int: ObjectIdentifier] = [:]
    /// Whether an ask has timed out that might have been answered without the lateness.
    var hasTimeoutFromLateness = false
    /// The latest one, until an actor uses its reply.
    var unansweredAsk: UnansweredAsk?
    /// When the latest ask has ended that may have left its server, apart from those of the test.
    var forwardedAskEnd: UInt64 = 0
    var coverage = Coverage()
    /// Whether the run ends without a verdict: an actor has failed with such a timeout, or the step limit is reached.
    var isFailureIgnored = false
    var lastFaultStep: Int?
    /// The first times at which the user's participants sent, were sent something or had a turn, before any fault.
    private(set) var userMoments: [Moment] = []
    /// The condition of `eventually` that fails as soon as the wait for it is slow. Only shrinking sets it.
    var hurriedCondition: String?
    var unmetCondition: UnmetCondition?
    private var stepHash = FNV1a()

    init(_ schedule: ExploredSchedule, story: Story?, stepTimeoutMilliseconds: Int) {
        self.schedule = schedule
        self.story = story
        self.stepTimeoutMilliseconds = stepTimeoutMilliseconds
    }

    var hasInterruptedSteps: Bool { interruptedCount > 0 || !waiting.isEmpty }

    /// A hash of which actor, task or timer ran at which time.
    ///
    /// It leaves out notes, so that a test may add some for a replay. It leaves out messages and errors, whose text may
    /// have addresses that differ between processes.
    var fingerprint: UInt32 { UInt32(truncatingIfNeeded: stepHash.value ^ stepHash.value >> 32) }

    /// - Parameter participant: nil for a timer or an event.
    func signStep(of participant: Int?, at time: UInt64) {
        stepHash.add(word: participant.map { schedule.participants.all[$0].key } ?? 1)
        stepHash.add(word: time)
    }

    /// Returns the participant that has run.
    func endStep() -> Int? {
        isFiring = false
        return running.take()
    }

    /// The time that the busy steps have taken: 10 ms for 5,000, 1 s for 50,000 and 25 s for 250,000.
    ///
    /// Later steps take longer, so that an actor that polls for a distant timer gets it before `livelockSteps`.
    var busyTime: UInt64 { UInt64(busySteps * busySteps) * 2 / 5 }

    /// The lateness since the test began the wait that ends at `end`.
    func lateness(inWaitUntil end: UInt64) -> UInt64 {
        if testWait.end != end { testWait = (end, lateness) }
        return lateness - testWait.latenessAtStart
    }

    func recordMessage(from sender: Int?, to receiver: Int?, at time: UInt64, step: Int) {
        if isUser(sender) || isUser(receiver) { recordMoment(at: time, step: step, isTurn: false) }
    }

    func recordMoment(at time: UInt64, step: Int, isTurn: Bool) {
        guard lastFaultStep == nil, userMoments.count < Self.userMomentLimit else { return }
        if isTurn, time == userMoments.last?.time { userMoments.removeLast() }
        if time > userMoments.last?.time ?? 0 { userMoments.append(Moment(time: time, step: step, isTurn: isTurn)) }
    }

    func isUser(_ participant: Int?) -> Bool {
        guard let participant else { return false }
        return schedule.participants.all[participant].role == .user
    }

    /// Whether one of the user's actors or tasks has asked an actor that may pass the request to another server.
    func isForwarded(_ ask: Ask) -> Bool { ask.asker != Participants.test && isUser(ask.asker) && !isUser(ask.asked) }

    /// Returns whether `eventually` gives up on a condition that is still false.
    ///
    /// - Parameter steps: those of the wait so far.
    func givesUp(on name: String, after steps: Range<Int>, isOverdue: Bool) -> Bool {
        let isSlow = steps.count > max(Self.briefWaitSteps, steps.lowerBound / 4)
        guard isOverdue || isSlow && name == hurriedCondition else { return false }
        unmetCondition = UnmetCondition(name: name, isSlow: isSlow)
        story?.isNoticedLate = true
        return true
    }

    func endAsk(_ id: ObjectIdentifier, isTimeout: Bool, at now: UInt64) -> Ask? {
        guard let ask = asks.removeValue(forKey: id) else { return nil }
        if isForwarded(ask) { forwardedAskEnd = now }
        let late = lateness - ask.latenessAtStart
        // Lateness does not explain the timeout if the ask has also waited for three seconds with nothing ready.
        if isTimeout, late > 0, now - ask.start < late + 3 * Self.latenessLimit, busySteps < Self.slowAskSteps {
            hasTimeoutFromLateness = true
        }
        return ask
    }
}

extension Error {
    /// Whether this is the timeout of an ask, or the result of an actor's failure with one.
    var isAskTimeout: Bool {
        switch self as? AskError {
        case .timeout: true
        case .stopped(.failed(let cause)), .restarted(after: .failed(let cause)): cause.isAskTimeout
        default: false
        }
    }
}
