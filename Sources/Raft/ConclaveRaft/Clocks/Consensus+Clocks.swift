import ConclaveNet
import RaftCore

/// The comparison of a server's clock with those of the voters.
struct ClockExchange {
    static let interval = Duration.seconds(1)

    let clock: AgreedClock
    /// Whether the leader writes this clock's time into commands.
    let isStamped: Bool
    var comparison = ClockComparison()
    /// When the next round of questions is due, in ticks.
    var roundDueAt: UInt64 = 0
}

extension Consensus {
    /// Asks the other voters for their time. Uses the timers of Raft, so that an idle server does not wake more often.
    mutating func compareClocks() {
        guard let clocks, now >= clocks.roundDueAt || (core.role == .leader && !knowsTime) else { return }
        if now >= clocks.roundDueAt {
            let dueAt = now + ClockExchange.interval.nanoseconds / options.tick.nanoseconds
            self.clocks?.roundDueAt = dueAt
            reportClock(clocks)
            changeClocks { $0.beginRound() }
        }
        for peer in clocks.comparison.peers { askForTime(peer) }
    }

    mutating func receive(_ reading: ClockReading, from peer: NodeID) {
        guard let clock = clocks?.clock else { return }
        if reading.isQuestion { send(clock, askedAt: reading.askedAt, isQuestion: false, to: peer) }
        var isInDoubt = false
        changeClocks { isInDoubt = $0.receive(reading, from: peer, at: clock.monotonic()) }
        if isInDoubt { askForTime(peer) }
    }

    mutating func followVoters() {
        guard clocks != nil else { return }
        let configuration = core.configuration
        let peers = configuration.members.filter { $0 != core.id && configuration.isVoter($0) }
        changeClocks { $0.follow(peers: peers) }
    }

    func askForTime(_ peer: NodeID) {
        if let clock = clocks?.clock { send(clock, askedAt: clock.monotonic(), isQuestion: true, to: peer) }
    }

    private func send(_ clock: AgreedClock, askedAt: Int64, isQuestion: Bool, to peer: NodeID) {
        let time = min(max(clock.timeOfDay(), ClockReading.range.lowerBound), ClockReading.range.upperBound)
        outbox.send(.clock(ClockReading(timeOfDay: time, askedAt: askedAt, isQuestion: isQuestion)), to: peer)
    }

    private func reportClock(_ clocks: ClockExchange) {
        let clock = clocks.clock
        guard clock.report(error: clocks.comparison.error(own: clock.timeOfDay() - clock.monotonic())),
            let problem = clock.problem
        else { return }
        warn("\(problem). Until then, this server uses the time that a majority has reached")
    }

    private mutating func changeClocks(_ change: (inout ClockComparison) -> Void) {
        guard var changed = clocks else { return }
        change(&changed.comparison)
        // A server that waits to be added knows no current voters, and is not a majority by itself.
        let isCompared = changed.comparison.hasMajority && core.standing != .waiting
        // A server is not a majority by itself either while it has not followed the voters yet.
        if isCompared, !changed.comparison.peers.isEmpty || core.configuration.voters == [core.id] {
            changed.comparison.recordAgreement(own: changed.clock.timeOfDay() - changed.clock.monotonic())
        }
        changed.clock.set(changed.comparison.bounds, isCompared: isCompared)
        clocks = changed
        let knewTime = knowsTime
        knowsTime = changed.comparison.hasMajority || !changed.isStamped
        if knowsTime, !knewTime, core.role == .leader { submitWaiting() }
    }
}
