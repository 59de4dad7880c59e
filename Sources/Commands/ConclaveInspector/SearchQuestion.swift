import ConclaveCluster
import ConclaveHTTP

/// A request that finds keys, counts them, or lists the jobs of one.
enum SearchQuestion: Equatable, Sendable {
    /// A search then answers with what it has. One more wait for a majority fits into the time limit of a connection.
    static let budget = Duration.seconds(5)

    case keys(KeyFilter, SearchCursor, limit: Int)
    case count(KeyFilter, by: StatePath?, SearchCursor)
    case jobs(kind: String, key: String, after: UInt64?, limit: Int)

    /// Nil for all other requests, and for a list of keys in their order.
    init?(_ request: HTTPRequest) throws(HTTPRefusal) {
        let common = ["kind", "prefix", "where", "idle", "after"]
        switch request.path {
        case "/api/keys":
            let query = try HTTPQuery(request.query, allowed: common + ["job", "order", "limit"], repeated: "where")
            if let order = query["order"], order != "any" { throw .badRequest("For 'order', send 'any' or nothing.") }
            guard ["where", "idle", "order"].contains(where: { query[$0] != nil }) else { return nil }
            self = try .keys(query.filter(), query.cursor(), limit: query.limit())
        case "/api/count":
            let query = try HTTPQuery(request.query, allowed: common + ["by"], repeated: "where")
            let path = try checked { try query["by"].map { try StatePath($0) } }
            self = try .count(query.filter(), by: path, query.cursor())
        case "/api/key-jobs":
            let query = try HTTPQuery(request.query, allowed: ["kind", "key", "after", "limit"])
            let after = try query.number("after", in: 0...Int.max).map { UInt64($0) }
            let kind = try query.required("kind")
            self = try .jobs(kind: kind, key: query.required("key"), after: after, limit: query.limit())
        default: return nil
        }
    }

    /// - Parameter scans: limits the requests that read all keys of a kind.
    func report(from directory: DurableDirectory, scans: RequestLimit, timeout: Duration) async throws
        -> any Encodable & Sendable
    {
        switch self {
        case .keys(let filter, let cursor, let limit):
            var search = KeySearch(filter, from: cursor, in: directory, budget: Self.budget, timeout: timeout)
            return try await scans.run { try await search.keys(limit: limit) }
        case .count(let filter, let path, let cursor):
            var search = KeySearch(filter, from: cursor, in: directory, budget: Self.budget, timeout: timeout)
            return try await scans.run { try await search.count(by: path) }
        case .jobs(let kind, let key, let after, let limit):
            return try await directory.jobs(of: key, kind: kind, after: after, limit: limit, timeout: timeout)
        }
    }
}

private func checked<Value>(_ parse: () throws -> Value) throws(HTTPRefusal) -> Value {
    do { return try parse() } catch { throw HTTPRefusal(error) }
}

extension HTTPQuery {
    fileprivate func filter() throws(HTTPRefusal) -> KeyFilter {
        let kind = try kind()
        return try checked {
            try KeyFilter(kind: kind, prefix: self["prefix"] ?? "", conditions: repeatedValues, idle: self["idle"])
        }
    }

    fileprivate func cursor() throws(HTTPRefusal) -> SearchCursor {
        guard let text = self["after"] else { return SearchCursor() }
        guard let cursor = SearchCursor(text: text) else {
            throw .badRequest("The parameter 'after' must be the 'next' of the previous page.")
        }
        return cursor
    }

    fileprivate func limit() throws(HTTPRefusal) -> Int { try number("limit", in: 1...Question.maximumRows) ?? 100 }
}
