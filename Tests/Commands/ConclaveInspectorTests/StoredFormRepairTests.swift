import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite("Repairs of states with fields that the type does not know", .admitted(.computing))
struct StoredFormRepairTests {
    /// A later build of `Till`. It has a list in place of the set, so that a test chooses the stored order.
    private struct LaterTill: Codable {
        var total = 0
        var serial = 1
        var amount = Decimal(0)
        var at = Date(timeIntervalSince1970: 1_767_225_600)
        var tags = (10..<40).map { "\($0)" }
        var bills: [Int] = []
        var unknown = [2, 1]

        var reversed: Self { Self(tags: tags.reversed()) }
    }

    private struct Nest: DurableBehavior {
        static let kind = "nest"
        var groups: Set<Set<Int>> = []
        var lists: [Double: [Int]] = [:]
        var rows: [Set<Int>] = []

        mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
    }

    /// Without a type, its `state` is the same as in an export of data format 5.
    private func line(_ till: LaterTill, type: (any DurableBehavior.Type)? = nil) throws -> String {
        let state = StoredState(version: 0, bytes: try encodeDurable(till))
        let text = StateLine.text(of: state, try ActorKey(kind: "till", key: "a"), type: type)
        return text.replacing(#/"revision":"\w+",/#, with: "")
    }

    private func state(of line: String) throws -> StoredState? {
        try StateLine.entry(Array(line.utf8), line: 1, of: ClusterName("till"), type: Till.self)?.entry?.state
    }

    @Test("the order of a set is no change for a correction or an import")
    func plans() throws {
        let world = try RepairWorld()
        let first = try line(LaterTill())
        let reordered = try line(LaterTill().reversed)
        try world.repair { try await $0.importStates([first], of: "till", requestID: "1") }
        let imported = try world.repair {
            try await $0.importStates([reordered], of: "till", replacing: true, requestID: "2")
        }
        #expect(imported.plan.steps.isEmpty)

        let corrected = try world.repair { repairs in
            let old = try await repairs.state("a", of: "till")
            let json = old.json.replacing(#""total":0"#, with: #""total":5"#).replacing("2026", with: "2027")
            return try await repairs.replaceState("a", of: "till", with: json, revision: old.revision, requestID: "3")
        }
        #expect(corrected.plan.steps.map(\.name) == ["at", "total"])
        #expect(corrected.plan.steps.first?.new == #""2027-01-01T00:00:00.000Z""#)
    }

    @Test("nested sets and dictionaries are shown in one order, and lists in their own")
    func shownOrder() throws {
        struct LaterNest: Codable {
            var groups = [[9, 8, 7], [5], [2, 1]]
            var lists: [Double: [Int]] = [3: [], 2: [2, 1], 1: [5], 4: [], 5: []]
            var rows = [[4, 3], [2, 1]]
            var unknown = [2, 1]
        }
        let json = try #require(Nest.shownState(StoredState(version: 0, bytes: encodeDurable(LaterNest())))).json
        let expected = """
            {"groups":[[1,2],[5],[7,8,9]],"lists":[1,[5],2,[2,1],3,[],4,[],5,[]],"rows":[[3,4],[1,2]],"unknown":[2,1]}
            """
        #expect(try JSONTree(parsing: Array(json.utf8)).matches(JSONTree(parsing: Array(expected.utf8))), "\(json)")
    }

    @Test("a stored form is imported unchanged, and without 'stored' its dates must be text")
    func dates() throws {
        func edited(_ line: String) -> String {
            line.replacing(#/,"stored":".*"|,"unknown":\[2,1\]/#, with: "")
        }
        let old = try line(LaterTill())
        let new = try line(LaterTill(), type: Till.self)
        #expect(old.contains(#""at":788918400.0"#) && new.contains(#""at":"2026-01-01T00:00:00.000Z""#))
        for line in [old, new] { #expect(try state(of: line)?.bytes == encodeDurable(LaterTill())) }
        #expect(throws: ClusterError.self) { try state(of: new.replacing("2026", with: "2027")) }

        let actor = try ActorKey(kind: "till", key: "a")
        #expect(try OpenedState<Till>(state(of: edited(new)), of: actor).value.at == LaterTill().at)
        let error = #expect(throws: ClusterError.self) {
            try state(of: edited(old).replacing("788918400.0", with: "1767225600"))
        }
        #expect(error?.description.contains(#""2026-01-01T00:00:00.000Z" for these seconds since 1970"#) == true)
    }
}
