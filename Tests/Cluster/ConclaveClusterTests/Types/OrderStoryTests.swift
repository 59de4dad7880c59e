import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private protocol Build: DurableBehavior {}

extension Build {
    static var kind: String { "order" }
    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}

    static func turn(_ stored: StoredState?, _ change: (inout Self) -> Void) throws -> StoredState {
        let actor = try ActorKey(kind: kind, key: "17")
        let opened = try OpenedState<Self>(stored, of: actor)
        change(&opened.value)
        return try #require(try opened.save())
    }
}

private struct BuildA: Build { var client = "", lines = [OrderForms.BareLine()], coupon: String? }
private struct BuildB: Build { var customer = "", lines = [OrderForms.BareLine()], coupon: String? }

private struct BuildC: Build {
    enum CodingKeys: String, CodingKey { case customer = "client", lines, coupon, email }
    var customer = "", lines: [OrderForms.Line] = [], coupon: String?, email = ""
}

private struct BuildD: Build {
    static let version = 1
    static let removedFields: Set = ["email"]
    var client = "", lines: [OrderForms.BareLine] = [], coupon: String?
}

/// The steps of *How stored types evolve*.
@Suite(.admitted(.computing)) struct OrderStoryTests {
    @Test("an order keeps its fields through a rename, a rollback and a raised version")
    func story() throws {
        let first = try BuildA.turn(nil) { $0.client = "Ada" }
        #expect(untypedJSON(first.bytes) == #"{"client":"Ada","lines":[{"count":1}]}"#)
        #expect(clusterFailure { try BuildB.turn(first) { $0.coupon = "spring" } } == .incompatible)

        let newer = try BuildC.turn(first) {
            $0.lines[0].note = "gift"
            $0.email = "ada@example.com"
        }
        let inserted = try BuildA.turn(newer) { $0.lines.insert(.init(count: 2), at: 0) }
        let expected = #"{"client":"Ada","lines":[{"count":2},{"count":1,"note":"gift"}],"email":"ada@example.com"}"#
        #expect(untypedJSON(inserted.bytes) == expected)
        let removed = try BuildA.turn(newer) { $0.lines = [] }
        #expect(untypedJSON(removed.bytes) == #"{"client":"Ada","lines":[],"email":"ada@example.com"}"#)
        #expect(clusterFailure { try BuildA.turn(newer) { $0.lines[0].count = 2 } } == .incompatible)

        let raised = try BuildD.turn(newer) { $0.client = "Eve" }
        #expect(untypedJSON(raised.bytes) == #"{"client":"Eve","lines":[{"count":1,"note":"gift"}]}"#)
        #expect(clusterFailure { try BuildA.turn(raised) { $0.coupon = "spring" } } == .incompatible)
    }
}
