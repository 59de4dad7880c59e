import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore

enum ScriptStep {
    case append(RaftHardState?, [LogEntry])
    case sync
    case reopen
    /// Takes a snapshot of the log, or replaces the log by one, as if a leader had sent it.
    case snapshot(LogPosition, replacingLog: Bool)
    case removeOldSegments
    case allocateSpareSegment
}

/// What happens often in a script. Situations that need several rare events in a row are too rare otherwise.
enum ScriptFocus: String, CaseIterable, Sendable {
    case mixed
    /// Many entries are replaced, across segments, and older segments are removed.
    case replacing
    /// Segments are recycled, and batches of all sizes overwrite old ones.
    case recycling
    /// Snapshots replace the log.
    case installing
    case restarting
    /// Many segments are removed at once.
    case hoarding

    fileprivate struct Weights {
        /// The relative frequency of each step.
        var append = 5, sync = 4, reopen = 1, snapshot = 1, drop = 1, spare = 1
        /// One in this many batches replaces entries.
        var replaceOneIn = 4
        /// The maximum number of entries that a batch replaces.
        var maximumReplaced = 5
        /// The maximum number of entries in a batch, and of bytes in each.
        var entries = 6
        var payloadBytes = 400
        /// One in this many snapshots replaces the log.
        var installOneIn = 4
        /// Whether a snapshot may replace one at the same position.
        var replacesSnapshots = false
    }

    fileprivate var weights: Weights {
        switch self {
        case .mixed:
            Weights()
        case .replacing:
            Weights(
                append: 6,
                sync: 6,
                snapshot: 2,
                drop: 3,
                replaceOneIn: 2,
                maximumReplaced: 12,
                payloadBytes: 500,
                installOneIn: 40
            )
        case .recycling:
            Weights(
                append: 6,
                sync: 6,
                snapshot: 3,
                drop: 4,
                spare: 3,
                entries: 3,
                payloadBytes: 900,
                installOneIn: 40
            )
        case .installing:
            Weights(
                append: 4,
                snapshot: 3,
                drop: 2,
                maximumReplaced: 3,
                payloadBytes: 600,
                installOneIn: 2,
                replacesSnapshots: true
            )
        case .restarting:
            Weights(append: 5, reopen: 4, snapshot: 2, drop: 2, replaceOneIn: 3, maximumReplaced: 8, payloadBytes: 600)
        case .hoarding:
            Weights(append: 8, sync: 8, spare: 0, payloadBytes: 1200, installOneIn: 40)
        }
    }
}

/// Makes random scripts.
struct ScriptMaker {
    private var generator: TestRandom
    private let weights: ScriptFocus.Weights
    private var script: [ScriptStep] = []
    private var terms: [Int: Int] = [:]
    private var last = 0
    private var snapshot = 0
    private var term = 1

    init(seed: UInt64, focus: ScriptFocus = .mixed) {
        generator = TestRandom(seed: seed)
        weights = focus.weights
    }

    /// Continues a log in this state.
    init(seed: UInt64, focus: ScriptFocus, after state: LogState) {
        self.init(seed: seed, focus: focus)
        for entry in state.entries { terms[Int(entry.index.rawValue)] = Int(entry.term.rawValue) }
        last = Int(state.lastIndex.rawValue)
        snapshot = Int(state.snapshot.index.rawValue)
        term = Int(state.hardState.term.rawValue)
        for known in [state.start, state.snapshot] { terms[Int(known.index.rawValue)] = Int(known.term.rawValue) }
    }

    mutating func make(steps: Int) -> [ScriptStep] {
        let limits = [weights.append, weights.sync, weights.reopen, weights.snapshot, weights.drop, weights.spare]
        for _ in 0..<steps {
            var draw = Int.random(in: 0..<limits.reduce(0, +), using: &generator)
            var kind = 0
            while draw >= limits[kind] {
                draw -= limits[kind]
                kind += 1
            }
            switch kind {
            case 0: append()
            case 1: script.append(.sync)
            case 2: script += [.sync, .reopen]
            case 3: takeSnapshot()
            case 4: script += [.sync, .removeOldSegments]
            default: script.append(.allocateSpareSegment)
            }
        }
        script.append(.sync)
        return script
    }

    private mutating func append() {
        var changed: RaftHardState?
        if Int.random(in: 0..<3, using: &generator) == 0 {
            term += 1
            changed = RaftHardState(term: Term(UInt64(term)), vote: Bool.random(using: &generator) ? NodeID(2) : nil)
        }
        let count = Int.random(in: 0...weights.entries, using: &generator)
        // The log can be truncated only by new entries, and never before its snapshot.
        if count > 0, Int.random(in: 0..<weights.replaceOneIn, using: &generator) == 0 {
            last -= Int.random(in: 0...min(last - snapshot, weights.maximumReplaced), using: &generator)
            // A different entry at the same index must have a later term.
            if terms[last + 1] == term {
                term += 1
                changed = RaftHardState(term: Term(UInt64(term)), vote: nil)
            }
        }
        let size = Int.random(in: 0...weights.payloadBytes, using: &generator)
        let added = (0..<count).map { entry(last + 1 + $0, term: term, payloadBytes: size) }
        for entry in added { terms[Int(entry.index.rawValue)] = term }
        last += count
        terms[last + 1] = nil
        script.append(.append(changed, added))
    }

    private mutating func takeSnapshot() {
        script.append(.sync)
        if Int.random(in: 0..<weights.installOneIn, using: &generator) == 0 {
            last += 3
            snapshot = last
            terms[last] = term
            script.append(.snapshot(position(last), replacingLog: true))
        } else if last > snapshot {
            snapshot = Int.random(in: snapshot + 1...last, using: &generator)
            script.append(.snapshot(position(snapshot), replacingLog: false))
        } else if weights.replacesSnapshots, snapshot > 0 {
            script.append(.snapshot(position(snapshot), replacingLog: false))
        }
    }

    private func position(_ index: Int) -> LogPosition {
        LogPosition(index: LogIndex(UInt64(index)), term: Term(UInt64(terms[index] ?? 0)))
    }
}

func makeScript(seed: UInt64, focus: ScriptFocus = .mixed, steps: Int = 60) -> [ScriptStep] {
    var maker = ScriptMaker(seed: seed, focus: focus)
    return maker.make(steps: steps)
}
