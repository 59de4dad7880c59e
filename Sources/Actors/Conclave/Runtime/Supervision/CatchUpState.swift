/// Decides how long a shutdown lets the actors work on. A pure value: see `CatchUp`.
///
/// It works in rounds. Each puts a mark behind the mail of the actors that are *due*, and ends when all have passed it.
/// An actor is due if a look has found it active, if another has sent to it, or if it has expected a result. A sender
/// passes its own mark after its send, so a round that makes no actor due leaves no work.
///
/// A send that had begun before the first look may go unnoticed. It is over at the second look, which follows the
/// rounds of the first. Times are nanoseconds on the system's clock.
struct CatchUpState<Actor: Hashable & Sendable> {
    enum Step: Equatable, Sendable {
        case look
        case mark([Actor], round: Int)
        case stop
    }

    /// What an actor has counted.
    struct Reading {
        let time: UInt64
        let received: Int
        /// Messages and open results.
        let waiting: Int
        let messages: Int
        let hasReachedMark: Bool
    }

    private struct Entry {
        var isDue = false
        var isMarked = false
        var hasCaughtUp = false
        var hasReachedMark = false
        var sendsToItself = false
        var takesFromQueue = false
        /// The actor's backlog, if the first look has found it, and its latest count.
        var readings: (first: Reading, last: Reading)?
        var hasBacklog = false
    }

    /// Ends an endless exchange that takes no time, as in a simulation.
    static var roundsWithoutTime: Int { 10_000 }
    /// How much work new mail may add to an actor.
    static var floodLimit: UInt64 { 100_000_000 }

    var limit: UInt64
    private var entries: [Actor: Entry] = [:]
    /// In a fixed order, for simulations.
    private var order: [Actor] = []
    private var due: [Actor] = []
    private var markedCount = 0
    private var looks = 0
    private var round = 0
    /// The first round at the current time.
    private var clock: (time: UInt64, round: Int) = (0, 0)
    /// The messages from outside, from timers and from actors that only send to themselves.
    private var newMail = 0

    init(limit: UInt64) { self.limit = limit }

    /// The actors that have work, as far as is known.
    var busy: [Actor] { order.filter(isBusy) }

    /// The actors that still have a backlog. An endless exchange or poll has only one message at a time.
    var behind: [Actor] {
        busy.filter { actor in
            guard let entry = entries[actor] else { return false }
            let hasOldMail = entry.hasBacklog && !entry.hasReachedMark
            return hasOldMail || entry.takesFromQueue || entry.readings?.last.messages ?? 0 > 1
        }
    }

    private func isBusy(_ actor: Actor) -> Bool { entries[actor].map { $0.isDue || $0.isMarked } == true }

    // MARK: Events

    mutating func foundActive(_ actor: Actor) {
        guard entries[actor]?.sendsToItself != true else { return }
        makeDue(actor)
        if looks == 1 { entries[actor]?.hasBacklog = true }
    }

    mutating func sent(to actor: Actor, by sender: Actor?) {
        guard sender != actor else { return update(actor) { $0.sendsToItself = true } }
        if sender.map(isBusy) != true { newMail += 1 }
        makeDue(actor)
    }

    mutating func tookFromQueue(_ actor: Actor) {
        makeDue(actor)
        entries[actor]?.takesFromQueue = true
    }

    mutating func makeDue(_ actor: Actor) {
        if !update(actor, { exchange(&$0.isDue, with: true) }) { due.append(actor) }
    }

    /// Returns true if that ends the round.
    mutating func passedMark(_ actor: Actor, hasWork: Bool) -> Bool {
        guard update(actor, { exchange(&$0.isMarked, with: false) }) else { return false }
        if hasWork { makeDue(actor) } else { entries[actor]?.hasCaughtUp = true }
        entries[actor]?.hasReachedMark = true
        markedCount -= 1
        return markedCount == 0
    }

    mutating func record(_ reading: Reading, of actor: Actor) {
        update(actor) { $0.readings = ($0.readings?.first ?? reading, reading) }
        if reading.hasReachedMark { entries[actor]?.hasReachedMark = true }
    }

    @discardableResult
    private mutating func update<Result>(_ actor: Actor, _ change: (inout Entry) -> Result) -> Result {
        if entries[actor] == nil { order.append(actor) }
        return change(&entries[actor, default: Entry()])
    }

    // MARK: Decisions

    /// Call it at the start, after a look, and at the end of a round.
    mutating func nextStep(at now: UInt64) -> Step {
        if now != clock.time { clock = (now, round) }
        if now >= limit || round - clock.round == Self.roundsWithoutTime { return .stop }
        guard !due.isEmpty else {
            looks += 1
            return looks <= 2 ? .look : .stop
        }
        round += 1
        markedCount = due.count
        for actor in due {
            entries[actor]?.isDue = false
            entries[actor]?.isMarked = true
        }
        return .mark(exchange(&due, with: []), round: round)
    }

    /// Whether waiting would only let more mail pile up. Mail that the backlog explains does not count.
    func isHopeless(at now: UInt64) -> Bool {
        let counted = entries.values.compactMap { entry in
            entry.readings.map { (entry: entry, backlog: entry.hasBacklog ? $0.first.waiting : 0, readings: $0) }
        }
        let done = counted.reduce(0) {
            $0 + ($1.entry.hasCaughtUp ? $1.backlog : max($1.backlog - $1.readings.last.waiting, 0))
        }
        return now >= limit
            || counted.contains { entry, backlog, readings in
                let (first, last) = readings
                let gained = max(last.waiting - backlog, 0)
                let pace = (last.time - first.time) / UInt64(max(last.received - first.received, 1))
                let time = pace * UInt64(min(gained, newMail))
                let isFlooded = gained > done && time > Self.floodLimit || time > limit - now
                return isFlooded && (entry.isDue || entry.isMarked)
            }
    }

    /// A count takes time for each actor and each message.
    var pauseBetweenCounts: UInt64 {
        UInt64(entries.values.reduce(5_000_000) { $0 + 50_000 + ($1.readings?.last.waiting ?? 0) * 1000 })
    }
}
