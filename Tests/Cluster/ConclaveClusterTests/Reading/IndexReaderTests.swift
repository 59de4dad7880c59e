// Examples of Sources/Manual/Durable/ReadsAndIndexes.md

import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster

private struct Booking: DurableBehavior {
    static let kind = "booking"
    enum Message: Codable { case book(show: String, prices: [Decimal], Reply<Done>), refund(Reply<Done>) }
    var show = "", prices: [Decimal] = [], isRefunded = false
    var total: Decimal { isRefunded ? 0 : prices.reduce(0, +) }

    func encode(to encoder: any Encoder) throws {
        enum Key: CodingKey { case show, prices, isRefunded, total }
        var fields = encoder.container(keyedBy: Key.self)
        try fields.encode(show, forKey: .show)
        try fields.encode(prices, forKey: .prices)
        try fields.encode(isRefunded, forKey: .isRefunded)
        try fields.encode(total, forKey: .total)
    }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        switch message {
        case .book(let show, let prices, let reply):
            self = Booking(show: show, prices: prices)
            reply()
        case .refund(let reply):
            isRefunded = true
            reply()
        }
    }
}

private let refunds = JobKind("refunds", input: String.self, outcome: Show.Message.refunded)

private struct Show: DurableBehavior {
    static let kind = "show"
    enum Message: Codable { case cancel, refunded(JobOutcome<Done>) }
    var isRefunded = false

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .cancel: try turn.start(refunds, with: turn.key)
        case .refunded(.done): isRefunded = true
        case .refunded: break
        }
    }
}

private nonisolated func runRefunds(on cluster: ActorCluster) throws {
    let bookings = try cluster.host(Booking.self)
    let byShow = try cluster.index(Booking.self, by: "show", "total")
    try cluster.run(refunds, options: JobOptions(timeout: .seconds(3600))) { show, _ in
        for try await booking in byShow.matches(show) where !booking.state.isRefunded {
            _ = try await bookings.ask(booking.key) { .refund($0) }
        }
        return Done()
    }
}

/// An earlier build of `Purchase`, whose states are small.
private struct SmallPurchase: DurableBehavior {
    static let kind = "purchase"
    var count = 0

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

/// A later build of `Purchase`. It cannot decode a negative `count`, and computes `double` and `doubles`.
private struct StrictPurchase: DurableBehavior {
    static let kind = "purchase"
    static let version = 1
    var name: String?, count = UInt(0)

    func encode(to encoder: any Encoder) throws {
        enum Key: CodingKey { case name, count, double, doubles }
        var fields = encoder.container(keyedBy: Key.self)
        try fields.encodeIfPresent(name, forKey: .name)
        try fields.encode(count, forKey: .count)
        try fields.encode(2 * count, forKey: .double)
        try fields.encode([count, count], forKey: .doubles)
    }

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

/// Like `StrictPurchase`, with the version of `Purchase`.
private struct UnsignedPurchase: DurableBehavior {
    static let kind = "purchase"
    var name: String?, count = UInt(0)

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

@Suite(.admitted(.computing)) struct IndexReaderTests {
    @Test("the guide's job refunds each booking of a show, and its sum follows", .proves("read-3", "read-8"))
    func guide() throws {
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(NodeID(1))
        try world.simulation.run {
            let bookings = try cluster.host(Booking.self)
            // More than one page of `matches`.
            let lines = (0..<260).map {
                #"{"key":"\#($0)","state":{"show":"hamlet","prices":[0.1],"isRefunded":false}}"#
            }
            _ = try await cluster.durableRepairs.importStates(lines, of: Booking.kind, requestID: "1")
            _ = try await bookings.ask("other") { .book(show: "lear", prices: [3, 4], $0) }
            let byShow = try cluster.index(Booking.self, by: "show", "total")
            let takings = try await byShow.sum(of: "total", for: "hamlet")
            #expect(takings == 26)
            try runRefunds(on: cluster)
            try cluster.host(Show.self).send(.cancel, to: "hamlet")
            _ = try await cluster.wait(for: Show.self, key: "hamlet", timeout: .seconds(600)) { $0.isRefunded }
            #expect(try await [byShow.sum(of: "total", for: "hamlet"), byShow.sum(of: "total")] == [0, 7])
        }
    }

    @Test("a key without state differs from one whose state equals init()", .proves("read-10"))
    func absentKeys() throws {
        let shop = try PurchaseWorld()
        try shop.run {
            for key in ["reset", "deleted"] { try await shop.set(key, Purchase(count: 1)) }
            try await shop.set("reset", Purchase())
            try await shop.set("deleted", nil)
            let states = try await shop.cluster.storedState(of: Purchase.self, keys: ["reset", "deleted", "unknown"])
            #expect(states.map { $0?.count } == [0, nil, nil])
            #expect(try await shop.cluster.storedState(of: Purchase.self, key: "reset")?.count == 0)
            #expect(try await shop.cluster.storedState(of: Purchase.self, key: "unknown") == nil)
        }
    }

    @Test("a reader continues past a state that it cannot decode", .proves("read-9"))
    func unreadableStates() throws {
        // Only an index of the state's own version lists "b" under its stored value.
        try skipUnreadable(as: UnsignedPurchase.self, expecting: "a!cd.")
        try skipUnreadable(as: StrictPurchase.self, expecting: "acd!.")
    }

    private func skipUnreadable(as type: (some DurableBehavior).Type, expecting expected: String) throws {
        let shop = try PurchaseWorld(servers: 3)
        let index = try shop.world.cluster(NodeID(2)).index(type, by: "name")
        try shop.run {
            for (key, count) in zip(["a", "b", "c", "d"], [1, -2, 3, 4]) {
                try await shop.set(key, Purchase(name: key, count: count))
            }
            #expect(await shop.reason { try await index.find() } == .incompatible)
            var keys = ""
            var unreadable: [String: ClusterError.Reason] = [:]
            var end: String?
            repeat {
                let page = try await index.find(limit: 1, after: end, skippingUnreadable: true)
                keys += page.joinedKeys
                unreadable.merge(page.unreadable.mapValues(\.reason)) { $1 }
                end = page.end
            } while end != nil
            #expect(keys == "acd" && unreadable == ["b": .incompatible])
            var matches = index.matches().makeAsyncIterator()
            var steps = ""
            for _ in 0..<5 {
                do { steps += try await matches.next()?.key ?? "." } catch { steps += "!" }
            }
            #expect(steps == expected)
        }
    }

    @Test(
        "a sum has the decoded values of older states",
        .proves("read-4", "read-8"),
        arguments: ["double", "doubles"]
    )
    func olderStates(field: String) throws {
        let shop = try PurchaseWorld(servers: 3)
        let index = try shop.world.cluster(NodeID(2)).index(StrictPurchase.self, by: field)
        try shop.run {
            for count in 1...3 {
                try await shop.set("\(count)", Purchase(count: count))
                #expect(try await index.sum(of: field) == Decimal(count * (count + 1)))
            }
        }
    }

    @Test("a reader can skip a key with too many entries", .proves("read-9"))
    func oversizedKey() throws {
        let shop = try PurchaseWorld()
        let index = try shop.cluster.index(Purchase.self, by: "tags", "grid")
        try shop.run {
            try await shop.set("a", Purchase(tags: (0...100).map { "\($0)" }, grid: [Array(0...100)]))
            try await shop.set("b", Purchase(count: 1))
            let page = try await index.find(skippingUnreadable: true)
            #expect(page.joinedKeys == "b" && page.unreadable.mapValues(\.reason) == ["a": .limit])
            #expect(await shop.reason { try await index.count() } == .limit)
        }
    }

    @Test("a reader skips 1,000 keys without entries, and no more", .proves("read-9"))
    func skipLimit() throws {
        let world = try DurableWorld(servers: 3)
        let writer = try world.cluster(NodeID(1))
        let reader = try world.cluster(NodeID(2))
        try world.simulation.run {
            func store(_ keys: Range<Int>) async throws {
                let lines = keys.map { #"{"key":"\#($0)","state":{"count":-1}}"# }
                _ = try await writer.durableRepairs.importStates(lines, of: SmallPurchase.kind, requestID: "\(keys)")
            }
            _ = try writer.host(SmallPurchase.self)
            for start in [0, 250, 500, 750] { try await store(start..<start + 250) }
            // The first query arrives during the build.
            let index = try reader.index(StrictPurchase.self, by: "double")
            #expect(try await index.find(skippingUnreadable: true).unreadable.count == 1000)
            try await store(1000..<1001)
            let paging = await #expect(throws: ClusterError.self) { try await index.find(skippingUnreadable: true) }
            let matching = await #expect(throws: ClusterError.self) {
                for try await _ in index.matches() {}
            }
            #expect([paging?.reason, matching?.reason] == [.limit, .limit])
        }
    }

    @Test("each call takes a prefix and bounds")
    func prefixes() throws {
        let shop = try PurchaseWorld()
        let index = try shop.cluster.index(Purchase.self, by: "name", "weight")
        try shop.run {
            for (number, name) in ["an", "ann", "anné", "ao", nil].enumerated() {
                try await shop.set("\(number)", Purchase(name: name, weight: Double(number) / 10, count: 1))
            }
            #expect(try await index.find(above: "an", prefix: "an").joinedKeys == "12")
            #expect(try await [index.count(prefix: "ann"), index.count(prefix: "")] == [2, 4] as [Int])
            #expect(try await index.sum(of: "weight", prefix: "an") == Decimal(3) / 10)
            #expect(try await index.sum(of: "weight", from: "ann", below: "ao") == Decimal(3) / 10)
            let matches = index.matches(through: "ann", prefix: "a", descending: true)
            #expect(try await matches.reduce("") { $0 + $1.key } == "10")
        }
    }

    @Test("wrong sums and prefixes are refused, and so is a sum that overflows", .proves("read-4", "read-8"))
    func refusals() throws {
        let shop = try PurchaseWorld()
        let index = try shop.cluster.index(Purchase.self, by: "name", "count", "total", "weight")
        try shop.run {
            try await shop.set("a", Purchase(total: .greatestFiniteMagnitude, weight: .nan, count: .max))
            try await shop.set("b", Purchase(total: .greatestFiniteMagnitude, count: .max))
            #expect(try await index.sum(of: "count") == 2 * Decimal(Int.max))
            let reasons = await [
                shop.reason { try await index.sum(of: "total") }, shop.reason { try await index.sum(of: "weight") },
                shop.reason { try await index.count(prefix: String(repeating: "a", count: 256)) },
                shop.reason { try await index.sum(of: "name") }, shop.reason { try await index.sum(of: "rank") },
                shop.reason { try await index.find("a", prefix: "1") },
            ]
            #expect(reasons == [.limit, .limit, .limit, .invalid, .invalid, .invalid])
        }
    }

    @Test("a sum is exact in any order, or it fails", .proves("read-8"))
    func exactSums() throws {
        func sum(_ texts: [String], as type: FieldType = .decimal) throws -> Decimal? {
            var sum = ExactSum()
            for text in texts { sum.add(try #require(Literal(plain: text).keys(as: type)).lowerBound) }
            return sum.decimal
        }
        let sums = [
            []: "0", ["1e100", "0.01", "-1e100"]: "0.01", ["-0.5", "0.25", "0"]: "-0.25", ["-999", "-1"]: "-1000",
            ["\(UInt128.max - 1)", "1"]: "\(UInt128.max)", ["1e-128"]: "1e-128", ["5e129", "5e129"]: "1000e127",
        ]
        for (texts, expected) in sums { #expect(try sum(texts) == Decimal(string: expected), "\(texts)") }
        for texts in [["1e100", "0.01"], ["\(UInt128.max)", "1"], ["1e170"]] { #expect(try sum(texts) == nil) }
        for type in [FieldType.float, .double] {
            #expect(try sum(["0.1", "0.3", "-0.1"], as: type) == Decimal(3) / 10)
            #expect(try sum(["1e30", "1e-30"], as: type) == Decimal(string: "1e30"))
            #expect(try sum(["inf"], as: type) == nil)
        }
        #expect(try sum(["5e-324"], as: .double) == 0)
        #expect(try sum(["1.7e308"], as: .double) == nil)
    }

    @Test("the guide's refunds and sums continue through an upgrade and a rollback")
    func deployment() throws {
        try RollingDeployment([Booking.self, Show.self], setUp: runRefunds).run { stage, cluster in
            let bookings = try cluster.host(Booking.self)
            _ = try await bookings.ask("\(stage)") { .book(show: "\(stage + 1)", prices: [3, Decimal(stage)], $0) }
            try cluster.host(Show.self).send(.cancel, to: "\(stage)")
            _ = try await cluster.wait(for: Show.self, key: "\(stage)", timeout: .seconds(60)) { $0.isRefunded }
            let byShow = try cluster.index(Booking.self, by: "show", "total")
            #expect(try await byShow.sum(of: "total") == Decimal(3 + stage))
        }
    }
}
