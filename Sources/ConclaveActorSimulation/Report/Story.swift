import ConclaveText

/// What the user's actors did before a failure, and the faults.
struct Story: Sendable {
    struct Line: Equatable {
        enum Kind: Equatable {
            case message(from: Int, to: Int)
            case event(of: Int)
            /// The party runs while another one is interrupted. Its next line replaces this one.
            case turn(of: Int)
            /// Time passes although these parties are ready.
            case delay(of: [Int])
            case fault
            case note
            /// Stands for lines that are left out.
            case gap

            var subject: Int? {
                switch self {
                case .message(let party, _), .event(let party), .turn(let party): party
                case .delay, .fault, .note, .gap: nil
                }
            }
        }

        var time: Duration
        var kind: Kind
        var text: String
    }

    /// The story keeps between this many lines and twice as many.
    private static let capacity = 1_000
    /// Only this many of the last steps are described, because that is slow.
    private static let describedSteps = 100_000
    /// The longest sequence of lines whose repetitions are folded.
    private static let longestPeriod = 8

    let firstStep: Int
    var parties: [Party] = []
    private var lines: [Line] = []

    /// - Parameter steps: the length of the run.
    init(steps: Int) { firstStep = steps - Self.describedSteps }

    mutating func add(_ line: Line) {
        var line = line
        line.text = line.text.printable(limitBytes: 160)
        if case .turn(let party) = lines.last?.kind, line.kind.subject == party { lines.removeLast() }
        if case .turn(let party) = line.kind, lines.last?.kind.subject == party { return }
        lines.append(line)
        if lines.count > 2 * Self.capacity { lines = Self.cut(lines, to: Self.capacity) }
    }

    mutating func removeLast() { _ = lines.popLast() }

    /// At most `limit` lines. Folds repetitions, then lines that differ only in numbers, and then drops early lines.
    func abridged(to limit: Int) -> [Line] {
        var lines = Self.fold(lines, keepingLast: 0, "the same") { $0.text }
        if lines.count > limit {
            lines = Self.fold(lines, keepingLast: 2, "similar") { $0.text.filter { !$0.isNumber } }
        }
        return Self.cut(lines, to: limit)
    }

    private static func fold(_ lines: [Line], keepingLast kept: Int, _ word: String, _ key: (Line) -> String) -> [Line]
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
            let what = best.period == 1 ? "line" : "\(best.period) lines"
            let text = "\(best.hidden / best.period) more times: \(word) \(what)"
            result.append(Line(time: lines[start].time, kind: .gap, text: text))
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
        return faults + [gap] + lines.suffix(tail)
    }

    /// The shortest name that tells each party in `lines` from the others.
    func names(in lines: [Line]) -> [Int: String] {
        let used = Set(lines.flatMap(involved))
        let machines = Set(used.map { parties[$0].machine }).subtracting([""])
        func short(_ party: Party) -> Substring { party.name.split(separator: "/").last ?? "/" }
        return Dictionary(
            uniqueKeysWithValues: used.map { number in
                let party = parties[number]
                let isAmbiguous = used.lazy.map { parties[$0] }.contains {
                    $0.machine == party.machine && $0.name != party.name && short($0) == short(party)
                }
                let name = isAmbiguous ? party.name : String(short(party))
                let place = machines.count > 1 && !party.machine.isEmpty ? "@" + party.machine : ""
                return (number, (name + place).printable(limitBytes: 60))
            }
        )
    }

    func involved(in line: Line) -> [Int] {
        switch line.kind {
        case .message(let sender, let receiver): [sender, receiver]
        case .event(let party), .turn(let party): [party]
        case .delay(let ready): Array(ready.filter { parties[$0].role == .user }.prefix(3))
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
