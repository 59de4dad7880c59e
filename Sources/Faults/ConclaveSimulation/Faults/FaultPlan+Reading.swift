package import ConclaveText

extension FaultPlan {
    /// Parses the format of `description`, for a run with any options.
    package init(text: String) throws(TextError) { try self.init(try TextLines.split(text.utf8, .faults), for: nil) }

    /// Parses the format of `description`. Ignores empty lines and everything after a `#`.
    /// - Throws: also for a fault that cannot happen in a run with `options`.
    package init(_ lines: [TextLine], for options: RaftRunOptions?) throws(TextError) {
        self.init()
        for line in lines {
            let words = line.text.commandWords
            guard !words.isEmpty else { continue }
            guard words[0].utf8.first != UInt8(ascii: ">") else {
                throw line.error("this is a command of a scenario, not a line of a plan such as '1000 ms kill 1'")
            }
            try append(words, line: line.number, for: options, options?.workload.kind ?? .register)
        }
    }

    /// Adds a time and a fault: `1250 ms kill 1`, `1.25s kill 1` or `1250 kill 1`.
    mutating func append(
        _ words: [String],
        line: Int,
        for options: RaftRunOptions?,
        _ workload: WorkloadKind
    ) throws(TextError) {
        let parsed = try PlanLine(words, line: line, after: steps.last?.time ?? .zero)
        let fault = parsed.fault
        if let options {
            guard fault.isPossible(in: workload) else {
                throw TextError(line: line, "the workload \(workload.rawValue) has no fault '\(fault)'; remove it")
            }
            let count = workload.placeCount(founders: options.nodes)
            // The seed of a single server has no other one to choose.
            if let mistake = fault.mistake(amongPlaces: count, mayRepeat: options.nodes == 1) {
                throw TextError(line: line, mistake)
            }
            guard parsed.time <= options.faultPhase + RaftRunOptions.overtime else {
                throw TextError(line: line, "the run ends before \(parsed.timeText); make it longer")
            }
        }
        steps.append(Step(time: parsed.time, fault: fault))
    }
}

extension RaftRunOptions {
    /// How long faults and clients may continue after `faultPhase` before the run fails.
    static let overtime = Duration.seconds(600)
}

extension Fault {
    /// An actor cluster chooses its voters itself. Its clocks must keep the cluster's contract,
    /// and a stall must end well before a check gives up.
    func isPossible(in workload: WorkloadKind) -> Bool {
        switch self {
        case .join(let seconds): workload.isActorCluster && seconds >= 0
        case .wrongClock(_, let seconds): !workload.isActorCluster || seconds >= 0
        case .clockRate(_, let rate): !workload.isActorCluster || abs(rate) <= FaultKnobs.leaseDrift
        case .pause(_, let length), .busyWorkers(_, let length), .hangDisk(_, let length):
            !workload.isActorCluster || length <= .seconds(30)
        case .stop, .remove, .switchBuild, .rollback, .check: workload.isActorCluster
        case .clockJump, .swap, .demote, .suspend: !workload.isActorCluster
        default: true
        }
    }
}
