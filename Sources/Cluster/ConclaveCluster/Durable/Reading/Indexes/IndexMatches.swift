import ConclaveClusterState

/// All pages of a query, as one sequence.
struct IndexMatches<Actor: DurableBehavior>: AsyncSequence, Sendable {
    let query: IndexQuery
    let descending: Bool

    struct AsyncIterator: AsyncIteratorProtocol {
        private static var pageKeys: Int { 256 }

        private var query: IndexQuery
        private let descending: Bool
        private var page: StoredPage?
        private var nextRow = 0
        /// The errors of all pages so far. Each is thrown once, after the last match.
        private var unlisted: [ClusterName: ClusterError] = [:]

        fileprivate init(_ matches: IndexMatches) {
            query = matches.query
            query.skipsUnlisted = true
            descending = matches.descending
        }

        mutating func next() async throws -> DurableDirectory.Entry<Actor>? {
            try Task.checkCancellation()
            if page.map({ nextRow == $0.rows.count && $0.end != nil }) ?? true { try await readPage() }
            if let page, nextRow < page.rows.count {
                nextRow += 1
                return try page.decoded(page.rows[nextRow - 1])
            }
            if let key = unlisted.keys.min(), let error = unlisted.removeValue(forKey: key) { throw error }
            return nil
        }

        /// After an error, a further call reads the same page.
        private mutating func readPage() async throws {
            // The iterating task may run on the workers of the system, which turns need too.
            if page != nil { await Task.yield() }
            let new = try await query.page(descending: descending, after: page?.end, limit: Self.pageKeys)
            query.awaitsSends = false
            unlisted.merge(new.unlisted) { $1 }
            page = new
            nextRow = 0
        }
    }

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }
}
