internal import ConclaveActorSimulation
internal import ConclaveBytes
internal import ConclaveCluster

/// Decides which surprises a seed wants, and how long their delays are. A pure value.
///
/// Each seed gives each kind a probability from 0 to 1/2 of happening when it is offered. The exception is
/// `timed-out-attempt`, in the seeds that have it: if a job has at most five attempts and has failed before, the
/// probability is 4/5, so that some jobs fail for good.
///
/// An *ending* is a surprise that ends an attempt in the middle of its work, such as `lost-attempt`. An attempt offers
/// its endings when its work begins, after each checkpoint, and at gaps that begin at 2 to 4 ms and then double. Each
/// seed causes at most one kind of ending, and 11 seeds in a row have all kinds.
struct SurprisePlan {
    struct Candidate {
        /// With `offer`, the same in each run that offers this kind of surprise to this subject for the Nth time. So a
        /// surprise keeps its meaning, and its delay, when `explore` leaves out other faults.
        let place: UInt64
        let offer: Int
        let delay: Duration
        let isDrawn: Bool
    }

    private let seed: UInt64
    private let lease: Duration
    private var random: SimulationRandom
    /// For the kinds that are offered often, so that their number does not change the draws of the others.
    private var frequentRandom: SimulationRandom
    /// Each seed leaves out some kinds, so that they do not always hide each other.
    private var ratesPerMille: [Surprise.Kind: Int] = [:]
    private var drawnCounts: [Surprise.Kind: Int] = [:]
    private var offerCounts: [UInt64: Int] = [:]

    /// Draws no numbers from the simulation, so a seed has the same faults with and without surprises.
    init(seed: UInt64, lease: Duration) {
        self.seed = seed
        self.lease = lease
        random = SimulationRandom(seed: Self.hash(of: "surprises", salt: seed))
        frequentRandom = SimulationRandom(seed: Self.hash(of: "frequent surprises", salt: seed))
        for kind in Surprise.Kind.allCases where !kind.isFrequent {
            // Delays use up the time of the faults.
            let rates = kind.hasDelay || kind == .lateAnswer ? [0, 0, 60, 500] : [0, 125, 500, 500]
            ratesPerMille[kind] = rates[Int(random.next() % 4)]
        }
        ratesPerMille[.lateTimer] = frequentRandom.next() % 4 == 0 ? 250 : 0
        // An attempt offers its endings many times, so they would hide the surprises that follow its work. Seeds take
        // turns: each has one ending or none. Nothing else causes an overlap, so that has two turns.
        let turns: [Surprise.Kind?] = [nil] + Surprise.Kind.endings + [.overlappingAttempts, nil, nil]
        if let kind = turns[Int(seed % UInt64(turns.count))] {
            ratesPerMille[kind] = frequentRandom.next() % 2 == 0 ? 120 : 250
        }
    }

    /// Returns nil if the surprise would not have healed in time.
    ///
    /// - Parameter time: how long the faults last in all, and how much of that is left.
    mutating func consider(_ surprise: Surprise, time: (all: Duration, left: Duration)) -> Candidate? {
        let kind = surprise.kind
        let place = Self.hash(of: "\(kind.rawValue) \(surprise.subject)", salt: seed)
        let count = offerCounts[place, default: 0]
        offerCounts[place] = count + 1
        let spareTime = time.left - surprise.aftermath
        guard spareTime >= .milliseconds(1) else { return nil }

        var dice = SimulationRandom(seed: place ^ UInt64(count))
        var delay = Duration.zero
        if kind.hasDelay {
            // Callers wait for turns and watches, and most of them should still get an answer.
            let longest = [.lateTurn, .lateTimer, .lateWatch].contains(kind) ? min(lease, time.all) : time.all
            let scale = max(1, Int(longest / .milliseconds(1)) / [16, 4, 1, 1][Int(dice.next() % 4)])
            delay = min(spareTime, .milliseconds(Int.random(in: (scale + 1) / 2...scale, using: &dice)))
        }
        return Candidate(place: place, offer: count, delay: delay, isDrawn: draws(surprise))
    }

    /// Each surprise makes the next one of its kind rarer. So a short test gets some, and a long one still progresses.
    private mutating func draws(_ surprise: Surprise) -> Bool {
        guard let rate = ratesPerMille[surprise.kind], rate > 0 else { return false }
        if surprise.continuesSeries { return random.happens(perMille: 800) }
        let chance = 2 * rate / (2 + drawnCounts[surprise.kind, default: 0])
        let happens =
            surprise.kind.isFrequent ? frequentRandom.happens(perMille: chance) : random.happens(perMille: chance)
        guard happens else { return false }
        drawnCounts[surprise.kind, default: 0] += 1
        return true
    }

    private static func hash(of text: String, salt: UInt64) -> UInt64 {
        var hash = FNV1a(salt: salt)
        hash.add(text.utf8)
        // The last bytes hardly change the high bits of FNV.
        var mixer = SimulationRandom(seed: hash.value)
        return mixer.next()
    }
}

extension Surprise.Kind {
    fileprivate var isFrequent: Bool { self == .lateTimer || Self.endings.contains(self) }

    fileprivate var hasDelay: Bool {
        switch self {
        case .lateTurn, .lateAttempt, .lateResult, .lateCancellation, .lateWatch, .lateTimer, .hungAttempt,
            .overlappingAttempts:
            true
        case .interruptedAttempt, .lostAttempt, .failedAttempt, .deferredAttempt, .earlyTimeout: false
        case .repeatedTurn, .lostCall, .lostAnswer, .lateAnswer, .repeatedAttempt, .timedOutAttempt: false
        }
    }
}
