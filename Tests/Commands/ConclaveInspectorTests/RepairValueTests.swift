import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite("The values in an operator's JSON", .admitted(.computing))
struct RepairValueTests {
    private struct Sample: DurableBehavior {
        static let kind = "sample"
        enum Code: Int, Codable { case ok = 200 }
        var code = Code.ok
        var note = "old"
        var rate = 0.0
        var cents: [Int] = []
        var price = Decimal(0)
        var expires: Date?
        var links: [URL] = []
        var tags: Set<Int> = []
        var weights: [Double: Int] = [:]

        mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
    }

    private func stored(_ value: Sample) throws -> StoredState {
        StoredState(version: 0, bytes: try encodeDurable(value))
    }

    private func refusal(_ state: String, revision: String = #""revision":"1","#) -> String {
        let line = Array(#"{"key":"a","version":0,\#(revision)"state":\#(state)}"#.utf8)
        do { _ = try StateLine.entry(line, line: 1, of: ClusterName("sample"), type: Sample.self) } catch {
            return "\(error)"
        }
        return ""
    }

    @Test("a number is no date, unless an export of data format 5 has written it")
    func dates() {
        for number in ["1767225600", "1767225600000", "20260101"] {
            #expect(refusal(#"{"expires":\#(number)}"#).contains("'expires' is invalid: a number names no date"))
        }
        #expect(refusal(#"{"expires":1767225600}"#, revision: "").contains("names no date"))
        #expect(refusal(#"{"expires":1e-20}"#, revision: "").isEmpty)
    }

    @Test("a correction takes a number as a date only if that field has had it", arguments: [true, false])
    func datesInCorrections(mayOpen: Bool) throws {
        let actor = try ActorKey(kind: "sample", key: "a")
        let expires = Date(timeIntervalSinceReferenceDate: 788_918_400)
        let old = Sample(rate: 1_767_225_600, cents: [1_767_225_601], expires: expires)
        func corrected(_ number: Int) throws -> Date? {
            let json = try TypedJSON.text(of: old).replacing(#/"2026-.*Z"/#, with: "\(number)")
            let tree = try JSONTree(parsing: Array(json.utf8))
            let new = try Sample.state(
                from: tree,
                replacing: stored(old),
                mayOpen: mayOpen,
                of: actor
            )
            return try OpenedState<Sample>(new.state, of: actor).value.expires
        }
        #expect(try corrected(788_918_400) == expires)
        for number in [1_767_225_600, 1_767_225_601] { #expect(throws: ClusterError.self) { try corrected(number) } }
    }

    @Test("a number that does not fit names its own field", arguments: ["19.99", "99999999999999999999", "-1e30"])
    func numbers(number: String) {
        let text = refusal(#"{"rate":\#(number),"cents":[1,\#(number)],"price":\#(number),"code":200}"#)
        #expect(text.contains("'cents[1]' cannot hold \(number)"), "\(text)")
    }

    @Test("a correction keeps what JSON does not show of other fields")
    func unedited() throws {
        let link = try #require(URL(string: "a", relativeTo: URL(string: "https://shop.test/")))
        let value = Sample(expires: Date(timeIntervalSinceReferenceDate: 1e-20), links: [link], tags: Set(0..<20))
        let old = try stored(value)
        let json = try TypedJSON.text(of: value).replacing("old", with: "new").replacing("19,", with: "20,")
        let actor = try ActorKey(kind: "sample", key: "a")
        let new = try Sample.state(
            from: JSONTree(parsing: Array(json.utf8)),
            replacing: old,
            mayOpen: true,
            of: actor
        )
        let result = try OpenedState<Sample>(new.state, of: actor).value
        #expect(result.note == "new" && result.tags == Set(0..<19).union([20]))
        #expect(result.links.map(\.baseURL) == [link.baseURL] && result.expires == value.expires)
    }

    @Test("sets and dictionaries are shown in one order, and lists in their own")
    func order() throws {
        let weights = Dictionary(uniqueKeysWithValues: (1...6).map { (Double($0), 7 - $0) })
        let json = try #require(Sample.shownState(stored(Sample(cents: [2, 1], tags: Set(1...6), weights: weights))))
            .json
        #expect(json.contains("[2,1]") && json.hasSuffix(#"[1,2,3,4,5,6],"weights":[1,6,2,5,3,4,4,3,5,2,6,1]}"#))
    }

    @Test("a Decimal that is not a number gives valid JSON, and survives an export")
    func notANumber() throws {
        let state = try stored(Sample(price: .nan))
        let actor = try ActorKey(kind: "sample", key: "a")
        _ = try JSONTree(parsing: Array((Sample.shownState(state)?.json ?? untypedJSON(state.bytes)).utf8))
        let line = Array(StateLine.text(of: state, actor, type: Sample.self).utf8)
        #expect(try StateLine.entry(line, line: 1, of: actor.kind, type: Sample.self)?.entry?.state == state)
    }
}
