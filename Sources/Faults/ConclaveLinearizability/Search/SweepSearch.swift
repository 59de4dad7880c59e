import ConclaveCollections

/// Follows all orders at once, from the first return to the last, and keeps only the configurations that are current.
///
/// Its time is in proportion to the history's length if few calls overlap, wherever the violation is. Paths that reach
/// the same configuration are merged, although they may have used different unknown operations. That makes it exact in
/// only one direction: see `Merge`.
final class SweepSearch<Rules: SearchRules>: OrderSearch {
    private typealias State = Rules.State

    enum Merge {
        /// Counts an unknown operation as used only if all paths have used it. The result can make every move that one
        /// of the paths can, so a failure refutes the history. A success proves nothing.
        case lenient
        /// Keeps the path that has used the fewest. It is a real order, so a success is one too. A failure proves
        /// nothing, unless there are no unknown operations.
        case thrifty
    }

    private struct Path {
        var frontier: Frontier
        var state: State
        var usage = Usage()
        /// The index of its last operation in `placements`.
        var end = -1

        var configuration: Configuration<State> { Configuration(open: frontier.open, state: state) }
    }

    /// Paths with different configurations, in the order of their discovery.
    private struct Layer {
        var paths: [Path] = []
        var size = 0
        /// Empty while a scan is faster.
        private var indexes: [Configuration<State>: Int] = [:]

        func index(of path: Path) -> Int? {
            guard indexes.isEmpty else { return indexes[path.configuration] }
            return paths.firstIndex { $0.state == path.state && $0.frontier.open == path.frontier.open }
        }

        mutating func append(_ path: Path) {
            paths.append(path)
            size += path.configuration.size + path.usage.size
            guard paths.count > 16 else { return }
            for index in indexes.count..<paths.count { indexes[paths[index].configuration] = index }
        }
    }

    private(set) var steps = 0
    private(set) var furthest = 0
    var size: Int { layersSize + placements.count / 8 }

    private let rules: Rules
    private let merge: Merge
    /// The moves from one path cannot be interrupted, so the search gives up if they take more steps than this.
    private let stepsPerPath: Int
    /// By the number of placed answered operations, the highest first. Each move raises that number, so all paths to a
    /// configuration are merged before the search continues from it.
    private var layers: [(placed: Int, layer: Layer)] = []
    private var layersSize = 0
    /// The next path in the last layer.
    private var cursor = 0
    /// A tree of the orders of a thrifty search.
    private var placements: [(previous: Int, operation: Int)] = []

    init(_ rules: Rules, _ merge: Merge, stepsPerPath: Int) {
        self.stepsPerPath = stepsPerPath
        self.rules = rules
        self.merge = merge
        add(Path(frontier: Frontier(rules.schedule), state: rules.initialState), after: nil)
    }

    func run(until end: Int, capacity: Int) -> SearchOutcome? {
        while !layers.isEmpty {
            guard steps < end, size <= capacity else { return nil }
            let last = layers.count - 1
            guard cursor < layers[last].layer.paths.count else {
                layersSize -= layers.removeLast().layer.size
                cursor = 0
                continue
            }
            let path = layers[last].layer.paths[cursor]
            cursor += 1
            if path.frontier.open.isEmpty { return merge == .thrifty ? .found(order(of: path)) : .inconclusive }
            let limit = steps + stepsPerPath
            guard let chains = chains(from: path, until: limit) else { return .inconclusive }
            addMoves(after: path, origin: nil)
            for chain in chains {
                guard steps < limit, size <= capacity else { return .inconclusive }
                addMoves(after: chain, origin: path.state)
            }
        }
        return merge == .lenient || rules.groups.count == 0 ? .refuted : .inconclusive
    }

    /// One path for each other state that unknown operations can reach; nil if that takes too many steps.
    private func chains(from origin: Path, until limit: Int) -> ArraySlice<Path>? {
        guard rules.groups.count > 0 else { return [] }
        var found = Layer()
        found.append(origin)
        var queue = [0][...]
        // The state after each group alone. A longer chain to the same state, with that group, has only used more.
        var direct: [Int: State] = [:]
        while let index = queue.popFirst() {
            guard steps < limit else { return nil }
            let path = found.paths[index]
            var proposal = Proposal(isFirst: index == 0, isBrief: false)
            rules.propose(&proposal, in: path.state, path.frontier)
            steps += proposal.steps + proposal.groups.count
            for group in proposal.groups {
                let used = path.usage[group]
                guard rules.groups.has(group, used: used, at: path.frontier.level),
                    let after = rules.advance(group: group, from: path.state, path.frontier, steps: &steps),
                    direct[group] != after
                else { continue }
                if index == 0 { direct[group] = after }
                var next = path
                next.state = after
                next.usage[group] = used + 1
                steps += 4 + next.usage.entries.count / 2
                if let known = found.index(of: next) {
                    if merge == .lenient, found.paths[known].usage.lower(to: next.usage) { queue.append(known) }
                } else {
                    next.end = record(rules.groups.members[group][used], after: path.end)
                    queue.append(found.paths.count)
                    found.append(next)
                }
            }
        }
        return found.paths.dropFirst()
    }

    /// `origin` is the state before the path's chain, if it ends in one.
    private func addMoves(after path: Path, origin: State?) {
        for (index, operation) in path.frontier.open.enumerated() {
            guard let after = rules.advance(index, from: path.state, path.frontier, steps: &steps) else { continue }
            // An order stays valid without a chain that makes no difference.
            if let origin, rules.step(operation, from: origin) == after { continue }
            var next = path
            next.state = after
            next.frontier.place(at: index)
            add(next, after: operation)
        }
    }

    private func add(_ path: consuming Path, after operation: Int?) {
        let recorded = placements.count
        var end = path.end
        var steps = steps
        if let operation { end = record(operation, after: end) }
        var state = path.state
        rules.settle(&state, &path.frontier, steps: &steps) { operation, _ in end = record(operation, after: end) }
        path.state = state
        path.end = end
        path.usage.retire(rules.groups, at: path.frontier.level)
        self.steps = steps + 8 + path.usage.entries.count / 4
        furthest = max(furthest, path.frontier.level)
        let placed = path.frontier.placed
        let place = layers.indices.partitioningIndex { layers[$0].placed <= placed }
        if place == layers.count || layers[place].placed != placed { layers.insert((placed, Layer()), at: place) }
        guard let known = layers[place].layer.index(of: path) else {
            layersSize += path.configuration.size + path.usage.size
            return layers[place].layer.append(path)
        }
        if merge == .lenient {
            layers[place].layer.paths[known].usage.lower(to: path.usage)
        } else if path.usage.total < layers[place].layer.paths[known].usage.total {
            layers[place].layer.paths[known] = path
        } else {
            placements.removeLast(placements.count - recorded)
        }
    }

    private func record(_ operation: Int, after end: Int) -> Int {
        guard merge == .thrifty else { return end }
        placements.append((end, operation))
        return placements.count - 1
    }

    private func order(of path: Path) -> [Int] {
        var order = [Int]()
        var end = path.end
        while end >= 0 {
            order.append(placements[end].operation)
            end = placements[end].previous
        }
        return order.reversed()
    }
}
