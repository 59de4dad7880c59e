// Examples of Sources/Manual/Durable/ChangingYourTypes.md

import ConclaveBytes
import ConclaveCluster
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

private struct Photo: Codable, HasUnstoredProperties {
    static let unstoredProperties: Set<String> = ["thumbnail"]
    enum CodingKeys: CodingKey { case pixels }
    var pixels: [UInt8] = []
    var thumbnail: [UInt8]?
}

/// Has forgotten `note`.
private struct Item: Codable, Hashable {
    enum CodingKeys: String, CodingKey { case name = "title" }
    var name = "", note: String?
}

@Suite("Coding: properties that an encoding loses", .admitted(.computing)) struct LostPropertyTests {
    /// The names in the refusal, or nil if the value passes.
    private func lost(_ value: some Codable) throws -> String? {
        var bytes: [UInt8] = []
        do { try WireFormat.encodeWhole(value, into: &bytes, limit: .max, context: nil) } catch let error
            as LostProperties
        {
            return error.description.firstMatch(of: /value of (.*?)\. Add/).map { String($0.1) } ?? "\(error)"
        }
        return nil
    }

    @Test("a property without a key is refused with any value, wherever it is", .proves("types-20"))
    func nested() throws {
        enum Event: Codable { case none, added(Int, item: Item) }
        let item = Item(name: "a", note: "b")
        #expect(try lost(Item(name: "a")) == "Item.note")
        #expect(try lost(item) == "Item.note")
        #expect(try lost([Item(), item]) == "Item.note")
        #expect(try lost(Set([Item(name: "z"), item])) == "Item.note")
        #expect(try lost([item: 1]) == "Item.note")
        // An earlier value without an item proves nothing about later ones.
        #expect(try lost([String: [Event?]]()) == nil)
        #expect(try lost(["k": [Event?.some(.none), nil]]) == nil)
        #expect(try lost(["k": [Event?.some(.added(1, item: item))]]) == "Item.note")
    }

    @Test("each case of an enum is checked for payloads without a key", .proves("types-20"))
    func payloads() throws {
        enum Request: Codable {
            enum RegisterCodingKeys: String, CodingKey { case name = "client" }
            case close, rename(String, Int?), register(name: String, email: String = "")
        }
        #expect(try lost(Request.close) == nil)
        #expect(try lost(Request.rename("a", nil)) == nil)
        #expect(try lost(Request.register(name: "a", email: "")) == "Request.email, Request.name")
    }

    @Test("a computed key does not stand in for a forgotten property", .proves("types-20"))
    func computedKey() throws {
        struct Bill: Codable {
            var cents = 0, discount: Int?

            func encode(to encoder: any Encoder) throws {
                enum Key: CodingKey { case cents, double }
                var fields = encoder.container(keyedBy: Key.self)
                try fields.encode(cents, forKey: .cents)
                try fields.encode(2 * cents, forKey: .double)
            }
        }
        #expect(try lost(Bill(cents: 1)) == nil)
        #expect(try lost(Bill(cents: 1, discount: 2)) == "Bill.discount")
    }

    @Test("hand-written coding is checked, also behind a wrapper that passes its encoder on", .proves("types-20"))
    func handWritten() throws {
        struct Wrapper<Content: Codable>: Codable {
            var content: Content

            init(_ content: Content) { self.content = content }
            init(from decoder: any Decoder) throws { content = try Content(from: decoder) }
            func encode(to encoder: any Encoder) throws { try content.encode(to: encoder) }
        }
        struct Step: CompactCodable {
            var x = 0, y = 0

            init(y: Int) { self.y = y }
            init(reading reader: inout CompactReader) throws { x = try reader.read() }
            func write(to writer: inout CompactWriter) throws { try writer.write(x) }
        }
        #expect(try lost(Wrapper(Item())) == "Item.note")
        #expect(try lost(Wrapper(Wrapper(Item()))) == "Item.note")
        #expect(try lost(Wrapper(Photo())) == nil)
        #expect(try lost(Wrapper(Done())) == nil)
        #expect(try lost(Wrapper(Step(y: 1))) == "Step.y")
        #expect(try lost(Step(y: 0)) == nil)
        #expect(try lost(Step(y: 1)) == "Step.y")
    }

    @propertyWrapper private struct Clamped: Codable { var wrappedValue: Int }

    @Test("wrapped, lazy and constant properties are named as the program declares them", .proves("types-20"))
    func storage() throws {
        struct Sheet: Codable {
            enum CodingKeys: CodingKey { case kept }
            let unit = "kg"
            @Clamped var kept = 1
            @Clamped var level = 0
            lazy var rows: [Int] = []
        }
        struct Stamped: Codable {
            enum CodingKeys: CodingKey { case text }
            let id = UUID()
            var text = ""
        }
        #expect(try lost(Sheet()) == "Sheet.level, Sheet.rows, Sheet.unit")
        #expect(try lost(Stamped()) == "Stamped.id")
    }

    nonisolated private class Animal: Codable { var name = "" }
    nonisolated private final class Dog: Animal { var tricks = 0 }

    @Test("a subclass that inherits its coding loses its own properties", .proves("types-20"))
    func subclass() throws {
        let dog = Dog()
        #expect(try lost(dog) == "Dog.tricks")
        #expect(try lost([Animal(), dog]) == "Dog.tricks")
    }

    private final class Node: Codable {
        enum CodingKeys: CodingKey { case name, children }
        var name: String, children: [Node]
        weak var parent: Node?

        init(_ name: String, _ children: [Node] = []) {
            self.name = name
            self.children = children
            for child in children { child.parent = self }
        }

        convenience init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: CodingKeys.self)
            try self.init(fields.decode(String.self, forKey: .name), fields.decode([Node].self, forKey: .children))
        }
    }

    @Test("what init(from:) rebuilds needs the list too", .proves("types-20"))
    func rebuilt() throws {
        struct Tree: Codable, HasUnstoredProperties {
            static let unstoredProperties: Set<String> = ["Node.parent"]
            var root: Node
        }
        let root = Node("root", (0..<5).map { Node("\($0)", [Node("leaf")]) })
        #expect(try lost(root) == "Node.parent")
        #expect(try lost(Tree(root: root)) == nil)
    }

    @Test("a coding whose shape does not tell is refused for a value that it loses", .proves("types-20"))
    func doubts() throws {
        /// Forgets to write a key that it reads.
        struct Basket: Codable {
            enum CodingKeys: String, CodingKey { case owner, items = "list" }
            var owner = "", items: [Int] = []

            init(items: [Int]) { self.items = items }
            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: CodingKeys.self)
                owner = try fields.decode(String.self, forKey: .owner)
                items = try fields.decodeIfPresent([Int].self, forKey: .items) ?? []
            }

            func encode(to encoder: any Encoder) throws {
                var fields = encoder.container(keyedBy: CodingKeys.self)
                try fields.encode(owner, forKey: .owner)
            }
        }
        /// Writes one of its properties as it is.
        struct Tag: Codable {
            var name = "a", weight = 0.0

            init(weight: Double) { self.weight = weight }
            init(from decoder: any Decoder) throws { name = try String(from: decoder) }
            func encode(to encoder: any Encoder) throws { try name.encode(to: encoder) }
        }
        /// Rounds one property under another name, and forgets another.
        struct Order: Codable {
            enum CodingKeys: CodingKey { case id, time }
            var id = 1, date = Date(timeIntervalSince1970: 0.5), note: String?

            init(note: String?) { self.note = note }
            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: CodingKeys.self)
                id = try fields.decode(Int.self, forKey: .id)
                date = try Date(timeIntervalSince1970: Double(fields.decode(Int.self, forKey: .time)))
            }

            func encode(to encoder: any Encoder) throws {
                var fields = encoder.container(keyedBy: CodingKeys.self)
                try fields.encode(id, forKey: .id)
                try fields.encode(Int(date.timeIntervalSince1970), forKey: .time)
            }
        }
        #expect(try lost(Basket(items: [])) == nil)
        #expect(try lost(Basket(items: [1])) == "Basket.items")
        #expect(try lost(Tag(weight: 0)) == nil)
        #expect(try lost([Tag(weight: 0), Tag(weight: 1)]) == "Tag.weight")
        #expect(try lost(Order(note: nil)) == nil)
        #expect(try lost(Order(note: "a")) == "Order.note")
    }

    /// Writes its first property as a text, under another name.
    private struct Converted<First: Codable & Sendable, Forgotten: Codable & Sendable>: Codable {
        enum CodingKeys: CodingKey { case text }
        var first: First, forgotten: Forgotten?

        init(_ first: First, _ forgotten: Forgotten?) {
            self.first = first
            self.forgotten = forgotten
        }

        init(from decoder: any Decoder) throws {
            let text = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .text)
            first = try JSONDecoder().decode(First.self, from: Data(text.utf8))
        }

        func encode(to encoder: any Encoder) throws {
            var fields = encoder.container(keyedBy: CodingKeys.self)
            try fields.encode(String(decoding: JSONEncoder().encode(first), as: UTF8.self), forKey: .text)
        }
    }

    @Test("a converted key does not hide a forgotten property", .proves("types-20"))
    func converted() throws {
        #expect(try lost(Converted(Date(), Int?.none)) == nil)
        #expect(try lost(Converted(Date(), 3)) == "Converted.forgotten")
        #expect(try lost(Converted(Date(), 0.5)) == "Converted.forgotten")
        #expect(try lost(Converted(Decimal(3), UUID())) == "Converted.forgotten")
        // The key has the type of the forgotten property.
        #expect(try lost(Converted(Date(), "note")) == "Converted.first, Converted.forgotten")
    }

    @Test("a key that is not read is found behind a version, and behind a wrapper", .proves("types-20"))
    func unread() throws {
        struct Card: Codable {
            enum CodingKeys: CodingKey { case version, points }
            var points = 0

            init(points: Int) { self.points = points }
            init(from decoder: any Decoder) throws {
                _ = try decoder.container(keyedBy: CodingKeys.self).decode(Int.self, forKey: .version)
            }

            func encode(to encoder: any Encoder) throws {
                var fields = encoder.container(keyedBy: CodingKeys.self)
                try fields.encode(2, forKey: .version)
                try fields.encode(points, forKey: .points)
            }
        }
        struct Box<Content: Codable>: Codable {
            var content: Content

            init(_ content: Content) { self.content = content }
            init(from decoder: any Decoder) throws { content = try Content(from: decoder) }
            func encode(to encoder: any Encoder) throws {
                var container = encoder.singleValueContainer()
                try container.encode(content)
            }
        }
        #expect(try lost(Card(points: 1)) == "Card.points")
        #expect(try lost(Box(Card(points: 1))) == "Card.points")
    }

    @Test("each hand-coded case of an enum is judged, and only once", .proves("types-20"))
    func handCodedCases() throws {
        enum Booking: Codable {
            enum CodingKeys: CodingKey { case isRefund, cents, reason }
            case credit(cents: Int), refund(cents: Int, reason: String)

            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: CodingKeys.self)
                let cents = try fields.decode(Int.self, forKey: .cents)
                let isRefund = try fields.decode(Bool.self, forKey: .isRefund)
                self = isRefund ? .refund(cents: cents, reason: "") : .credit(cents: cents)
            }

            func encode(to encoder: any Encoder) throws {
                var fields = encoder.container(keyedBy: CodingKeys.self)
                switch self {
                case .credit(let cents):
                    try fields.encode(false, forKey: .isRefund)
                    try fields.encode(cents, forKey: .cents)
                case .refund(let cents, let reason):
                    try fields.encode(true, forKey: .isRefund)
                    try fields.encode(cents, forKey: .cents)
                    try fields.encode(reason, forKey: .reason)
                }
            }
        }
        var bytes: [UInt8] = []
        #expect(try lost(Booking.credit(cents: 1)) == nil)
        #expect(try WireFormat.encodeAndLookUpForms(Booking.credit(cents: 2), into: &bytes, limit: .max, context: nil))
        #expect(try lost(Booking.refund(cents: 1, reason: "broken")) == "Booking.reason")
    }

    @Test("a coding may flatten an optional, and nest two properties under the name of one", .proves("types-20"))
    func flattened() throws {
        struct Meta: Codable { var source = "" }
        struct Post: Codable {
            enum CodingKeys: CodingKey { case user }
            enum UserKeys: CodingKey { case name, id }
            var user = "a", userID = 7, meta: Meta?

            init(meta: Meta?) { self.meta = meta }
            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: CodingKeys.self)
                let nested = try fields.nestedContainer(keyedBy: UserKeys.self, forKey: .user)
                user = try nested.decode(String.self, forKey: .name)
                userID = try nested.decode(Int.self, forKey: .id)
                meta = try? Meta(from: decoder)
            }

            func encode(to encoder: any Encoder) throws {
                var fields = encoder.container(keyedBy: CodingKeys.self)
                var nested = fields.nestedContainer(keyedBy: UserKeys.self, forKey: .user)
                try nested.encode(user, forKey: .name)
                try nested.encode(userID, forKey: .id)
                try meta?.encode(to: encoder)
            }
        }
        #expect(try lost(Post(meta: nil)) == nil)
        #expect(try lost(Post(meta: Meta())) == nil)
    }

    @Test("the check gives a coder the path that the real encoder gives it")
    func codingPaths() throws {
        struct Located: Codable {
            static let paths = Mutex<[String]>([])

            func encode(to encoder: any Encoder) throws {
                Self.paths.withLock { $0.append(encoder.codingPath.map(\.stringValue).joined(separator: ".")) }
                try 1.encode(to: encoder)
            }

            init() {}
            init(from decoder: any Decoder) {}
        }
        enum Event: Codable { case moved(to: [String: [Located?]]) }
        #expect(try lost(Event.moved(to: ["a": [nil, Located()]])) == nil)
        let paths = Located.paths.withLock { $0 }
        #expect(paths.count > 1 && Set(paths) == ["moved.to.a.1"])
    }

    @Test("a type lists its own properties, and the outermost type those of others", .proves("types-20"))
    func listed() throws {
        struct Shelf: Codable, HasUnstoredProperties {
            static let unstoredProperties: Set<String> = ["Item.note"]
            var items = [Item(note: "b")]
        }
        struct Unqualified: Codable, HasUnstoredProperties {
            static let unstoredProperties: Set<String> = ["note"]
            var items = [Item(note: "b")]
        }
        #expect(try lost([Photo(thumbnail: [1])]) == nil)
        #expect(try lost(Shelf()) == nil)
        #expect(try lost(Unqualified()) == "Item.note")
    }

    private struct Common: Codable {
        var date = Date(), id = UUID(), price = Decimal(string: "19.99"), data = Data([1, 2]), odd = Double.nan
        var link = URL(string: "https://example.org/a"), parts = URLComponents(string: "https://example.org/?a=b")
        var span = DateInterval(start: Date(), duration: 5), day = DateComponents(year: 2020), zone = TimeZone.gmt
        var locale = Locale(identifier: "de_DE"), calendar = Calendar(identifier: .gregorian),
            path = IndexPath(index: 1)
        var time = Duration.seconds(3), range = 1..<3, vector = SIMD2(1, 2), letters = CharacterSet(charactersIn: "ab")
        var length = Measurement(value: 2, unit: UnitLength.meters), indexes = IndexSet(1...3), none: Int?
    }

    @Test("the types of Swift and Foundation raise no alarm", .proves("types-20"))
    func systemTypes() throws { #expect(try lost(Common()) == nil) }

    @Test("a complete type is judged once, also with renamed keys and nil optionals")
    func judgedOnce() throws {
        struct Renamed: Codable {
            enum CodingKeys: String, CodingKey { case name = "client", email = "mail", common, photo, move }
            var name = "a", email: String?, common = Common(), photo = Photo(), move = Coding.Move(x: 1, note: nil)
        }
        var bytes: [UInt8] = []
        #expect(try lost(Renamed()) == nil)
        #expect(try WireFormat.encodeAndLookUpForms(Renamed(name: "b"), into: &bytes, limit: .max, context: nil))
    }
}
