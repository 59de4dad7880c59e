import ConclaveCoding

/// What an `ElementWalk` makes of the combinations of values in a state.
protocol Combinations {
    /// Each of these with each of `other`, which are of other fields.
    func combined(with other: Self) -> Self
    /// Adds those of another element of the same list.
    mutating func add(_ other: Self)
}

/// Reads several fields of a state together. Fields within one list take their values from the same element.
///
/// A field without a value has nil, and an empty list counts as one element without values. A field that is named
/// twice goes through its lists twice.
///
/// Indexes, sums and filters all use it, so they agree on which values belong together.
struct ElementWalk<Result: Combinations> {
    /// How far the walk has followed one field.
    private struct Place {
        let field: Int
        var depth = 0
        var lists = 0
    }

    private enum Move: Equatable {
        case end(field: Int)
        /// `repetition` counts the earlier fields with the same path.
        case eachElement(repetition: Int)
        case element(Int)
        case field([UInt8])
    }

    /// Invariant: not empty.
    let fields: [StateField]
    /// The result for one value of one field.
    let single: (_ field: Int, SortKey) -> Result

    func result(in state: WireValue) -> Result { result(at: fields.indices.map { Place(field: $0) }, in: state) }

    private func result(at places: [Place], in value: WireValue?) -> Result {
        let moves = places.map { move(from: $0, in: value) }
        let together = zip(places, moves).filter { $1 == moves[0] }.map(\.0)
        let first = result(of: moves[0], from: together, in: value)
        guard together.count < places.count else { return first }
        let others = zip(places, moves).filter { $1 != moves[0] }.map(\.0)
        return first.combined(with: result(at: others, in: value))
    }

    private func move(from place: Place, in value: WireValue?) -> Move {
        let field = fields[place.field]
        let step = field.steps.dropFirst(place.depth).first
        if let value, field.isList(value, depth: place.depth, lists: place.lists) {
            if let index = step?.index { return .element(index) }
            return .eachElement(repetition: fields[..<place.field].count { $0.steps == field.steps })
        }
        guard let step, value?.isRecord == true else { return .end(field: place.field) }
        return .field(step.name)
    }

    private func result(of move: Move, from places: [Place], in value: WireValue?) -> Result {
        func advanced(steps: Int, lists: Int) -> [Place] {
            places.map { Place(field: $0.field, depth: $0.depth + steps, lists: $0.lists + lists) }
        }
        switch move {
        case .end(let field):
            guard let value, places[0].depth == fields[field].steps.count else { return single(field, .null) }
            return single(field, SortKey(fields[field].type.content(of: value)))
        case .field(let name): return result(at: advanced(steps: 1, lists: 0), in: value?.field(name))
        case .element(let index):
            var chosen: WireValue?
            var position = 0
            value?.forEachElement { element in
                if position == index { chosen = element }
                position += 1
            }
            return result(at: advanced(steps: 1, lists: 1), in: chosen)
        case .eachElement:
            let inner = advanced(steps: 0, lists: 1)
            var all: Result?
            value?.forEachElement { element in
                let own = result(at: inner, in: element)
                if all == nil { all = own } else { all?.add(own) }
            }
            return all ?? result(at: inner, in: nil)
        }
    }
}

/// Whether a combination meets a condition in each of its fields.
struct MatchingCombinations: Combinations {
    private(set) var isMet: Bool
    /// The values of the one field that collects them: each stored value that is in a matching combination, once.
    private(set) var values: [SortKey]

    init(isMet: Bool, values: [SortKey] = []) {
        self.isMet = isMet
        self.values = isMet ? values : []
    }

    func combined(with other: Self) -> Self { Self(isMet: isMet && other.isMet, values: values + other.values) }

    mutating func add(_ other: Self) {
        isMet = isMet || other.isMet
        values += other.values
    }
}
