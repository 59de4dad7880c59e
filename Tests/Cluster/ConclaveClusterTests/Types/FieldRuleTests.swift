import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private protocol Build: DurableBehavior {}
private protocol Raised: Build {}

extension Build {
    static var kind: String { "order" }
    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

extension Raised { static var version: Int { 1 } }

private struct Old: Build { var cents = 0, text = "", coupon: String? }
private struct Renamed: Raised { var total = 0, text = "" }

@Suite(.admitted(.computing)) struct FieldRuleTests {
    private let actor: ActorKey

    init() throws { actor = try ActorKey(kind: "order", key: "a") }

    private func open<Actor: Build>(_ stored: StoredState?, as type: Actor.Type) throws -> OpenedState<Actor> {
        try OpenedState(stored, of: actor, fieldsOfVersion: type.fieldsOnceHosted([:]))
    }

    /// Runs one turn for each change, in one activation.
    private func change<Actor: Build>(_ stored: StoredState?, as type: Actor.Type, _ turns: ((inout Actor) -> Void)...)
        throws -> StoredState
    {
        let opened = try open(stored, as: type)
        var latest: StoredState?
        for turn in turns {
            turn(&opened.value)
            latest = try opened.save()
        }
        return try #require(latest)
    }

    private func differences(_ stored: StoredState, as type: (some Build).Type) -> [TypeDifference] {
        type.differences(in: StoredValue(stored, of: actor), fieldsOfVersion: type.fieldsOnceHosted([:]))
    }

    private func old() throws -> StoredState { try change(nil, as: Old.self, { $0.cents = 1999 }) }

    private func retained() throws -> StoredState {
        try change(old(), as: Renamed.self, { $0.text = "a" }, { $0.text = "b" })
    }

    @Test("a corrected build gets back a field that was renamed by mistake", .proves("types-6"))
    func corrected() throws {
        struct Corrected: Raised { var cents = 0, text = "", coupon: String? }
        let stored = try change(retained(), as: Renamed.self, { $0.text = "c" })
        #expect(try open(stored, as: Renamed.self).value.total == 0)
        #expect(try open(stored, as: Corrected.self).value.cents == 1999)
        #expect(differences(stored, as: Corrected.self).map(\.severity) == [.note])
        #expect(StateLine.text(of: stored, actor, type: Renamed.self).contains("1999"))
    }

    @Test("the stored form of a retained field does not change")
    func format() throws {
        let text = try Data(retained().bytes).base64EncodedString()
        #expect(text == "qC4FdG90YWymDsDeG2I5HFjpoILvOB6yBXRvdGFsAAR0ZXh0pQFiBWNlbnRzgc8H")
    }

    @Test("stored retained values outlast a turn, and a corrected build reads them", .proves("types-6"))
    func storedValues() throws {
        struct First: Build { var cents = 0, lines: [OrderForms.Line] = [] }
        struct Mistaken: Raised { var total = 0, lines: [OrderForms.RemarkedLine] = [] }
        struct Corrected: Raised { var cents = 0, total = 0, lines: [OrderForms.Line] = [] }
        struct Catching: Raised {
            var cents = ""

            init() {}

            init(from decoder: any Decoder) throws {
                cents = (try? decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .cents)) ?? ""
            }
        }
        struct Recovering: Raised {
            enum CodingKeys: String, CodingKey { case cents, old = "cents~old" }
            var cents = "", old = 0
        }
        let lines = try storedLines(of: "format-7-retained.txt") {
            let first = try change(nil, as: First.self, { $0 = First(cents: 1999, lines: [.init(note: "gift")]) })
            let renamed = try change(first, as: Mistaken.self, { $0.total = 1 })
            let caught = try change(old(), as: Catching.self, { $0.cents = "a" })
            return [renamed, caught].map { Data($0.bytes).base64EncodedString() }
        }
        let states = try lines.map { StoredState(version: 1, bytes: [UInt8](try #require(Data(base64Encoded: $0)))) }
        let renamed = try open(change(states[0], as: Mistaken.self, { $0.total += 1 }), as: Corrected.self).value
        #expect(renamed.cents == 1999 && renamed.total == 2 && renamed.lines.map(\.note) == ["gift"])
        let caught = try open(change(states[1], as: Catching.self, { $0.cents += "b" }), as: Recovering.self).value
        #expect(caught.old == 1999 && caught.cents == "ab")
    }

    @Test("a retained field stops neither a later build nor a large state", .proves("types-6"))
    func noObstacle() throws {
        struct Later: Raised { var total = 0, text = "", tip = 0 }
        #expect(try differences(retained(), as: Later.self).map(\.severity) == [.note])
        #expect(try untypedJSON(change(retained(), as: Later.self, { $0.tip = 1 }).bytes).contains("1999"))
        let text = String(repeating: "x", count: DurableLimit.stateBytes - 24)
        #expect(try change(retained(), as: Renamed.self, { $0.text = text }).bytes.count <= DurableLimit.stateBytes)
        // A repeated scan must not record the field, or idle states would seem renamed within the version.
        var scan = try #require(FieldScan<Renamed>())
        let paths = scan.paths
        _ = scan.add([try retained()], skips: false)
        #expect(scan.paths == paths)
    }

    @Test("a plain removal erases its field, and the list erases a retained one", .proves("types-6"))
    func erased() throws {
        struct Removed: Raised { var text = "" }
        struct Listed: Raised {
            static let removedFields: Set = ["cents"]
            var total = 0, text = ""
        }
        struct Declared: Raised {
            static let listsAllRemovedFields = true
            var total = 0, text = ""
        }
        #expect(try untypedJSON(change(old(), as: Removed.self, { $0.text = "c" }).bytes) == #"{"text":"c"}"#)
        for stored in try [old(), retained()] {
            #expect(try !untypedJSON(change(stored, as: Listed.self, { $0.text = "c" }).bytes).contains("1999"))
            #expect(clusterFailure { try open(stored, as: Declared.self) } == .incompatible)
        }
    }

    @Test("an optional that encode(to:) forgets is not lost", .proves("types-5"))
    func forgottenInEncoder() throws {
        struct Forgetful: Raised {
            static let listsAllRemovedFields = true
            var cents = 0, text = "", coupon: String?

            func encode(to encoder: any Encoder) throws {
                var fields = encoder.container(keyedBy: CodingKeys.self)
                try fields.encode(cents, forKey: .cents)
                try fields.encode(text, forKey: .text)
            }
        }
        let stored = try change(nil, as: Old.self, { $0.coupon = "spring" })
        #expect(clusterFailure { try open(stored, as: Forgetful.self) } == .incompatible)
        #expect(differences(stored, as: Forgetful.self).map(\.fields) == [["coupon"]])
        #expect(try differences(old(), as: Forgetful.self).isEmpty)
        #expect(StateLine.text(of: stored, actor, type: Forgetful.self).contains("spring"))
        let tree = try JSONTree(parsing: Array(#require(Forgetful.editableJSON(of: stored, actor)).utf8))
        #expect(clusterFailure { try Forgetful.state(importing: tree, writer: 0, dates: .refused) } == .incompatible)
    }

    @Test("only a changed element of a list loses its retained field", .proves("types-6"))
    func elements() throws {
        struct First: Build { var lines: [OrderForms.Line] = [] }
        struct Second: Raised { var lines: [OrderForms.RemarkedLine] = [] }
        var stored = try change(
            nil,
            as: First.self,
            { $0.lines = [.init(count: 1, note: "a"), .init(count: 2, note: "b")] }
        )
        stored = try change(stored, as: Second.self, { $0.lines.reverse() })
        stored = try change(stored, as: Second.self, { $0.lines[0].count = 3 })
        #expect(untypedJSON(stored.bytes) == #"{"lines":[{"count":3},{"count":1,"note":"a"}]}"#)
    }

    @Test("an element retains a field in whose place init(from:) puts a default", .proves("types-6"))
    func defaultsInElements() throws {
        struct Item: Codable, Hashable { var id = 0, cents = 0 }
        struct Lenient: Codable, Hashable {
            var id = 0, total = 0

            init(total: Int) { self.total = total }
            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: CodingKeys.self)
                id = try fields.decode(Int.self, forKey: .id)
                total = try fields.decodeIfPresent(Int.self, forKey: .total) ?? 0
            }
        }
        struct First: Build { var list: [Item] = [], set: Set<Item> = [] }
        struct Second: Raised { var list: [Lenient] = [], set: Set<Lenient> = [] }
        var stored = try change(nil, as: First.self) {
            $0.list = [Item(cents: 7), Item(cents: 8)]
            $0.set = Set((1...9).map { Item(id: $0, cents: 11 * $0) })
        }
        stored = try change(stored, as: Second.self, { $0.list.insert(Lenient(total: 5), at: 0) })
        let json = untypedJSON(stored.bytes)
        #expect(json.contains(#"[{"id":0,"total":5},{"id":0,"total":0,"cents":7},{"id":0,"total":0,"cents":8}]"#))
        for id in 1...9 { #expect(json.contains(#"{"id":\#(id),"total":0,"cents":\#(11 * id)}"#)) }
    }

    @Test("an element retains a value whose error the type catches", .proves("types-6"))
    func caughtErrorInElements() throws {
        struct Line: Codable { var count = 1, note = OrderForms.CaughtError.Step() }
        struct First: Build { var lines: [OrderForms.Line] = [], text = "" }
        struct Second: Raised { var lines: [Line] = [], text = "" }
        var stored = try change(nil, as: First.self, { $0.lines = [.init(note: "a")] })
        stored = try change(stored, as: Second.self, { $0.text = "b" })
        #expect(untypedJSON(stored.bytes) == #"{"lines":[{"count":1,"note":0,"note~old":"a"}],"text":"b"}"#)
    }

    @Test("a changed entry of a dictionary retains its field", .proves("types-6"))
    func entries() throws {
        struct First: Build { var named: [String: OrderForms.Line] = [:], paired: [Bool: OrderForms.Line] = [:] }
        struct Second: Raised {
            var named: [String: OrderForms.RemarkedLine] = [:], paired: [Bool: OrderForms.RemarkedLine] = [:]
        }
        var stored = try change(nil, as: First.self, { $0.named["a"] = .init() }, { $0.paired[true] = .init() })
        stored = try change(stored, as: Second.self, { $0.named["a"]?.count = 2 }, { $0.paired[true]?.count = 2 })
        #expect(untypedJSON(stored.bytes).ranges(of: #"{"count":2,"note":"fragile"}"#).count == 2)
    }

    @Test("an operator edits a state with a retained field in the form of the build", .proves("types-6"))
    func edited() throws {
        struct First: Build { var lines = [OrderForms.Line()], cents = 0 }
        struct Second: Raised { var lines: [OrderForms.RemarkedLine] = [], cents = 0 }
        let stored = try change(change(nil, as: First.self, { $0.cents = 6 }), as: Second.self, { $0.cents = 7 })
        let json = try #require(Second.editableJSON(of: stored, actor))
        let tree = try JSONTree(parsing: Array(json.replacing("7", with: "8").utf8))
        let new = try Second.state(from: tree, replacing: stored, mayOpen: true, of: actor, fieldsOfVersion: [])
        #expect(untypedJSON(new.state.bytes) == #"{"lines":[{"count":1,"note":"fragile"}],"cents":8}"#)
    }

    @Test("a read does not encode a state for its retained field")
    func readsOnlyDecode() throws {
        struct Reader: Raised {
            var total: Int?, text = ""

            func encode(to encoder: any Encoder) { Issue.record("the read has encoded the state") }
        }
        #expect(try [old(), retained()].map { try Reader.read($0, of: actor, recorded: []).text } == ["", "b"])
    }

    @Test("a value whose error the type catches is retained under another name", .proves("types-6"))
    func caughtError() throws {
        struct Lenient: Raised { var cents = 0, text = OrderForms.CaughtError.Step() }
        var stored = try change(nil, as: Old.self, { $0.text = "open" })
        stored = try change(stored, as: Lenient.self, { $0.cents = 1 }, { $0.text.number = 2 })
        stored = try change(stored, as: Lenient.self, { $0.cents = 3 })
        #expect(untypedJSON(stored.bytes) == #"{"cents":3,"text":2,"text~old":"open"}"#)
    }

    @Test("an import drops what a turn would, and no converted or derived field", .proves("types-7"))
    func imports() throws {
        struct Rest: Codable {
            var date: Date?, price: Decimal?, link: URL?, data: Data?, share: Float?
            var stock: [String: OrderForms.BareLine] = [:]
        }
        struct Converting: Raised {
            enum Key: CodingKey { case cents, total, double, rest }
            static let listsAllRemovedFields = true
            static let removedFields: Set = ["rest.stock.note"]
            var total = 0, rest = Rest()

            init() {}
            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: Key.self)
                total = try fields.decode(Int.self, forKey: fields.contains(.total) ? .total : .cents)
                rest = try fields.decode(Rest.self, forKey: .rest)
            }

            func encode(to encoder: any Encoder) throws {
                var fields = encoder.container(keyedBy: Key.self)
                try fields.encode(total, forKey: .total)
                try fields.encode(2 * total, forKey: .double)
                try fields.encode(rest, forKey: .rest)
            }
        }
        let json = """
            {"cents":4,"double":8,"rest":{"date":"2026-01-31T12:00:00Z","price":19.99,"link":"https://example.com",
            "data":"AQI=","share":0.1,"stock":{"lamp":{"count":1,"note":"a"}}}}
            """
        let tree = try JSONTree(parsing: Array(json.utf8))
        let (state, dropped) = try Converting.state(importing: tree, writer: 0, dates: .refused)
        #expect(dropped == ["rest.stock.note"])
        #expect(try open(state, as: Converting.self).value.total == 4)
        #expect(try Renamed.state(importing: tree, writer: 0, dates: .refused).dropped == ["cents", "double", "rest"])
    }

    @Test("a refusal shows the declaration to write, or names the newer build")
    func remedies() throws {
        struct First: Build { var lines: [OrderForms.Line] = [] }
        struct Second: Raised {
            static let listsAllRemovedFields = true
            var lines: [OrderForms.BareLine] = []
        }
        let stored = try change(nil, as: First.self, { $0.lines = [.init(note: "a")] })
        let remedy = try #require(differences(stored, as: Second.self).first).remedy
        #expect(remedy.contains(#"static let removedFields: Set<String> = ["lines.note"]"#))
        let tree = try JSONTree(parsing: Array(#"{"lines":[],"email":"e"}"#.utf8))
        let error = #expect(throws: ClusterError.self) {
            _ = try Second.state(importing: tree, writer: 1, dates: .refused)
        }
        for text in ["newer build", "raise `version` and list"] { #expect(error?.description.contains(text) == true) }
    }

    @Test("an import rounds no number of a type that lists all removed fields")
    func roundedNumbers() throws {
        struct Plain: Raised { var share: Float = 0, sums: [Double] = [] }
        struct Declared: Raised {
            static let listsAllRemovedFields = true
            var share: Float = 0, sums: [Double] = []
        }
        for writer: UInt64 in [0, 1] {
            for json in [#"{"share":1707954127790,"sums":[]}"#, #"{"share":0,"sums":[1,3544790567247868102]}"#] {
                let tree = try JSONTree(parsing: Array(json.utf8))
                let reason = clusterFailure { try Declared.state(importing: tree, writer: writer, dates: .refused) }
                #expect(reason == .incompatible)
                #expect(try Plain.state(importing: tree, writer: writer, dates: .refused).dropped.isEmpty)
            }
            for json in [#"{"share":0.10,"sums":[1.0,0.1]}"#, #"{"share":4294967296,"sums":[1152921504606846976]}"#] {
                let tree = try JSONTree(parsing: Array(json.utf8))
                #expect(try Declared.state(importing: tree, writer: writer, dates: .refused).dropped.isEmpty)
            }
        }
    }

    @Test("a replacement rounds no number of a type that lists all removed fields")
    func roundedReplacement() throws {
        struct First: Build { var share = 0 }
        struct Plain: Raised { var share: Float = 0 }
        struct Declared: Raised {
            static let listsAllRemovedFields = true
            var share: Float = 0
        }
        // A Float can read only the first state.
        for share in [1, 1_707_954_127_790] {
            let stored = try change(nil, as: First.self, { $0.share = share })
            func failure(_ number: String, as type: (some Build).Type) throws -> ClusterError.Reason? {
                let tree = try JSONTree(parsing: Array(#"{"share":\#(number)}"#.utf8))
                return clusterFailure {
                    try type.state(from: tree, replacing: stored, mayOpen: true, of: actor, fieldsOfVersion: [])
                }
            }
            #expect(try failure("1707954127790", as: Declared.self) == .incompatible)
            #expect(try failure("1707954127790", as: Plain.self) == nil)
            #expect(try failure("0.10", as: Declared.self) == nil)
        }
    }

    @Test("removed fields in an Array lose no value, and the refusal shows the type", .proves("types-5"))
    func listedInArray() throws {
        struct Declared: Raised {
            static let listsAllRemovedFields = true
            static let removedFields = ["cents"]
            var text = ""
        }
        let error = #expect(throws: ClusterError.self) { _ = try open(old(), as: Declared.self) }
        #expect(error?.description.contains(#"removedFields: Set<String> = ["cents"]"#) == true)
    }

    @Test("the checks report a default that varies, and an integer that became a date", .proves("types-8"))
    func altered() throws {
        struct Tagged: Build { var cents = 0, text = "", id = UUID(), tags = Set(0..<20), other: UUID? = UUID() }
        struct Dated: Build {
            static let listsAllRemovedFields = true
            var cents = Date.distantPast, text = ""
        }
        let found = try differences(old(), as: Tagged.self) + differences(old(), as: Dated.self)
        #expect(found.map(\.fields) == [["id"], ["cents"]] && found.allSatisfy { $0.effect == .altered })
        #expect(found.map(\.severity) == [.note, .problem])
        #expect(try differences(change(old(), as: Tagged.self, { $0.text = "a" }), as: Tagged.self).isEmpty)
    }
}

#if os(Linux)
    private struct Trapping: Raised {
        static let traps = Atomic(0)
        var cents = 0

        init() {}
        init(from decoder: any Decoder) throws {
            cents = try decoder.container(keyedBy: CodingKeys.self).decode(Int.self, forKey: .cents)
            if cents != 0 { Self.traps.add(1, ordering: .relaxed) }
            precondition(cents == 0, "the test's decoding traps")
        }
    }

    @Suite(.admitted(.realTime)) struct FieldRuleTrapTests {
        @Test("an import over a state that traps decodes it once, and names its fields", .proves("types-7"))
        func replaced() async {
            await #expect(processExitsWith: .success) {
                var options = ActorClusterOptions(directory: "", isNewCluster: true)
                options.storage = .memory()
                let cluster = try await ActorCluster(options, in: ActorSystem("orders", workers: 2))
                _ = try cluster.reference(to: Trapping.self)
                let state = try StoredState(version: 0, bytes: encodeDurable(Old(cents: 1)))
                let old = try StateLine.text(of: state, ActorKey(kind: "order", key: "a"), type: nil)
                let repairs = cluster.durableRepairs
                try await repairs.importStates([old], of: "order", requestID: "old", timeout: .seconds(120))
                let receipt = try await repairs.importStates(
                    [#"{"key":"a","state":{"cents":0}}"#],
                    of: "order",
                    replacing: true,
                    requestID: "new",
                    timeout: .seconds(120)
                )
                let count = Trapping.traps.load(ordering: .relaxed)
                precondition(receipt.droppedFields == ["text"] && count == 1, "\(count) traps, \(receipt)")
                await cluster.system.shutdown()
            }
        }
    }
#endif
