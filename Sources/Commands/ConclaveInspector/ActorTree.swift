import Conclave
import ConclaveCollections

/// A census of a system, with what follows from the previous one. A pure value.
///
/// It adds four bytes to each actor's row. All else is kept only for parents and for actors with a problem.
struct ActorTree: Scan {
    static let maximumActors = 250_000
    /// A shorter mailbox does not change the order, so that the rows of a healthy system keep their places.
    static let longMailbox = 10
    static let stuckAfter = Duration.seconds(1)

    /// The worst comes last.
    enum Problem: CaseIterable, Comparable {
        case healthy, longMailbox, fullMailbox, failing, stuck
    }

    struct Urgency: Comparable {
        var problem = Problem.healthy
        /// 0 unless it is long.
        var mailbox = 0

        static func < (a: Self, b: Self) -> Bool { (a.problem, a.mailbox) < (b.problem, b.mailbox) }
    }

    /// An actor with children. The sums include the actor and all below it.
    struct Branch {
        /// May include actors that have ended.
        var children: Range<Int>
        /// The children with a problem in or below them, the worst first.
        var urgentChildren: [Int] = []
        var liveCount = 0
        var collapsedCount = 0
        var totals = ActorReport.Totals()
        var urgency = Urgency()
        var hasActorOfProgram = false
    }

    /// Invariant: no `origin` is `parent`.
    private(set) var rows: [ActorCensus.Row]
    private(set) var branches: [Int: Branch] = [:]
    /// Messages per second, for each row. NaN if it is not known.
    private var rates: [Float]
    /// For the actors that have not answered: the count from the last scan that they have answered.
    private var olderCounts: [Int: (messages: Int, at: ActorClock.Instant)] = [:]
    private(set) var failures: [Int: RecentFailures.Streak] = [:]
    /// Actors that keep failing, and are not running now.
    private(set) var absent: [RecentFailures.Streak] = []
    /// For each problem, the worst first, the actors that have it most.
    private(set) var urgent: [[Int]] = []
    private(set) var collapsedCount = 0
    private var typeNames: [ObjectIdentifier: String] = [:]
    let time: ActorClock.Instant
    let isTruncated: Bool
    let hasRates: Bool

    var size: Int { rows.count }

    /// Takes the rows out of `census`, which avoids a copy.
    init(_ census: inout ActorCensus, at time: ActorClock.Instant, after previous: ActorTree?) {
        self.time = time
        isTruncated = census.isTruncated
        hasRates = previous != nil
        rows = exchange(&census.rows, with: [])
        rates = Array(repeating: .nan, count: rows.count)
        for (streak, row) in census.failures {
            if let row {
                failures[row] = streak
            } else if streak.isRepeating(at: time.nanoseconds) {
                absent.append(streak)
            }
        }
        absent.sort { ($1.count, $0.path) < ($0.count, $1.path) }
        for index in rows.indices { link(index) }
        if let previous { compare(with: previous) }
        // Children come after their parents.
        for index in branches.keys.sorted(by: >) { finish(index) }
        findUrgent()
    }

    // MARK: One actor

    func typeName(_ index: Int) -> String { typeNames[ObjectIdentifier(rows[index].type)] ?? "" }

    func label(_ index: Int) -> String { rows[index].name ?? typeName(index) }

    func rate(_ index: Int) -> Double? { rates[index].isNaN ? nil : Double(rates[index]) }

    func child(of parent: Int, number: UInt64) -> Int? {
        guard let range = branches[parent]?.children else { return nil }
        let index = range.partitioningIndex { rows[$0].number >= number }
        return range.contains(index) && rows[index].number == number && rows[index].state != nil ? index : nil
    }

    /// Whether the actor and all below it are the library's.
    func isCollapsed(_ index: Int) -> Bool {
        rows[index].origin == .library && branches[index]?.hasActorOfProgram != true
    }

    /// An asynchronous handler may wait for ever on purpose, if it delays no message.
    func isStuck(_ index: Int) -> Bool {
        guard let time = rows[index].busyFor, time >= Self.stuckAfter else { return false }
        return !rows[index].isAwaiting || rows[index].mailbox != 0
    }

    /// A backoff may be longer than the time for which failures count as repeated.
    func isFailing(_ index: Int) -> Bool {
        guard let streak = failures[index] else { return false }
        return streak.isRepeating(at: time.nanoseconds) || rows[index].state == .suspended
    }

    func ownUrgency(_ index: Int) -> Urgency {
        let mailbox = rows[index].mailbox ?? 0
        var urgency = mailbox >= Self.longMailbox ? Urgency(problem: .longMailbox, mailbox: mailbox) : Urgency()
        if rows[index].isFull { urgency.problem = .fullMailbox }
        if isFailing(index) { urgency.problem = .failing }
        if isStuck(index) { urgency.problem = .stuck }
        return urgency
    }

    func urgency(_ index: Int) -> Urgency { branches[index]?.urgency ?? ownUrgency(index) }

    func ownTotals(_ index: Int) -> ActorReport.Totals {
        let row = rows[index]
        return ActorReport.Totals(
            stuck: isStuck(index) ? 1 : 0,
            failing: isFailing(index) ? 1 : 0,
            full: row.isFull ? 1 : 0,
            mailbox: row.mailbox ?? 0,
            isMailboxCapped: row.capacity == nil && row.mailbox == ActorSnapshot.countLimit,
            restarts: Int(row.restarts),
            messagesPerSecond: rate(index) ?? 0
        )
    }

    func totals(_ index: Int) -> ActorReport.Totals { branches[index]?.totals ?? ownTotals(index) }

    // MARK: Building

    /// Requires that the rows before this one are linked.
    private mutating func link(_ index: Int) {
        let type = rows[index].type
        if typeNames[ObjectIdentifier(type)] == nil { typeNames[ObjectIdentifier(type)] = String(describing: type) }
        guard index > 0 else {
            rows[0].origin = .program
            return
        }
        let parent = Int(rows[index].parent)
        if rows[index].origin == .parent { rows[index].origin = rows[parent].origin }
        if rows[index - 1].parent == rows[index].parent { return }
        var end = index + 1
        while end < rows.count, rows[end].parent == rows[index].parent { end += 1 }
        branches[parent] = Branch(children: index..<end)
    }

    private mutating func compare(with previous: ActorTree) {
        // For each row, its index in `previous`, or -1.
        var oldIndexes: [Int32] = []
        oldIndexes.reserveCapacity(rows.count)
        for index in rows.indices {
            let old =
                index == 0
                ? previous.rows.indices.first
                : previous.child(of: Int(oldIndexes[Int(rows[index].parent)]), number: rows[index].number)
            oldIndexes.append(Int32(old ?? -1))
            if let old {
                // A burst may overflow a small mailbox between two scans.
                if previous.rows[old].overflows != rows[index].overflows { rows[index].isFull = true }
                if !rows[index].hasAnswered { rows[index].restarts = previous.rows[old].restarts }
                follow(index, from: previous.count(old))
            } else if !previous.isTruncated {
                // An actor that a complete scan has not seen has started since.
                if rows[index].overflows > 0 { rows[index].isFull = true }
                follow(index, from: (0, previous.time))
            }
        }
    }

    private func count(_ index: Int) -> (messages: Int, at: ActorClock.Instant)? {
        rows[index].hasAnswered ? (rows[index].messageCount, time) : olderCounts[index]
    }

    private mutating func follow(_ index: Int, from before: (messages: Int, at: ActorClock.Instant)?) {
        guard let before else { return }
        guard rows[index].hasAnswered else {
            olderCounts[index] = before
            return
        }
        guard before.at < time else { return }
        let count = rows[index].messageCount
        let messages = count >= before.messages ? count - before.messages : count
        rates[index] = Float(Double(messages) / (before.at.duration(to: time) / .seconds(1)))
    }

    /// Requires that the branches below this one are finished.
    private mutating func finish(_ index: Int) {
        guard var branch = branches[index] else { return }
        branch.totals = ownTotals(index)
        branch.urgency = ownUrgency(index)
        branch.hasActorOfProgram = rows[index].origin == .program
        var urgentChildren: [(index: Int, urgency: Urgency)] = []
        for child in branch.children where rows[child].state != nil {
            let urgency = urgency(child)
            if urgency.problem != .healthy { urgentChildren.append((child, urgency)) }
            branch.urgency = max(branch.urgency, urgency)
            branch.totals.add(totals(child))
            branch.liveCount += 1
            if isCollapsed(child) { branch.collapsedCount += 1 } else { branch.hasActorOfProgram = true }
        }
        branch.urgentChildren = urgentChildren.sorted { $0.urgency > $1.urgency }.map(\.index)
        branches[index] = branch
    }

    private mutating func findUrgent() {
        var found: [Problem: [Int]] = [:]
        for index in rows.indices where rows[index].state != nil {
            if isCollapsed(index) { collapsedCount += 1 }
            let problem = ownUrgency(index).problem
            if problem != .healthy { found[problem, default: []].append(index) }
        }
        func rank(_ index: Int) -> (Duration, Int, Int) {
            let busyFor = isStuck(index) ? rows[index].busyFor : nil
            return (busyFor ?? .zero, isFailing(index) ? failures[index]?.count ?? 0 : 0, rows[index].mailbox ?? 0)
        }
        urgent = Problem.allCases.reversed().map { problem in
            Array((found[problem] ?? []).sorted { rank($0) > rank($1) }.prefix(Self.urgentRows))
        }
    }
}

extension ActorReport.Totals {
    fileprivate mutating func add(_ other: Self) {
        actors += other.actors
        stuck += other.stuck
        failing += other.failing
        full += other.full
        mailbox += other.mailbox
        isMailboxCapped = isMailboxCapped || other.isMailboxCapped
        restarts += other.restarts
        messagesPerSecond += other.messagesPerSecond
    }
}
