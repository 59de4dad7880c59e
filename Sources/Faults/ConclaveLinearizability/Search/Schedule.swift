import ConclaveCollections

/// The real-time order of one key's operations, without their calls and answers.
///
/// A search numbers the answered operations by their returns, from 0. Those with an unknown outcome follow, by their
/// invocations. A search is at *level* `n` if operation `n` is the first answered one that it has not placed.
final class Schedule {
    /// The number of answered operations, and so the level of a complete order.
    let answered: Int
    /// Each operation's index in the history.
    let indexes: [Int]
    /// The level from which each operation may be placed: the first return that is not before its invocation.
    let firstLevels: [Int]
    /// The answered operations in the order of their invocations.
    let arrivals: [Int]

    /// - Parameter operations: in the order of their invocations, without failed ones.
    convenience init<Model>(_ operations: [RecordedOperation<Model>]) {
        self.init(times: operations.map { ($0.invoked, $0.returned) })
    }

    init(times operations: [(invoked: UInt64, returned: UInt64?)]) {
        let returns = Self.returns(at: operations.lazy.map(\.returned))
        let indexes = returns.map(\.index) + operations.indices.filter { operations[$0].returned == nil }
        var numbers = Array(repeating: 0, count: indexes.count)
        for (number, index) in indexes.enumerated() { numbers[index] = number }
        var firstLevels = Array(repeating: 0, count: indexes.count)
        var level = 0
        for index in operations.indices {
            while level < returns.count, returns[level].time < operations[index].invoked { level += 1 }
            firstLevels[numbers[index]] = level
        }
        answered = returns.count
        arrivals = numbers.filter { $0 < returns.count }
        self.indexes = indexes
        self.firstLevels = firstLevels
    }

    var unknown: Range<Int> { answered..<indexes.count }

    /// The answered operations in the order of their returns.
    static func returns(at times: some Sequence<UInt64?>) -> [(time: UInt64, index: Int)] {
        times.enumerated().compactMap { index, time in time.map { ($0, index) } }.sorted { $0 < $1 }
    }
}

/// The set of answered operations that a search has placed, in a size that depends only on how many overlap.
struct Frontier {
    /// The operations that can be next, in ascending order: those not placed, and invoked before `level` returned.
    /// They determine the whole set.
    private(set) var open: [Int] = []
    /// The number of `Schedule.arrivals` that are open or placed.
    private(set) var arrived = 0
    private let schedule: Schedule

    init(_ schedule: Schedule) {
        self.schedule = schedule
        admit()
    }

    var level: Int { open.first ?? schedule.answered }
    var placed: Int { arrived - open.count }

    mutating func place(at index: Int) {
        open.remove(at: index)
        admit()
    }

    /// Undoes the last `place`.
    mutating func restore(_ operation: Int, arrived earlier: Int) {
        while arrived > earlier {
            arrived -= 1
            open.remove(at: position(of: schedule.arrivals[arrived]))
        }
        open.insert(operation, at: position(of: operation))
    }

    private mutating func admit() {
        while arrived < schedule.answered, schedule.firstLevels[schedule.arrivals[arrived]] <= level {
            let operation = schedule.arrivals[arrived]
            open.insert(operation, at: position(of: operation))
            arrived += 1
        }
    }

    private func position(of operation: Int) -> Int { open.indices.partitioningIndex { open[$0] >= operation } }
}

/// The placed answered operations, and the state after them.
struct Configuration<State: Hashable>: Hashable {
    let open: [Int]
    let state: State

    /// Its memory, in the unit of `Limits.configurations`.
    var size: Int { 1 + open.count / 16 }

    func hash(into hasher: inout Hasher) {
        hasher.combine(open.reduce(0) { ($0 &+ $1) &* 0x2545_F491_4F6C_DD1D })
        hasher.combine(state)
    }
}
