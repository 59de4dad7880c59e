/// A copy of the waits between actors, shared by the timeouts that are due together. It reads each actor at most once.
///
/// The copy begins after their deadlines. So it lacks only waits that began too late to have caused these timeouts.
struct WaitGraph {
    typealias Edge = HandlerWait.Edge
    private typealias Edges = [ObjectIdentifier: [Edge]]

    /// Retains the actors, so that no new actor gets the identifier of one.
    private var copied: [ObjectIdentifier: ActorCell] = [:]
    private var byAsker = Edges()
    private var byTarget = Edges()

    /// Returns a shortest cycle that begins with `first`. Leaves out waits that have ended since they were copied.
    ///
    /// Searches from both ends, and always extends the end that has less work. So it avoids actors with many waits.
    mutating func shortestCycle(through first: Edge) -> [Edge]? {
        if first.target === first.wait.asker { return [first] }
        copyWaits(from: first.target)
        var forward = Search(from: first.target, along: byAsker) { $0.target }
        var backward = Search(from: first.wait.asker, along: byTarget) { $0.wait.asker }
        while !forward.isOver, !backward.isOver {
            let meeting = forward.cost <= backward.cost ? forward.extend(to: backward) : backward.extend(to: forward)
            if let meeting { return [first] + forward.path(from: meeting).reversed() + backward.path(from: meeting) }
        }
        return nil
    }

    private mutating func copyWaits(from start: ActorCell) {
        var unread = [start]
        while let cell = unread.popLast() {
            guard copied.updateValue(cell, forKey: ObjectIdentifier(cell)) == nil else { continue }
            let edges = HandlerWait.edges(from: cell)
            if !edges.isEmpty { byAsker[ObjectIdentifier(cell)] = edges }
            for edge in edges {
                byTarget[ObjectIdentifier(edge.target), default: []].append(edge)
                unread.append(edge.target)
            }
        }
    }

    /// A breadth-first search in one direction.
    private struct Search {
        private let start: ObjectIdentifier
        private let edges: Edges
        private let farEnd: (Edge) -> ActorCell
        /// How the search has reached each actor but `start`.
        private var steps: [ObjectIdentifier: (edge: Edge, from: ObjectIdentifier)] = [:]
        private var frontier: [ObjectIdentifier] = []
        /// The number of edges that the search will have followed after the next `extend`.
        private(set) var cost = 0

        init(from cell: ActorCell, along edges: Edges, farEnd: @escaping (Edge) -> ActorCell) {
            start = ObjectIdentifier(cell)
            self.edges = edges
            self.farEnd = farEnd
            addToFrontier(start)
        }

        var isOver: Bool { frontier.isEmpty }

        /// Goes one step further. Returns the first actor that `other` has reached too.
        mutating func extend(to other: Search) -> ObjectIdentifier? {
            for actor in exchange(&frontier, with: []) {
                for edge in edges[actor] ?? [] {
                    let next = ObjectIdentifier(farEnd(edge))
                    guard !hasReached(next), HandlerWait.holdsAtTimeout(edge) else { continue }
                    steps[next] = (edge, actor)
                    if other.hasReached(next) { return next }
                    addToFrontier(next)
                }
            }
            return nil
        }

        /// The edges from `actor` back to the start.
        func path(from actor: ObjectIdentifier) -> [Edge] {
            sequence(first: actor) { steps[$0]?.from }.compactMap { steps[$0]?.edge }
        }

        private func hasReached(_ actor: ObjectIdentifier) -> Bool { actor == start || steps[actor] != nil }

        private mutating func addToFrontier(_ actor: ObjectIdentifier) {
            guard let count = edges[actor]?.count else { return }
            frontier.append(actor)
            cost += count
        }
    }
}
