/// Like a `SystemSnapshot`, for systems of any size: it needs 80 bytes for each actor, in one array.
package struct ActorCensus: Sendable {
    package struct Row: Sendable {
        /// Nil if the actor has none.
        package fileprivate(set) var name: String?
        package private(set) var type: Any.Type = Never.self
        /// Unique among its siblings, and the same after a restart. Older siblings have lower ones.
        package private(set) var number: UInt64 = 0
        /// Messages received, without timers, replies and DOWNs. A restart may reset it. Only if `hasAnswered`.
        package fileprivate(set) var messageCount = 0
        private var storedCapacity = Int.max
        /// The index of its parent's row; -1 for the root.
        package fileprivate(set) var parent: Int32 = -1
        /// Only if `hasAnswered`.
        package var restarts: UInt32 = 0
        /// The lowest bits of the number of messages that found its mailbox full.
        package private(set) var overflows: UInt32 = 0
        fileprivate var storedMailbox: Int32 = -1
        fileprivate var busyMilliseconds: UInt32 = 0
        /// Nil if the actor has ended.
        package private(set) var state: ActorSnapshot.State?
        package fileprivate(set) var hasAnswered = false
        /// Whether a handler or hook awaits, or an ask holds the mailbox.
        package fileprivate(set) var isAwaiting = false
        package var isFull = false
        package var origin = ActorOrigin.parent

        /// See `ActorSnapshot.mailboxDepth`.
        package var mailbox: Int? { storedMailbox < 0 ? nil : Int(storedMailbox) }
        package var capacity: Int? { storedCapacity == .max ? nil : storedCapacity }
        /// See `ActorSnapshot.CurrentMessage.age`.
        package var busyFor: Duration? { isAwaiting || state == .handling ? .milliseconds(busyMilliseconds) : nil }

        fileprivate init() {}

        /// Reads only constants and what is atomic or has its own lock.
        fileprivate init(_ cell: ActorCell, _ state: ActorSnapshot.State?, busyNanoseconds: UInt64) {
            self.state = state
            name = cell.name
            type = cell.header.pointee.runtime
            number = cell.number.value
            origin = cell.markedOrigin
            busyMilliseconds = UInt32(clamping: busyNanoseconds / 1_000_000)
            guard let lane = cell.lane else { return }
            let counts = lane.counts
            storedCapacity = lane.capacity
            storedMailbox = Int32(clamping: counts.waiting)
            overflows = UInt32(truncatingIfNeeded: counts.overflows)
            isFull = lane.isFull
        }
    }

    /// Level by level, so the root is the first, and the children of an actor are adjacent. Empty after the shutdown.
    package var rows: [Row]
    package let isTruncated: Bool
    /// What the system's `Recorder` has. `row` is nil if no such actor is running.
    package private(set) var failures: [(streak: RecentFailures.Streak, row: Int?)]
}

extension ActorSystem {
    /// Asks all actors as `snapshot` does, and calls `pause` after each 128 questions.
    package func census(timeout: Duration, maximumActors: Int, pause: @escaping () async -> Void) async -> ActorCensus {
        let (cells, parents, isTruncated) = findActors(maximumActors)
        let inspection = Inspection(count: cells.count, placeholder: ActorCensus.Row()) { $0.rowFromInside }
        var rows = await ask(cells, for: inspection, timeout: timeout, pause: pause) { cell, state, age in
            ActorCensus.Row(cell, state, busyNanoseconds: age)
        }
        for index in rows.indices { rows[index].parent = parents[index] }
        return ActorCensus(rows: rows, isTruncated: isTruncated, failures: failures(of: cells, rows))
    }

    private func failures(of cells: [ActorCell], _ rows: [ActorCensus.Row])
        -> [(streak: RecentFailures.Streak, row: Int?)]
    {
        let streaks = recorder.failures
        guard !streaks.isEmpty else { return [] }
        // Only the actors that pass these filters need their paths.
        let names = Set(streaks.values.compactMap(\.name))
        let numbers = Set(streaks.values.map(\.number))
        var found: [RecentFailures.Subject: Int] = [:]
        for (index, row) in rows.enumerated() where row.state != nil {
            guard row.name.map(names.contains) ?? numbers.contains(row.number) else { continue }
            let subject = RecentFailures.Subject(cells[index])
            if let streak = streaks[subject], row.name != nil || streak.number == row.number { found[subject] = index }
        }
        return streaks.map { (streak: $0.value, row: found[$0.key]) }
    }
}

extension ActorCell {
    /// The caller has the scheduling right.
    fileprivate var rowFromInside: ActorCensus.Row {
        guard let state = stateFromInside else { return ActorCensus.Row(self, nil, busyNanoseconds: 0) }
        let waitTime = waitTime
        var row = ActorCensus.Row(self, state, busyNanoseconds: waitTime ?? 0)
        row.hasAnswered = true
        row.isAwaiting = waitTime != nil
        row.messageCount = incarnation.pointee.messageCount
        row.restarts = UInt32(clamping: sideTable?.starts.restartCount ?? 0)
        row.storedMailbox = Int32(clamping: countWaitingMail())
        return row
    }
}

extension ActorCensus {
    /// Leaves only types and numbers. A name may be a key, and an error may have a value.
    package mutating func hideNames(andErrors replacement: String) {
        for index in rows.indices { rows[index].name = nil }
        failures = failures.map { streak, row in
            let type = streak.type
            var hidden = RecentFailures.Streak(path: "\(type)", name: nil, type: type, number: streak.number)
            hidden.count = streak.count
            hidden.lastAt = streak.lastAt
            hidden.error = replacement
            return (hidden, row)
        }
    }
}
