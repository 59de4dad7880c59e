internal import Conclave
import ConclaveText

/// The random faults of a single machine. Each is repaired before the next begins.
///
/// Each fault has its own random numbers, so that it stays the same when `explore` leaves out others.
private struct MachineFaults: FaultList {
    private let machine: SimulatedMachine
    private let end: UInt64
    /// The time after which a program reacts to a fault. Faults last up to four times as long.
    private let scale: UInt64
    private var random: SimulationRandom
    private var number = 0

    /// All faults are repaired after `duration`.
    init(of machine: SimulatedMachine, for duration: Duration) {
        self.machine = machine
        end = machine.world.moment(after: duration)
        scale = max(1_000_000, min(.seconds(2), duration / 5).nanoseconds)
        random = SimulationRandom(seed: machine.world.draw())
    }

    mutating func next(after now: UInt64) -> PlannedFault? {
        let start = now + UInt64.random(in: 1...2 * scale, using: &random)
        guard start < end else { return nil }
        let longest = [scale / 100, scale / 2, 2 * scale, 4 * scale, 4 * scale][Int(random.next() % 5)]
        let drawn = UInt64.random(in: longest / 4...longest, using: &random)
        let length = min(max(1, drawn / 1_000_000) * 1_000_000, end - start)
        let dice = random.split()
        number += 1
        return PlannedFault(number: number, start: start, length: length) { [machine] in
            var dice = dice
            return try machine.beginFault(using: &dice, for: .nanoseconds(length))
        }
    }
}

extension SimulatedMachine {
    /// Injects random faults from now on, and returns at once. All of them have healed after `duration`.
    ///
    /// The machine pauses, its disk is slow or hangs, its clock drifts, and it crashes. After a crash it restarts at
    /// once, so ``system`` stays valid, but references to its earlier actors do not.
    ///
    /// Its connections are reset, half-closed, stalled and cut. A cut connection lasts until keepalive ends it.
    ///
    /// `Simulation.explore` removes the faults that a failure does not need, and reports the others.
    public func injectFaults(for duration: Duration) {
        let driver = FaultDriver(in: world, for: duration)
        driver.start(MachineFaults(of: self, for: duration))
        injectConnectionFaults(with: driver, for: duration) { [weak self] in try self?.restart() }
    }

    /// The drift of the machine's clock, in parts per million.
    package var clockRate: Int { world.locked { $0.clockRate(of: number) } }

    fileprivate func beginFault(using random: inout SimulationRandom, for length: Duration) throws -> InjectedFault? {
        guard isUp else { return nil }
        guard random.happens(perMille: 300) else { return disturb(using: &random, for: length) }
        try restart()
        return InjectedFault("\(name) crashes and restarts", kind: "crash")
    }

    /// Begins a fault that the machine's process survives.
    private func disturb(using random: inout SimulationRandom, for length: Duration) -> InjectedFault {
        switch Int.random(in: 0..<8, using: &random) {
        case 0:
            let delay = Duration.milliseconds(Int.random(in: 1...80, using: &random))
            slowDisk(by: delay)
            let repair: InjectedFault.Repair = ("the disk of \(name) is fast again", { self.slowDisk(by: .zero) })
            let text = "the disk of \(name) is slower by \(delay.secondsText) s"
            return InjectedFault(text, kind: "slow-disk", repair: repair)
        case 1:
            hangDisk(for: length)
            return InjectedFault("the disk of \(name) hangs for \(length.secondsText) s", kind: "hang-disk")
        case 2:
            // Leases allow two clocks to differ by less than a tenth.
            let isFast = Bool.random(using: &random)
            let before = clockRate
            setClockRate(partsPerMillion: isFast ? 45_000 : -45_000)
            return InjectedFault(
                "the clock of \(name) is 4.5 % too \(isFast ? "fast" : "slow")",
                kind: "clock-rate",
                repair: ("the clock of \(name) has its old rate", { self.restoreClockRate(before) })
            )
        default:
            pause(for: length)
            return InjectedFault("\(name) pauses for \(length.secondsText) s", kind: "pause")
        }
    }

    private func restoreClockRate(_ rate: Int) {
        world.changeClock(of: number) { $0.setRate(partsPerMillion: rate, at: $1) }
    }
}
