package import ConclaveText
internal import RaftCore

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
        let words = words.flatMap(Self.separatingUnit)
        let timeWords = words.prefix(words.count > 1 && Quantity.isUnit(words[1]) ? 2 : 1)
        let timeText = timeWords.joined(separator: " ")
        guard let milliseconds = Quantity(timeText)?.milliseconds(defaultUnit: "ms"), milliseconds <= 86_400_000 else {
            throw TextError(line: line, "'\(timeText.excerpt)' is not a time from 0 ms to a day, such as '1250 ms'")
        }
        let faultWords = Array(words[timeWords.endIndex...])
        guard !faultWords.isEmpty, let fault = Fault(words: faultWords) ?? Fault(words: Self.inMilliseconds(faultWords))
        else {
            let text = faultWords.joined(separator: " ").excerpt
            throw TextError(
                line: line,
                "'\(text)' is not a fault with valid arguments; the article 'Faults' lists them"
            )
        }
        let time = Duration.milliseconds(milliseconds)
        guard time >= steps.last?.time ?? .zero else {
            throw TextError(line: line, "\(timeText) is earlier than the fault above it; sort the faults by time")
        }
        if let options {
            guard fault.isPossible(in: workload) else {
                throw TextError(line: line, "the workload \(workload.rawValue) has no fault '\(fault)'; remove it")
            }
            let count = workload.placeCount(founders: options.nodes)
            if let place = fault.places.first(where: { !$0.isAim && ($0.rawValue == 0 || $0.rawValue > count) }) {
                throw TextError(line: line, "there is no server \(place.rawValue); the servers are 1 to \(count)")
            }
            // The seed of a single server has no other one to choose.
            guard options.nodes == 1 || Set(fault.places).count == fault.places.count else {
                throw TextError(line: line, "'\(fault)' names one server twice, so it would have no effect")
            }
            guard time <= options.faultPhase + RaftRunOptions.overtime else {
                throw TextError(line: line, "the run ends before \(timeText); make it longer")
            }
        }
        steps.append(Step(time: time, fault: fault))
    }

    /// `150ms` is `150 ms`.
    private static func separatingUnit(_ word: String) -> [String] {
        let number = word.utf8.prefix { $0.isDigit || $0 == UInt8(ascii: "-") || $0 == UInt8(ascii: ".") }
        guard number.last?.isDigit == true, number.endIndex < word.endIndex else { return [word] }
        return [number, word.utf8[number.endIndex...]].map { String(decoding: $0, as: UTF8.self) }
    }

    /// `pause 1 2 s` is `pause 1 2000 ms`.
    private static func inMilliseconds(_ words: [String]) -> [String] {
        let time = Quantity(words.suffix(2).joined(separator: " "))?.milliseconds(defaultUnit: "")
        return time.map { words.dropLast(2) + ["\($0)", "ms"] } ?? words
    }
}

extension RaftRunOptions {
    /// How long faults and clients may continue after `faultPhase` before the run fails.
    static let overtime = Duration.seconds(600)
}

extension Fault {
    /// An actor cluster has other operators, which replace no servers. Its clocks must keep the cluster's contract,
    /// and a stall must end well before a check gives up.
    func isPossible(in workload: WorkloadKind) -> Bool {
        switch self {
        case .join(let seconds): workload.isActorCluster && seconds >= 0
        case .wrongClock(_, let seconds): !workload.isActorCluster || seconds >= 0
        case .clockRate(_, let rate): !workload.isActorCluster || abs(rate) <= FaultKnobs.leaseDrift
        case .pause(_, let length), .busyWorkers(_, let length), .hangDisk(_, let length):
            !workload.isActorCluster || length <= .seconds(30)
        case .stop, .remove, .switchBuild, .rollback, .check: workload.isActorCluster
        case .clockJump, .failSync, .failWrite, .failRead, .rotSnapshot, .misdirectWrite, .loseWrites, .oldCopy, .wipe,
            .replace, .swap, .demote, .transfer:
            !workload.isActorCluster
        default: true
        }
    }

    /// The servers that the fault names.
    var places: [NodeID] {
        switch self {
        case .network, .heal, .blackout, .join, .rollback, .repair, .check: []
        case .cut(let one, let other), .slowLink(let one, let other, _), .disconnect(let one, let other),
            .swap(let one, let other):
            [one, other]
        case .isolate(let place), .shape(_, let place), .thinLinks(let place, _), .pause(let place, _),
            .kill(let place), .powerCut(let place), .restart(let place), .clockRate(let place, _),
            .clockJump(let place, _), .wrongClock(let place, _), .failSync(let place), .failWrite(let place),
            .failRead(let place), .slowDisk(let place, _), .hangDisk(let place, _), .fillDisk(let place),
            .freeDisk(let place), .rot(let place), .rotIdentity(let place), .rotSnapshot(let place),
            .misdirectWrite(let place), .loseWrites(let place), .oldCopy(let place), .wipe(let place),
            .replace(let place), .demote(let place), .transfer(let place), .busyWorkers(let place, _),
            .deafen(let place), .reboot(let place), .stop(let place), .remove(let place), .switchBuild(let place):
            [place]
        }
    }
}
