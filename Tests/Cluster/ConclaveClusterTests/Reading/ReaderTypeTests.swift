import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private enum OldStep: Codable { case placed }
private enum NewStep: Codable { case placed, refunded }
private struct OldLine: Codable { var step: OldStep }
private struct CouponLine: Codable { var step: OldStep, coupon: String? }
private struct NumberedLine: Codable { var step: OldStep, coupon: Int? }
private struct NewLine: Codable { var step: NewStep, coupon: String? }

private protocol Coupons: Sendable { static var known: [String] { get } }
private enum NoCoupons: Coupons { static let known: [String] = [] }
private enum SpringCoupons: Coupons { static let known = ["spring"] }

/// Has another text each time, as an error with a `Set` has in each process.
private struct UnknownCoupon: Error {
    private static let count = Atomic(0)
    let number = count.add(1, ordering: .relaxed).newValue
}

private struct CheckedLine<Valid: Coupons>: Codable {
    var step: OldStep
    var coupon: String?

    init(from decoder: any Decoder) throws {
        let line = try CouponLine(from: decoder)
        if let coupon = line.coupon, !Valid.known.contains(coupon) { throw UnknownCoupon() }
        step = line.step
        coupon = line.coupon
    }
}

/// Its builds differ only in what the value of `init()` does not show.
private struct Cart<Line: Codable & Sendable>: DurableBehavior {
    static var kind: String { "cart" }
    var lines: [Line] = []

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) { turn.delete() }
}

private struct WideCart: DurableBehavior {
    static let kind = "cart"
    var lines: [NewLine] = []
    var step = NewStep.refunded
    var gifts: [String: Int] = [:]

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

/// Has forgotten `lines`.
private struct ForgetfulCart: DurableBehavior {
    static let kind = "cart"
    static let version = 1

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

/// Server 1 hosts the carts. The others have no type for them.
private struct CartWorld {
    static let plain = #"{"step":{"placed":{}}}"#
    static let withCoupon = #"{"step":{"placed":{}},"coupon":"spring"}"#
    static let refunded = #"{"step":{"refunded":{}}}"#

    let world: DurableWorld
    let carts: DurableRef<Cart<NewLine>>
    var position: String?

    init() throws {
        world = try DurableWorld { $0.durable.feedLimits.pageChanges = 1 }
        carts = try world.cluster(NodeID(1)).host(Cart<NewLine>.self)
    }

    /// One command stores all keys.
    func store(_ line: String, in keys: [String]) throws {
        let repairs = try world.cluster(NodeID(1)).durableRepairs
        let lines = keys.map { #"{"key":"\#($0)","state":{"lines":[\#(line)]}}"# }
        let id = "\(world.simulation.time)"
        _ = try world.simulation.run {
            try await repairs.importStates(lines, of: "cart", replacing: true, requestID: id)
        }
    }

    /// The keys up to a current page. The reader starts again for each page, on the next server.
    mutating func keys<Actor: DurableBehavior>(readAs type: Actor.Type, pages: Int = 20) throws -> [String] {
        var keys: [String] = []
        for number in 0..<pages {
            let changes = try world.cluster(world.running[number % 3]).changes(of: type, after: position)
            let found = try world.simulation.run { try await changes.first { _ in true } }
            let page = try #require(found)
            keys += page.changes.map(\.key)
            position = page.end
            if page.isCurrent { break }
        }
        return keys
    }

    mutating func exportedCount(on server: UInt64, isTable: Bool) throws -> Int? {
        var request = ExportRequest(kind: "cart")
        request.isTable = isTable
        request.source = position.map { .changes(after: $0) } ?? .firstLoad
        let repairs = try world.cluster(NodeID(server)).durableRepairs
        let page = try world.simulation.run { [request] in
            try await repairs.exportPage(request, after: nil, timeout: .seconds(10))
        }
        position = page.position
        return page.total
    }
}

@Suite(.admitted(.computing)) struct ReaderTypeTests {
    @Test("an upgrade and a rollback each repeat all keys once, and miss no deletion", .proves("feed-6"))
    func addedField() throws {
        var shop = try CartWorld()
        try shop.store(CartWorld.plain, in: ["\\u0000", "b", "c"])
        #expect(try shop.keys(readAs: Cart<NewLine>.self) == ["\0", "b", "c"])
        shop.carts.send(Done(), to: "b")
        try shop.world.simulation.advance(by: .seconds(2))
        #expect(try shop.keys(readAs: WideCart.self) == ["\0", "c", "b"])
        #expect(try shop.keys(readAs: WideCart.self) == [])
        #expect(try shop.keys(readAs: Cart<NewLine>.self, pages: 1) == ["\0"])
        #expect(try shop.keys(readAs: WideCart.self) == ["\0", "c"])
    }

    @Test("a new field of an element, or a new case, repeats the keys from its first use", .proves("feed-6"))
    func nestedChanges() throws {
        var shop = try CartWorld()
        try shop.store(CartWorld.plain, in: ["a"])
        try shop.store(CartWorld.withCoupon, in: ["b"])
        try shop.store(CartWorld.refunded, in: ["c"])
        #expect(try shop.keys(readAs: Cart<OldLine>.self) == ["a", "b", "c"])
        try shop.store(CartWorld.withCoupon + "," + CartWorld.plain, in: ["b"])
        for keys in [["b"], []] { #expect(try shop.keys(readAs: Cart<OldLine>.self) == keys) }
        for keys in [["c", "b"], []] { #expect(try shop.keys(readAs: Cart<CouponLine>.self) == keys) }
        for keys in [["c", "b"], []] { #expect(try shop.keys(readAs: Cart<NewLine>.self) == keys) }
    }

    @Test("an error's text repeats no key, but a type that reads one more state does", .proves("feed-2", "feed-6"))
    func varyingError() throws {
        var shop = try CartWorld()
        try shop.store(#"{"step":{"placed":{}},"coupon":"fall"}"#, in: ["a"])
        try shop.store(CartWorld.withCoupon, in: ["b"])
        try shop.store(CartWorld.plain, in: ["c"])
        for keys in [["a", "b", "c"], []] { #expect(try shop.keys(readAs: Cart<CheckedLine<NoCoupons>>.self) == keys) }
        for keys in [["a", "b", "c"], []] {
            #expect(try shop.keys(readAs: Cart<CheckedLine<SpringCoupons>>.self) == keys)
        }
    }

    @Test("a state that loses an unknown case repeats no key while another has that case", .proves("feed-2"))
    func sharedCause() throws {
        var shop = try CartWorld()
        try shop.store(CartWorld.refunded, in: ["a", "b"])
        #expect(try shop.keys(readAs: Cart<OldLine>.self) == ["a", "b"])
        try shop.store(CartWorld.plain, in: ["a"])
        #expect(try shop.keys(readAs: Cart<OldLine>.self) == ["a"])
    }

    @Test("a new value in a field of the wrong type repeats no other key", .proves("feed-2"))
    func wrongType() throws {
        var shop = try CartWorld()
        try shop.store(CartWorld.withCoupon, in: ["a"])
        try shop.store(CartWorld.plain, in: ["b"])
        #expect(try shop.keys(readAs: Cart<NumberedLine>.self) == ["a", "b"])
        try shop.store(#"{"step":{"placed":{}},"coupon":"fall"}"#, in: ["a"])
        #expect(try shop.keys(readAs: Cart<NumberedLine>.self) == ["a"])
    }

    @Test("a position that hashes texts repeats no key behind an unreadable state", .proves("feed-2"))
    func positionWithText() throws {
        var shop = try CartWorld()
        try shop.store(CartWorld.refunded, in: ["a", "b"])
        _ = try shop.keys(readAs: Cart<OldLine>.self)
        let saved = try ChangePosition.read(#require(shop.position))
        let typed = try #require(try TypedPosition(stored: saved.position))
        var unread = try #require(typed.unread)
        unread.digest = 3_320_599_948_197_206_329  // as that release computes it
        let old = TypedPosition(typed.position, roundEnd: typed.roundEnd, type: typed.type, unread: unread)
        shop.position = old.stored.text(origin: saved.origin)
        for _ in 0..<2 { #expect(try shop.keys(readAs: Cart<OldLine>.self) == []) }
    }

    @Test("a kept field of a lower version counts as unread, so a corrected reader gets it", .proves("feed-6"))
    func keptField() throws {
        let world = try DurableWorld(servers: 1)
        let replica = try world.cluster(NodeID(1)).replica
        let actor = try ActorKey(kind: "cart", key: "a")
        let old = StoredState(version: 0, bytes: try encodeDurable(Cart<OldLine>(lines: [OldLine(step: .placed)])))
        let new = try OpenedState<ForgetfulCart>(old, of: actor).rewritten()
        let change = StoredChanges.Change(kind: actor.kind, name: actor.key, stored: new)
        let unread = ForgetfulCart.decode([change], in: replica).flatMap(\.unread)
        #expect(unread.count == 1)
    }

    @Test("long keys of one command that differ only at their ends arrive once", .proves("feed-2"))
    func longKeys() throws {
        var shop = try CartWorld()
        let keys = (1...4).map { String(repeating: "k", count: 254) + "\($0)" }
        try shop.store(CartWorld.withCoupon, in: keys)
        #expect(try shop.keys(readAs: Cart<OldLine>.self) == keys)
    }

    @Test("CSV repeats keys for another type, but not after a position without one", .proves("feed-2", "feed-6"))
    func exports() throws {
        var shop = try CartWorld()
        _ = try shop.world.cluster(NodeID(2)).reference(to: Cart<OldLine>.self)
        try shop.store(CartWorld.withCoupon, in: ["a"])
        #expect(try [2, 2, 1, 1, 3].map { try shop.exportedCount(on: $0, isTable: true) } == [1, 0, 1, 0, 1])
        #expect(try [2, 1].map { try shop.exportedCount(on: $0, isTable: false) } == [0, 0])
        // That position has no digests.
        #expect(try shop.keys(readAs: WideCart.self) == [])
    }

    @Test("without a type, a row has each case and each empty collection")
    func untypedCells() throws {
        let state = StoredState(version: 0, bytes: try encodeDurable(WideCart()))
        let row = try StateCells(state, of: ActorKey(kind: "cart", key: "a"), type: nil)
        let cells = Dictionary(uniqueKeysWithValues: row.cells.map { ($0.column, $0.cell) })
        #expect(cells == ["lines": .text("[]"), "step": .text("refunded"), "gifts": .text("{}")])
    }

    /// With other digests, the feed would repeat the keys for each reader after an upgrade of the library.
    @Test("stored positions keep their place, their type and their unread fields", .proves("feed-2", "feed-6"))
    func storedPositions() throws {
        let actor = try ActorKey(kind: "cart", key: "a")
        let cart = Cart<CouponLine>(lines: [CouponLine(step: .placed, coupon: "spring")])
        let state = StoredState(version: 0, bytes: try encodeDurable(cart))
        let change = StoredChanges.Change(kind: actor.kind, name: actor.key, stored: state)
        let world = try DurableWorld(servers: 1)
        var unread = SkippedFields()
        unread.add(Cart<OldLine>.decode([change], in: try world.cluster(NodeID(1)).replica))
        let summary = try #require(unread.beginning(at: 2).summary)
        let longKey = try ClusterName(String(repeating: "k", count: 255))
        let cursors = [nil, Timed(time: 0, value: actor.key), Timed(time: 6, value: longKey)]
        let expected = cursors.map { cursor in
            let place = ChangePosition(since: 5, cursor: cursor)
            let type = Cart<OldLine>.readerDigest
            return TypedPosition(place, roundEnd: 9, type: type, unread: cursor == nil ? nil : summary)
        }
        let texts = try storedLines(of: "format-7-positions.txt") { expected.map { $0.stored.text(origin: 1) } }
        #expect(try texts.map { try TypedPosition(stored: ChangePosition.read($0).position) } == expected)
    }
}
