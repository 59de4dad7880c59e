// The next step of an explored run.

internal import Conclave

extension WorldState {
    /// Timers and events that are less than this many nanoseconds apart may overlap with each other's work.
    private static let nearTime: UInt64 = 1_000_000

    /// The participant of new work; 0 unless the run is explored.
    func participant(of runnable: Runnable) -> Int {
        guard let run = explored else { return 0 }
        switch runnable {
        case .actor(let cell, _, _): return run.schedule.participants.number(of: cell.info)
        case .job(let job, let machine):
            let creator = SimulatedEffect.source.map { run.schedule.participants.number(of: $0) } ?? run.running
            return run.schedule.participants.number(
                of: job,
                on: machine == 0 ? nil : name(of: machine),
                creator: creator,
                isBody: run.running == nil && !run.isFiring
            )
        case .interrupted(let step): return step.participant ?? 0
        }
    }

    mutating func next(in run: ExploredRun, until deadline: UInt64) -> Next {
        let next = chooseNext(in: run, until: deadline)
        if case .call = next {
            run.running = nil
            run.isFiring = true
            run.signStep(of: nil, at: clock)
        }
        return next
    }

    /// The next step while one is interrupted. Returns `nothing` once all interrupted steps have ended.
    mutating func nextWhileInterrupted() -> Next {
        guard let run = explored, run.hasInterruptedSteps else { return .nothing }
        return next(in: run, until: 0)
    }

    private mutating func chooseNext(in run: ExploredRun, until deadline: UInt64) -> Next {
        if stepCount > run.schedule.stepLimit || run.schedule.decisions.count > run.schedule.decisionLimit,
            failure == nil
        {
            run.isFailureIgnored = true
            fail(.stalled)
        }
        if failure != nil || !run.waiting.isEmpty { return finishInterruptedStep(in: run) }
        guard !ready.isEmpty else {
            let next = nextAlarm(until: deadline)
            run.busySteps = 0
            run.busySince = clock
            run.lastIdleStep = stepCount
            return next
        }
        run.busySteps += 1
        if run.busySteps > ExploredRun.livelockSteps || stepCount >= run.story?.livelockStep ?? .max {
            fail(.livelock(steps: ExploredRun.livelockSteps))
            return finishInterruptedStep(in: run)
        }
        // Time stands still while a step is interrupted, so that no fault finds a handler half done.
        let next = nextMoment
        let due = run.hasInterruptedSteps ? .max : max(clock, next)
        if run.busySteps > ExploredSchedule.unfairSteps, due <= min(deadline, run.busySince + run.busyTime) {
            return fireEarly(in: run, at: due)
        }
        var timer = ExploredSchedule.Timer.mustWait
        if mayFireEarly(in: run, at: due, until: deadline) { timer = .mayBeFirst(delay: due - clock) }
        if due == clock, next < clock { timer = .overdue }
        switch run.schedule.choose(among: ready, step: stepCount, busySteps: run.busySteps, timer: timer) {
        case .run(let index):
            countStep(UInt64(index) << 32 | UInt64(ready.count))
            let chosen = ready.remove(at: index)
            // The participant that was passed over waits behind all others.
            if index < ready.count { ready.insert(ready.removeLast(), at: 0) }
            return begin(chosen, in: run)
        case .timerFirst:
            if due - clock >= Self.nearTime { addToStory(.delay(of: ready.map(\.participant)), "") }
            return fireEarly(in: run, at: due)
        }
    }

    private func mayFireEarly(in run: ExploredRun, at due: UInt64, until deadline: UInt64) -> Bool {
        guard due <= deadline, due < .max else { return false }
        let delay = due - clock
        if delay == 0 { return true }
        guard !isFair, run.lateness + delay <= ExploredRun.latenessLimit else { return false }
        if delay < Self.nearTime { return true }
        // A cluster's servers would all stall at once. Its faults delay single servers instead.
        if run.schedule.participants.hasCluster { return false }
        // The test's own tasks keep the times that it has planned.
        if ready.contains(where: { $0.machine == 0 }) { return false }
        // A test that waits expects its actors to work meanwhile, so they keep at least half of that time.
        let end = min(deadline, nextEventMoment)
        return due + run.lateness(inWaitUntil: end) + delay <= end
    }

    private mutating func fireEarly(in run: ExploredRun, at due: UInt64) -> Next {
        run.lateness += due - clock
        // Not beyond `due`: the end of a pause would otherwise be followed by the next timer.
        let next = nextAlarm(until: due)
        if case .nothing = next { return .again }
        return next
    }

    private mutating func begin(_ entry: Ready, in run: ExploredRun) -> Next {
        run.running = entry.participant
        run.signStep(of: entry.participant, at: clock)
        let isUser = run.isUser(entry.participant)
        if isUser { run.lastUserStep = stepCount }
        if entry.isInterrupted {
            run.interruptedCount -= 1
        } else if isUser, run.hasInterruptedSteps {
            addToStory(.turn(of: entry.participant), "runs")
        }
        return .run(entry.runnable)
    }

    // MARK: Interruptions

    /// Called at each interruption point. Returns the interruption if the running step must now wait for it.
    mutating func interruptRunningStep() -> Interruption? {
        guard failure == nil, let run = explored, let participant = run.running, run.nesting == 0, run.waiting.isEmpty,
            run.schedule.interrupts(participant, isAnotherReady: !ready.isEmpty)
        else { return nil }
        let step = Interruption(participant: participant)
        ready.insert(Ready(runnable: .interrupted(step), participant: participant, since: stepCount), at: 0)
        run.interruptedCount += 1
        if belongsToUser(participant) { addToStory(.event(of: participant), "is interrupted") }
        return step
    }

    /// Returns the interruption with which the running step waits for all interrupted ones, if there are any.
    func waitForInterruptedSteps() -> Interruption? {
        guard let run = explored, run.interruptedCount > 0 else { return nil }
        let step = Interruption(participant: run.running)
        run.waiting.append(step)
        return step
    }

    private mutating func finishInterruptedStep(in run: ExploredRun) -> Next {
        if let index = ready.lastIndex(where: \.isInterrupted) {
            countStep(3)
            return begin(ready.remove(at: index), in: run)
        }
        guard let step = run.waiting.popLast() else { return .nothing }
        countStep(4)
        run.running = step.participant
        return .run(.interrupted(step))
    }

    /// Ends the run without a verdict. Returns all steps that wait, which may now continue at the same time.
    mutating func abandonInterruptions() -> [Interruption] {
        guard let run = explored else { return [] }
        var steps = exchange(&run.waiting, with: [])
        for entry in ready { if case .interrupted(let step) = entry.runnable { steps.append(step) } }
        ready.removeAll(where: \.isInterrupted)
        run.interruptedCount = 0
        if run.stuckStep == nil {
            run.stuckStep = stepCount
            if steps.count == 1 { run.lockHolder = steps[0].participant.map { run.schedule.participants.all[$0] } }
        }
        fail(.stalled)
        return steps
    }

    // MARK: The story

    func belongsToUser(_ participant: Int?) -> Bool { explored?.isUser(participant) == true }

    /// Whether the story needs lines about the current step.
    var recordsStory: Bool { failure == nil && stepCount >= explored?.story?.firstStep ?? .max }

    /// The story, with all that its text needs.
    var finishedStory: Story? {
        guard let run = explored, var story = run.story else { return nil }
        story.participants = run.schedule.participants.all
        story.endTime = storyTime
        return story
    }

    var storyTime: Duration { .nanoseconds(clock - Self.start) }

    func addToStory(_ kind: Story.Line.Kind, _ text: String, key: String? = nil, isRoutine: Bool = false) {
        guard failure == nil, kind == .fault || recordsStory else { return }
        let keys = key.map { [$0] } ?? []
        explored?.story?.add(Story.Line(time: storyTime, kind: kind, text: text, keys: keys, isRoutine: isRoutine))
    }
}
