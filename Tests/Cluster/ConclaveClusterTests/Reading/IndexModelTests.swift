import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster

private enum Value: Comparable {
    case null
    case number(Decimal)
    case text(String)

    init(_ text: String?) { self = text.map(Value.text) ?? .null }

    init(_ number: Int?) { self = number.map { .number(Decimal($0)) } ?? .null }
}

private let texts = ["a", "ab", "b", "ba"]
private let prices: [Decimal] = [-3, 0, 1, 19.99, Decimal(1999) / 100]

/// One combination of a tag, a line and a part of that line. `place` tells the elements apart.
private typealias Combination = [String: (value: Value, place: [Int])]

extension Purchase {
    fileprivate static func random(_ random: inout TestRandom) -> Purchase {
        func few<Element>(_ make: () -> Element) -> [Element] { (0..<random.below(4)).map { _ in make() } }
        func text() -> String? { random.below(4) == 0 ? nil : texts[random.below(texts.count)] }
        func price() -> Decimal { prices[random.below(prices.count)] }
        func part() -> Part { Part(name: text() ?? "a", grams: random.below(3)) }
        let lines = few { Line(item: text(), quantity: random.below(3), price: price(), parts: few(part)) }
        return Purchase(name: text(), total: price(), count: 1, tags: few(text), lines: text() == nil ? nil : lines)
    }

    fileprivate var combinations: [Combination] {
        func each<Element>(_ list: [Element]?) -> [(Int, Element?)] {
            guard let list, !list.isEmpty else { return [(0, nil)] }
            return list.indices.map { ($0, list[$0]) }
        }
        var all: [Combination] = []
        for (tagNumber, tag) in each(tags) {
            for (number, line) in each(lines) {
                for (partNumber, part) in each(line?.parts) {
                    var own: Combination = ["name": (Value(name), []), "total": (.number(total), [])]
                    own["tags"] = (Value(tag.flatMap { $0 }), [tagNumber])
                    own["lines.item"] = (Value(line?.item), [number])
                    own["lines.quantity"] = (Value(line?.quantity), [number])
                    own["lines.price"] = (line.map { Value.number($0.price) } ?? .null, [number])
                    own["lines.parts.name"] = (Value(part?.name), [number, partNumber])
                    own["lines.parts.grams"] = (Value(part?.grams), [number, partNumber])
                    all.append(own)
                }
            }
        }
        return all
    }
}

/// A query of an index by three fields, and the same as loops over all states.
private struct Query: Sendable {
    /// A value of a query, as a program and a filter give it, and the stored values that equal it.
    struct Given: Sendable {
        let value: (any Encodable & Sendable)?
        let text: String
        let equals: [Value]
    }

    static let textFields = ["name", "tags", "lines.item", "lines.parts.name"]
    static let numberFields = ["total", "lines.quantity", "lines.price", "lines.parts.grams"]

    let fields: [String]
    var values: [Given] = []
    var from: Given?
    var below: Given?
    var prefix: String?
    let descending: Bool
    let limit: Int

    init(_ fields: [String], _ random: inout TestRandom) {
        func given(_ field: String) -> Given {
            if Self.textFields.contains(field) {
                let text = texts[random.below(texts.count)]
                return Given(value: text, text: text, equals: [.text(text)])
            }
            let number = random.below(3)
            if number < 2 { return Given(value: number, text: "\(number)", equals: [Value(number)]) }
            return Given(value: 19.99, text: "19.99", equals: prices.suffix(2).map(Value.number))
        }
        self.fields = fields
        descending = random.below(2) == 0
        limit = 1 + random.below(4)
        for field in fields.prefix(random.below(3)) {
            values.append(random.below(5) == 0 ? Given(value: nil, text: "null", equals: [.null]) : given(field))
        }
        let next = fields[values.count]
        if random.below(3) == 0 { from = given(next) }
        if random.below(3) == 0 { below = given(next) }
        if Self.textFields.contains(next), random.below(3) == 0 { prefix = ["", "a", "ab", "b"][random.below(4)] }
    }

    /// Nil if no filter has the same meaning.
    var filter: String? {
        guard prefix == nil else { return nil }
        if let from, let below, from.equals[0] >= below.equals[0] { return nil }
        let next = fields[values.count]
        let bounds = [from.map { "\(next)>=\($0.text)" }, below.map { "\(next)<\($0.text)" }].compactMap { $0 }
        let conditions = zip(fields, values).map { "\($0)=\($1.text)" } + bounds
        return conditions.isEmpty ? nil : conditions.joined(separator: " ")
    }

    // MARK: By loops

    func keys(in states: [String: Purchase]) -> [String] {
        let places = states.compactMap { key, state -> [Value]? in
            let tuples = state.combinations.filter(admits).map { tuple(of: $0) + [.text(key)] }
            return tuples.min { $0.lexicographicallyPrecedes($1) }
        }
        let keys = places.sorted { $0.lexicographicallyPrecedes($1) }.compactMap { place -> String? in
            if case .text(let key) = place[3] { key } else { nil }
        }
        return descending ? keys.reversed() : keys
    }

    func sum(of field: String, in states: [String: Purchase]) -> Decimal {
        var sum = Decimal(0)
        for state in states.values {
            var places = Set<[Int]>()
            for combination in state.combinations.filter(admits) {
                guard let own = combination[field], case .number(let number) = own.value else { continue }
                if places.insert(own.place).inserted { sum += number }
            }
        }
        return sum
    }

    private func tuple(of combination: Combination) -> [Value] { fields.compactMap { combination[$0]?.value } }

    private func admits(_ combination: Combination) -> Bool {
        let tuple = tuple(of: combination)
        guard zip(values, tuple).allSatisfy({ $0.equals.contains($1) }) else { return false }
        let next = tuple[values.count]
        if next == .null { return from == nil && below == nil && prefix == nil }
        if let prefix, case .text(let text) = next, !text.hasPrefix(prefix) { return false }
        if let from, next < from.equals[0] { return false }
        if let below, next >= below.equals[0] { return false }
        return true
    }

    // MARK: By the index

    /// The public calls take the values as variadic arguments.
    func query(of index: DurableIndex<Purchase>) -> IndexQuery {
        IndexQuery(
            directory: index.directory,
            number: index.number,
            definition: index.definition,
            values: values.map(\.value),
            bounds: [(.atLeast, from?.value), (.below, below?.value)],
            prefix: prefix,
            awaitsSends: false,
            timeout: .seconds(10)
        )
    }
}

@Suite(.admitted(.computing)) struct IndexModelTests {
    @Test(
        "pages, matches, counts, sums and filters equal loops over random states",
        .proves("read-2", "read-3", "read-5", "read-6", "read-8"),
        arguments: testSeeds(count: testSize(quick: 1, full: 3))
    )
    func againstModel(seed: UInt64) throws {
        let shop = try PurchaseWorld(seed: seed)
        try shop.run {
            var random = TestRandom(seed: seed)
            var states: [String: Purchase] = [:]
            var indexes: [[String]] = []
            for round in 0..<6 {
                for _ in 0..<(round == 0 ? 16 : 4) {
                    let key = String(UnicodeScalar(UInt8(97 + random.below(16))))
                    states[key] = random.below(8) == 0 ? nil : Purchase.random(&random)
                    try await shop.set(key, states[key])
                }
                indexes.append(Array((Query.textFields + Query.numberFields).shuffled(using: &random).prefix(3)))
                for _ in 0..<10 {
                    let query = Query(indexes[random.below(indexes.count)], &random)
                    try await check(query, in: shop, states, "\(query); \(repeatCommand(seed: seed))")
                }
            }
        }
    }

    private func check(_ query: Query, in shop: PurchaseWorld, _ states: [String: Purchase], _ note: Comment)
        async throws
    {
        let index = try shop.cluster.index(Purchase.self, by: query.fields[0], query.fields[1], query.fields[2])
        let own = query.query(of: index)
        let expected = query.keys(in: states)
        var paged: [String] = []
        var end: String?
        repeat {
            let page = try await index.page(of: own, descending: query.descending, limit: query.limit, after: end)
            paged += page.entries.map(\.key)
            end = page.end
        } while end != nil && paged.count <= states.count
        #expect(paged == expected, note)
        var matched: [String] = []
        for try await entry in IndexMatches<Purchase>(query: own, descending: query.descending) {
            matched.append(entry.key)
        }
        #expect(matched == expected, note)
        #expect(try await index.count(of: own) == expected.count, note)
        for field in query.fields.filter(Query.numberFields.contains) {
            #expect(try await own.sum(of: field) == query.sum(of: field, in: states), note)
        }
        if let filter = query.filter { #expect(try await shop.filter(filter) == expected.sorted().joined(), note) }
    }
}
