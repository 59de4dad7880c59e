import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster

private typealias Forms = OrderForms

private enum Answer: Equatable {
    /// The path accepts the order, and names these stored fields as lost or changed.
    case names([String])
    /// The path refuses the order, and its error has these words.
    case refuses([String])
}

/// Why one path answers differently from a turn.
private struct Exception {
    let path: OrderPath
    let answer: Answer

    /// A check is silent about what a build declares: a listed field, or a new sort of value in a higher version.
    static let intended = Self(path: .start, answer: .names([]))
    /// An import names only fields that go. A value that the type reads counts as converted.
    static let readByImport = Self(path: .importing, answer: .names([]))

    /// JSON passes through the type, so it cannot carry a field that the type does not know.
    static func unknownInJSON(_ path: OrderPath, _ word: String) -> Self { Self(path: path, answer: .refuses([word])) }

    /// A check and the plan of a replacement show a value that decoding changes. A turn does not overwrite it.
    static func refusedByTurn(_ word: String) -> Self { Self(path: .turn, answer: .refuses([word])) }

    /// The operator edits the stored form, so the error names the field that this form lacks.
    static func missingInEdit(_ word: String) -> Self { Self(path: .repair, answer: .refuses([word])) }
}

private struct Change: CustomTestStringConvertible {
    let writer: any OrderForm.Type
    let form: any OrderForm.Type
    let answer: Answer
    let exceptions: [Exception]

    init(
        from writer: any OrderForm.Type = Forms.First.self,
        to form: any OrderForm.Type,
        _ answer: Answer,
        but exceptions: [Exception] = []
    ) {
        self.writer = writer
        self.form = form
        self.answer = answer
        self.exceptions = exceptions
    }

    var testDescription: String { "\(writer) to \(form)" }

    /// The changes of a state in *Changing your types*, and their likely mistakes.
    static let all: [Change] = [
        Change(to: Forms.Added.self, .names([])),
        Change(from: Forms.Added.self, to: Forms.First.self, .names([]), but: [.unknownInJSON(.importing, "tag")]),
        Change(to: Forms.AddedToLines.self, .names([])),
        Change(to: Forms.RequiredInLines.self, .refuses(["weight"])),
        Change(from: Forms.OptionalStep.self, to: Forms.RequiredStep.self, .names([])),
        Change(to: Forms.Removed.self, .names(["lines.note", "step"]), but: [.intended]),
        Change(to: Forms.RemovedInVersion.self, .names([]), but: [.unknownInJSON(.importing, "step")]),
        Change(to: Forms.Unlisted.self, .names([]), but: [.unknownInJSON(.importing, "step")]),
        Change(to: Forms.UnlistedInLines.self, .names([]), but: [.unknownInJSON(.importing, "note")]),
        Change(to: Forms.Renamed.self, .names([])),
        Change(to: Forms.RenamedInVersion.self, .refuses(["step"]), but: [.missingInEdit("stage")]),
        Change(to: Forms.RenamedAndRaised.self, .refuses(["amount"]), but: [.missingInEdit("total")]),
        Change(to: Forms.RenamedInLines.self, .refuses(["note"])),
        Change(to: Forms.ForgottenKey.self, .names([]), but: [.unknownInJSON(.importing, "step")]),
        Change(to: Forms.ForgottenInDecoder.self, .refuses(["step"])),
        Change(to: Forms.ForgottenInEncoder.self, .refuses(["step"])),
        Change(to: Forms.Converted.self, .names(["step"]), but: [.intended, .readByImport]),
        Change(to: Forms.Retyped.self, .refuses(["step"])),
        Change(to: Forms.CaughtError.self, .refuses(["step"])),
        Change(to: Forms.ConvertedCase.self, .names(["step"]), but: [.readByImport]),
        Change(to: Forms.RenamedCase.self, .refuses(["step"])),
        Change(to: Forms.WithoutCase.self, .refuses(["step"])),
        Change(to: Forms.Fallback.self, .names(["step"]), but: [.readByImport, .refusedByTurn("step")]),
        Change(from: Forms.TagList.self, to: Forms.TagSet.self, .names(["tags"]), but: [.readByImport]),
    ]
}

extension Answer {
    /// Keeps only the names of fields.
    fileprivate init(refusal text: String) {
        let words = Set(text.split { !$0.isLetter }.map(String.init))
        self = .refuses(["amount", "note", "stage", "step", "tag", "tags", "total", "weight"].filter(words.contains))
    }

    /// Takes the places at which two JSON values differ, such as `lines[0].note`.
    fileprivate init(differences: [String]) {
        let fields = differences.map { $0.replacing(#/\[\d*\]/#, with: "") }
        self = .names(Set(fields).subtracting(["visits"]).sorted())
    }
}

extension OrderDeployment {
    fileprivate func answer(on path: OrderPath) throws -> Answer {
        do {
            switch path {
            case .start:
                let findings = try simulation.run { try await cluster.checkTypes([Order.self]) }.findings
                let fields = Set(findings.filter { $0.effect != .kept }.flatMap(\.fields)).sorted()
                let isRefused = findings.contains { $0.effect == .refused }
                return isRefused ? Answer(refusal: fields.joined(separator: " ")) : .names(fields)
            case .migration:
                let plan = try simulation.run { try await cluster.migrate(Order.self, isDryRun: true) }
                let warnings = plan.warnings.filter { $0.hasPrefix("in a sample") }
                if let text = warnings.first(where: { $0.contains("cannot be") }) { return Answer(refusal: text) }
                let lists = warnings.compactMap { $0.components(separatedBy: ": ").last }
                return .names(lists.flatMap { $0.components(separatedBy: ", ") }.sorted())
            case .importing: return .names(try simulation.run { try await importExport() }.droppedFields)
            case .repair:
                let steps = try simulation.run { try await replace() }.plan.steps
                return Answer(differences: steps.filter { $0.old != nil }.compactMap(\.name))
            default:
                // A turn reports nothing, so the stored order answers for it.
                let before = try stored(path)
                _ = try simulation.run { try await amount(on: path) }
                let differences = try JSONDifference.all(from: before, to: stored(path))
                return Answer(differences: differences.filter { $0.old != nil }.map(\.path))
            }
        } catch let error as ClusterError {
            return Answer(refusal: "\(error)")
        }
    }
}

@Suite(.admitted(.computing)) struct LostFieldTableTests {
    private func check<Writer: OrderForm, Form: OrderForm>(_ writer: Writer.Type, _ form: Form.Type, _ change: Change)
        throws
    {
        let world = try OrderDeployment<Form>(after: writer)
        for path in [OrderPath.start, .migration, .turn, .importing, .repair] {
            if path == .migration && Writer.version == Form.version { continue }
            let expected = change.exceptions.first { $0.path == path }?.answer ?? change.answer
            let found = try world.answer(on: path)
            #expect([path: found] == [path: expected])
        }
    }

    @Test(
        "a turn, a check, a plan, an import and a replacement name the same fields",
        arguments: Change.all
    )
    private func sameFields(change: Change) throws { try check(change.writer, change.form, change) }
}
