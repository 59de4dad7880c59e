import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Each has its own key.
private enum Path: String, CaseIterable { case start, turn, read, index, feed, importing, repair, migration }

private enum Outcome {
    /// Each path gives the amount, and these values stay stored.
    case keeps([String] = ["open", "fragile"])
    /// The same, but an import of JSON refuses this unknown field.
    case keepsUnknown(String)
    /// The error names this, and no state changes.
    case refuses(String)
    /// The same, but an index answers from the stored amounts.
    case refusesToDecode(String)

    func refusal(on path: Path) -> String? {
        switch self {
        case .keeps: nil
        case .keepsUnknown(let field): path == .importing ? field : nil
        case .refuses(let word): word
        case .refusesToDecode(let word): path == .index ? nil : word
        }
    }

    var storedWords: [String] {
        switch self {
        case .keeps(let words): words
        case .keepsUnknown(let field): [field, "fragile"]
        case .refuses, .refusesToDecode: []
        }
    }
}

private struct Row: CustomTestStringConvertible {
    let form: any OrderForm.Type
    let upgrade: Outcome
    var rollback = Outcome.refusesToDecode("version 1")

    var testDescription: String { "\(form)" }

    static let all: [Row] = [
        Row(form: OrderForms.Added.self, upgrade: .keeps(), rollback: .keepsUnknown("tag")),
        Row(form: OrderForms.AddedToLines.self, upgrade: .keeps(), rollback: .keepsUnknown("tag")),
        Row(
            form: OrderForms.RequiredInLines.self,
            upgrade: .refusesToDecode("weight"),
            rollback: .keepsUnknown("weight")
        ),
        Row(form: OrderForms.Removed.self, upgrade: .keeps([])),
        Row(form: OrderForms.RemovedInVersion.self, upgrade: .keepsUnknown("step"), rollback: .keeps(["fragile"])),
        Row(form: OrderForms.Unlisted.self, upgrade: .refuses("'step'")),
        Row(form: OrderForms.UnlistedInLines.self, upgrade: .refuses("note'")),
        Row(form: OrderForms.Renamed.self, upgrade: .keeps(), rollback: .keeps()),
        Row(
            form: OrderForms.RenamedInVersion.self,
            upgrade: .refusesToDecode("step"),
            rollback: .refusesToDecode("stage")
        ),
        Row(form: OrderForms.RenamedAndRaised.self, upgrade: .refuses("'amount'"), rollback: .refuses("version 1")),
        Row(form: OrderForms.RenamedInLines.self, upgrade: .refuses("note'")),
        Row(form: OrderForms.ForgottenKey.self, upgrade: .refuses("'step'")),
        Row(form: OrderForms.ForgottenInDecoder.self, upgrade: .refuses("'step'")),
        Row(form: OrderForms.Converted.self, upgrade: .keeps()),
        Row(form: OrderForms.Retyped.self, upgrade: .refuses("step")),
        Row(form: OrderForms.CaughtError.self, upgrade: .refuses("'step'")),
        Row(form: OrderForms.ConvertedCase.self, upgrade: .keeps()),
        Row(form: OrderForms.RenamedCase.self, upgrade: .refuses("step")),
    ]
}

/// Simulated servers on which one build has stored orders of 1999, and which now run another.
private struct Deployment<Form: OrderForm>: Sendable {
    typealias Order = ListingOrder<Form>

    let simulation = Simulation(seed: 1)
    let servers: SimulatedActorCluster<Void>
    let cluster: ActorCluster
    /// By key, from the first build.
    let export: [String: String]

    init<Writer: OrderForm>(after writer: Writer.Type, servers count: Int = 1) throws {
        servers = try SimulatedActorCluster(simulation, servers: count) { _ in }
        let first = try #require(servers.cluster(on: NodeID(1)))
        export = try simulation.run {
            var lines: [String: String] = [:]
            for key in Path.allCases.map(\.rawValue) {
                let agent = try first.agent(ListingOrder<Writer>.self, key: key)
                _ = try await agent.call(ListingOrder<Writer>.Visit(amount: 1999), timeout: .seconds(30))
                let actor = try ActorKey(kind: "order", key: key)
                let state = try await first.durableActors.read(.seconds(30)) { $0.state(of: actor) }
                lines[key] = state.map { StateLine.text(of: $0, actor, type: ListingOrder<Writer>.self) }
            }
            return lines
        }
        for server in servers.servers { servers.kill(server) }
        for server in servers.servers { try servers.restart(server) }
        for server in servers.servers { try servers.cluster(on: server)?.host(Order.self) }
        try simulation.advance(by: .seconds(3))
        cluster = try #require(servers.cluster(on: NodeID(1)))
    }

    func stored(_ path: Path) throws -> String {
        let actor = try ActorKey(kind: "order", key: path.rawValue)
        let state = try simulation.run { try await cluster.durableActors.read(.seconds(30)) { $0.state(of: actor) } }
        return untypedJSON(try #require(state).bytes)
    }

    /// Nil for a path that has succeeded, and gives no amount.
    func amount(on path: Path) async throws -> Int? {
        let key = path.rawValue
        let repairs = cluster.durableRepairs
        switch path {
        case .start: try await cluster.requireCompatibleTypes([Order.self])
        case .turn: return try await cluster.agent(Order.self, key: key).call(Order.Visit(), timeout: .seconds(30))
        case .read: return try await cluster.state(of: Order.self, key: key).form.amount
        case .index:
            let sum = try await cluster.index(Order.self, by: Form.path).sum(of: Form.path)
            return (Int("\(sum)") ?? 0) / Path.allCases.count
        case .feed:
            for try await page in cluster.changes(of: Order.self) {
                if let change = page.changes.first { return try change.state?.form.amount ?? 0 }
            }
        case .importing:
            try await repairs.importStates([export[key] ?? ""], of: "order", replacing: true, requestID: key)
        case .repair:
            let old = try await repairs.state(key, of: "order")
            // The operator must take a removed field out of the elements of a list.
            let json = old.json.replacing(#""visits":1"#, with: #""visits":2"#).replacing(
                #","note":"fragile""#,
                with: Form.removedFields.isEmpty ? #","note":"fragile""# : ""
            )
            try await repairs.replaceState(key, of: "order", with: json, revision: old.revision, requestID: key)
        case .migration: try await cluster.migrate(Order.self)
        }
        return nil
    }
}

@Suite(.admitted(.computing)) struct TypeChangeTableTests {
    private func check<Writer: OrderForm, Form: OrderForm>(
        from writer: Writer.Type,
        to form: Form.Type,
        _ outcome: Outcome,
        servers: Int = 1
    ) throws {
        let world = try Deployment<Form>(after: writer, servers: servers)
        for path in Path.allCases {
            let before = try world.stored(path)
            let isIdle = path == .migration && Writer.version >= Form.version
            let refusal = isIdle ? nil : outcome.refusal(on: path)
            do {
                let amount = try world.simulation.run { try await world.amount(on: path) }
                let after = try world.stored(path)
                #expect(refusal == nil && amount ?? 1999 == 1999, "\(path)")
                #expect((outcome.storedWords + ["1999"]).allSatisfy { after.contains($0) }, "\(path): \(after)")
            } catch let error as ClusterError {
                // The stored form lacks the new name of a renamed field.
                let words = refusal.map { path == .repair ? [$0, "is missing"] : [$0] } ?? []
                #expect(words.contains { "\(error)".contains($0) }, "\(path): \(error)")
                #expect(try world.stored(path) == before, "\(path)")
            }
        }
    }

    @Test("after an upgrade, each path keeps the value or refuses", .proves("types-5"), arguments: Row.all)
    private func upgrade(row: Row) throws { try check(from: OrderForms.First.self, to: row.form, row.upgrade) }

    @Test("after a rollback, each path keeps the value or refuses", .proves("types-5"), arguments: Row.all)
    private func rollback(row: Row) throws { try check(from: row.form, to: OrderForms.First.self, row.rollback) }

    @Test("three servers refuse a loss with its remedy, and allow a listed one", .proves("types-5"))
    func threeServers() throws {
        let first = OrderForms.First.self
        try check(from: first, to: OrderForms.RenamedAndRaised.self, .refuses("`removedFields`"), servers: 3)
        try check(from: first, to: OrderForms.Removed.self, .keeps([]), servers: 3)
    }

    @Test("a changed message is read whole or refused, in both directions", .proves("durable-20"))
    func messages() throws {
        enum Old: Codable { case pay(Int) }
        enum New: Codable { case pay(Int, tip: Int?), close }
        enum Required: Codable { case pay(Int, tip: Int) }
        let cells: [(any Encodable, any Codable.Type, refusal: String?)] = [
            (Old.pay(1), New.self, nil), (Old.pay(1), Required.self, "tip"), (New.pay(1, tip: nil), Old.self, nil),
            (New.pay(1, tip: 2), Old.self, "tip"), (New.close, Old.self, "close"),
        ]
        for (message, reader, refusal) in cells {
            let found = TypeDifference.all(in: try encodeDurable(message), as: reader)
            #expect(found.map(\.effect) == (refusal == nil ? [] : [.refused]))
            #expect(found.allSatisfy { $0.cause.contains(refusal ?? "") })
        }
    }

    @Test("host alone reports an unlisted field in a list", .proves("types-5"))
    func host() throws {
        let world = try Deployment<OrderForms.UnlistedInLines>(after: OrderForms.First.self)
        #expect(world.cluster.typeChecks.entries.map(\.finding.fields) == [["lines.note"]])
    }

    @Test("an import names each field that it drops, once", .proves("types-7"))
    func importReport() throws {
        let world = try Deployment<OrderForms.Removed>(after: OrderForms.First.self)
        let lines = world.export.values.sorted()
        let receipt = try world.simulation.run {
            try await world.cluster.durableRepairs.importStates(lines, of: "order", replacing: true, requestID: "i")
        }
        #expect(receipt.droppedFields == ["lines.note", "step"])
        #expect(receipt.plan.warnings.count { $0.contains("drops the field") } == 2)
        #expect(try !world.stored(.read).contains("fragile"))
    }

    @Test("a state in this build's form replaces none that has an unlisted field", .proves("types-5"))
    func replacements() throws {
        let world = try Deployment<OrderForms.UnlistedInLines>(after: OrderForms.First.self)
        let repairs = world.cluster.durableRepairs
        let json = #"{"visits":1,"amount":1,"step":"","lines":[{"count":1}]}"#
        for isImport in [true, false] {
            let error = #expect(throws: ClusterError.self) {
                _ = try world.simulation.run { () -> DurableRepairs.Receipt in
                    let line = #"{"key":"read","state":\#(json)}"#
                    if isImport {
                        return try await repairs.importStates([line], of: "order", replacing: true, requestID: "i")
                    }
                    let revision = try await repairs.state("read", of: "order").revision
                    return try await repairs.replaceState(
                        "read",
                        of: "order",
                        with: json,
                        revision: revision,
                        requestID: "r"
                    )
                }
            }
            #expect(error?.reason == .incompatible && error?.description.contains("'lines.note'") == true)
        }
    }
}
