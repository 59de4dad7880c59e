extension ActorSystem {
    /// A snapshot of what the actors of this system are doing.
    ///
    /// ```swift
    /// print(await system.snapshot())
    /// ```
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
        let (cells, parents, isTruncated) = findActors(maximumActors)
        let inspection = Inspection<ActorSnapshot?>(count: cells.count, placeholder: nil) { $0.snapshotFromInside }
        let answers = await ask(cells, for: inspection, timeout: patience, pause: nil) { cell, state, age in
            cell.snapshotFromOutside(state, since: age)
        }
        // Children come after their parents. In reverse order each actor is complete before it joins its parent.
        var children: [[ActorSnapshot]] = Array(repeating: [], count: cells.count)
        var root: ActorSnapshot?
        for index in cells.indices.reversed() {
            guard var actor = answers[index] else { continue }
            actor.children = children[index].reversed()
            if index > 0 { children[Int(parents[index])].append(actor) } else { root = actor }
        }
        return SystemSnapshot(
            name: name,
            root: root ?? .nothing,
            deadLetterCount: deadLetterCount,
            lateReplyCount: lateReplyCount,
            isTruncated: isTruncated,
            addition: snapshotAddition.withLock { $0 }.describe()
        )
    }

    /// Wraps the closure, because the optimizer of Swift 6.2 crashes if `withLock` assigns a bare closure.
    struct SnapshotAddition: Sendable {
        var describe: @Sendable () -> (any Sendable & CustomStringConvertible)?
    }

    /// Lets a cluster add its state to all later snapshots. Replaces the previous closure.
    package func describeInSnapshots(_ describe: @escaping @Sendable () -> (any Sendable & CustomStringConvertible)?) {
        snapshotAddition.withLock { $0.describe = describe }
    }

    /// Returns one answer for each actor.
    ///
    /// - Parameters:
    ///   - pause: called after each 128 questions.
    ///   - describe: for an actor that has not answered, with its state and the nanoseconds since it was asked.
    func ask<Answer>(
        _ cells: [ActorCell],
        for inspection: Inspection<Answer>,
        timeout: Duration,
        pause: (() async -> Void)?,
        otherwise describe: (ActorCell, ActorSnapshot.State, UInt64) -> Answer
    ) async -> [Answer] {
        var askedAt: [UInt64] = []
        askedAt.reserveCapacity(cells.count)
        for (index, cell) in cells.enumerated() {
            if let pause, index % 128 == 127 { await pause() }
            askedAt.append(inquire(cell, for: inspection, index))
        }
        await inspection.complete(within: timeout, clock)
        var (answers, isAnswered) = inspection.takeAnswers()
        guard isAnswered.contains(false) else { return answers }
        let running = Set(scheduler.runningCells())
        let now = timers.now
        for (index, cell) in cells.enumerated() where !isAnswered[index] {
            let isRunning = cell.header.pointee.runsOnOwnThread || running.contains(UInt(bitPattern: cell.incarnation))
            answers[index] = describe(cell, cell.stateFromOutside(isRunning: isRunning), now &- askedAt[index])
        }
        return answers
    }

    /// Returns when the actor was asked. That is earlier than this snapshot if an older inquiry is still open.
    private func inquire(_ cell: ActorCell, for inspection: any Inquirer, _ index: Int) -> UInt64 {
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

    /// All actors, level by level, with the index of each one's parent. The root has -1.
    func findActors(_ limit: Int) -> (cells: [ActorCell], parents: [Int32], isTruncated: Bool) {
        guard let root else { return ([], [], false) }
        var cells = [root]
        var parents: [Int32] = [-1]
        var next = 0
        while next < cells.count {
            let available = max(limit, cells.count) - cells.count
            let found = cells[next].childTable?.takeUnretainedValue().oldest(available + 1) ?? []
            cells += found.prefix(available)
            parents += repeatElement(Int32(next), count: min(found.count, available))
            if found.count > available { return (cells, parents, true) }
            next += 1
        }
        return (cells, parents, false)
    }
}

protocol Inquirer: AnyObject, Sendable {
    /// It does not wait for answers any more.
    var isOver: Bool { get }
    /// Called at most once for each index, with the actor's scheduling right.
    func record(_ cell: ActorCell, at index: Int)
}

/// Collects the answers for one snapshot or census.
final class Inspection<Answer: Sendable>: Inquirer {
    private let state: Guarded<(answers: [Answer], isAnswered: [Bool], missing: Int)>
    private let describe: @Sendable (ActorCell) -> Answer
    private let sleeper = Sleeper()

    init(count: Int, placeholder: Answer, describe: @escaping @Sendable (ActorCell) -> Answer) {
        self.describe = describe
        state = Guarded((Array(repeating: placeholder, count: count), Array(repeating: false, count: count), count))
    }

    var isOver: Bool { sleeper.hasFired }
    private var isComplete: Bool { state.withLock { $0.missing == 0 } }

    func record(_ cell: ActorCell, at index: Int) {
        let answer = describe(cell)
        let isLast = state.withLock { state in
            guard index < state.answers.count else { return false }
            state.answers[index] = answer
            state.isAnswered[index] = true
            state.missing -= 1
            return state.missing == 0
        }
        if isLast { sleeper.fire() }
    }

    /// Later answers are ignored. A stuck actor retains this object, and must not retain the answers with it.
    func takeAnswers() -> (answers: [Answer], isAnswered: [Bool]) {
        state.withLock { (exchange(&$0.answers, with: []), exchange(&$0.isAnswered, with: [])) }
    }

    func complete(within timeout: Duration, _ clock: ActorClock) async {
        if !isComplete { try? await clock.sleep(sleeper, until: clock.now.advanced(by: max(timeout, .zero))) }
        sleeper.fire()
    }
}

/// One question to an actor, for all snapshots that wait for the answer.
final class Inquiry: Sendable {
    /// Retained, so that its key in `ActorSystem.inquiries` is not reused.
    private let cell: ActorCell
    let askedAt: UInt64
    private let served = Guarded<[(inspection: any Inquirer, index: Int)]>([])

    init(_ cell: ActorCell, askedAt: UInt64) {
        self.cell = cell
        self.askedAt = askedAt
    }

    /// Adds a snapshot, and removes those that have stopped waiting.
    func serve(_ inspection: any Inquirer, _ index: Int) {
        served.withLock { served in
            served.removeAll { $0.inspection.isOver }
            served.append((inspection, index))
        }
    }

    /// Called once, with the actor's scheduling right.
    func answer() {
        for (inspection, index) in served.withLock({ $0 }) { inspection.record(cell, at: index) }
    }
}
