import ConclaveText

/// What the user's actors did before a failure, and the faults.
struct Story: Sendable {
    struct Line: Equatable {
        enum Kind: Equatable {
            case message(from: Int, to: Int)
            case event(of: Int)
            /// The participant runs while another one is interrupted. Its next line replaces this one.
            case turn(of: Int)
            /// Time passes although these participants are ready.
            case delay(of: [Int])
            case fault
            case note
            /// Stands for lines that are left out.
            case gap

            var subject: Int? {
                switch self {
                case .message(let participant, _), .event(let participant), .turn(let participant): participant
                case .delay, .fault, .note, .gap: nil
                }
            }
        }

        var time: Duration
        var kind: Kind
        var text: String
        /// For a gap that folds repetitions: the number of lines above it that repeat.
        var period = 0
    }

    /// The story keeps between this many lines and twice as many.
    private static let capacity = 1_000
    /// Only this many of the last steps are described, because that is slow. Few of a cluster's steps are the user's.
    private static let describedSteps = (plain: 5_000, cluster: 100_000)
    /// The replay of a livelock ends this many steps after participants were last idle.
    private static let livelockSteps = 1_000
    /// The longest sequence of lines whose repetitions are folded.
    private static let longestPeriod = 8

    let firstStep: Int
    /// The step at which the replay of a livelock ends.
    private(set) var livelockStep: Int?
    var participants: [Participant] = []
    /// The actors that the failure is about. Empty if they are not known.
    var failedActors: Set<Int> = []
    /// The actors whose state the test has read.
    var inspected: Set<Int> = []
    private var lines: [Line] = []

    /// - Parameter steps: the length of the run.
    init(steps: Int, hasCluster: Bool) {
        firstStep = steps - (hasCluster ? Self.describedSteps.cluster : Self.describedSteps.plain)
    }

    /// - Parameter step: the last step before which no participant was ready.
    init(livelockFrom step: Int) {
        firstStep = step - Self.describedSteps.plain
        livelockStep = step + Self.livelockSteps
    }

    mutating func add(_ line: Line) {
        var line = line
        line.text = line.text.printable(limitBytes: 160)
        if case .turn(let participant) = lines.last?.kind, line.kind.subject == participant { lines.removeLast() }
        if case .turn(let participant) = line.kind, lines.last?.kind.subject == participant { return }
        lines.append(line)
        if lines.count > 2 * Self.capacity { lines = Self.cut(lines, to: Self.capacity) }
    }

    mutating func removeLast() { _ = lines.popLast() }

    /// At most `limit` lines.
    ///
    /// Folds repetitions. As far as needed, it then drops unrelated lines, folds lines that differ only in numbers, and
    /// drops early lines.
    func abridged(to limit: Int) -> [Line] {
        var lines = Self.fold(lines, keepingLast: 0, "") { $0.text }
        if lines.count > limit, let related { lines = Self.fold(related, keepingLast: 0, "") { $0.text } }
        if lines.count > limit {
            lines = Self.fold(lines, keepingLast: 2, ", with other numbers") { $0.text.filter { !$0.isNumber } }
        }
        return Self.cut(lines, to: limit)
    }

    /// The lines of the participants from which a chain of messages leads to `failedActors`, with faults and notes.
    ///
    /// Nil if that is all of them, or if the chains are unknown, because they pass through actors of the library.
    private var related: [Line]? {
        guard !failedActors.isEmpty else { return nil }
        var (known, isKept) = (failedActors, [Bool]())
        for line in lines.reversed() {
            if case .message(let sender, let receiver) = line.kind, known.contains(receiver) { known.insert(sender) }
            isKept.append(line.kind.subject.map(known.contains) ?? true)
        }
        let kept = zip(lines, isKept.reversed()).filter { line, isKept in
            switch line.kind {
            // An interruption or an end after the last message may explain why no further one came.
            case .event(let participant): known.contains(participant)
            case .delay(let ready): !known.isDisjoint(with: ready)
            default: isKept
            }
        }
        guard kept.count < lines.count, known.allSatisfy({ participants[$0].role == .user }) else { return nil }
        return [Line(time: .zero, kind: .gap, text: "messages between unrelated actors are left out")] + kept.map(\.0)
    }

    private static func fold(_ lines: [Line], keepingLast kept: Int, _ remark: String, _ key: (Line) -> String)
        -> [Line]
    {
        let keys = lines.map { Line(time: .zero, kind: $0.kind, text: key($0)) }
        var (result, start) = ([Line](), 0)
        while start < lines.count {
            var best = (period: 1, hidden: 0)
            for period in 1...longestPeriod {
                var end = start + period
                while end < keys.count, keys[end] == keys[end - period], keys[end].kind != .fault { end += 1 }
                let hidden = ((end - start) / period - 1 - kept) * period
                if hidden > max(best.hidden, 2) { best = (period, hidden) }
            }
            result += lines[start..<start + best.period]
            start += best.period
            guard best.hidden > 0 else { continue }
            let what = best.period == 1 ? "the line above repeats" : "the \(best.period) lines above repeat"
            let times = best.hidden == best.period ? "once more" : "\(best.hidden / best.period) more times"
            let text = "\(what) \(times)\(remark)"
            result.append(Line(time: lines[start].time, kind: .gap, text: text, period: best.period))
            start += best.hidden
        }
        return result
    }

    /// Keeps the last lines, and before them the last faults.
    private static func cut(_ lines: [Line], to limit: Int) -> [Line] {
        guard lines.count > limit else { return lines }
        var (tail, faults) = (limit - 1, [Line]())
        while true {
            faults = lines.dropLast(tail).filter { $0.kind == .fault }.suffix(limit / 3)
            if faults.count + 1 + tail <= limit { break }
            tail -= 1
        }
        let gap = Line(time: faults.last?.time ?? .zero, kind: .gap, text: "earlier messages are left out")
        // A fold must not refer to lines that are left out.
        var end = lines.suffix(tail)
        if let fold = end.prefix(longestPeriod).firstIndex(where: { $0.period > 0 }),
            fold - end.startIndex < end[fold].period
        {
            end = end[(fold + 1)...]
        }
        return faults + [gap] + end
    }

    /// The shortest name that tells each participant in `lines` from the others.
    func names(in lines: [Line]) -> [Int: String] {
        let used = Set(lines.flatMap(involved))
        let machines = Set(used.map { participants[$0].machine }).subtracting([""])
        func short(_ participant: Participant) -> Substring { participant.name.split(separator: "/").last ?? "/" }
        return Dictionary(
            uniqueKeysWithValues: used.map { number in
                let participant = participants[number]
                let isAmbiguous = used.lazy.map { participants[$0] }.contains {
                    $0.machine == participant.machine && $0.name != participant.name && short($0) == short(participant)
                }
                let name = isAmbiguous ? participant.name : String(short(participant))
                let place = machines.count > 1 && !participant.machine.isEmpty ? "@" + participant.machine : ""
                return (number, (name + place).printable(limitBytes: 60))
            }
        )
    }

    func involved(in line: Line) -> [Int] {
        switch line.kind {
        case .message(let sender, let receiver): [sender, receiver]
        case .event(let participant), .turn(let participant): [participant]
        case .delay(let ready): Array(ready.filter { participants[$0].role == .user }.prefix(3))
        case .fault, .note, .gap: []
        }
    }

    func sentence(_ line: Line, _ names: [Int: String]) -> String {
        let who = involved(in: line).compactMap { names[$0] }
        return switch line.kind {
        case .message: "\(who.joined(separator: " -> ")): \(line.text)"
        case .event, .turn: "\(who.joined()) \(line.text)"
        case .delay:
            "the machine is busy: time passes before \(who.isEmpty ? "actors" : who.joined(separator: ", ")) can run"
        case .fault: "FAULT: \(line.text)"
        case .note: "note: \(line.text)"
        case .gap: "... \(line.text)"
        }
    }

    /// One line of text for each line of the story. The time is shown where it changes.
    func text(lineLimit: Int) -> [String] {
        let lines = abridged(to: lineLimit)
        let names = names(in: lines)
        var shown = ""
        return lines.map { line in
            let time = line.kind == .gap ? shown : line.time.secondsText + " s"
            defer { shown = time }
            return "  " + padded(time == shown ? "" : time, to: 9) + " " + sentence(line, names)
        }
    }
}
