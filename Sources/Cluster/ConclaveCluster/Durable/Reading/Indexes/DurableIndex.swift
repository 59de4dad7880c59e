import ConclaveClusterState

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

/// Finds durable actors by their stored fields: see ``ActorCluster/index(_:by:)`` and <doc:ReadsAndIndexes>.
///
/// ```swift
/// let byAddress = try cluster.index(Member.self, by: "addresses")
/// let isHers = try await addresses.ask("ann@example.com") { .claim(member: "ann", $0) }
/// let members = try await byAddress.find("ann@example.com")
/// ```
///
/// An answer shows the committed states of one moment within its call. So it includes each turn and repair that was
/// acknowledged before. Like `state(of:key:)`, a query first waits until the sends that are committed to its kind are
/// handled. Only keys with stored state are found.
///
/// | error | when |
/// |---|---|
/// | `ClusterError` with `invalid` | a value does not fit its field, or a position is not of this query |
/// | `limit` | the query, its sum or the index exceeds a limit |
/// | `incompatible` | this build cannot use a state that may belong to the answer, or decodes it to other values |
/// | `timeout` | the index is still being built, or a key, which the error names, has not handled an awaited send |
/// | `noMajority`, `stopped` | this server reaches no majority; it has stopped |
/// | `CancellationError` | the task is cancelled |
public struct DurableIndex<Actor: DurableBehavior>: Sendable {
    /// A part of an answer, from one moment.
    ///
    /// ```swift
    /// var end: String?
    /// repeat {
    ///     let page = try await lists.latest(of: "ann", after: end)
    ///     for entry in page.entries { items[entry.key] = entry.state.item }
    ///     end = page.end
    /// } while end != nil
    /// ```
    public struct Page {
        /// The actors, in the order of the indexed fields, and then of their keys.
        public let entries: [DurableDirectory.Entry<Actor>]
        /// Pass this as `after` for the next page, on any server. Nil if no key follows.
        ///
        /// It has only digits and letters. It reveals the key and the indexed values of the last entry.
        public let end: String?
        /// The keys that `skippingUnreadable` has left out, with the error of each.
        ///
        /// If the index cannot read a key's fields, each page has that key.
        public let unreadable: [String: ClusterError]
    }

    let directory: DurableDirectory
    let number: Int
    let definition: IndexDefinition

    /// One page of the actors whose first fields equal `values`, and whose next field is within the bounds.
    ///
    /// ```swift
    /// func latest(of customer: String, after end: String? = nil) async throws -> DurableIndex<Order>.Page {
    ///     try await byCustomer.find(customer, descending: true, limit: 20, after: end)
    /// }
    /// ```
    ///
    /// Over all pages, a key whose indexed fields do not change appears exactly once. The calling task decodes.
    ///
    /// - Parameters:
    ///   - values: one for each of the first fields, or none. `nil` finds a nil, also as an element, or an empty
    ///     collection.
    ///   - from: the lowest value of the next field. A range never includes nil.
    ///   - above: like `from`, but without that value.
    ///   - through: the highest value of the next field.
    ///   - below: like `through`, but without that value.
    ///   - prefix: the bytes with which the text of the next field must begin.
    ///   - descending: whether the highest values come first.
    ///   - limit: 1 to 1,000 keys.
    ///   - after: the ``Page/end`` of the previous page, which had the same values and direction. It must lie within
    ///     the bounds.
    ///   - skippingUnreadable: whether a state that this build cannot use goes to ``Page/unreadable``, and does not
    ///     fail the call. A page may then have no entries although it has an ``Page/end``.
    ///   - awaitingSends: whether to wait first for the sends that turns have committed to this kind. With
    ///     false, a key that hangs does not delay the query, but the answer may lack the credit of a confirmed payment.
    ///   - timeout: of the whole call.
    /// - Returns: the page.
    /// - Throws: see ``DurableIndex``.
    nonisolated(nonsending) public func find(
        _ values: (any Encodable & Sendable)?...,
        from: (any Encodable & Sendable)? = nil,
        above: (any Encodable & Sendable)? = nil,
        through: (any Encodable & Sendable)? = nil,
        below: (any Encodable & Sendable)? = nil,
        prefix: String? = nil,
        descending: Bool = false,
        limit: Int = 100,
        after: String? = nil,
        skippingUnreadable: Bool = false,
        awaitingSends: Bool = true,
        timeout: Duration = .seconds(10)
    ) async throws -> Page {
        var query = query(values, [from, above, through, below], prefix, awaitingSends, timeout)
        query.skipsUnlisted = skippingUnreadable
        return try await page(of: query, descending: descending, limit: limit, after: after)
    }

    /// The entries of all pages of the same `find`. The iterating task reads one page at a time, and decodes.
    ///
    /// ```swift
    /// for try await booking in byShow.matches(show) where !booking.state.isRefunded {
    ///     _ = try await bookings.ask(booking.key) { .refund($0) }
    /// }
    /// ```
    ///
    /// A key whose indexed fields do not change arrives exactly once. Two entries may be from different moments.
    /// `timeout` limits the wait for each page. After a timeout, a further call of `next` continues at the same place.
    ///
    /// For each state that this build cannot use, `next` throws once, and a further call continues after it.
    public func matches(
        _ values: (any Encodable & Sendable)?...,
        from: (any Encodable & Sendable)? = nil,
        above: (any Encodable & Sendable)? = nil,
        through: (any Encodable & Sendable)? = nil,
        below: (any Encodable & Sendable)? = nil,
        prefix: String? = nil,
        descending: Bool = false,
        awaitingSends: Bool = true,
        timeout: Duration = .seconds(10)
    ) -> some AsyncSequence<DurableDirectory.Entry<Actor>, any Error> & Sendable {
        let query = query(values, [from, above, through, below], prefix, awaitingSends, timeout)
        return IndexMatches<Actor>(query: query, descending: descending)
    }

    /// How many keys all pages of the same `find` would have, at one moment.
    ///
    /// ```swift
    /// print("ann has \(try await byCustomer.count("ann")) orders")
    /// ```
    ///
    /// - Throws: see ``DurableIndex``.
    public func count(
        _ values: (any Encodable & Sendable)?...,
        from: (any Encodable & Sendable)? = nil,
        above: (any Encodable & Sendable)? = nil,
        through: (any Encodable & Sendable)? = nil,
        below: (any Encodable & Sendable)? = nil,
        prefix: String? = nil,
        awaitingSends: Bool = true,
        timeout: Duration = .seconds(10)
    ) async throws -> Int {
        try await count(of: query(values, [from, above, through, below], prefix, awaitingSends, timeout))
    }

    /// The sum of one of the index's fields over the matches of the same `find`, at one moment.
    ///
    /// ```swift
    /// let byShow = try cluster.index(Booking.self, by: "show", "total")
    /// let takings = try await byShow.sum(of: "total", for: "hamlet")
    /// ```
    ///
    /// Each stored number counts once if it is in a matching entry. So a key with several entries adds its `total`
    /// once, and the `lines.price` of each matching line. Nil adds nothing.
    ///
    /// The sum of integers or decimals is exact. A `Float` or a `Double` counts as it prints, and a `Duration` in
    /// seconds.
    ///
    /// - Throws: see ``DurableIndex``. Also `ClusterError`, with `invalid` if `field` is no number of this index, or
    ///   with `limit` if no `Decimal` holds the sum.
    public func sum(
        of field: String,
        for values: (any Encodable & Sendable)?...,
        from: (any Encodable & Sendable)? = nil,
        above: (any Encodable & Sendable)? = nil,
        through: (any Encodable & Sendable)? = nil,
        below: (any Encodable & Sendable)? = nil,
        prefix: String? = nil,
        awaitingSends: Bool = true,
        timeout: Duration = .seconds(10)
    ) async throws -> Decimal {
        try await query(values, [from, above, through, below], prefix, awaitingSends, timeout).sum(of: field)
    }

    nonisolated(nonsending) func page(of query: IndexQuery, descending: Bool, limit: Int, after: String?)
        async throws -> Page
    {
        guard (1...ReadLimit.keys).contains(limit) else {
            throw ClusterError(.limit, "a page has 1 to \(ReadLimit.keys) keys, not \(limit)")
        }
        let position = try after.map { try definition.position($0) }
        let stored = try await query.page(descending: descending, after: position, limit: limit)
        if let position, !stored.selection.owns(position, descending: descending) {
            let problem = "the position is of a query with other values or another direction, or is outside the bounds"
            throw ClusterError(.invalid, "\(problem). Repeat the previous page's query, or begin with the first page")
        }
        var entries: [DurableDirectory.Entry<Actor>] = []
        var unreadable: [String: ClusterError] = [:]
        for (key, error) in stored.unlisted { unreadable[key.text] = error }
        for row in stored.rows {
            do { entries.append(try stored.decoded(row)) } catch let error as ClusterError where query.skipsUnlisted {
                unreadable[row.actor.key.text] = error
            }
        }
        let end = stored.end.map { stored.selection.position(of: $0, descending: descending) }
        return Page(entries: entries, end: end.map(definition.text(ofPosition:)), unreadable: unreadable)
    }

    func count(of query: IndexQuery) async throws -> Int {
        let moment = try await query.run { _, index, selection in
            (index.entries.covering(selection.span), index.hasRepeatedKeys)
        }
        let (entries, hasRepeatedKeys) = moment.found
        let entered = moment.selection.keyCount(in: entries, hasRepeatedKeys: hasRepeatedKeys)
        return entered + moment.selection.keyCount(in: moment.lateEntries)
    }

    private func query(
        _ values: [IndexQuery.Value],
        _ bounds: [IndexQuery.Value],
        _ prefix: String?,
        _ awaitingSends: Bool,
        _ timeout: Duration
    ) -> IndexQuery {
        IndexQuery(
            directory: directory,
            number: number,
            definition: definition,
            values: values,
            bounds: Array(zip([SortRange.Relation.atLeast, .above, .atMost, .below], bounds)),
            prefix: prefix,
            awaitsSends: awaitingSends,
            timeout: timeout
        )
    }
}

extension DurableIndex.Page: Sendable where Actor: Sendable {}
