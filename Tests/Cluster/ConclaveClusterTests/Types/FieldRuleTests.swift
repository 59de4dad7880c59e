import ConclaveCoding
import ConclaveTestSupport
import Foundation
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

    @Test("a retained field stops neither a later build nor a large state", .proves("types-6"))
    func noObstacle() throws {
        struct Later: Raised { var total = 0, text = "", tip = 0 }
        #expect(try differences(retained(), as: Later.self).map(\.severity) == [.note])
        #expect(try untypedJSON(change(retained(), as: Later.self, { $0.tip = 1 }).bytes).contains("1999"))
        let text = String(repeating: "x", count: DurableLimit.stateBytes - 24)
        #expect(try change(retained(), as: Renamed.self, { $0.text = text }).bytes.count <= DurableLimit.stateBytes)
        // A repeated survey must not record the field, or idle states would seem renamed within the version.
        var survey = try #require(FieldSurvey<Renamed>())
        let paths = survey.paths
        _ = survey.add([try retained()], skips: false)
        #expect(survey.paths == paths)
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
