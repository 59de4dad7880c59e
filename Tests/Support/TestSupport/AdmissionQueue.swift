/// What a suite needs of the process. Suites of an earlier case start first.
package enum SuiteDemand: Comparable, Sendable {
    /// No other suite runs. This is safe for every suite.
    ///
    /// A suite needs it if it uses all processors, or reads or changes state of the whole process.
    case alone

    /// The suite uses real threads, clocks, sockets, files or child processes. Only computing suites run beside it.
    ///
    /// Two such suites could take each other's ports, or block all of Swift's global threads.
    case realTime

    /// The suite only tests values or runs simulations. It runs outside of Swift's global threads.
    case computing
}

/// Decides which suites run together.
package struct AdmissionQueue<Waiter> {
    private let limit: Int
    private var running: [SuiteDemand] = []
    /// Invariant: sorted by demand, and then by name. So runs have a similar order.
    private var waiting: [(demand: SuiteDemand, name: String, waiter: Waiter)] = []

    /// At most `limit` suites run at a time.
    package init(limit: Int) { self.limit = limit }

    /// Adds a suite. Returns the suites that start now.
    package mutating func add(_ waiter: Waiter, named name: String, demand: SuiteDemand) -> [Waiter] {
        let place = waiting.firstIndex { ($0.demand, $0.name) > (demand, name) } ?? waiting.endIndex
        waiting.insert((demand, name, waiter), at: place)
        return admit()
    }

    /// Removes a running suite. Returns the suites that start now.
    package mutating func finish(_ demand: SuiteDemand) -> [Waiter] {
        guard let index = running.firstIndex(of: demand) else { preconditionFailure("no suite runs as \(demand)") }
        running.remove(at: index)
        return admit()
    }

    private mutating func admit() -> [Waiter] {
        var admitted: [Waiter] = []
        while let index = nextIndex {
            let suite = waiting.remove(at: index)
            running.append(suite.demand)
            admitted.append(suite.waiter)
        }
        return admitted
    }

    private var nextIndex: Int? {
        guard running.count < limit, !running.contains(.alone) else { return nil }
        if waiting.first?.demand == .alone { return running.isEmpty ? 0 : nil }
        return waiting.firstIndex { $0.demand == .computing || !running.contains(.realTime) }
    }
}
