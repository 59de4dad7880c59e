/// The texts that are appended to one key, and where each can be part of an observed value.
///
/// A value consists of the initial or a written text, followed by pieces. This finds all ways to split the observed
/// values like that, without regard to time and to how often a piece is appended. So it misses none that an order has.
struct AppendedPieces {
    let sorted: SortedTexts
    /// For each piece, no operation after this one observes a value that has it. -1 if none does.
    private(set) var lastObservers: [Int]
    /// For each piece, a reader that cannot do without its only append, if there is one.
    private(set) var requiredBy: [Int?]
    /// For each observed value, whether it can be split.
    private(set) var isProducible: [Bool]

    init(_ calls: [TextCall], initial: String?, _ values: ObservedValues, _ observers: Observers) {
        sorted = SortedTexts(calls.lazy.compactMap { $0.appended.map(ExactText.init) })
        lastObservers = sorted.texts.map { $0.isEmpty ? .max : -1 }
        requiredBy = Array(repeating: nil, count: sorted.texts.count)
        isProducible = Array(repeating: false, count: values.count)
        guard let observed = values.sorted?.texts else { return }
        let starts = SortedTexts((calls.compactMap(\.written) + [initial ?? ""]).map(ExactText.init))
        var first = 0
        for index in observed.indices {
            // A value that is a prefix of the next one has no pieces that the next one lacks.
            if index + 1 < observed.count, observed[index + 1].starts(with: observed[index]) { continue }
            split(first..<index + 1, of: observed, starts: starts, observers)
            first = index + 1
        }
        var isAppended = Array(repeating: false, count: sorted.texts.count)
        for piece in calls.lazy.compactMap(\.appended).map(sorted.index) {
            if isAppended[piece] { requiredBy[piece] = nil }
            isAppended[piece] = true
        }
    }

    /// Splits values that are all prefixes of the last one.
    private mutating func split(_ run: Range<Int>, of observed: [[UInt8]], starts: SortedTexts, _ observers: Observers)
    {
        let sorted = sorted
        let value = observed[run.upperBound - 1]
        let lastObserver = observers.lastReturns[run]
        var read = run.filter { observers.lastReaders[$0] >= 0 }[...]
        var isBoundary = Array(repeating: false, count: value.count + 1)
        isBoundary[0] = true
        // The end of the furthest start or piece so far.
        var covered = 0
        starts.forEachPrefix(of: value[...]) { start in
            covered = starts.texts[start].count
            isBoundary[covered] = true
        }
        for position in value.indices where isBoundary[position] {
            var matches = 0
            var match = 0
            let isUncovered = covered <= position
            sorted.forEachPrefix(of: value[position...]) { piece in
                let end = position + sorted.texts[piece].count
                isBoundary[end] = true
                covered = max(covered, end)
                lastObservers[piece] = max(lastObservers[piece], lastObserver)
                matches += 1
                match = piece
            }
            // Nothing else can have produced the byte at this position.
            guard isUncovered, matches == 1 else { continue }
            read = read.drop { observed[$0].count <= position }
            guard let reader = read.first.map({ observers.lastReaders[$0] }) else { continue }
            requiredBy[match] = min(requiredBy[match] ?? reader, reader)
        }
        for index in run { isProducible[index] = isBoundary[observed[index].count] }
    }
}
