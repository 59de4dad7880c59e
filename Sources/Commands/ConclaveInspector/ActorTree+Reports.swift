import Conclave
import ConclaveHTTP

extension ActorTree {
    static let urgentRows = 8
    /// How many children are shown of each actor below the selected one.
    private static let shownChildren = 10
    private static let maximumDepth = 16
    /// A name may be a key of any length.
    private static let textLimitScalars = 200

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
        var showsLibrary = false
        var search = ""
        /// Not nil for a flat list of all actors below the first one.
        var order: ActorOrder?
    }

    /// Has the selected children, and at most `Question.maximumRows` actors below them.
    func report(_ selection: Selection) throws(HTTPRefusal) -> TreeReport {
        let root = rows.first?.state == nil ? nil : 0
        let found = selection.under.reduce(root) { parent, number in parent.flatMap { child(of: $0, number: number) } }
        guard let index = found else { throw .notFound("This actor does not exist. It may have ended.") }
        var selection = selection
        if isCollapsed(index) { selection.showsLibrary = true }
        var top = row(index, selection)
        let end = selection.skipped + selection.limit
        let matches = selection.order.map { list(below: index, in: $0, selection) }
        if let matches {
            top.children = matches.prefix(end).dropFirst(selection.skipped).map { row($0, selection) }
        } else {
            var available = Question.maximumRows
            top.children = children(of: index, limit: end, selection).dropFirst(selection.skipped).map {
                branch($0, level: 1, selection, available: &available)
            }
        }
        var totals = totals(0)
        totals.failing += absent.count
        return TreeReport(
            totals: totals,
            isTruncated: isTruncated,
            hasRates: hasRates,
            refreshSeconds: lifetime / .seconds(1),
            urgent: urgentReports(selection),
            top: top,
            collapsed: selection.showsLibrary ? 0 : collapsedCount,
            matches: matches?.count,
            next: matches?.count ?? top.childCount > end ? "\(end)" : nil
        )
    }

    func isShown(_ index: Int, _ selection: Selection) -> Bool {
        rows[index].state != nil && (selection.showsLibrary || !isCollapsed(index))
    }

    /// The problems take turns, so that many actors with one problem do not hide an actor with another.
    private func urgentReports(_ selection: Selection) -> [ActorReport] {
        var lists = urgent.map { $0.map { row($0, selection) } }
        // Right after those that are stuck.
        lists.insert(absent.prefix(Self.urgentRows).map(row), at: 1)
        let places = (0..<Self.urgentRows).flatMap { position in
            lists.indices.filter { position < lists[$0].count }.map { (list: $0, position: position) }
        }
        return places.prefix(Self.urgentRows).sorted { $0 < $1 }.map { lists[$0.list][$0.position] }
    }

    /// The urgent ones first, and then the oldest.
    private func children(of index: Int, limit: Int, _ selection: Selection) -> [Int] {
        guard let branch = branches[index] else { return [] }
        var found: [Int] = []
        for child in branch.urgentChildren {
            if found.count == limit { return found }
            if isShown(child, selection) { found.append(child) }
        }
        for child in branch.children {
            if found.count == limit { return found }
            if isShown(child, selection), urgency(child).problem == .healthy { found.append(child) }
        }
        return found
    }

    private func branch(_ index: Int, level: Int, _ selection: Selection, available: inout Int) -> ActorReport {
        var report = row(index, selection)
        guard level < Self.maximumDepth, (level < selection.depth) != selection.toggled.contains(report.id) else {
            return report
        }
        let shown = children(of: index, limit: min(Self.shownChildren, available), selection)
        available -= shown.count
        report.children = shown.map { branch($0, level: level + 1, selection, available: &available) }
        return report
    }

    /// The actor's ancestors without the root, and the actor itself.
    func line(to index: Int) -> [Int] { sequence(first: index) { Int(rows[$0].parent) }.prefix { $0 > 0 }.reversed() }

    private func row(_ index: Int, _ selection: Selection) -> ActorReport {
        let row = rows[index]
        let line = line(to: index)
        let path = line.prefix(Self.textLimitScalars).map { Self.shortened(label($0)) }.joined(separator: "/")
        let state = row.state ?? .ending
        var report = ActorReport(
            id: index == 0 ? "0" : line.map { "\(rows[$0].number)" }.joined(separator: "."),
            name: Self.shortened(label(index)),
            path: Self.shortened("/" + path),
            type: Self.shortened(typeName(index)),
            state: row.isAwaiting && state == .handling ? "awaiting" : state.rawValue,
            busySeconds: row.busyFor.map { $0 / .seconds(1) },
            isStuck: isStuck(index),
            mailbox: row.mailbox,
            isMailboxCapped: ownTotals(index).isMailboxCapped,
            capacity: row.capacity,
            restarts: Int(row.restarts),
            messagesPerSecond: rate(index),
            totals: totals(index),
            childCount: branches[index].map { $0.liveCount - (selection.showsLibrary ? 0 : $0.collapsedCount) } ?? 0
        )
        report.isLibrary = row.origin == .library
        report.isFull = row.isFull
        report.isFailing = isFailing(index)
        report.failures = failures[index].map(failureReport)
        return report
    }

    private func row(_ streak: RecentFailures.Streak) -> ActorReport {
        var report = ActorReport(
            id: "",
            name: Self.shortened(streak.path),
            path: Self.shortened(streak.path),
            type: Self.shortened(String(describing: streak.type)),
            state: "ended",
            busySeconds: nil,
            isStuck: false,
            mailbox: 0,
            isMailboxCapped: false,
            capacity: nil,
            restarts: 0,
            messagesPerSecond: nil,
            totals: ActorReport.Totals(actors: 0, failing: 1),
            childCount: 0
        )
        report.isFailing = true
        report.failures = failureReport(streak)
        return report
    }

    private func failureReport(_ streak: RecentFailures.Streak) -> ActorReport.Failures {
        let age = time.nanoseconds - min(time.nanoseconds, streak.lastAt)
        return ActorReport.Failures(count: streak.count, ageSeconds: Double(age) / 1e9, error: streak.error)
    }

    private static func shortened(_ text: String) -> String {
        let start = text.unicodeScalars.prefix(textLimitScalars)
        return start.endIndex < text.endIndex ? String(start) + "…" : text
    }
}

extension ActorTree.Selection {
    init(_ query: HTTPQuery, limit: Int) throws(HTTPRefusal) {
        self.limit = limit
        skipped = try query.number("after", in: 0...ActorTree.maximumActors) ?? 0
        depth = try query.number("depth", in: 1...ActorTree.maximumDepth) ?? depth
        toggled = Set(query["toggled"]?.split(separator: ",").map(String.init) ?? [])
        showsLibrary = try query.number("library", in: 0...1) == 1
        search = query["search"] ?? ""
        guard search.utf8.count <= TextSearch.maximumBytes else {
            throw .badRequest("For 'search', send at most \(TextSearch.maximumBytes) bytes.")
        }
        order = query["sort"].map(ActorOrder.init(rawValue:)) ?? (search.isEmpty ? nil : .trouble)
        guard order != nil || query["sort"] == nil else {
            throw .badRequest("For 'sort', send one of: \(ActorOrder.names).")
        }
        guard let id = query["under"], id != "0" else { return }
        for part in id.split(separator: ".", omittingEmptySubsequences: false) {
            guard let number = UInt64(part) else { throw .badRequest("An actor's id has numbers and dots, as in 3.1.") }
            under.append(number)
        }
    }
}
