import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct Parcel: DurableBehavior {
    static let kind = "parcel"
    enum Step: Codable { case new, failed(code: Int) }
    enum Size: String, Codable { case small, large }
    struct Line: Codable { var item: String, due: Date? }
    struct Address: Codable { var city = "Oslo", street = "" }

    var name = "", count = 0, price = Decimal(0), weight = 0.0, isPaid = false, patience = Duration.zero
    var step = Step.new, address = Address(), tags = Set<String>(), lines = [Line](), fees = [String: Decimal]()
    var note: String?, sent: Date?, id: UUID?, size: Size?, lastStep: Step?, numbers = [Int]()

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

@Suite(.admitted(.computing)) struct IndexValueTests {
    private func field(_ path: String, in parcel: Parcel = Parcel()) throws -> StateField {
        StateField(try StatePath(path), in: parcel)
    }

    private func stored(_ change: (inout Parcel) -> Void) throws -> StoredState {
        let opened = try OpenedState<Parcel>(nil, of: ActorKey(kind: Parcel.kind, key: "a"))
        opened.value.isPaid = true
        change(&opened.value)
        return try #require(try opened.save())
    }

    @Test("the keys of values have the order of the values, and none begins with another")
    func order() throws {
        let decimals = ["-1e30", "-10.5", "-10", "-9.99", "-0.001", "0", "0.001", "1", "1.01", "10", "1e30"]
        let ascending: [String: [any Encodable]] = [
            "name": ["", "\0", "\0\0", "A", "a", "a\0", "aaaaaaaaa", "aaaaaaaab", "é", "😀"],
            "count": [Int.min, -101, -100, -1, 0, 0.5, 9, 10, 11, 100, UInt128.max],
            "price": decimals.compactMap { Decimal(string: $0) },
            "weight": [-Double.infinity, -1, -1e-300, 0, 1e-300, 2, Double.infinity], "isPaid": [false, true],
            "patience": [-1, 0, 10, 90, 3600].map { Duration.seconds($0) },
            "sent": [Date.distantPast, Date(timeIntervalSince1970: 0), Date.distantFuture],
        ]
        for (path, values) in ascending {
            let keys = try values.flatMap { try field(path).keys(of: $0, needsOrder: true) }
            #expect(zip(keys, keys.dropFirst()).allSatisfy { $0.end < $1 }, "\(path)")
        }
        #expect(SortKey(.double(-0.0)) == SortKey(.double(0)))
        #expect(Literal(plain: "1.50").keys(as: .decimal) == Literal(plain: "15e-1").keys(as: .integer))
    }

    @Test("a field's type is known from init(), or else from the first value")
    func types() throws {
        let expected: [String: FieldType] = [
            "note": .text, "sent": .date, "id": .uuid, "size": .text, "step": .enumCase, "lastStep": .enumCase,
            "tags": .text, "fees.post": .decimal, "address.city": .text, "address": .composite, "lines.due": .unseen,
            "step.failed.code": .unseen, "lines.dew": .untyped, "step.faild": .untyped, "name.first": .untyped,
        ]
        for (path, type) in expected { #expect(try field(path).type == type, "\(path)") }
        let parcel = Parcel(step: .failed(code: 1), lines: [.init(item: "tea", due: nil)])
        #expect(
            try ["lines.due", "lines[0].item", "step.failed.code"].map { try field($0, in: parcel).type } == [
                .date, .text, .integer,
            ]
        )
    }

    @Test("a value of another type, or a misspelled case, is refused")
    func wrongValues() throws {
        let wrong: [(String, any Encodable)] = [
            ("name", 5), ("count", "5"), ("sent", 2027), ("sent", 2027.0), ("weight", Date()), ("weight", Double.nan),
            ("step", "nwe"), ("size", "smal"), ("id", "17"), ("tags", ["a"]), ("patience", 90), ("isPaid", 1),
        ]
        for (path, value) in wrong {
            #expect(throws: ClusterError.self, "\(path)") { try field(path).keys(of: value, needsOrder: false) }
        }
        let step = try field("step")
        #expect(
            try step.keys(of: "failed", needsOrder: false)
                == step.keys(of: Parcel.Step.failed(code: 2), needsOrder: false)
        )
        #expect(throws: ClusterError.self) { try step.keys(of: "new", needsOrder: true) }
    }

    @Test("what this build writes needs no decoding, even with a nil or another case")
    func plainStates() throws {
        let found = (try ClusterName("a"), try stored { $0.lines = [.init(item: "tea", due: nil)] })
        for path in ["note", "size", "tags", "fees.post", "step.failed.code", "lines.due", "patience", "price"] {
            #expect(try IndexDefinition(Parcel.self, fields: [path]).plainListing(of: found) != nil, "\(path)")
        }
    }

    @Test("a packed set equals a sorted array, and gives its memory back")
    func packedSet() {
        var random = TestRandom.seeded()
        let keys = (0..<300).map { _ in SortKey(bytes: random.bytes(1 + random.below(random.below(9) == 0 ? 2400 : 60)))
        }
        var set = PackedSet()
        var model = Set<SortKey>()
        for step in 0..<1500 {
            let key = keys[random.below(keys.count)]
            if random.below(3) == 0 {
                set.remove(key)
                model.remove(key)
            } else {
                set.insert(key)
                model.insert(key)
            }
            guard step.isMultiple(of: 25) else { continue }
            var range = SortRange()
            range.lower = key
            range.upper = keys[random.below(keys.count)]
            let expected = model.filter(range.contains).map(\.bytes).sorted { $0.lexicographicallyPrecedes($1) }
            var found: [[UInt8]] = []
            set.forEach(in: range, descending: step.isMultiple(of: 2)) { bytes in
                found.append(Array(bytes))
                return true
            }
            #expect(found == (step.isMultiple(of: 2) ? expected.reversed() : expected))
            #expect(set.covering(range).count(in: range) == expected.count && set.count == model.count)
        }
        for key in keys { set.remove(key) }
        #expect(set.count == 0 && set.memoryBytes == 0)
    }

    @Test("an entry of an address and a date takes less than 100 bytes")
    func size() throws {
        var set = PackedSet()
        for number in 0..<3000 {
            let values = [[SortKey(.text, text: "customer-000\(number % 97)@example.com".utf8)], [SortKey(.double(1))]]
            for entry in IndexEntry.all(for: try ClusterName("order-\(number)"), values: values) ?? [] {
                set.insert(entry)
            }
        }
        #expect(set.count == 3000 && set.memoryBytes < 100 * set.count)
    }

    @Test("the builder's result for a state that has changed meanwhile is ignored")
    func changeDuringBuild() throws {
        var table = DurableTable()
        let actor = try ActorKey(kind: Parcel.kind, key: "a")
        let old = try stored { $0.count = 1 }
        table.setState(old, of: actor)
        var index = StateIndex(try IndexDefinition(Parcel.self, fields: ["count"]))
        index.start(with: table)
        let late = try #require(index.definition.plainListing(of: (actor.key, old)))
        index.apply(table.setState(try stored { $0.count = 2 }, of: actor))
        index.enter(late, of: (actor.key, old), in: actor.shard.index)
        #expect(index.entries.count == 1)
        index.apply(table.setState(nil, of: actor))
        #expect(index.memoryBytes == 0)
    }

    @Test("a batch recalls the table once, and an index declared within it misses nothing")
    func recall() throws {
        var table = DurableTable()
        let reads = ReplicaReads()
        let actor = try ActorKey(kind: Parcel.kind, key: "a")
        reads.lend(table, after: [])
        #expect(reads.recall() == nil)
        reads.open(table)
        #expect(reads.recall() == [])
        _ = try reads.declare(IndexDefinition(Parcel.self, fields: ["count"]), limitBytes: .max) { _ in }
        #expect(reads.recall() == nil)
        table.setState(try stored { $0.count = 1 }, of: actor)
        #expect(reads.attempt { _, _ in true } == nil)
        reads.lend(table, after: [])
        #expect(reads.attempt { _, indexes in indexes[0].pendingCount } == 1)
        #expect(reads.recall() == [actor.kind])
    }

    @Test("an index beyond a limit fails its queries until the data fits again", .proves("read-4"))
    func limits() throws {
        var table = DurableTable()
        let reads = ReplicaReads()
        _ = try reads.declare(IndexDefinition(Parcel.self, fields: ["numbers", "tags"]), limitBytes: 4000) { _ in }
        reads.open(table)
        func problem(with count: Int?) throws -> String? {
            let state = try count.map { count in
                try stored { $0 = Parcel(tags: Set((0..<count).map(String.init)), numbers: Array(0..<count)) }
            }
            let change = table.setState(state, of: try ActorKey(kind: Parcel.kind, key: "a"))
            reads.lend(table, after: [change])
            return reads.reports(of: change.actor.kind).first?.problem
        }
        #expect(try problem(with: 101)?.contains(#""a" has more than 10000 entries"#) == true)
        #expect(try problem(with: 2) == nil)
        #expect(try problem(with: 20)?.contains("memoryLimitBytes") == true)
        #expect(try problem(with: nil) == nil)
    }

    @Test("a position keeps its format, and a damaged or foreign one is refused")
    func positions() throws {
        var random = TestRandom.seeded()
        let definition = try IndexDefinition(Parcel.self, fields: ["name"])
        let entry = try #require(
            IndexEntry.all(for: ClusterName("17"), values: [[SortKey(.text, text: "ann".utf8)]])?.first
        )
        let text = definition.text(ofPosition: entry)
        #expect(text == "0105626f6f00053238000005c2b8a21c")
        #expect(try definition.position(text) == entry)
        #expect(throws: ClusterError.self) { try IndexDefinition(Parcel.self, fields: ["note"]).position(text) }
        var set = PackedSet()
        set.insert(entry)
        for _ in 0..<testSize(quick: 300, full: 20_000) {
            var bytes = Array(text.utf8.dropLast(random.below(2) * random.below(text.utf8.count)))
            bytes[random.below(bytes.count)] ^= UInt8(1 + random.below(255))
            #expect(throws: ClusterError.self) { try definition.position(String(decoding: bytes, as: UTF8.self)) }
            let forged = SortKey(bytes: random.bytes(random.below(9)))
            let bob = SortKey(.text, text: "bob".utf8)
            let selection = IndexSelection(definition.converter.fields, values: [[bob]], range: nil)
            #expect(selection.page(of: set, descending: random.below(2) == 0, after: forged, limit: 1) == [])
            #expect(!selection.owns(forged, descending: false))
        }
    }

    @Test("damaged states leave no entries behind")
    func garbage() throws {
        var random = TestRandom.seeded()
        var table = DurableTable()
        var index = StateIndex(try IndexDefinition(Parcel.self, fields: ["tags", "price", "patience", "note"]))
        index.start(with: table)
        let actor = try ActorKey(kind: Parcel.kind, key: "a")
        let sound = try stored { $0.tags = ["a", "b"] }
        for _ in 0..<testSize(quick: 300, full: 20_000) {
            var bytes = sound.bytes
            bytes[random.below(bytes.count)] = random.bytes(1)[0]
            index.apply(table.setState(StoredState(version: 0, bytes: bytes), of: actor))
            for found in index.pendingStates {
                let converted = index.definition.converter.convert(found, in: nil)
                index.enter(index.definition.listing(of: found, converted: converted), of: found, in: actor.shard.index)
            }
        }
        index.apply(table.setState(nil, of: actor))
        #expect(index.memoryBytes == 0)
    }
}
