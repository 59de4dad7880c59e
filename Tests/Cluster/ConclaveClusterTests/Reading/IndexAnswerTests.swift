import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster

private typealias Line = Purchase.Line

@Suite(.admitted(.computing)) struct IndexAnswerTests {
    private let shop: PurchaseWorld
    private var cluster: ActorCluster { shop.cluster }

    init() throws { shop = try PurchaseWorld(servers: 3) }

    @Test("the fields of one collection are paired within each element", .proves("read-5"))
    func pairs() throws {
        try shop.run {
            let screws = (1...101).map { Line(item: "screw \($0)", quantity: $0) }
            let orders = [[Line(item: "lamp", quantity: 9)], [Line(item: "lamp"), Line(item: "radio", quantity: 9)]]
            for (key, lines) in zip(["a", "b", "c"], orders + [screws]) {
                try await shop.set(key, Purchase(lines: lines, extras: Set(lines), boxes: ["top": lines]))
            }
            for list in ["lines", "extras", "boxes.top"] {
                let conditions = "\(list).item=lamp \(list).quantity>=5"
                #expect(try await shop.filter(conditions) == "a")
                #expect(try await shop.filter(conditions, on: 2) == "a")
                let index = try cluster.index(Purchase.self, by: list + ".item", list + ".quantity")
                #expect(try await index.find("lamp", from: 5).joinedKeys == "a")
                #expect(try await shop.filter(conditions) == "a")
                #expect(try await shop.filter(conditions + " \(list).item=radio") == "b")
                #expect(try await shop.filter("\(list).quantity>1 \(list).quantity<9") == "c")
            }
        }
    }

    @Test("two collections, a chosen element and a repeated field give each combination", .proves("read-5"))
    func combinations() throws {
        try shop.run {
            let lines = [Line(item: "lamp"), Line(item: "radio", quantity: 9)]
            try await shop.set("a", Purchase(tags: ["gift", "rush"], lines: lines))
            #expect(try await cluster.index(Purchase.self, by: "tags", "lines.item").count("gift", "radio") == 1)
            #expect(try await cluster.index(Purchase.self, by: "tags", "tags").count("gift", "rush") == 1)
            let byFirst = try cluster.index(Purchase.self, by: "lines[0].item", "lines.quantity")
            #expect(try await [byFirst.count("lamp", 9), byFirst.count("radio")] == [1, 0] as [Int])
            #expect(try await shop.filter("tags=gift tags=rush") == "a")
        }
    }

    @Test("a nil among the elements is a value for indexes, filters and counts", .proves("read-5"))
    func nils() throws {
        try shop.run {
            try await shop.set("a", Purchase(tags: ["x", nil], lines: [Line(item: "x"), Line()], grid: [[1], []]))
            try await shop.set("b", Purchase(tags: ["x"], lines: [Line(item: "x")], grid: [[1]]))
            try await shop.set("c", Purchase(count: 1))
            for field in ["tags", "lines.item", "grid"] {
                #expect(try await cluster.index(Purchase.self, by: field).find(nil).joinedKeys == "ac", "\(field)")
                #expect(try await [shop.filter(field + "=null"), shop.filter(field + "!=null")] == ["ac", "b"])
                let counts = try await shop.search(nil) { try await $0.count(by: StatePath(field)) }
                #expect(counts.rows.first { $0.value == "null" }?.keys == 2)
            }
        }
    }

    @Test("an index may have an entry of a dictionary stored as a list, but no query")
    func dictionaryAsList() throws {
        let index = try cluster.index(Purchase.self, by: "name", "stock.open")
        try shop.run {
            try await shop.set("a", Purchase(name: "ann", stock: [.open: 3]))
            try await shop.set("b", Purchase(name: "ann"))
            #expect(try await index.find("ann").joinedKeys == "ab")
            let reasons = await [
                shop.reason { try await index.find("ann", 3) }, shop.reason { try await index.find("ann", nil) },
                shop.reason { try await index.count("ann", from: 1) },
                shop.reason { try await index.sum(of: "stock.open") },
                shop.reason { try cluster.index(Purchase.self, by: "stock.open.wrong") },
            ]
            #expect(reasons == Array(repeating: .invalid, count: 5))
            try await shop.set("a", nil)
            #expect(try await index.count() == 1)
        }
    }

    @Test("the field inside a struct of one field is indexed by its own path too", .proves("read-6"))
    func innerFields() throws {
        let index = try cluster.index(Purchase.self, by: "buyer.id", "seats.number")
        try shop.run {
            let id = try #require(UUID(uuidString: "E621E1F8-C36C-495A-93FC-0C247A3E6E5F"))
            try await shop.set("a", Purchase(buyer: .init(id: id), seats: [.init(number: 7)]))
            try await shop.set("b", Purchase(count: 1))
            let counts = try await [index.count(id), index.count(id.uuidString, 7), index.count(id, above: 7)]
            #expect(counts == [1, 1, 0])
            #expect(try await shop.filter("buyer.id=\(id) seats.number=7") == "a")
        }
    }

    @Test("a case of another enum is refused, even if its name fits", .proves("read-4"))
    func otherEnums() throws {
        enum Payment: String, Codable { case open, settled }
        enum Level: Int, Codable { case first }
        enum Review: Codable { case waiting, missing }
        try shop.run {
            try await shop.set("a", Purchase(name: "open"))
            let wrong: [(String, any Encodable & Sendable)] = [
                ("step", Payment.settled), ("step", Payment.open), ("rank", Level.first), ("rank", 7),
                ("delivery", Review.missing), ("delivery", Review.waiting), ("delivery", Payment.open),
            ]
            for (field, value) in wrong {
                let index = try cluster.index(Purchase.self, by: field)
                #expect(await shop.reason { try await index.count(value) } == .invalid, "\(field) \(value)")
            }
            let byStep = try cluster.index(Purchase.self, by: "step")
            #expect(await shop.reason { try await byStep.count(from: Payment.open) } == .invalid)
            #expect(try await [byStep.count(Purchase.Step.open), byStep.count("open")] == [1, 1] as [Int])
            #expect(try await cluster.index(Purchase.self, by: "name").count(Payment.open) == 1)
        }
    }

    @Test("19.99 finds the Decimal of that literal and that of its digits", .proves("read-6"))
    func decimals() throws {
        try shop.run {
            let literal: Decimal = 19.99
            let exact = Decimal(1999) / 100
            let totals: [Decimal] = [literal, exact, 0.07, 20, Decimal(sign: .plus, exponent: 50, significand: 1)]
            for (key, total) in zip(["a", "b", "c", "d", "e"], totals) {
                try await shop.set(key, Purchase(total: total, weight: key == "a" ? 19.99 : 1))
            }
            let index = try cluster.index(Purchase.self, by: "total", "weight")
            #expect(try await index.find(19.99).joinedKeys == "ab")
            #expect(try await index.find(Float(19.99), below: 2).joinedKeys == "b")
            #expect(try await index.find(from: 19.99, through: 20).joinedKeys == "abd")
            #expect(try await [index.count(below: 19.99), index.count(through: 0.07)] == [1, 1] as [Int])
            #expect(try await index.count(above: 0.07) == 4)
            #expect(try await index.find(exact).joinedKeys == "b")
            let conditions = ["total=19.99": "ab", "total>=19.99": "abde", "total<19.99": "c", "total!=0.07": "abde"]
            for (text, keys) in conditions { #expect(try await shop.filter(text) == keys, "\(text)") }
            let byWeight = try cluster.index(Purchase.self, by: "weight")
            #expect(try await [byWeight.count(literal), byWeight.count(exact)] == [1, 1] as [Int])
            #expect(try await byWeight.count(above: literal) == 0)
            #expect(try await index.find(totals[4]).joinedKeys == "e")
        }
    }

    @Test("an id that wraps a value works as it is", .proves("read-6"), arguments: ["buyer", "seller", "coupon"])
    func wrappers(field: String) throws {
        try shop.run {
            let index = try cluster.index(Purchase.self, by: field)
            let id = try #require(UUID(uuidString: "E621E1F8-C36C-495A-93FC-0C247A3E6E5F"))
            let purchase = Purchase(buyer: .init(id: id), seller: .init(rawValue: id), coupon: .init(id: id))
            let ids: [String: any Encodable & Sendable] = [
                "buyer": Purchase.Buyer(id: id), "seller": Purchase.Seller(rawValue: id),
                "coupon": Purchase.Coupon(id: id),
            ]
            #expect(try await index.count(ids[field]) == 0)
            try await shop.set("a", purchase)
            try await shop.set("b", Purchase(seats: [.init(number: 7)]))
            #expect(
                try await [index.count(ids[field]), index.count(id), index.count(id.uuidString)] == [1, 1, 1] as [Int]
            )
            #expect(try await index.find(nil).joinedKeys == "b")
            #expect(try await shop.filter("\(field)=\(id)") == "a")
            for (name, other) in ids where name != field {
                #expect(await shop.reason { try await index.count(other) } == .invalid)
            }
            #expect(try await cluster.index(Purchase.self, by: "buyer.id").count(purchase.buyer) == 1)
            #expect(try await cluster.index(Purchase.self, by: "seats").count(from: Purchase.Seat(number: 7)) == 1)
            try await shop.set("a", nil)
            #expect(try await index.count() == 1)
        }
    }

    @Test("the end of a page of another query is refused", .proves("read-7"))
    func foreignPositions() throws {
        try shop.run {
            for key in ["a", "b", "c"] { try await shop.set(key, Purchase(name: "ann", weight: 2)) }
            let index = try cluster.index(Purchase.self, by: "name", "weight")
            let end = try await index.find("ann", from: 1, limit: 1).end
            let reasons = await [
                shop.reason { try await index.find("bob", from: 1, after: end) },
                shop.reason { try await index.find("ann", 2, after: end) },
                shop.reason { try await index.find(after: end) },
                shop.reason { try await index.find("ann", from: 1, descending: true, after: end) },
                shop.reason { try await cluster.index(Purchase.self, by: "name").find("ann", after: end) },
                shop.reason { try await cluster.index(Journal.self, by: "entries").find(after: end) },
            ]
            #expect(reasons == Array(repeating: .invalid, count: 6))
            let other = try shop.world.cluster(NodeID(2)).index(Purchase.self, by: "name", "weight")
            #expect(try await other.find("ann", from: 1.0, limit: 5, after: end).joinedKeys == "bc")
        }
    }

    @Test("the end of a page is accepted under other bounds if it lies within them", .proves("read-7"))
    func changedBounds() throws {
        try shop.run {
            let start = Date(timeIntervalSince1970: 0)
            for (key, offset) in zip(["a", "b", "c"], [1.0, 2, 3]) {
                try await shop.set(key, Purchase(name: "ann", placed: start + offset))
            }
            let index = try cluster.index(Purchase.self, by: "name", "placed")
            let second = start + 2
            let now = start + 3
            let later = start + 4
            let end = try await index.find("ann", below: later, descending: true, limit: 2).end
            #expect(try await index.find("ann", below: now, descending: true, after: end).joinedKeys == "a")
            #expect(try await index.find("ann", through: second, descending: true, after: end).joinedKeys == "a")
            #expect(try await index.find("ann", descending: true, after: end).joinedKeys == "a")
            let reasons = await [
                shop.reason { try await index.find("ann", below: second, descending: true, after: end) },
                shop.reason { try await index.find("ann", above: second, descending: true, after: end) },
            ]
            #expect(reasons == [.invalid, .invalid])
            let first = try await index.find("ann", below: now, limit: 1).end
            #expect(try await index.find("ann", below: later, after: first).joinedKeys == "bc")
        }
    }

    @Test("the saved end of a page keeps its form, and needs no mark", .proves("read-7"))
    func releasedPosition() throws {
        try shop.run {
            for key in ["16", "17", "18"] { try await shop.set(key, Purchase(name: "ann")) }
            let index = try cluster.index(Purchase.self, by: "name")
            let end = "0105626f6f00053238000005e67ac265"
            #expect(try await index.find("ann", after: end).joinedKeys == "18")
            #expect(try await index.find("ann", descending: true, after: end).joinedKeys == "16")
            #expect(await shop.reason { try await index.find("bob", after: end) } == .invalid)
            // That release checks only the format and the digest, and then takes the values and the key.
            let new = try await index.find("ann", limit: 2).end ?? ""
            #expect(try index.definition.position(new).place == index.definition.position(end).place)
        }
    }

    @Test("a date alone equals its day, and is midnight as a bound", .proves("read-6"), arguments: [false, true])
    func days(hasIndex: Bool) throws {
        try shop.run {
            let start = Date(timeIntervalSince1970: 1_767_398_400)
            for (key, offset) in zip(["a", "b", "c", "d", "e", "f"], [-1, -0.0002, 0, 43_200, 86_399.9998, 86_400]) {
                try await shop.set(key, Purchase(placed: start + offset))
            }
            if hasIndex { _ = try await cluster.index(Purchase.self, by: "placed").count() }
            for (sign, keys) in ["=": "cde", "!=": "abf", "<": "a", "<=": "abc", ">": "def", ">=": "bcdef"] {
                for server: UInt64 in [1, 2] {
                    #expect(try await shop.filter("placed\(sign)2026-01-03", on: server) == keys, "\(sign)")
                }
            }
            #expect(try await shop.filter("placed>2026-01-03T12:00") == "ef")
        }
    }
}
