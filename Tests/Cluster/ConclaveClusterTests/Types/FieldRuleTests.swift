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
        try OpenedState(stored, of: actor)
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
        type.differences(in: StoredValue(stored, of: actor))
    }

    private func old() throws -> StoredState { try change(nil, as: Old.self, { $0.cents = 1999 }) }

    /// What a writer of data format 7 has stored for `Renamed`, with the text "b" and the retained `cents`.
    private func retained() throws -> StoredState {
        let data = Data(base64Encoded: "qC4FdG90YWymDsDeG2I5HFjpoILvOB6yBXRvdGFsAAR0ZXh0pQFiBWNlbnRzgc8H")
        return StoredState(version: 1, bytes: [UInt8](try #require(data)))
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

    @Test("turns carry a retained field with its mark", .proves("types-6"))
    func format() throws {
        let stored = try change(retained(), as: Renamed.self, { $0.text = "a" }, { $0.text = "b" })
        #expect(try stored.bytes == retained().bytes)
    }

    @Test("stored retained values outlast a turn, and a corrected build reads them", .proves("types-6"))
    func storedValues() throws {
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
        // No build writes this form any longer.
        let lines = try storedLines(of: "format-7-retained.txt") { [] }
        let states = try lines.map { StoredState(version: 1, bytes: [UInt8](try #require(Data(base64Encoded: $0)))) }
        let renamed = try open(change(states[0], as: Mistaken.self, { $0.total += 1 }), as: Corrected.self).value
        #expect(renamed.cents == 1999 && renamed.total == 2 && renamed.lines.map(\.note) == ["gift"])
        let caught = try open(change(states[1], as: Catching.self, { $0.cents += "b" }), as: Recovering.self).value
        #expect(caught.old == 1999 && caught.cents == "ab")
    }

    @Test("a retained field does not seem renamed to a later build", .proves("types-6"))
    func noObstacle() throws {
        struct Later: Raised { var total = 0, text = "", tip = 0 }
        #expect(try differences(retained(), as: Later.self).map(\.severity) == [.note])
        #expect(try untypedJSON(change(retained(), as: Later.self, { $0.tip = 1 }).bytes).contains("1999"))
    }

    @Test("a field goes only if it is listed, and comes from a lower version", .proves("types-5", "types-6"))
    func erased() throws {
        struct Unlisted: Raised { var text = "" }
        struct Listed: Raised {
            static let removedFields: Set = ["cents"]
            var total = 0, text = ""
        }
        let kept = try change(old(), as: Unlisted.self, { $0.text = "c" })
        #expect(untypedJSON(kept.bytes) == #"{"text":"c","cents":1999}"#)
        #expect(try differences(old(), as: Unlisted.self).map(\.severity) == [.doubt])
        #expect(try untypedJSON(change(kept, as: Listed.self, { $0.text = "d" }).bytes).contains("1999"))
        for stored in try [old(), retained()] {
            #expect(try !untypedJSON(change(stored, as: Listed.self, { $0.text = "c" }).bytes).contains("1999"))
        }
    }

    @Test("a raised version refuses a field that seems renamed", .proves("types-5"))
    func renamed() throws {
        #expect(clusterFailure { try open(old(), as: Renamed.self) } == .incompatible)
        #expect(clusterFailure { try Renamed.read(old(), of: actor, in: nil) } == .incompatible)
    }

    @Test("a field that is written but not read is refused only if its value would change", .proves("types-5"))
    func overwritten() throws {
        struct Constant: Build {
            static let unstoredProperties: Set<String> = ["cents"]
            var cents = 1999, text = ""

            init() {}
            init(from decoder: any Decoder) throws {
                text = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .text)
            }
        }
        #expect(try untypedJSON(change(old(), as: Constant.self, { $0.text = "a" }).bytes).contains("1999"))
        let other = try change(nil, as: Old.self, { $0.cents = 5 })
        #expect(clusterFailure { try open(other, as: Constant.self) } == .incompatible)
    }

    @Test("a build overwrites a value that decoding changes only if that is its own", .proves("types-8"))
    func unstable() throws {
        struct Lowering: Build {
            var text = ""

            init() {}
            init(from decoder: any Decoder) throws {
                text = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .text).lowercased()
            }
        }
        _ = try change(change(nil, as: Lowering.self, { $0.text = "A" }), as: Lowering.self, { $0.text = "b" })
        // Another build's value can be read, and an export has it as it is stored.
        let stored = StoredState(version: 0, bytes: try encodeDurable(["text": "A"]))
        #expect(try Lowering.read(stored, of: actor, in: nil).text == "a")
        #expect(clusterFailure { try change(stored, as: Lowering.self, { $0.text = "b" }) } == .incompatible)
        #expect(StateLine.text(of: stored, actor, type: Lowering.self).contains(#""text":"A""#))
    }

    @Test("a varying default is stored by the next turn, and not read before", .proves("types-8"))
    func varyingDefaults() throws {
        struct Tagged: Build { var cents = 0, text = "", id = UUID() }
        struct Lenient: Build {
            var cents = 0, text = "", id = UUID()

            init() {}
            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: CodingKeys.self)
                cents = try fields.decode(Int.self, forKey: .cents)
                text = try fields.decode(String.self, forKey: .text)
                id = try fields.decodeIfPresent(UUID.self, forKey: .id) ?? UUID()
            }
        }
        func check<Actor: Build>(_ type: Actor.Type, _ id: (Actor) -> UUID) throws {
            #expect(clusterFailure { try Actor.read(old(), of: actor, in: nil) } == .incompatible)
            let opened = try open(old(), as: type)
            let stored = try #require(try opened.saveAfterRead(storesDefaults: true))
            #expect(try id(Actor.read(stored, of: actor, in: nil)) == id(opened.value))
        }
        try check(Tagged.self, \.id)
        try check(Lenient.self, \.id)
    }

    @Test("an optional that encode(to:) forgets is not lost", .proves("types-5"))
    func forgottenInEncoder() throws {
        struct Forgetful: Raised {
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

    @Test("an operator edits a state with a retained field in the form of the build", .proves("types-6"))
    func edited() throws {
        let json = try #require(Renamed.editableJSON(of: try retained(), actor))
        let tree = try JSONTree(parsing: Array(json.replacing("0", with: "8").utf8))
        let new = try Renamed.state(from: tree, replacing: retained(), mayOpen: true, of: actor)
        #expect(untypedJSON(new.state.bytes) == #"{"total":8,"text":"b","cents":1999}"#)
    }

    @Test("a read does not encode a state for its retained field")
    func readsOnlyDecode() throws {
        struct Reader: Raised {
            var total = 0, text = ""

            func encode(to encoder: any Encoder) { Issue.record("the read has encoded the state") }
        }
        #expect(try Reader.read(retained(), of: actor, in: nil).text == "b")
    }

    @Test("an import drops what a turn would, and no converted or derived field", .proves("types-7"))
    func imports() throws {
        struct Rest: Codable {
            var date: Date?, price: Decimal?, link: URL?, data: Data?, share: Float?
            var stock: [String: OrderForms.BareLine] = [:]
        }
        struct Converting: Raised {
            enum Key: CodingKey { case cents, total, double, rest }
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
        #expect(clusterFailure { try Renamed.state(importing: tree, writer: 0, dates: .refused) } == .incompatible)
    }

    @Test("a refusal shows the declaration to write, or names the newer build")
    func remedies() throws {
        struct First: Build { var lines: [OrderForms.Line] = [] }
        struct Second: Raised {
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

    @Test("an import rounds no number")
    func roundedNumbers() throws {
        struct Declared: Raised {
            var share: Float = 0, sums: [Double] = []
        }
        for writer: UInt64 in [0, 1] {
            for json in [#"{"share":1707954127790,"sums":[]}"#, #"{"share":0,"sums":[1,3544790567247868102]}"#] {
                let tree = try JSONTree(parsing: Array(json.utf8))
                let reason = clusterFailure { try Declared.state(importing: tree, writer: writer, dates: .refused) }
                #expect(reason == .incompatible)
            }
            for json in [#"{"share":0.10,"sums":[1.0,0.1]}"#, #"{"share":4294967296,"sums":[1152921504606846976]}"#] {
                let tree = try JSONTree(parsing: Array(json.utf8))
                #expect(try Declared.state(importing: tree, writer: writer, dates: .refused).dropped.isEmpty)
            }
        }
    }

    @Test("a replacement rounds no number")
    func roundedReplacement() throws {
        struct First: Build { var share = 0 }
        struct Declared: Raised {
            var share: Float = 0
        }
        // A Float can read only the first state.
        for share in [1, 1_707_954_127_790] {
            let stored = try change(nil, as: First.self, { $0.share = share })
            func failure(_ number: String, as type: (some Build).Type) throws -> ClusterError.Reason? {
                let tree = try JSONTree(parsing: Array(#"{"share":\#(number)}"#.utf8))
                return clusterFailure {
                    try type.state(from: tree, replacing: stored, mayOpen: true, of: actor)
                }
            }
            #expect(try failure("1707954127790", as: Declared.self) == .incompatible)
            #expect(try failure("0.10", as: Declared.self) == nil)
        }
    }

    @Test("removed fields in an Array lose no value, and a check shows the type", .proves("types-5"))
    func listedInArray() throws {
        struct Declared: Raised {
            static let removedFields = ["cents"]
            var text = ""
        }
        #expect(try untypedJSON(change(old(), as: Declared.self, { $0.text = "a" }).bytes).contains("1999"))
        let remedy = try #require(try differences(old(), as: Declared.self).first).remedy
        #expect(remedy.contains(#"removedFields: Set<String> = ["cents"]"#))
    }

    @Test("the checks report a default that varies, and an integer that became a date", .proves("types-8"))
    func altered() throws {
        struct Tagged: Build { var cents = 0, text = "", id = UUID(), tags = Set(0..<20), other: UUID? = UUID() }
        struct Dated: Build {
            var cents = Date.distantPast, text = ""
        }
        let found = try differences(old(), as: Tagged.self) + differences(old(), as: Dated.self)
        #expect(found.map(\.fields) == [["id"], ["cents"]] && found.allSatisfy { $0.effect == .altered })
        #expect(found.map(\.severity) == [.problem, .problem])
        #expect(clusterFailure { try open(old(), as: Dated.self) } == .incompatible)
        #expect(try differences(change(old(), as: Tagged.self, { $0.text = "a" }), as: Tagged.self).isEmpty)
    }
}

#if os(Linux)
    private struct Trapping: Raised {
        static let traps = Atomic(0)
        static let removedFields: Set = ["text"]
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
