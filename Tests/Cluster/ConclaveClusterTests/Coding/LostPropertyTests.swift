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

    @Test("a property without a key is refused once it has a value, wherever it is", .proves("types-20"))
    func nested() throws {
        enum Event: Codable { case none, added(Int, item: Item) }
        let item = Item(name: "a", note: "b")
        #expect(try lost(Item(name: "a")) == nil)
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
        #expect(try lost(Request.register(name: "a", email: "b")) == "Request.email")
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
        struct Wrapper: Codable {
            var item: Item

            init(_ item: Item) { self.item = item }
            init(from decoder: any Decoder) throws { item = try Item(from: decoder) }
            func encode(to encoder: any Encoder) throws { try item.encode(to: encoder) }
        }
        struct Step: CompactCodable {
            var x = 0, y = 0

            init(y: Int) { self.y = y }
            init(reading reader: inout CompactReader) throws { x = try reader.read() }
            func write(to writer: inout CompactWriter) throws { try writer.write(x) }
        }
        #expect(try lost(Wrapper(Item())) == nil)
        #expect(try lost(Wrapper(Item(note: "b"))) == "Item.note")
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
        var sheet = Sheet()
        sheet.kept = 2
        #expect(try lost(sheet) == nil)
        sheet.level = 1
        sheet.rows.append(1)
        #expect(try lost(sheet) == "Sheet.level, Sheet.rows")
        #expect(try lost(Stamped()) == "Stamped.id")
    }

    nonisolated private class Animal: Codable { var name = "" }
    nonisolated private final class Dog: Animal { var tricks = 0 }

    @Test("a subclass that inherits its coding loses its own properties", .proves("types-20"))
    func subclass() throws {
        let dog = Dog()
        #expect(try lost(dog) == nil)
        dog.tricks = 1
        #expect(try lost(dog) == "Dog.tricks")
        #expect(try lost([Animal(), dog]) == "Dog.tricks")
    }

    private final class Node: Codable {
        enum CodingKeys: CodingKey { case name, children }
        let lock = Mutex(0)
        var name: String, children: [Node]
        var byName: [String: Node] = [:]
        weak var parent: Node?
        var onChange: () -> Void = {}

        init(_ name: String, _ children: [Node] = []) {
            self.name = name
            self.children = children
            for child in children {
                child.parent = self
                byName[child.name] = child
            }
        }

        convenience init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: CodingKeys.self)
            try self.init(fields.decode(String.self, forKey: .name), fields.decode([Node].self, forKey: .children))
        }
    }

    @Test("what init(from:) rebuilds is not lost, even in a cycle of objects", .proves("types-20"))
    func rebuilt() throws {
        let root = Node("root", (0..<5).map { Node("\($0)", [Node("leaf")]) })
        #expect(try lost(root) == nil)
        #expect(root.children.allSatisfy { $0.parent === root })
        root.byName["other"] = Node("other")
        #expect(try lost(root)?.contains("Node.byName") == true)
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
