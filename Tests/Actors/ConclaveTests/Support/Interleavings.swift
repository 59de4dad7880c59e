/// Visits every state that `steps` can reach from `start`, once. Returns the states that have no step.
///
/// `steps` returns one successor for each thread that can move, so this covers all interleavings of the threads.
func explore<State: Hashable>(from start: State, steps: (State) -> [State]) -> (visited: Int, ends: [State]) {
    var seen: Set = [start]
    var open = [start]
    var ends: [State] = []
    while let state = open.popLast() {
        let next = steps(state)
        if next.isEmpty { ends.append(state) }
        open += next.filter { seen.insert($0).inserted }
    }
    return (seen.count, ends)
}
