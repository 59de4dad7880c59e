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
/// A reading is older than its arrival, so a delay only lowers an offset. That is the safe side: a stamp that is ahead
/// ends leases early, and cannot be taken back.
struct ClockComparison {
    /// Clocks agree if they differ by at most this.
    static let tolerance: Int64 = 500_000
    /// A sample is stale after this many rounds of questions without an answer.
    private static let freshRounds = 5

    /// The own offset is the majority's if it lies between these two.
    struct Bounds: Equatable {
        var lowest = Int64.min / 2
        var highest = Int64.max / 2

        func offset(own: Int64) -> Int64 {
            if own > highest + tolerance { return highest }
            return own < lowest - tolerance ? lowest : own
        }
    }

    private struct Sample {
        var lowest: Int64
        /// Nil without a round trip.
        var highest: Int64?
        var age = 0
    }

    /// The other voters.
    private(set) var peers: [NodeID] = []
    private var samples: [NodeID: Sample] = [:]
    /// Peers whose build does not compare clocks.
    private var olderPeers: Set<NodeID> = []

    private var quorum: Int { (peers.count + 1) / 2 + 1 }

    mutating func follow(peers: [NodeID]) {
        self.peers = peers
        samples = samples.filter { peers.contains($0.key) }
    }

    mutating func linked(_ peer: NodeID, comparesClocks: Bool) {
        if comparesClocks { olderPeers.remove(peer) } else { (samples[peer], _) = (nil, olderPeers.insert(peer)) }
    }

    mutating func beginRound() { for peer in peers { samples[peer]?.age += 1 } }

    mutating func receive(_ reading: ClockReading, from peer: NodeID, at now: Int64) {
        guard peers.contains(peer) else { return }
        let (lowest, known) = (reading.timeOfDay - now, samples[peer])
        guard !reading.isQuestion else {
            // Without a round trip, believe only what is news: a first clock, or one that was set back.
            if known.map({ lowest < $0.lowest - Self.tolerance }) ?? true { samples[peer] = Sample(lowest: lowest) }
            return
        }
        guard reading.askedAt <= now else { return }
        let highest = reading.timeOfDay - reading.askedAt
        // A slow answer does not replace a better estimate that it confirms.
        let confirmed = known.map(\.lowest).flatMap { (lowest...highest).contains($0) ? $0 : nil }
        samples[peer] = Sample(lowest: confirmed ?? lowest, highest: highest)
    }

    /// Whether this server knows the clocks of a majority, apart from builds that tell none. Until then it cannot know
    /// that its own clock is wrong.
    var hasMajority: Bool { isMajority(samples.count) }

    private func isMajority(_ sampleCount: Int) -> Bool {
        1 + sampleCount + peers.count(where: olderPeers.contains) >= quorum
    }

    private var fresh: [Sample] { samples.values.filter { $0.age < Self.freshRounds } }

    /// Selects the latest time that a majority has reached, as a leader selects its commit index. With fewer clocks,
    /// selects the earliest.
    var bounds: Bounds {
        let offsets = (isMajority(fresh.count) ? fresh : Array(samples.values)).map(\.lowest).sorted(by: >)
        let rank = min(quorum, offsets.count + 1)
        var bounds = Bounds()
        if rank >= 2 { bounds.highest = offsets[rank - 2] }
        if rank <= offsets.count { bounds.lowest = offsets[rank - 1] }
        return bounds
    }

    /// How far the own clock is at least ahead (positive) or behind, if it certainly disagrees with a majority or with
    /// its only peer.
    func error(own: Int64) -> Int64? {
        let errors = fresh.compactMap { sample -> Int64? in
            if own < sample.lowest - Self.tolerance { return own - sample.lowest }
            return sample.highest.flatMap { own > $0 + Self.tolerance ? own - $0 : nil }
        }
        guard errors.count >= min(quorum, peers.count) else { return nil }
        return errors.min { ($0.magnitude, $0) < ($1.magnitude, $1) }
    }
}
