internal import Conclave

/// The faults of one target, in the order of their starts.
package protocol FaultList: Sendable {
    /// - Parameter now: when the last fault with a length was repaired; at first, the current time.
    mutating func next(after now: UInt64) -> PlannedFault?
}

/// A fault that has not begun. Times are in nanoseconds.
package struct PlannedFault: Sendable {
    /// Names the fault within its list, so that `explore` can leave it out or move it.
    package let number: Int
    let start: UInt64
    /// If set, the fault is repaired after this time, and the rest of its list waits for that.
    let length: UInt64?
    /// Repairs always happen, so that a fault keeps its length when `explore` leaves out others.
    let isRepair: Bool
    /// Returns nil if the fault is impossible now, or if the story needs no line for it.
    let begin: @Sendable () throws -> InjectedFault?

    package init(
        number: Int,
        start: UInt64,
        length: UInt64? = nil,
        isRepair: Bool = false,
        begin: @escaping @Sendable () throws -> InjectedFault?
    ) {
        self.number = number
        self.start = start
        self.length = length
        self.isRepair = isRepair
        self.begin = begin
    }
}

/// A fault that has begun.
package struct InjectedFault: Sendable {
    package typealias Repair = (text: String, run: @Sendable () throws -> Void)

    let text: String
    let kind: String
    let repair: Repair?

    /// - Parameters:
    ///   - text: what happens, for the story: "server 2 loses power".
    ///   - kind: for the counts of an exploration: "power-cut".
    ///   - repair: nil if the fault ends by itself within its length, or if its list has the repair.
    package init(_ text: String, kind: String, repair: Repair? = nil) {
        self.text = text
        self.kind = kind
        self.repair = repair
    }
}

/// Injects the faults of one list at their times. Lets `explore` leave out or move each, and tells them in its story.
package struct FaultDriver: Sendable {
    private let world: SimulatedWorld
    /// Tells this driver's faults from those of others, with which they may overlap.
    private let lane: Int

    /// Announces faults that have healed after `duration`.
    package init(in world: SimulatedWorld, for duration: Duration) {
        let end = world.moment(after: duration)
        self.world = world
        lane = world.locked { state in
            state.faultsEnd = max(state.faultsEnd, end)
            state.faultLanes += 1
            return state.faultLanes
        }
    }

    private init(surprisesIn world: SimulatedWorld) {
        self.world = world
        lane = Decision.surpriseLane
    }

    /// Schedules the faults, and returns at once.
    package func start(_ faults: some FaultList) {
        var faults = faults
        var now = world.now
        var calls: [WorldState.Call] = []
        while let fault = faults.next(after: now) {
            guard let length = fault.length else {
                calls.append((time(of: fault), { begin(fault) }))
                continue
            }
            now = fault.start + length
            // The faults before a moved one are left out, and must not delay it.
            if let moved, fault.number < moved.number { continue }
            let beginAndRepair: @Sendable () -> Void = { [faults] in
                let repair = begin(fault)
                world.at(world.now + length) {
                    end(with: repair)
                    start(faults)
                }
            }
            calls.append((time(of: fault), beginAndRepair))
            break
        }
        world.schedule(calls)
    }

    /// Decides about a fault that the running step offers, and tells it if it happens. The caller then causes it.
    ///
    /// - Parameters:
    ///   - place: a hash of the surprise's kind and subject.
    ///   - offer: how often the run has offered a surprise at this place before.
    ///   - isDrawn: whether the seed wants it. A replay follows its list of faults instead.
    package func causesSurprise(at place: UInt64, offer: Int, isDrawn: Bool, _ describe: () -> InjectedFault) -> Bool {
        guard offer < Decision.offerLimit else { return false }
        // The steps that another fault runs, as in a crash, belong to that fault.
        let isWanted = world.locked { !$0.isInjecting && (isDrawn || $0.explored?.schedule.admitsAllFaults == false) }
        let number = (Int(place >> 24) + lane) * Decision.offerLimit + offer
        let fault = PlannedFault(number: number, start: world.now) { nil }
        guard isWanted, FaultDriver(surprisesIn: world).admits(fault) else { return false }
        let surprise = describe()
        tell { surprise.text }
        world.locked { $0.explored?.coverage.surprises[surprise.kind, default: 0] += 1 }
        return true
    }

    /// Schedules a later part of a surprise. The story gets `text` as its only line, or none.
    package func completeSurprise(at time: UInt64, telling text: String?, _ change: @escaping @Sendable () -> Void) {
        world.at(time) {
            tell {
                change()
                return text
            }
        }
    }

    /// Causes a surprise that `causesSurprise` has told, and adds no further line to the story.
    func causeSilently(_ change: () throws -> Void) {
        tell {
            try change()
            return nil
        }
    }

    @discardableResult
    private func begin(_ fault: PlannedFault) -> InjectedFault.Repair? {
        guard fault.isRepair || admits(fault) else { return nil }
        var injected: InjectedFault?
        tell {
            injected = try fault.begin()
            return injected?.text
        }
        if !fault.isRepair, let kind = injected?.kind {
            world.locked { $0.explored?.coverage.faults[kind, default: 0] += 1 }
        }
        return injected?.repair
    }

    private func end(with repair: InjectedFault.Repair?) {
        tell {
            try repair?.run()
            return repair?.text
        }
    }

    // MARK: Exploring

    private var moved: (number: Int, time: UInt64)? { world.locked { $0.explored?.schedule.movedFault(in: lane) } }

    /// The planned time, or an earlier one if `explore` tries whether this fault is enough then.
    private func time(of fault: PlannedFault) -> UInt64 {
        guard let moved, moved.number == fault.number else { return fault.start }
        return min(fault.start, max(world.now, moved.time))
    }

    /// Returns false if `explore` leaves out this fault, to find out whether a failure needs it.
    private func admits(_ fault: PlannedFault) -> Bool {
        world.locked { state in
            guard let run = state.explored else { return true }
            guard run.schedule.admitsFault(lane: lane, number: fault.number) else { return false }
            run.lastFaultStep = state.stepCount
            run.story?.faultTimes.insert(.nanoseconds(state.clock - WorldState.start))
            return true
        }
    }

    /// Tells the text that `change` returns, instead of the lines of the single calls that it makes.
    private func tell(_ change: () throws -> String?) {
        world.locked { state in
            state.isInjecting = true
            state.explored?.story?.beginFault()
        }
        defer { world.locked { $0.explored?.story?.endFault() } }
        let result = Result(catching: change)
        world.locked { $0.isInjecting = false }
        switch result {
        case .success(let text): if let text { world.recordFault(text) }
        case .failure(let error): world.fail(.violation("a server did not start during the faults: \(error)"))
        }
    }
}
