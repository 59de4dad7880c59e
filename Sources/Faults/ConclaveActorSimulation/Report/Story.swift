import ConclaveText

/// What the user's actors did before a failure, and the faults.
///
/// Of equal lines that timers cause, the story keeps the first and the last two. If the story is too long, the report
/// leaves out unrelated actors and keys, and folds similar lines. If it is still too long, the report keeps the last
/// faults, the lines around the faults of `injectFaults`, and the end.
struct Story: Sendable {
    struct Line: Equatable {
        enum Kind: Hashable {
            case message(from: Int, to: Int)
            case event(of: Int)
            /// The participant runs while another one is interrupted. Its next line replaces this one.
            case turn(of: Int)
            /// Time passes although these participants are ready.
            case delay(of: [Int])
            /// A turn of the durable actor with this name, or an attempt of the job.
            case work(of: String)
            case fault
            case election
            case note
            /// Stands for lines that are left out.
            case gap

            var subject: Int? {
                switch self {
                case .message(let participant, _), .event(let participant), .turn(let participant): participant
                case .delay, .work, .fault, .election, .note, .gap: nil
                }
            }
        }

        var time: Duration
        var kind: Kind
        var text: String
        /// For a gap that folds repetitions: the number of lines above it that repeat.
        var period = 0
        /// The keys of the durable or keyed actors that the line is about.
        var keys: [String] = []
        /// For work: the server.
        var machine = ""
        /// For a durable actor's turn: its number in `StoryWork`.
        var turn: Int?
        /// Whether a timer has led to it.
        var isRoutine = false
        /// The later lines like this one that `thinned` has counted.
        var repeats = 0
        var hasOtherNumbers = false
        /// Whether it is among the `repeats` of an earlier line.
        var isCounted = false
        /// Whether no cut removes it: see `RepeatedAttempts`.
        var isPinned = false

        var shortened: Line {
            var line = self
            if kind == .note { line.text = text.split(whereSeparator: \.isNewline).joined(separator: " ") }
            line.text = line.text.printable(limitBytes: turn == nil ? 160 : 240)
            return line
        }
    }

    /// The story keeps between this many lines and twice as many.
    private static let capacity = 1_000
    /// Describing steps is slow, so it begins this many before the focus, or before a livelock.
    private static let describedSteps = (failure: 100_000, livelock: 5_000)
    /// The replay of a livelock ends this many steps after participants were last idle.
    private static let livelockSteps = 1_000
    /// The longest sequence of lines whose repetitions are folded.
    private static let longestPeriod = 8

    let firstStep: Int
    /// The step at which the replay of a livelock ends.
    let livelockStep: Int?
    var participants: [Participant] = []
    /// The actors that the failure is about. Empty if they are not known.
    var failedActors: Set<Int> = []
    /// The actors whose state the test has read.
    var inspected: Set<Int> = []
    /// When the injected faults began. Their repairs do not count.
    var faultTimes: Set<Duration> = []
    /// Whether the run ends with a time limit, so that its last lines say little about the cause.
    var isNoticedLate = false
    /// The key of the durable actor that the failure is about, if that is known.
    var failedKey: String?
    var endTime = Duration.zero
    var work = StoryWork()
    private(set) var lines: [Line] = []
    /// The participants whose latest message comes from a timer, directly or through others.
    private var ticking: Set<Int> = []
    /// Where the line of the current fault belongs. Its text is known only after its first effects have been added.
    private var faultIndex: Int?

    init(firstStep: Int, livelockStep: Int? = nil) {
        self.firstStep = max(0, firstStep)
        self.livelockStep = livelockStep
    }

    /// - Parameter focusStep: the step of the last injected fault, or else the last step of the run.
    init(focusStep: Int) { self.init(firstStep: focusStep - Self.describedSteps.failure) }

    /// - Parameter step: the last step before which no participant was ready.
    init(livelockFrom step: Int) {
        self.init(firstStep: step - Self.describedSteps.livelock, livelockStep: step + Self.livelockSteps)
    }

    mutating func add(_ line: Line) {
        var line = line.shortened
        if case .event(let participant) = line.kind, line.isRoutine { ticking.insert(participant) }
        if case .message(let sender, let receiver) = line.kind {
            line.isRoutine = sender != Participants.test && ticking.contains(sender)
            if line.isRoutine { ticking.insert(receiver) } else { ticking.remove(receiver) }
        }
        if case .turn(let participant) = lines.last?.kind, line.kind.subject == participant { lines.removeLast() }
        if case .turn(let participant) = line.kind, lines.last?.kind.subject == participant { return }
        lines.insert(line, at: line.kind == .fault ? min(faultIndex ?? .max, lines.count) : lines.count)
        guard lines.count > 2 * Self.capacity, faultIndex == nil else { return }
        lines = cut(Self.thinned(lines, keepingLast: 2, ignoringNumbers: true), to: Self.capacity)
    }

    mutating func beginFault() { faultIndex = lines.count }

    mutating func endFault() { faultIndex = nil }

    mutating func removeLast() { _ = lines.popLast() }

    /// Returns the story in at most `limit` lines.
    ///
    /// Thins out ticks and folds repetitions. As far as needed, it then drops unrelated lines, does the same to lines
    /// that differ only in numbers, and drops those that are far from the faults and the end.
    func abridged(to limit: Int) -> [Line] {
        func folded(_ lines: [Line]) -> [Line] { Self.fold(lines, keepingLast: 0, "") { $0.fullText } }
        var lines = work.attempts.pin(in: remarkedLines, of: failedKey, pairs: max(1, limit / 12))
        func isTooLong() -> Bool { folded(Self.thinned(lines, keepingLast: 2, ignoringNumbers: false)).count > limit }
        if isTooLong() { lines = focused(related(lines) ?? lines) }
        let isCrowded = isTooLong()
        lines = Self.thinned(lines, keepingLast: 2, ignoringNumbers: isCrowded)
        // The last ticks may be the cause, so they go only if that makes space for all other lines.
        let bare = Self.thinned(lines, keepingLast: 0, ignoringNumbers: true)
        if isTooLong(), folded(bare).count <= limit { lines = bare }
        lines = folded(lines)
        if lines.count > limit {
            lines = Self.fold(lines, keepingLast: 2, ", with other numbers") { $0.text.filter { !$0.isNumber } }
        }
        return cut(lines, to: limit)
    }

    /// The lines of the participants from which a chain of messages leads to `failedActors`, with faults and notes.
    ///
    /// Nil if that is all of them, or if the chains are unknown, because they pass through actors of the library.
    private func related(_ lines: [Line]) -> [Line]? {
        guard !failedActors.isEmpty else { return nil }
        var known = failedActors
        var isKept = [Bool]()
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
        var result = [Line]()
        var start = 0
        while start < lines.count {
            var best = (period: 1, hidden: 0)
            for period in 1...longestPeriod {
                var end = start + period
                while end < keys.count, keys[end] == keys[end - period], keys[end].kind != .fault, !lines[end].isPinned
                { end += 1 }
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

    /// Keeps the last faults, and as many lines as fit around the injected ones and at the end.
    private func cut(_ lines: [Line], to limit: Int) -> [Line] {
        guard lines.count > limit else { return lines }
        let faults = lines.indices.filter { lines[$0].kind == .fault }
        let injected = faults.filter { faultTimes.contains(lines[$0].time) }.suffix(limit / 6)
        /// The start of at most `count` lines before a fault. It does not divide the lines of one moment needlessly.
        func start(_ count: Int, before fault: Int) -> Int {
            let first = max(0, fault - count)
            return (first..<fault).first { $0 == 0 || lines[$0 - 1].time != lines[$0].time } ?? first
        }
        func excerpt(reach: Int) -> [Line] {
            var kept = Set(faults.suffix(limit / 3)).union(lines.indices.filter { lines[$0].isPinned })
            var endStart = lines.count - (isNoticedLate && !injected.isEmpty ? min(reach, limit / 7) : reach)
            for fault in injected {
                // Shrinking has shown that the failure needs the last fault. Earlier ones may only shift the timing.
                let reach = fault == injected.last ? reach : reach / 3
                let first = start(min(reach, limit / 3), before: fault)
                kept.formUnion(first...fault + reach)
                if fault == injected.last { endStart = max(endStart, first) }
            }
            return Self.keep(kept.union(endStart..<lines.count), of: lines)
        }
        var fitting = 0
        var tooFar = limit
        while tooFar - fitting > 1 {
            let reach = (fitting + tooFar) / 2
            if excerpt(reach: reach).count <= limit { fitting = reach } else { tooFar = reach }
        }
        return excerpt(reach: fitting)
    }

    /// The lines at these indices. A gap stands for the others, after the faults that are kept from among them.
    private static func keep(_ kept: Set<Int>, of lines: [Line]) -> [Line] {
        var result = [Line]()
        var gap = (first: Duration, last: Duration)?.none
        var adjacent = 0
        for (index, line) in lines.enumerated() {
            // A fold must not refer to lines that are left out.
            guard kept.contains(index), line.period <= adjacent else {
                gap = (gap?.first ?? line.time, line.time)
                adjacent = 0
                continue
            }
            if line.kind != .fault, let (first, last) = gap.take() {
                let isStart = result.allSatisfy { $0.kind == .fault }
                let span = first == last ? "at" : "from \(first.secondsText) s to"
                let text = isStart ? "earlier messages" : "messages \(span) \(last.secondsText) s"
                result.append(Line(time: first, kind: .gap, text: text + " are left out"))
            }
            result.append(line)
            adjacent += 1
        }
        return result
    }

    /// The shortest name that tells each participant in `lines` from the others.
    ///
    /// A cluster's own actors have the name of the user's type that they stand for, or that of their server.
    func names(in lines: [Line]) -> [Int: String] {
        let used = Set(lines.flatMap(involved)).sorted().map { (number: $0, title: participants[$0].title) }
        let machines = Set(used.map { participants[$0.number].machine }).subtracting([""])
        func name(_ participant: Participant, _ title: String?) -> String {
            guard var name = title else { return participant.machine }
            var namesakes: [String] = []
            for (number, otherTitle) in used where otherTitle == title {
                let other = participants[number]
                if other.machine == participant.machine, !namesakes.contains(other.name) {
                    namesakes.append(other.name)
                }
            }
            if participant.hasClusterPath {
                if let index = namesakes.firstIndex(of: participant.name), index > 0 { name += "#\(index + 1)" }
            } else if namesakes.count > 1 {
                name = participant.name
            }
            return name + (machines.count > 1 && !participant.machine.isEmpty ? "@" + participant.machine : "")
        }
        return Dictionary(
            uniqueKeysWithValues: used.map { ($0, name(participants[$0], $1).printable(limitBytes: 60)) }
        )
    }

    /// Only then does it matter on which server a turn or an attempt has run.
    private var hasFaults: Bool { lines.contains { $0.kind == .fault } }

    func involved(in line: Line) -> [Int] {
        switch line.kind {
        case .message(let sender, let receiver): [sender, receiver]
        case .event(let participant), .turn(let participant): [participant]
        case .delay(let ready): Array(ready.filter { participants[$0].role == .user }.prefix(3))
        case .work, .fault, .election, .note, .gap: []
        }
    }

    func sentence(_ line: Line, _ names: [Int: String]) -> String {
        let who = involved(in: line).compactMap { names[$0] }
        return switch line.kind {
        case .message: "\(who.joined(separator: " -> ")): \(line.fullText)"
        case .event, .turn: "\(who.joined()) \(line.fullText)"
        case .work(let name): "\(name)\(hasFaults ? "@" + line.machine : "") \(line.fullText)"
        case .delay:
            "the machine is busy: time passes before \(who.isEmpty ? "actors" : who.joined(separator: ", ")) can run"
        case .fault: "FAULT: \(line.text)"
        case .election: line.text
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
