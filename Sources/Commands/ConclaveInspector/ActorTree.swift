import Conclave
import ConclaveHTTP

/// A snapshot of a system, with what follows from the previous one. A pure value.
struct ActorTree: Scan {
    static let maximumActors = 250_000
    /// A shorter mailbox does not change the order, so that the rows of a healthy system keep their places.
    static let longMailbox = 10
    static let stuckAfter = Duration.seconds(1)
    private static let urgentRows = 8
    /// For each actor below the selected one.
    private static let shownChildren = 10
    private static let maximumDepth = 16

    /// The part of the tree that a viewer wants.
    struct Selection: Equatable, Sendable {
        /// The numbers that lead from the root to the first actor.
        var under: [UInt64] = []
        var skipped = 0
        var limit = 100
        /// The number of levels below the first actor.
        var depth = 3
        /// The ids of actors whose children are shown or hidden in spite of `depth`.
        var toggled: Set<String> = []
    }

    private struct Place: Hashable {
        let parent: Int
        let number: UInt64
    }

    private struct Node {
        let place: Place
        let name: String
        let path: String
        let type: Any.Type
        let state: ActorSnapshot.State
        let isAwaiting: Bool
        let mailbox: Int?
        let capacity: Int?
        var restarts = 0
        /// From the last scan that the actor has answered.
        var counted: (messages: Int, at: ActorClock.Instant)?
        var rate: Double?
        var busyFor: Duration?
        var totals = ActorReport.Totals()
        /// Of this actor and all below it, if it is long.
        var longestMailbox = 0
        var children: [Int] = []

        var isMailboxCapped: Bool { capacity == nil && mailbox == ActorSnapshot.countLimit }
        /// An asynchronous handler may wait for ever on purpose, if it delays no message.
        var isStuck: Bool { busyFor ?? .zero >= ActorTree.stuckAfter && (!isAwaiting || mailbox != 0) }
        var urgency: (Int, Int) { (min(totals.stuck, 1), longestMailbox) }
    }

    /// Invariant: the root is the first, and a parent comes before its children.
    private var nodes: [Node] = []
    private var indexes: [Place: Int] = [:]
    private var urgent: [Int] = []
    private let time: ActorClock.Instant
    private let isTruncated: Bool
    private let hasRates: Bool

    var size: Int { nodes.count }

    init(_ snapshot: SystemSnapshot, at time: ActorClock.Instant, after previous: ActorTree?) {
        self.time = time
        isTruncated = snapshot.isTruncated
        hasRates = previous != nil
        // Without recursion: a tree may be deeper than the stack.
        var pending = [(actors: [snapshot.root], parent: -1, previousParent: Int?.some(-1))]
        while let (actors, parent, previousParent) = pending.popLast() {
            for actor in actors {
                let old = previousParent.flatMap { previous?.indexes[Place(parent: $0, number: actor.number)] }
                let index = nodes.count
                nodes.append(node(actor, parent: parent, old: old.flatMap { previous?.nodes[$0] }, previous))
                indexes[nodes[index].place] = index
                if parent >= 0 { nodes[parent].children.append(index) }
                if !actor.children.isEmpty { pending.append((actor.children, index, old)) }
            }
        }
        for index in nodes.indices.reversed() { finish(index) }
        urgent = nodes.indices.filter { nodes[$0].isStuck || nodes[$0].mailbox ?? 0 >= Self.longMailbox }
        func rank(_ node: Node) -> (Duration, Int) { (node.isStuck ? node.busyFor ?? .zero : .zero, node.mailbox ?? 0) }
        urgent = Array(urgent.sorted { rank(nodes[$0]) > rank(nodes[$1]) }.prefix(Self.urgentRows))
    }

    private func node(_ actor: ActorSnapshot, parent: Int, old: Node?, _ previous: ActorTree?) -> Node {
        var node = Node(
            place: Place(parent: parent, number: actor.number),
            name: actor.label,
            path: actor.path,
            type: actor.behaviorType,
            state: actor.state,
            isAwaiting: actor.details?.waitTime != nil,
            mailbox: actor.mailboxDepth,
            capacity: actor.mailboxCapacity,
            restarts: actor.details?.restartCount ?? old?.restarts ?? 0,
            counted: old?.counted,
            busyFor: actor.details?.waitTime ?? actor.current?.age
        )
        guard let count = actor.details?.messageCount else { return node }
        node.counted = (count, time)
        // An actor that a complete scan has not seen has started since.
        let isNew = old == nil && previous?.isTruncated == false
        guard let before = isNew ? previous.map({ (messages: 0, at: $0.time) }) : old?.counted, before.at < time else {
            return node
        }
        let messages = count >= before.messages ? count - before.messages : count
        let elapsed = before.at.duration(to: time)
        node.rate = Double(messages) / (elapsed / .seconds(1))
        return node
    }

    /// Requires that the actor's children are finished.
    private mutating func finish(_ index: Int) {
        var node = nodes[index]
        let mailbox = node.mailbox ?? 0
        node.totals.stuck = node.isStuck ? 1 : 0
        node.totals.mailbox = mailbox
        node.totals.restarts = node.restarts
        node.totals.isMailboxCapped = node.isMailboxCapped
        node.totals.messagesPerSecond = node.rate ?? 0
        node.longestMailbox = mailbox >= Self.longMailbox ? mailbox : 0
        for child in node.children {
            node.totals.add(nodes[child].totals)
            node.longestMailbox = max(node.longestMailbox, nodes[child].longestMailbox)
        }
        if node.urgency > (0, 0) {
            let first = node.children.filter { nodes[$0].urgency > (0, 0) }
            let others = node.children.filter { nodes[$0].urgency == (0, 0) }
            node.children = first.sorted { nodes[$0].urgency > nodes[$1].urgency } + others
        }
        nodes[index] = node
    }

    // MARK: Reports

    /// Has the selected children, and at most `Question.maximumRows` actors below them.
    func report(_ selection: Selection) throws(HTTPRefusal) -> TreeReport {
        guard let index = selection.under.reduce(0, { parent, number in parent.flatMap { self[$0, number] } }) else {
            throw .notFound("This actor does not exist. It may have ended.")
        }
        var top = row(index)
        var room = Question.maximumRows
        let rest = nodes[index].children.dropFirst(selection.skipped)
        top.children = rest.prefix(selection.limit).map { branch($0, level: 1, selection, room: &room) }
        return TreeReport(
            totals: nodes[0].totals,
            isTruncated: isTruncated,
            hasRates: hasRates,
            refreshSeconds: lifetime / .seconds(1),
            urgent: urgent.map(row),
            top: top,
            next: rest.count > selection.limit ? "\(selection.skipped + selection.limit)" : nil
        )
    }

    private subscript(parent: Int, number: UInt64) -> Int? { indexes[Place(parent: parent, number: number)] }

    private func branch(_ index: Int, level: Int, _ selection: Selection, room: inout Int) -> ActorReport {
        var report = row(index)
        guard level < Self.maximumDepth, (level < selection.depth) != selection.toggled.contains(report.id) else {
            return report
        }
        let shown = nodes[index].children.prefix(min(Self.shownChildren, room))
        room -= shown.count
        report.children = shown.map { branch($0, level: level + 1, selection, room: &room) }
        return report
    }

    private func row(_ index: Int) -> ActorReport {
        let node = nodes[index]
        let line = sequence(first: index) { nodes[$0].place.parent }.prefix { $0 > 0 }
        return ActorReport(
            id: index == 0 ? "0" : line.map { "\(nodes[$0].place.number)" }.reversed().joined(separator: "."),
            name: Self.shortened(node.name),
            path: Self.shortened(node.path),
            type: Self.shortened(String(describing: node.type)),
            state: node.isAwaiting && node.state == .handling ? "awaiting" : node.state.rawValue,
            busySeconds: node.busyFor.map { $0 / .seconds(1) },
            isStuck: node.isStuck,
            mailbox: node.mailbox,
            isMailboxCapped: node.isMailboxCapped,
            capacity: node.capacity,
            restarts: node.restarts,
            messagesPerSecond: node.rate,
            totals: node.totals,
            childCount: node.children.count
        )
    }

    /// A name may be a key of any length.
    private static func shortened(_ text: String) -> String {
        let start = text.unicodeScalars.prefix(200)
        return start.endIndex < text.endIndex ? String(start) + "…" : text
    }
}

extension ActorTree.Selection {
    init(_ query: HTTPQuery, limit: Int) throws(HTTPRefusal) {
        self.limit = limit
        skipped = try query.number("after", in: 0...ActorTree.maximumActors) ?? 0
        depth = try query.number("depth", in: 1...ActorTree.maximumDepth) ?? depth
        toggled = Set(query["toggled"]?.split(separator: ",").map(String.init) ?? [])
        guard let id = query["under"], id != "0" else { return }
        for part in id.split(separator: ".", omittingEmptySubsequences: false) {
            guard let number = UInt64(part) else { throw .badRequest("An actor's id has numbers and dots, as in 3.1.") }
            under.append(number)
        }
    }
}

extension ActorReport.Totals {
    fileprivate mutating func add(_ other: Self) {
        actors += other.actors
        stuck += other.stuck
        mailbox += other.mailbox
        isMailboxCapped = isMailboxCapped || other.isMailboxCapped
        restarts += other.restarts
        messagesPerSecond += other.messagesPerSecond
    }
}
