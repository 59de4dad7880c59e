extension ActorSystem {
    /// A snapshot of what the actors of this system are doing.
    ///
    /// Asks all actors at once, without stopping any. An actor that does not answer within `patience`, because it is
    /// busy or waits for a worker, has no `details`.
    ///
    /// - Parameters:
    ///   - patience: how long to wait for busy actors. A cancelled task does not wait.
    ///   - maximumActors: the maximum number of actors in the snapshot.
    /// - Returns: the tree; only its root if the system has ended.
    public func snapshot(
        patience: Duration = .milliseconds(100),
        maximumActors: Int = 10_000
    ) async -> SystemSnapshot {
        await snapshot(patience: patience, maximumActors: maximumActors, pause: nil)
    }

    /// Calls `pause` after each 128 questions.
    package func snapshot(patience: Duration, maximumActors: Int, pause: (() async -> Void)?) async -> SystemSnapshot {
        let (cells, parents, isTruncated) = findActors(maximumActors)
        let inspection = Inspection(count: cells.count)
        var askedAt: [UInt64] = []
        for (index, cell) in cells.enumerated() {
            if let pause, index % 128 == 127 { await pause() }
            askedAt.append(inquire(cell, for: inspection, index))
        }
        await inspection.complete(within: patience, clock)
        let running = inspection.isComplete ? [] : Set(scheduler.runningCells())
        let now = timers.now
        // Children come after their parents. In reverse order each actor is complete before it joins its parent.
        var children: [[ActorSnapshot]] = Array(repeating: [], count: cells.count)
        var root: ActorSnapshot?
        for index in cells.indices.reversed() {
            var actor: ActorSnapshot
            switch inspection[index] {
            case .ended: continue
            case .some(.alive(let found)): actor = found
            case nil:
                let cell = cells[index]
                let isRunning =
                    cell.header.pointee.runsOnOwnThread || running.contains(UInt(bitPattern: cell.incarnation))
                actor = cell.describeFromOutside(isRunning: isRunning, since: now &- askedAt[index])
            }
            actor.children = children[index].reversed()
            if let parent = parents[index] { children[parent].append(actor) } else { root = actor }
        }
        return SystemSnapshot(
            name: name,
            root: root ?? .nothing,
            deadLetterCount: deadLetterCount,
            lateReplyCount: lateReplyCount,
            isTruncated: isTruncated,
            addition: snapshotAddition.withLock { $0 }()
        )
    }

    /// Lets a cluster add its state to all later snapshots. Replaces the previous closure.
    package func describeInSnapshots(_ describe: @escaping @Sendable () -> (any Sendable & CustomStringConvertible)?) {
        snapshotAddition.withLock { $0 = describe }
    }

    /// Returns when the actor was asked. That is earlier than this snapshot if an older inquiry is still open.
    private func inquire(_ cell: ActorCell, for inspection: Inspection, _ index: Int) -> UInt64 {
        let now = timers.now
        let (inquiry, isNew): (Inquiry, Bool) = inquiries.withLock { open in
            let known = open[ObjectIdentifier(cell)]
            let inquiry = known ?? Inquiry(cell, askedAt: now)
            inquiry.serve(inspection, index)
            open[ObjectIdentifier(cell)] = inquiry
            return (inquiry, known == nil)
        }
        if isNew { cell.header.post(.inspect(inquiry)) }
        return inquiry.askedAt
    }

    /// All actors, level by level, with the index of each one's parent.
    private func findActors(_ limit: Int) -> (cells: [ActorCell], parents: [Int?], isTruncated: Bool) {
        guard let root else { return ([], [], false) }
        var cells = [root]
        var parents: [Int?] = [nil]
        var next = 0
        while next < cells.count {
            let room = max(limit, cells.count) - cells.count
            let found = cells[next].childTable?.takeUnretainedValue().oldest(room + 1) ?? []
            cells += found.prefix(room)
            parents += Array(repeating: next, count: min(found.count, room))
            if found.count > room { return (cells, parents, true) }
            next += 1
        }
        return (cells, parents, false)
    }
}

final class Inspection: Sendable {
    enum Answer {
        case alive(ActorSnapshot)
        case ended
    }
    private let state: Guarded<(answers: [Answer?], missing: Int)>
    private let sleeper = Sleeper()

    init(count: Int) { state = Guarded((answers: Array(repeating: nil, count: count), missing: count)) }

    subscript(index: Int) -> Answer? { state.withLock { $0.answers[index] } }
    /// The snapshot does not wait for answers any more.
    var isOver: Bool { sleeper.hasFired }
    var isComplete: Bool { state.withLock { $0.missing == 0 } }

    func note(_ index: Int, _ answer: Answer) {
        let isLast = state.withLock { state in
            guard state.answers[index] == nil else { return false }
            state.answers[index] = answer
            state.missing -= 1
            return state.missing == 0
        }
        if isLast { sleeper.fire() }
    }

    func complete(within patience: Duration, _ clock: ActorClock) async {
        if !isComplete { try? await clock.sleep(sleeper, until: clock.now.advanced(by: max(patience, .zero))) }
        sleeper.fire()
    }
}

/// One question to an actor, for all snapshots that wait for the answer.
final class Inquiry: Sendable {
    /// Retained, so that its key in `ActorSystem.inquiries` is not reused.
    private let cell: ActorCell
    let askedAt: UInt64
    private let served = Guarded<[(inspection: Inspection, index: Int)]>([])

    init(_ cell: ActorCell, askedAt: UInt64) {
        self.cell = cell
        self.askedAt = askedAt
    }

    /// Adds a snapshot, and removes those that have stopped waiting.
    func serve(_ inspection: Inspection, _ index: Int) {
        served.withLock { served in
            served.removeAll { $0.inspection.isOver }
            served.append((inspection, index))
        }
    }

    func answer(_ answer: Inspection.Answer) {
        for (inspection, index) in served.withLock({ $0 }) { inspection.note(index, answer) }
    }
}
