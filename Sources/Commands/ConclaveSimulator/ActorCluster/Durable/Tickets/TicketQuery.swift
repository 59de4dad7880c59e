import ConclaveCluster
import ConclaveSimulation

/// A query of the index by `tags` and `size`, and the same as a filter over the last steps of all tickets.
struct TicketQuery: Sendable {
    struct Page: Equatable {
        let steps: [Int]
        let hasMore: Bool
    }

    /// The end of a page: the step of its last ticket, and the text that the index has given.
    struct End: Sendable {
        let step: Int
        let text: String
    }

    private typealias Value = (any Encodable & Sendable)?

    /// Stands for a nil among the `tags`, and for an empty `tags`.
    static let noTag = 0

    /// With a tag, the bounds are for `size`. Without one, they are for `tags`.
    var tag: Int?
    var from: Int?
    var above: Int?
    var through: Int?
    var below: Int?
    var isDescending = false
    var limit = 100

    static func random(_ random: inout SimulationRandom) -> TicketQuery {
        var query = TicketQuery(isDescending: random.oneIn(2), limit: random.pick([1, 1, 1, 2, 100]) ?? 1)
        if random.oneIn(2) { query.tag = random.number(noTag...3) }
        if random.oneIn(4) { query.from = random.number(0...2) }
        if random.oneIn(4) { query.above = random.number(0...2) }
        if random.oneIn(4) { query.through = random.number(2...4) }
        if random.oneIn(4) { query.below = random.number(2...4) }
        return query
    }

    // MARK: By a filter

    func count(among steps: [Int]) -> Int { steps.count { place(of: $0) != nil } }

    /// Returns the sum of `size`. A ticket with two matching tags counts once.
    func sum(among steps: [Int]) -> String { String(steps.compactMap { place(of: $0)?.size }.reduce(0, +)) }

    /// - Parameter end: the step of the previous page's last ticket, which may have changed since.
    func page(among steps: [Int], after end: Int?) -> Page {
        func precedes(_ a: Int, _ b: Int) -> Bool {
            guard let first = place(of: a), let second = place(of: b) else { return false }
            return isDescending ? second < first : first < second
        }
        let found = steps.filter { step in end.map { precedes($0, step) } ?? (place(of: step) != nil) }
        return Page(steps: Array(found.sorted(by: precedes).prefix(limit)), hasMore: found.count > limit)
    }

    /// The lowest entry of a ticket that matches.
    private func place(of step: Int) -> (tag: Int, size: Int, key: String)? {
        guard step > 0 else { return nil }
        let tags = TicketModel.tags(after: step)
        let size = TicketModel.size(after: step)
        let isBounded = [from, above, through, below].contains { $0 != nil }
        let lowest = (tags.isEmpty ? [Self.noTag] : tags).first { own in
            if let tag { return own == tag && admits(size) }
            return own == Self.noTag ? !isBounded : admits(own)
        }
        return lowest.map { ($0, size, TicketModel.key(of: step)) }
    }

    private func admits(_ value: Int) -> Bool {
        if let from, value < from { return false }
        if let above, value <= above { return false }
        if let through, value > through { return false }
        if let below, value >= below { return false }
        return true
    }

    // MARK: By the index

    func count(in index: DurableIndex<NewTicket>, timeout: Duration) async throws -> Int {
        let (from, above, through, below) = bounds
        guard tag != nil else {
            return try await index.count(from: from, above: above, through: through, below: below, timeout: timeout)
        }
        return try await index.count(value, from: from, above: above, through: through, below: below, timeout: timeout)
    }

    func sum(in index: DurableIndex<NewTicket>, timeout: Duration) async throws -> String {
        let (from, above, through, below) = bounds
        guard tag != nil else {
            let sum = try await index.sum(
                of: "size",
                from: from,
                above: above,
                through: through,
                below: below,
                timeout: timeout
            )
            return "\(sum)"
        }
        let sum = try await index.sum(
            of: "size",
            for: value,
            from: from,
            above: above,
            through: through,
            below: below,
            timeout: timeout
        )
        return "\(sum)"
    }

    func page(in index: DurableIndex<NewTicket>, after end: String?, timeout: Duration) async throws
        -> DurableIndex<NewTicket>.Page
    {
        let (from, above, through, below) = bounds
        guard tag != nil else {
            return try await index.find(
                from: from,
                above: above,
                through: through,
                below: below,
                descending: isDescending,
                limit: limit,
                after: end,
                timeout: timeout
            )
        }
        return try await index.find(
            value,
            from: from,
            above: above,
            through: through,
            below: below,
            descending: isDescending,
            limit: limit,
            after: end,
            timeout: timeout
        )
    }

    private var value: Value {
        guard let tag, tag != Self.noTag else { return nil }
        return String(tag)
    }

    private var bounds: (Value, Value, Value, Value) {
        func value(_ bound: Int?) -> Value {
            guard let bound else { return nil }
            if tag == nil { return String(bound) }
            return bound
        }
        return (value(from), value(above), value(through), value(below))
    }
}
