// The random faults of a single machine, and what clusters need to put theirs under `explore`.

internal import Conclave
import ConclaveText

/// A fault that has begun.
struct InjectedFault: Sendable {
    typealias Repair = (text: String, run: @Sendable () throws -> Void)

    let text: String
    let repair: Repair?

    /// - Parameters:
    ///   - text: what happens, for the story: "server 2 loses power".
    ///   - repair: nil if the fault ends by itself within its length.
    init(_ text: String, repair: Repair? = nil) { (self.text, self.repair) = (text, repair) }
}

/// A series of random faults, each of which is repaired before the next begins. Faults of different lanes overlap.
///
/// Each fault has its own random numbers, so that it stays the same when `explore` leaves out others.
struct FaultLane: Sendable {
    /// Begins a fault that lasts for the given time. Returns nil if none is possible now.
    typealias Inject = @Sendable (inout SimulationRandom, _ length: Duration) throws -> InjectedFault?

    private let world: SimulatedWorld
    private let lane: Int
    private let end: UInt64
    private let scale: UInt64
    private let inject: Inject
    private var random: SimulationRandom
    private var number = 0

    /// Schedules faults from now on, and returns at once.
    ///
    /// - Parameters:
    ///   - duration: all faults are repaired after this time.
    ///   - scale: the time after which the program reacts to a fault, such as a lease. Faults last up to four times as
    ///     long.
    static func start(
        in world: SimulatedWorld,
        for duration: Duration,
        scale: Duration,
        _ inject: @escaping Inject
    ) {
        let (lane, end) = (world.addFaultLane(for: duration), world.now.addingWithoutOverflow(duration.nanoseconds))
        let scale = max(1_000_000, min(scale, duration / 5).nanoseconds)
        FaultLane(world: world, lane: lane, end: end, scale: scale, inject: inject, random: .init(seed: world.draw()))
            .scheduleNext()
    }

    private consuming func scheduleNext() {
        var now = world.now
        while let (start, length, dice) = drawNext(after: now) {
            now = start + length
            // The faults before a moved one are left out, and must not delay it.
            if let moved = world.movedFault(in: lane), number < moved.number { continue }
            let next = copy self
            return world.at(world.timeOfFault(lane: lane, number: number, planned: start)) {
                next.begin(dice, length: length)
            }
        }
    }

    private mutating func drawNext(after now: UInt64) -> (start: UInt64, length: UInt64, dice: SimulationRandom)? {
        let start = now + UInt64.random(in: 1...2 * scale, using: &random)
        guard start < end else { return nil }
        let longest = [scale / 100, scale / 2, 2 * scale, 4 * scale, 4 * scale][Int(random.next() % 5)]
        let drawn = UInt64.random(in: longest / 4...longest, using: &random)
        number += 1
        return (start, min(max(1, drawn / 1_000_000) * 1_000_000, end - start), random.split())
    }

    private func begin(_ dice: SimulationRandom, length: UInt64) {
        var (dice, repair) = (dice, InjectedFault.Repair?.none)
        if world.admitsFault(lane: lane, number: number) {
            world.tellFault {
                let fault = try inject(&dice, .nanoseconds(length))
                repair = fault?.repair
                return fault?.text
            }
        }
        world.at(world.now + length) { [repair] in
            world.tellFault {
                try repair?.run()
                return repair?.text
            }
            scheduleNext()
        }
    }
}

extension SimulatedWorld {
    /// Announces faults that have healed after `duration`. Returns the lane for `admitsFault`.
    package func addFaultLane(for duration: Duration) -> Int {
        precondition(duration >= .zero, "faults cannot last for \(duration)")
        let end = now.addingWithoutOverflow(duration.nanoseconds)
        return locked { state in
            state.faultsEnd = max(state.faultsEnd, end)
            state.faultLanes += 1
            return state.faultLanes
        }
    }

    fileprivate func movedFault(in lane: Int) -> (number: Int, time: UInt64)? {
        locked { $0.explored?.schedule.movedFault(in: lane) }
    }

    /// The planned time, or an earlier one if `explore` tries whether this fault is enough then.
    package func timeOfFault(lane: Int, number: Int, planned: UInt64) -> UInt64 {
        guard let moved = movedFault(in: lane), moved.number == number else { return planned }
        return min(planned, max(now, moved.time))
    }

    /// Returns false if `explore` leaves out this fault, to find out whether a failure needs it.
    package func admitsFault(lane: Int, number: Int) -> Bool {
        locked { state in
            guard let run = state.explored else { return true }
            guard run.schedule.admitsFault(lane: lane, number: number) else { return false }
            run.lastFaultStep = state.stepCount
            run.story?.faultTimes.insert(.nanoseconds(state.clock - WorldState.start))
            return true
        }
    }

    /// Tells the text that `change` returns, instead of the lines of the single calls that it makes.
    package func tellFault(_ change: () throws -> String?) {
        locked { state in
            state.isInjecting = true
            state.explored?.story?.beginFault()
        }
        defer { locked { $0.explored?.story?.endFault() } }
        let result = Result(catching: change)
        locked { $0.isInjecting = false }
        switch result {
        case .success(let text): if let text { noteFault(text) }
        case .failure(let error): fail(.violation("a restart after a fault failed: \(error)"))
        }
    }
}

extension SimulatedMachine {
    /// Injects random faults from now on, and returns at once. All of them have healed after `duration`.
    ///
    /// The machine pauses, its disk is slow or hangs, its clock drifts, and it crashes. After a crash it restarts at
    /// once, so ``system`` stays valid, but references to its earlier actors do not.
    ///
    /// `Simulation.explore` removes the faults that a failure does not need, and reports the others.
    public func injectFaults(for duration: Duration) {
        FaultLane.start(in: world, for: duration, scale: .seconds(2)) { [self] random, length in
            guard isUp else { return nil }
            guard random.happens(perMille: 300) else { return disturb(using: &random, for: length) }
            try restart()
            return InjectedFault("\(name) crashes and restarts")
        }
    }

    /// In ppm.
    package var clockRate: Int { world.locked { $0.clockRate(of: number) } }

    /// Begins a fault that the machine's process survives.
    private func disturb(using random: inout SimulationRandom, for length: Duration) -> InjectedFault {
        switch Int.random(in: 0..<8, using: &random) {
        case 0:
            let delay = Duration.milliseconds(Int.random(in: 1...80, using: &random))
            slowDisk(by: delay)
            let repair: InjectedFault.Repair = ("the disk of \(name) is fast again", { self.slowDisk(by: .zero) })
            return InjectedFault("the disk of \(name) is slower by \(delay.secondsText) s", repair: repair)
        case 1:
            hangDisk(for: length)
            return InjectedFault("the disk of \(name) hangs for \(length.secondsText) s")
        case 2:
            // Leases allow two clocks to differ by less than a tenth.
            let (isFast, before) = (Bool.random(using: &random), clockRate)
            setClockRate(partsPerMillion: isFast ? 45_000 : -45_000)
            return InjectedFault(
                "the clock of \(name) is 4.5 % too \(isFast ? "fast" : "slow")",
                repair: ("the clock of \(name) has its old rate", { self.restoreClockRate(before) })
            )
        default:
            pause(for: length)
            return InjectedFault("\(name) pauses for \(length.secondsText) s")
        }
    }

    private func restoreClockRate(_ rate: Int) {
        world.changeClock(of: number) { $0.setRate(partsPerMillion: rate, at: $1) }
    }
}
