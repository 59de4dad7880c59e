import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct Order: DurableBehavior {
    static let kind = "order"
    enum Step: Codable { case new, charging, shipped }
    enum Size: String, Codable { case small, large }
    enum Message: Codable { case fill(Int, Reply<Done>) }
    struct Line: Codable { let wait: Duration, step: Step }
    var step = Step.new, size = Size.small, total = 0, patience = Duration.zero, lines = [Line](), placed: Date?
    var id = UUID(uuidString: "E621E1F8-C36C-495A-93FC-0C247A3E6E5F"), token = "E621E1F8-C36C-495A-93FC-0C247A3E6E5F"

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .fill(let number, let reply) = message else { return }
        step = number.isMultiple(of: 2) ? .charging : .shipped
        total = 10 * number
        patience = .seconds(90)
        lines = [1, 100 * number].map { Line(wait: .seconds($0), step: .new) }
        placed = Date(timeIntervalSince1970: 1_767_268_800 + 86_400 * Double(number))
        reply()
    }
}

private struct RankedOrder: DurableBehavior {
    static let kind = "order"
    static let version = 1
    static let removedFields: Set<String> = ["step", "size", "total", "patience", "lines", "placed", "id", "token"]
    var rank = 3

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

/// It renames the cases of `step`, and makes `size` a number.
private struct RenamedOrder: DurableBehavior {
    static let kind = "order"
    static let version = 1
    static let removedFields: Set<String> = ["size", "total", "patience", "lines", "placed", "id", "token"]
    enum Step: Codable { case paying, sent }
    var step = Step.paying, size = 0

    init() {}

    init(from decoder: any Decoder) throws {
        let old = try decoder.container(keyedBy: CodingKeys.self).decode(Order.Step.self, forKey: .step)
        step = old == .charging ? .paying : .sent
    }

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

@Suite(.admitted(.computing)) struct TypedFilterTests {
    private let world: DurableWorld

    init() throws {
        world = try DurableWorld()
        let orders = try world.cluster(NodeID(1)).host(Order.self)
        _ = try world.cluster(NodeID(2)).reference(to: RankedOrder.self)
        try world.simulation.run { for key in 0..<6 { _ = try await orders.ask("\(key)") { .fill(key, $0) } } }
    }

    private func filter(_ text: String) throws -> KeyFilter {
        try KeyFilter(kind: KindName("order", isJob: false), conditions: text.split(separator: " ").map(String.init))
    }

    private func find(_ text: String, on server: UInt64 = 1) throws -> String {
        let filter = try filter(text)
        let directory = try world.cluster(NodeID(server)).durableActors
        return try world.simulation.run {
            var search = KeySearch(filter, from: .init(), in: directory, budget: .seconds(9), timeout: .seconds(9))
            return try await search.keys(limit: 9).rows.joined()
        }
    }

    @Test("the example in an error shows a date as text")
    func dateInError() {
        let error = #expect(throws: ClusterError.self) { try find("placed<2027") }
        #expect(error?.description.contains("One state has 2026-01-0") == true)
    }

    @Test("a value that its field cannot hold is an error", .proves("durable-26"))
    func wrongValues() {
        let texts = [
            "step!=shiped", "step=.charging", "step='charging'", "step>new", "size!=smal", "placed<2027", "total=many",
            "patience>soon", "lines.step!=nwe", "lines=1",
        ]
        for text in texts { #expect(throws: ClusterError.self, "\(text)") { try find(text) } }
    }

    @Test("a server without the type accepts a case that no state has")
    func withoutType() throws {
        #expect(try find("step=new", on: 3) == "")
        #expect(try find("step!=new", on: 3) == "012345")
    }

    @Test("a value that only older states can hold is found in its stored form")
    func storedForms() throws {
        _ = try world.cluster(NodeID(3)).reference(to: RenamedOrder.self)
        for text in ["step=charging", "step=paying", "step=charging size=small"] {
            #expect(try find(text, on: 3) == "024", "\(text)")
        }
        #expect(throws: ClusterError.self) { try find("step=chargin", on: 3) }
    }

    @Test("a UUID is ordered as text, and text may hold a UUID")
    func identifiers() throws {
        #expect(try find("id>=8 token=\(Order().token.lowercased())") == "012345")
        #expect(try find("id<8") == "")
    }

    @Test("a filter sees the default of a new field, and the fields of another build")
    func otherBuild() throws {
        #expect(try find("rank=3 total>30", on: 2) == "45")
        #expect(try find("rank=null", on: 2) == "")
    }

    @Test("a filter finds the same keys with and without an index", arguments: [false, true])
    func keys(hasIndexes: Bool) throws {
        let cluster = try world.cluster(NodeID(1))
        if hasIndexes {
            let indexes = try [
                cluster.index(Order.self, by: "step", "placed"), cluster.index(Order.self, by: "lines.wait"),
            ]
            try world.simulation.run { for index in indexes { _ = try await index.count() } }
        }
        let expected = [
            "step=new": "", "size=large": "", "patience>3600": "", "patience<10": "", "patience=1.5min": "012345",
            "step=charging total>10": "24", "step=shipped placed<2026-01-05": "13", "step!=shipped": "024",
            "step=shipped placed=2026-01-02T12:00": "1", "lines.wait>5min lines.wait<2": "45", "lines.step=shipped": "",
        ]
        for (text, keys) in expected { #expect(try find(text) == keys, "\(text)") }
        var narrow = try filter("step=shipped placed<2026-01-05")
        narrow.bind(to: try StateConverter(Order.self, paths: narrow.fields.map(\.path)))
        let readStates = try world.directory { [narrow] directory in
            var reader = ShardReader(try ClusterName("order"), onlyStates: true, in: directory, timeout: .seconds(9))
            reader.narrowing = narrow.candidates
            var count = 0
            while let shard = try await reader.next() { count += shard.count }
            return count
        }
        #expect(readStates == (hasIndexes ? 2 : 6))
    }
}
