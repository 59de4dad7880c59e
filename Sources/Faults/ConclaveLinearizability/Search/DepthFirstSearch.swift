/// Follows one order as far as it goes, and backtracks (Wing and Gong, 1993). Remembers dead ends (Lowe, 2017).
///
/// It finds an order quickly even if many calls overlap. To refute a history, it must backtrack to the start.
final class DepthFirstSearch<Rules: SearchRules>: OrderSearch {
    private typealias State = Rules.State

    /// A configuration on the current path, and the next move to try there.
    private struct Frame {
        let trailCount: Int
        /// The frame's chains are `links[firstLink...]`, the shortest first.
        let firstLink: Int
        /// The end of the chain being tried; nil for the empty chain.
        var link: Int?
        /// Runs twice over the open operations.
        var cursor = 0
        /// The moves tried so far also fail on any other path that has used at least these unknown operations. A group
        /// only appears here if a move lacked a member, so operations that no longer matter do not tell paths apart.
        var cause = Usage()
    }

    /// The last operation of a chain.
    private struct Link {
        let previous: Int?
        let length: Int
        let group: Int
        /// Its index in the group.
        let member: Int
        let state: State
    }

    private(set) var steps = 0
    private(set) var furthest = 0
    /// See `SearchRules.suspect`; for the state at `furthest`.
    private(set) var suspect: Int?
    /// False once a brief search has left out a move.
    private(set) var isComplete = true
    var size: Int { deadEndsSize + links.count / 2 }

    private let rules: Rules
    private let isBrief: Bool
    private var frontier: Frontier
    private var used: [Int]
    /// The placed operations. `undo` is `Frontier.arrived` for an answered one, and the group for an unknown one.
    private var trail: [(operation: Int, undo: Int)] = []
    private var frames: [Frame] = []
    /// The state of each frame. See `thinStates`.
    private var states: [State?] = []
    private var links: [Link] = []
    /// The causes of each dead end; none if it fails whatever the path has used.
    private var deadEnds: [Configuration<State>: [Usage]] = [:]
    private var deadEndsSize = 0
    private var highestDeadEnd = -1

    /// A brief search tries only short chains of likely operations.
    init(_ rules: Rules, isBrief: Bool) {
        self.rules = rules
        self.isBrief = isBrief
        frontier = Frontier(rules.schedule)
        used = Array(repeating: 0, count: rules.groups.count)
        arrive(in: rules.initialState)
    }

    func run(until end: Int, capacity: Int) -> SearchOutcome? {
        while !frontier.open.isEmpty {
            guard steps < end, size <= capacity else { return nil }
            let top = frames.count - 1
            let state = state(ofFrame: top)
            if frames[top].cursor < 2 * frontier.open.count {
                tryNextMove(from: state)
                continue
            }
            extendChain(from: state)
            let next = frames[top].link.map { $0 + 1 } ?? frames[top].firstLink
            if next < links.count {
                frames[top].link = next
                frames[top].cursor = 0
                continue
            }
            let frame = frames.removeLast()
            states.removeLast()
            links.removeLast(links.count - frame.firstLink)
            guard !frames.isEmpty else { return isComplete ? .refuted : .inconclusive }
            remember(state, frame.cause)
            retreat(because: frame.cause)
        }
        return .found(trail.map(\.operation))
    }

    // MARK: Moves

    private func tryNextMove(from origin: State) {
        let top = frames.count - 1
        let link = frames[top].link
        let count = frontier.open.count
        let isFirstPass = frames[top].cursor < count
        let index = frames[top].cursor % count
        frames[top].cursor += 1
        guard let after = rules.advance(index, from: link.map { links[$0].state } ?? origin, frontier, steps: &steps)
        else { return }
        // The first pass takes the operation that returns next, and those after which it fits.
        guard isFirstPass == (index == 0 || rules.step(frontier.level, from: after) != nil) else { return }
        let operation = frontier.open[index]
        if let link {
            guard isNeeded(link, before: operation, giving: after, origin, mayCommute: false) else { return }
            for link in sequence(first: link, next: { self.links[$0].previous }).reversed() {
                let group = links[link].group
                trail.append((rules.groups.members[group][used[group]], group))
                used[group] += 1
                steps += 1
            }
        }
        trail.append((operation, frontier.arrived))
        frontier.place(at: index)
        arrive(in: after)
    }

    /// Queues all chains that are one operation longer than the current one.
    private func extendChain(from origin: State) {
        guard rules.groups.count > 0 else { return }
        let top = frames.count - 1
        let link = frames[top].link
        let (state, length) = link.map { (links[$0].state, links[$0].length) } ?? (origin, 0)
        if isBrief, length >= 2, links.count - frames[top].firstLink > 16 {
            isComplete = false
            return
        }
        var proposal = Proposal(isFirst: link == nil, isBrief: isBrief)
        rules.propose(&proposal, in: state, frontier)
        steps += proposal.steps
        if !proposal.isComplete { isComplete = false }
        for group in proposal.groups {
            guard let after = rules.advance(group: group, from: state, frontier, steps: &steps) else { continue }
            var member = used[group]
            if let link {
                // Neighbours that commute are only tried in the order of their groups.
                let operation = rules.groups.members[group][0]
                let mayCommute = group >= links[link].group
                guard after != origin, isNeeded(link, before: operation, giving: after, origin, mayCommute: mayCommute),
                    let next = nextMember(of: group, after: link, giving: after)
                else { continue }
                member = next
            }
            if rules.groups.has(group, used: member, at: frontier.level) {
                links.append(Link(previous: link, length: length + 1, group: group, member: member, state: after))
            } else {
                frames[top].cause[group] = used[group]
            }
        }
    }

    /// Nil if the chain would return to a recent state, because an order stays valid without that loop.
    private func nextMember(of group: Int, after link: Int, giving state: State) -> Int? {
        var member: Int?
        for (distance, link) in sequence(first: link, next: { self.links[$0].previous }).enumerated() {
            steps += 1
            if distance < 8, links[link].state == state { return nil }
            if member == nil, links[link].group == group { member = links[link].member + 1 }
            if member != nil, distance >= 8 { break }
        }
        return member ?? used[group]
    }

    /// Whether the chain's last operation must be right before `operation`. If the same state results without it, there
    /// is an order with fewer unknown operations. If it results with the two exchanged, there is one with a shorter
    /// chain, because an unknown operation may take effect at any later time.
    private func isNeeded(
        _ link: Int,
        before operation: Int,
        giving after: State,
        _ origin: State,
        mayCommute: Bool
    ) -> Bool {
        steps += 2
        let earlier = links[link].previous.map { links[$0].state } ?? origin
        guard let without = rules.step(operation, from: earlier) else { return true }
        if without == after { return false }
        return mayCommute || rules.step(rules.groups.members[links[link].group][0], from: without) != after
    }

    // MARK: The path

    /// Completes a move, and either enters its configuration or takes the move back.
    private func arrive(in state: State) {
        var state = state
        var steps = steps
        rules.settle(&state, &frontier, steps: &steps) { trail.append(($0, $1)) }
        self.steps = steps
        if frontier.level > furthest {
            furthest = frontier.level
            suspect = rules.suspect(in: state)
            // The search seldom returns to dead ends that it has passed. Forgetting them can only cost time.
            if deadEnds.count > 20_000 {
                deadEnds = [:]
                deadEndsSize = 0
                highestDeadEnd = -1
            }
        }
        if frontier.level <= highestDeadEnd, let cause = knownCause(state) { return retreat(because: cause) }
        frames.append(Frame(trailCount: trail.count, firstLink: links.count))
        states.append(state)
        if rules.hasLargeStates { thinStates(below: states.count - 1) }
    }

    /// Takes back the top frame's last move.
    private func retreat(because cause: Usage) {
        var cause = cause
        let top = frames.count - 1
        while trail.count > frames[top].trailCount {
            let (operation, undo) = trail.removeLast()
            if operation < rules.schedule.answered {
                frontier.restore(operation, arrived: undo)
            } else {
                used[undo] -= 1
                cause[undo] -= 1
            }
        }
        steps += 1 + cause.entries.count / 2
        frames[top].cause.raise(to: cause)
    }

    private func knownCause(_ state: State) -> Usage? {
        steps += 2
        guard let causes = deadEnds[Configuration(open: frontier.open, state: state)] else { return nil }
        if causes.isEmpty { return Usage() }
        return causes.last { cause in
            steps += 1 + cause.size
            return cause.entries.allSatisfy { used[$0.group] >= $0.count }
        }
    }

    private func remember(_ state: State, _ cause: Usage) {
        let configuration = Configuration(open: frontier.open, state: state)
        if cause.entries.isEmpty {
            deadEnds[configuration] = []
        } else {
            deadEnds[configuration, default: []].append(cause)
        }
        steps += 4
        deadEndsSize += configuration.size + cause.size
        highestDeadEnd = max(highestDeadEnd, frontier.level)
    }

    // MARK: Large states

    /// Keeps the states of the last 32 frames, every second of the last 64, every fourth of the last 128, and so on.
    private func thinStates(below top: Int) {
        var spacing = 1
        while top > 32 * spacing, top % spacing == 0 {
            let frame = top - 32 * spacing
            if frame % (2 * spacing) != 0 { states[frame] = nil }
            spacing *= 2
        }
    }

    private func state(ofFrame wanted: Int) -> State {
        if let state = states[wanted] { return state }
        let known = states[..<wanted].lastIndex { $0 != nil } ?? 0
        for frame in known..<wanted {
            let move = trail[frames[frame].trailCount..<frames[frame + 1].trailCount]
            states[frame + 1] = move.reduce(states[frame]) { state, placed in
                state.flatMap { rules.step(placed.operation, from: $0) }
            }
            steps += move.count
            thinStates(below: frame + 1)
        }
        guard let state = states[wanted] else { preconditionFailure("the model's apply must be deterministic") }
        return state
    }
}
