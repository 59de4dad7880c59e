import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private enum Outcome {
    /// Each path gives the amount, and these values stay stored.
    case keeps([String] = ["open", "fragile"])
    /// The same, but an import of JSON refuses this unknown field.
    case keepsUnknown(String)
    /// The error names this, and no state changes.
    case refuses(String)
    /// The same, but an index answers from the stored amounts.
    case refusesToDecode(String)

    func refusal(on path: OrderPath) -> String? {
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
        Row(form: OrderForms.Unlisted.self, upgrade: .keepsUnknown("step")),
        Row(form: OrderForms.UnlistedInLines.self, upgrade: .keepsUnknown("note")),
        Row(form: OrderForms.Renamed.self, upgrade: .keeps(), rollback: .keeps()),
        Row(
            form: OrderForms.RenamedInVersion.self,
            upgrade: .refusesToDecode("step"),
            rollback: .refusesToDecode("stage")
        ),
        Row(form: OrderForms.RenamedAndRaised.self, upgrade: .refuses("amount"), rollback: .refuses("version 1")),
        Row(form: OrderForms.RenamedInLines.self, upgrade: .refuses("note")),
        Row(form: OrderForms.ForgottenKey.self, upgrade: .keepsUnknown("step")),
        Row(form: OrderForms.ForgottenInDecoder.self, upgrade: .refuses("'step'")),
        Row(form: OrderForms.Converted.self, upgrade: .keeps()),
        Row(form: OrderForms.Retyped.self, upgrade: .refuses("step")),
        Row(form: OrderForms.CaughtError.self, upgrade: .refuses("step")),
        Row(form: OrderForms.ConvertedCase.self, upgrade: .keeps()),
        Row(form: OrderForms.RenamedCase.self, upgrade: .refuses("step")),
    ]
}

@Suite(.admitted(.computing)) struct TypeChangeTableTests {
    private func check<Writer: OrderForm, Form: OrderForm>(
        from writer: Writer.Type,
        to form: Form.Type,
        _ outcome: Outcome,
        servers: Int = 1
    ) throws {
        let world = try OrderDeployment<Form>(after: writer, servers: servers)
        for path in OrderPath.allCases {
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
        let world = try OrderDeployment<OrderForms.UnlistedInLines>(after: OrderForms.First.self)
        #expect(world.cluster.typeChecks.entries.map(\.finding.fields) == [["lines.note"]])
    }

    @Test("an import names each field that it drops, once", .proves("types-7"))
    func importReport() throws {
        let world = try OrderDeployment<OrderForms.Removed>(after: OrderForms.First.self)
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
        let world = try OrderDeployment<OrderForms.RenamedInLines>(after: OrderForms.First.self)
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
