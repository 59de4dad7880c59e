extension Fault {
    /// Whether it leaves a healthy cluster as it is: a repair, a check, or a fault of no length.
    ///
    /// A plan that has only such lines tests nothing.
    package var isHarmless: Bool {
        switch self {
        case .heal, .healLinks, .repair, .restart, .resume, .freeDisk, .check: true
        case .wrongClock(_, let seconds): seconds == 0
        case .slowLink(_, _, let time), .slowBothWays(_, _, let time), .pause(_, let time), .busyWorkers(_, let time),
            .clockJump(_, let time), .slowDisk(_, let time), .hangDisk(_, let time):
            time == .zero
        default: false
        }
    }
}
