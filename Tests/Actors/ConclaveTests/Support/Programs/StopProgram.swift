import Conclave
import ConclaveTestSupport

/// A program that follows from a seed: one actor gets work, is stopped, and gets more.
///
/// It has a system of its own, so that each reported loss is known to be this actor's.
struct StopProgram: Sendable {
    enum Way: CaseIterable {
        case stop, kill, stopByParent, stopOfParent, shutdown, stopThenShutdown

        var beginsShutdown: Bool { self == .shutdown || self == .stopThenShutdown }
        /// The stop has its place in the mailbox when the call returns.
        var usesReference: Bool { self == .stop || self == .stopThenShutdown }
    }

    enum Job {
        case nothing
        /// Awaits or holds the mailbox: for one `step`, until the stop has been called, or for good.
        case wait, waitForStop, waitForever
        /// Each result takes one `step`. The result of the first ask of `askTwice` leads to the second.
        case ask, askTwice, run, runForever
        /// The first stays in the stash until the result of an ask.
        case stash, stashForever
        case fail
    }

    struct Letter: Sendable {
        let number: Int
        let job: Job
        /// It is sent as a closure, with `ActorRef.run`.
        let isCode: Bool
    }

    /// Two steps fit into the short `shutdown` time, but most backlogs do not.
    static let step = Duration.milliseconds(3)
    static let shortTime = Duration.milliseconds(10)

    let seed: UInt64
    let isSimulated: Bool
    let way: Way
    let awaits: Bool
    let startsSlowly: Bool
    let subscribes: Bool
    /// The time between the last letter and the stop.
    let pause: Duration
    var options = SpawnOptions()
    var before: [Letter] = []
    var behind: [Letter] = []
    /// A second `stop` follows the letters behind the first.
    var stopsTwice = false

    init(seed: UInt64, isSimulated: Bool) {
        var random = TestRandom(seed: ~seed)
        self.seed = seed
        self.isSimulated = isSimulated
        way = random.pick(Way.allCases + [.stop, .shutdown])
        awaits = random.below(2) == 0
        startsSlowly = awaits && random.below(4) == 0
        subscribes = random.below(3) == 0
        pause = Self.step * random.pick([0, 0, 0, 1, 4]) / 2
        chooseOptions(&random)
        let jobs = chooseJobs(&random)
        before = jobs.indices.map { makeLetter($0, jobs[$0], &random) }
        guard way.usesReference else { return }
        behind = (0..<random.below(4)).map { makeLetter(jobs.count + $0, random.pick(Self.sound), &random) }
        stopsTwice = random.below(4) == 0 && finishesResults
    }

    private static let sound: [Job] = [.nothing, .wait, .wait, .ask, .askTwice, .run, .stash]

    private mutating func chooseOptions(_ random: inout TestRandom) {
        options.restart = random.pick([.permanent, .transient, .temporary])
        if random.below(2) == 0 { options.shutdown = .timeout(Self.shortTime) }
        if random.below(5) == 0 { options.onStop = .cancelHandler }
        if random.below(6) == 0 { options.runsOn = .ownThread }
        if random.below(6) == 0 { options.backoff = RestartBackoff(.milliseconds(1), upTo: .milliseconds(1)) }
        // Large enough for all letters. `Program` has the overflows.
        if random.below(2) == 0 { options.mailbox = .bounded(16, overflow: random.pick([.fail, .suspendSender])) }
    }

    private func chooseJobs(_ random: inout TestRandom) -> [Job] {
        var jobs = (0..<random.below(9)).map { _ in random.pick(Self.sound) }
        var faults: [Job] = [.fail, .stashForever]
        if options.shutdown != nil { faults += [.runForever, .waitForever] }
        let hasFault = random.below(3) == 0
        if hasFault { jobs.insert(random.pick(faults), at: random.below(jobs.count + 1)) }
        // A loss before the shutdown would not count for `run`.
        if hasFault && way.beginsShutdown || random.below(3) == 0 { jobs.insert(.waitForStop, at: 0) }
        return jobs
    }

    private func makeLetter(_ number: Int, _ job: Job, _ random: inout TestRandom) -> Letter {
        Letter(number: number, job: job, isCode: !awaits && random.below(3) == 0)
    }

    // MARK: What the rules predict

    var letters: [Letter] { before + behind }
    var finishesResults: Bool { options.onStop == .finishHandler }
    /// The actor cannot have reached the stop before all letters are sent.
    var waitsForStop: Bool { before.first?.job == .waitForStop }
    var restartsAfterStop: Bool { way.usesReference && options.restart == .permanent }

    func has(_ job: Job) -> Bool { before.contains { $0.job == job } }
}

extension StopProgram: CustomStringConvertible {
    var description: String {
        var facts: [Any] = [awaits ? "awaiting" : "synchronous", options.restart, options.onStop, options.runsOn]
        if options.shutdown != nil { facts.append("short shutdown time") }
        if case .bounded(_, let overflow) = options.mailbox { facts.append("mailbox \(overflow)") }
        if options.backoff != nil { facts.append("backoff") }
        if startsSlowly { facts.append("starts slowly") }
        if subscribes { facts.append("subscribes") }
        func list(_ letters: [Letter]) -> String {
            letters.map { "\($0.number):\($0.job)\($0.isCode ? "(closure)" : "")" }.joined(separator: " ")
        }
        return "program \(seed): \(facts.map { "\($0)" }.joined(separator: ", "))\n    "
            + "[\(list(before))], pause \(pause), \(way), [\(list(behind))]\(stopsTwice ? ", again" : "")"
    }
}
