// The next step of an explored run.

internal import Conclave

extension WorldState {
    /// Timers and events that are less than this many nanoseconds apart may overlap with each other's work.
    private static let nearTime: UInt64 = 1_000_000

    /// The party of new work; 0 unless the run is explored.
    mutating func party(of runnable: Runnable) -> Int {
        guard let isBody = explored.map({ $0.running == nil && !$0.isFiring }) else { return 0 }
        switch runnable {
        case .actor(let cell, _, _): return explored?.schedule.cast.party(of: cell.info) ?? 0
        case .job(let job, let machine):
            let name = machine == 0 ? nil : name(of: machine)
            return explored?.schedule.cast.party(of: job, on: name, isBody: isBody) ?? 0
        case .interrupted(let step): return step.party ?? 0
        }
    }

    var hasInterruptedSteps: Bool { explored.map { $0.interruptedCount > 0 || !$0.waiting.isEmpty } ?? false }

    mutating func nextExplored(until deadline: UInt64) -> Next {
        let next = chooseNext(until: deadline)
        if case .call = next { explored?.isFiring = true }
        return next
    }

    private mutating func chooseNext(until deadline: UInt64) -> Next {
        if failure != nil || explored?.waiting.isEmpty == false { return finishInterruptedStep() }
        guard !ready.isEmpty else {
            let next = nextAlarm(until: deadline)
            explored?.busySteps = 0
            explored?.busySince = clock
            return next
        }
        explored?.busySteps += 1
        let (busySteps, busySince) = (explored?.busySteps ?? 0, explored?.busySince ?? 0)
        if busySteps > configuration.stepsWithoutTime {
            fail(.livelock(steps: busySteps))
            return finishInterruptedStep()
        }
        // Time stands still while a step is interrupted, so that no fault finds a handler half done.
        let due = hasInterruptedSteps ? .max : max(clock, nextMoment)
        if busySteps > ExploredSchedule.unfairSteps,
            due <= min(deadline, busySince + UInt64(busySteps) * ExploredRun.busyStepTime)
        {
            return fireEarly(at: due, until: deadline)
        }
        let isOverdue = due == clock && nextMoment < clock
        let timer: ExploredSchedule.Timer =
            isOverdue ? .overdue : mayFireEarly(at: due, until: deadline) ? .mayBeFirst : .mustWait
        switch explored?.schedule.choose(among: ready, step: stepCount, busySteps: busySteps, timer: timer) {
        case .run(let index):
            countStep(UInt64(index) << 32 | UInt64(ready.count))
            let chosen = ready.remove(at: index)
            // The party that was passed over waits behind all others.
            if index < ready.count { ready.insert(ready.removeLast(), at: 0) }
            return begin(chosen)
        case .timerFirst, nil:
            if due - clock >= Self.nearTime {
                tell(.delay(of: ready.map(\.party)), "", isVisible: true)
            }
            return fireEarly(at: due, until: deadline)
        }
    }

    private func mayFireEarly(at due: UInt64, until deadline: UInt64) -> Bool {
        guard due <= deadline, due < .max, let lateness = explored?.lateness else { return false }
        if due == clock { return true }
        guard !isFair, lateness + (due - clock) <= ExploredRun.latenessLimit else { return false }
        if due - clock < Self.nearTime { return true }
        // A cluster's servers would all stall at once. Its faults delay single servers instead.
        if explored?.schedule.cast.hasCluster == true { return false }
        // The test's own tasks keep the times that it has planned.
        if ready.contains(where: { $0.machine == 0 }) { return false }
        // A test that sleeps expects its actors to work meanwhile, so they keep half of that time.
        return due - clock <= (max(clock, min(deadline, nextEventMoment)) - clock) / 2
    }

    private mutating func fireEarly(at due: UInt64, until deadline: UInt64) -> Next {
        explored?.lateness += due - clock
        // Not beyond `due`: the end of a pause would otherwise be followed by the next timer.
        let next = nextAlarm(until: due)
        if case .nothing = next { return .again }
        return next
    }

    private mutating func begin(_ entry: Ready) -> Next {
        explored?.running = entry.party
        if entry.isInterrupted {
            explored?.interruptedCount -= 1
        } else if hasInterruptedSteps {
            tell(.turn(of: entry.party), "runs", isVisible: isUsers(entry.party))
        }
        return .run(entry.runnable)
    }

    // MARK: Interruptions

    /// Called before and after a send. Returns the interruption if the running step must now wait for it.
    mutating func interruptRunningStep() -> Interruption? {
        guard failure == nil, let party = explored?.running, explored?.nesting == 0, explored?.waiting.isEmpty == true,
            explored?.schedule.interrupts(party, isAnotherReady: !ready.isEmpty) == true
        else { return nil }
        let step = Interruption(party: party)
        ready.insert(Ready(runnable: .interrupted(step), party: party, since: stepCount), at: 0)
        explored?.interruptedCount += 1
        tell(.event(of: party), "is interrupted", isVisible: isUsers(party))
        return step
    }

    /// Returns the interruption with which the running step waits for all interrupted ones, if there are any.
    mutating func waitForInterruptedSteps() -> Interruption? {
        guard explored?.interruptedCount ?? 0 > 0 else { return nil }
        let step = Interruption(party: explored?.running)
        explored?.waiting.append(step)
        return step
    }

    private mutating func finishInterruptedStep() -> Next {
        if let index = ready.lastIndex(where: \.isInterrupted) {
            countStep(3)
            return begin(ready.remove(at: index))
        }
        guard let step = explored?.waiting.popLast() else { return .nothing }
        countStep(4)
        explored?.running = step.party
        return .run(.interrupted(step))
    }

    /// Ends the run without a verdict. Returns all steps that wait, which may now continue at the same time.
    mutating func giveUpInterruptions() -> [Interruption] {
        var steps = explored?.waiting ?? []
        for entry in ready { if case .interrupted(let step) = entry.runnable { steps.append(step) } }
        ready.removeAll(where: \.isInterrupted)
        explored?.waiting = []
        explored?.interruptedCount = 0
        if explored?.stuckStep == nil { explored?.stuckStep = stepCount }
        fail(.stalled)
        return steps
    }

    // MARK: The story

    func isUsers(_ party: Int?) -> Bool { party.map { explored?.schedule.cast.parties[$0].role == .user } ?? false }

    /// Whether the story needs lines about the current step.
    var isTelling: Bool { failure == nil && stepCount >= explored?.story?.firstStep ?? .max }

    mutating func tell(_ kind: Story.Line.Kind, _ text: String, isVisible: Bool) {
        guard isVisible, failure == nil, kind == .fault || isTelling else { return }
        let line = Story.Line(time: .nanoseconds(clock - Self.start), kind: kind, text: text)
        explored?.story?.add(line)
    }
}
