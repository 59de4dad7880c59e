import RaftCore

/// A server's time of day, as it sends it to another. In microseconds.
package struct ClockReading: Hashable, Sendable {
    /// Larger numbers are invalid, so that sums cannot overflow.
    static let range: ClosedRange<Int64> = -(1 << 59)...(1 << 59)

    package var timeOfDay: Int64
    /// The asking server's monotonic clock when it asked.
    package var askedAt: Int64
    package var isQuestion: Bool
}

/// What a server knows about the clocks of the other voters. A pure value.
///
/// A clock is described by its *offset*: its time of day minus this server's monotonic clock, in microseconds.
/// A reading is older than its arrival, so a delay only lowers an offset. That is the safer side: a stamp that is ahead
/// cannot be taken back. But a stamp that lags also shortens a timer or a lease. So only a round trip makes a sample,
/// and a slow one counts only if another confirms it: its reading may have waited for a paused process.
struct ClockComparison {
    /// Clocks agree if they differ by at most this.
    static let tolerance: Int64 = 500_000
    /// A sample is stale after this many rounds of questions without an answer.
    private static let freshRounds = 5

    /// The own offset is the majority's if it lies between these two.
    struct Bounds: Equatable {
        var lowest = Int64.min / 2
        var highest = Int64.max / 2
        /// Like `highest`, if each peer answered as soon as it was asked.
        var ceiling = Int64.max / 2

        func offset(own: Int64) -> Int64 {
            if own > highest + tolerance { return highest }
            return own < lowest - tolerance ? lowest : own
        }

        /// Like `offset`, but keeps an own clock that is ahead by no more than the round trips can explain.
        func latestOffset(own: Int64) -> Int64 {
            own <= ceiling + tolerance ? max(own, offset(own: own)) : offset(own: own)
        }
    }

    private struct Sample {
        var lowest: Int64
        var highest: Int64
        var age = 0
    }

    /// The other voters.
    private(set) var peers: [NodeID] = []
    private var samples: [NodeID: Sample] = [:]
    /// Slow answers that no other has confirmed, with the time of their arrival.
    private var unconfirmed: [NodeID: (sample: Sample, at: Int64)] = [:]
    /// Peers that have got an extra question in this round. On a slow link, each question would cause another.
    private var askedAgain: Set<NodeID> = []

    /// The offset on which a majority of the clocks last agreed.
    private var lastAgreed: Int64?
    /// Whether no majority agrees now, as when one server is down and another has a wrong clock.
    private var isDisputed = false

    private var quorum: Int { (peers.count + 1) / 2 + 1 }

    mutating func follow(peers: [NodeID]) {
        self.peers = peers
        samples = samples.filter { peers.contains($0.key) }
        unconfirmed = unconfirmed.filter { peers.contains($0.key) }
    }

    mutating func beginRound() {
        for peer in peers { samples[peer]?.age += 1 }
        askedAgain = []
    }

    /// Returns whether to ask this peer for its time now.
    @discardableResult
    mutating func receive(_ reading: ClockReading, from peer: NodeID, at now: Int64) -> Bool {
        guard peers.contains(peer), reading.isQuestion || reading.askedAt <= now else { return false }
        let lowest = reading.timeOfDay - now
        let isSettled =
            reading.isQuestion
            ? samples[peer].map { lowest >= $0.lowest - Self.tolerance } ?? false
            : take(Sample(lowest: lowest, highest: reading.timeOfDay - reading.askedAt), of: peer, at: now)
        return !isSettled && askedAgain.insert(peer).inserted
    }

    /// Returns false if the answer needs a confirmation.
    private mutating func take(_ answer: Sample, of peer: NodeID, at now: Int64) -> Bool {
        let roundTrip = answer.highest - answer.lowest
        // A question from before the first slow answer may have waited for the same pause.
        let earlierSample = unconfirmed[peer].flatMap { $0.at <= now - roundTrip ? $0.sample : nil }
        var sample = answer
        if let known = samples[peer] ?? earlierSample, known.lowest <= answer.highest + Self.tolerance {
            // A slow answer does not replace a better estimate that it confirms, or misses only by the clocks' drift.
            if known.lowest <= answer.highest || roundTrip > Self.tolerance {
                sample.lowest = max(min(known.lowest, answer.highest), answer.lowest)
            }
            if roundTrip > Self.tolerance { sample.highest = max(sample.lowest, min(known.highest, answer.highest)) }
        } else if roundTrip > Self.tolerance {
            samples[peer] = nil
            if earlierSample != nil || unconfirmed[peer] == nil { unconfirmed[peer] = (answer, now) }
            return false
        }
        samples[peer] = sample
        unconfirmed[peer] = nil
        return true
    }

    /// Whether this server knows the clocks of a majority. Until then it cannot know that its own clock is wrong.
    var hasMajority: Bool { isMajority(samples.count) }

    private func isMajority(_ sampleCount: Int) -> Bool { 1 + sampleCount >= quorum }

    private var fresh: [Sample] { samples.values.filter { $0.age < Self.freshRounds } }

    private var usable: [Sample] { isMajority(fresh.count) ? fresh : Array(samples.values) }

    /// Remembers the time if a majority agrees on it. Call this after each change while `hasMajority`.
    mutating func recordAgreement(own: Int64) {
        let clocks = usable + [Sample(lowest: own, highest: own)]
        isDisputed = !clocks.contains { clock in
            clocks.count { max($0.lowest, clock.lowest) <= min($0.highest, clock.highest) + Self.tolerance } >= quorum
        }
        if !isDisputed { lastAgreed = bounds.offset(own: own) }
    }

    /// Selects the latest time that a majority has reached, as a leader selects its commit index. With fewer clocks,
    /// selects the earliest.
    ///
    /// In a dispute, the last agreed time counts as one more clock. Otherwise one lagging clock would set the time
    /// back, and timers that start meanwhile would end early.
    var bounds: Bounds {
        var used = usable
        if isDisputed, let lastAgreed { used.append(Sample(lowest: lastAgreed, highest: lastAgreed)) }
        let offsets = used.map(\.lowest).sorted(by: >)
        let rank = min(quorum, offsets.count + 1)
        var bounds = Bounds()
        if rank >= 2 {
            bounds.highest = offsets[rank - 2]
            bounds.ceiling = used.map(\.highest).sorted(by: >)[rank - 2]
        }
        if rank <= offsets.count { bounds.lowest = offsets[rank - 1] }
        return bounds
    }

    /// How far the own clock is at least ahead (positive) or behind, if it certainly disagrees with a majority or with
    /// its only peer.
    func error(own: Int64) -> Int64? {
        let errors = fresh.compactMap { sample -> Int64? in
            if own < sample.lowest - Self.tolerance { return own - sample.lowest }
            return own > sample.highest + Self.tolerance ? own - sample.highest : nil
        }
        guard errors.count >= min(quorum, peers.count) else { return nil }
        return errors.min { ($0.magnitude, $0) < ($1.magnitude, $1) }
    }
}
