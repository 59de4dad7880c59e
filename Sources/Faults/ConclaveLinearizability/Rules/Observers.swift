/// When each observed value is observed. A *reader* is an answered operation that fits only if the state is that value.
struct Observers {
    /// For each value, the last reader, or -1.
    let lastReaders: [Int]
    /// The last operation that observes each value; `.max` if one with an unknown outcome does.
    let lastReturns: RangeMaximum
    /// The highest first level among those operations; `.max` likewise.
    let lastArrivals: RangeMaximum
    /// Whether at most one write, or else the initial state, can be the beginning of each value. Once the state has
    /// left the way to such a value, it cannot have that value again.
    let isUnrepeatable: [Bool]
    /// For each unrepeatable value, the highest first level among its readers, or -1.
    let lastUnrepeatableArrivals: RangeMaximum

    init(_ operations: [TextOperation], _ schedule: Schedule, isUnrepeatable: [Bool]) {
        let none = Array(repeating: -1, count: isUnrepeatable.count)
        var readers = none
        var returns = none
        var arrivals = none
        var unrepeatable = none
        for (number, operation) in operations.enumerated() {
            guard let value = operation.observed, value != ObservedValues.absent else { continue }
            guard number < schedule.answered else {
                returns[value] = .max
                arrivals[value] = .max
                continue
            }
            returns[value] = number
            arrivals[value] = max(arrivals[value], schedule.firstLevels[number])
            guard operation.kind != .differs else { continue }
            readers[value] = number
            if isUnrepeatable[value] { unrepeatable[value] = max(unrepeatable[value], schedule.firstLevels[number]) }
        }
        lastReaders = readers
        lastReturns = RangeMaximum(returns)
        lastArrivals = RangeMaximum(arrivals)
        lastUnrepeatableArrivals = RangeMaximum(unrepeatable)
        self.isUnrepeatable = isUnrepeatable
    }

    /// See `isUnrepeatable`. `starts` are the initial state and the results of all writes.
    static func unrepeatable(_ values: ObservedValues, starts: [TextState], _ calls: [TextCall]) -> [Bool] {
        var changes = Array(repeating: 0, count: values.count + 1)
        func count(_ state: TextState, times: Int) {
            changes[state.values.lowerBound] += times
            changes[state.values.upperBound] -= times
        }
        for start in starts where start.length > 0 { count(start, times: 1) }
        // A blank state is the beginning of those values that begin with an appended text.
        let blanks = starts.count(where: \.isBlank)
        for piece in Set(calls.lazy.compactMap { $0.appended.map(ExactText.init) }) where !piece.text.isEmpty {
            count(values.state(of: piece.text), times: blanks)
        }
        var beginnings = 0
        return changes.dropLast().map { change in
            beginnings += change
            return beginnings <= 1
        }
    }
}
