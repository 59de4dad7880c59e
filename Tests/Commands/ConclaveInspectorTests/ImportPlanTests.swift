import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveInspector

@Suite("The plans of imports", .admitted(.computing))
struct ImportPlanTests {
    private let world: RepairWorld

    init() throws { world = try RepairWorld() }

    private func replacing(_ lines: [String], id: String = "i", isForced: Bool = false) throws -> String {
        try world.refusal {
            try await $0.with(\.isForced, isForced).importStates(lines, of: "till", replacing: true, requestID: id).plan
        }
    }

    /// Sends each line as one part, to the inspectors of servers 1 and 2 in turn. Returns the last answer.
    private func spread(_ lines: [String], _ query: String = "request=i", between: () throws -> Void = {}) throws
        -> String
    {
        for (index, line) in lines.enumerated() {
            let isLast = index == lines.count - 1
            let target = "/api/import?kind=till&replace=1&line=\(index + 1)&more=\(isLast ? 0 : 1)&" + query
            let response = try world.viewer(UInt64(index % 2 + 1)).send(target, method: "POST", body: line)
            if isLast || response.status != "200 OK" { return response.body ?? "" }
            if index == 0 { try between() }
        }
        return ""
    }

    private func report(_ body: String) throws -> RepairReport {
        try #require(try? JSONDecoder().decode(RepairReport.self, from: Data(body.utf8)), "\(body)")
    }

    private var collectedBytes: Int {
        get throws { try world.repair { try await $0.read(.seconds(5)) { $0.repairs.sizeBytes } } }
    }

    @Test("an import does not undo the deletion of a kind's last key", .proves("durable-30"))
    func emptyKind() throws {
        try world.add(1)
        let lines = try world.export()
        try world.repair { try await $0.delete("a", of: "till", requestID: "d") }
        #expect(try replacing(lines).contains("was deleted since the export") && world.till() == nil)
        #expect(try world.repair { try await $0.importStates(lines, of: "till", requestID: "j") }.count == 1)
    }

    @Test("another cluster's export replaces any state, with a warning", arguments: [false, true])
    func otherCluster(hasStates: Bool) throws {
        let other = try RepairWorld(seed: 3)
        for key in ["a", "b"] { try other.add(5, to: key) }
        if hasStates { try world.add(1) }
        let text = try replacing(other.export())
        #expect(text.hasPrefix("no error") && text.contains("another cluster") == hasStates, "\(text)")
        #expect(try [world.till("a")?.total, world.till("b")?.total] == [5, 5])
    }

    @Test("an export names no cluster before the table has its history")
    func originOfOldTable() throws {
        #expect(DurableTable().origin == nil)
        try world.add(1)
        #expect(try world.export().allSatisfy { $0.contains(#""cluster":""#) })
    }

    @Test("an import that was stored without a guard is known by its request id", arguments: [false, true])
    func withoutGuards(hasEdit: Bool) throws {
        try world.add(1)
        let lines = try world.export() + (hasEdit ? [RepairWorld.line("b")] : [])
        let repairs = try world.cluster().durableRepairs
        var request = try Repair.Request("i", for: ["import", "till", "true"])
        var part = ImportPart(kind: try ClusterName("till"), lines: 1..<UInt64(lines.count + 1), isLast: true)
        if hasEdit {
            let actor = try ActorKey(kind: "till", key: "a")
            let state = try world.simulation.run { try await repairs.read(.seconds(5)) { $0.state(of: actor) } }
            part.entries = [try .init(key: ClusterName("b"), line: UInt64(lines.count), state: #require(state))]
        } else {
            var progress = ImportProgress()
            progress.content = lines.reduce(0) { ($0 &+ Array($1.utf8).revision).mixed }
            request = progress.requestWithoutChanges(for: request)
        }
        let repair = Repair(request: request, change: .importPart(part), mayGrow: true)
        #expect(try world.simulation.run { try await repairs.submit(repair, .seconds(5)).result } == .done)
        try world.add(50)
        func again(_ lines: [String]) throws -> String {
            try world.refusal { _ in
                try await repairs.importStates(lines, of: "till", replacing: true, requestID: "i").wasRepeated
            }
        }
        #expect(try again(lines) == "no error, but true" && world.add(0) == 51)
        #expect(try again([RepairWorld.line("c")]).contains("has used this request id"))
    }

    @Test("a file without keys is imported with a warning", arguments: [[], ["", " "], [StateLine.bareEnd]])
    func emptyFile(lines: [String]) throws {
        let text = try replacing(lines)
        #expect(text.hasPrefix("no error") && text.contains("has no keys") && world.hasLogged("imports"))
    }

    @Test("a plan shows the edit in a long value")
    func longValue() throws {
        let text = String(repeating: "é", count: 300)
        var plan = DurableRepairs.Plan()
        plan.add(
            [JSONDifference(path: "note", old: text + "lmap" + text, new: text + "lamp" + text)],
            of: try ClusterName("a")
        )
        #expect(plan.steps[0].old?.contains("élmapé") == true && plan.steps[0].new?.contains("élampé") == true)
    }

    @Test("a plan lists each changed field, and counts the steps that it leaves out")
    func manyFields() throws {
        let items = (0..<2000).map { JSONDifference(path: "items[\($0)].price", old: "1", new: "2") }
        var plan = DurableRepairs.Plan()
        plan.add(items + [JSONDifference(path: "note", old: "1", new: "2")], of: try ClusterName("a"))
        #expect(plan.steps.last?.name == "note" && plan.lines.contains("1900 more steps are not listed"))
    }

    @Test("the turns that a forced import undoes do not hide its edit")
    func editAmongUndoneTurns() throws {
        func lines(total: Int) -> [String] { (0..<120).map { RepairWorld.line($0, total: total) } }
        _ = try replacing(lines(total: 1), id: "first")
        var edited = try world.export()
        edited[119] = edited[119].replacing(#""total":1}"#, with: #""total":777}"#)
        _ = try replacing(lines(total: 2), id: "later")
        #expect(try replacing(edited, isForced: true).contains("total 2 -> 777"))
    }

    @Test("several inspectors may share an import, its dry run and its repetition")
    func severalInspectors() throws {
        for key in ["a", "b", "c"] { try world.add(key == "b" ? 2 : 1, to: key) }
        let lines = try world.export().map { $0.replacing(#""total":1}"#, with: #""total":9}"#) }
        let plan = try #require(try report(spread(lines, "request=i&dry-run=1")).plan)
        #expect(try plan.counts == ["change key": 2, "change field": 2] && world.add(0) == 1 && collectedBytes == 0)
        let made = try report(spread(lines, "request=i&plan=\(plan.id)"))
        #expect(
            made.done && made.count == 3 && made.plan == plan && world.hasLogged("replaces 2 states", "total")
        )
        #expect(try world.add(1) == 10 && report(spread(lines)).wasRepeated && world.add(0) == 10)
        #expect(try spread(lines.reversed()).contains("has used this request id") && collectedBytes == 0)
    }

    @Test("a shared import still refuses a later turn and a truncated export", .proves("durable-30"))
    func checksOfSeveralInspectors() throws {
        let keys = ["a", "b", "c"]
        for key in keys { try world.add(1, to: key) }
        let lines = try world.export().map { $0.replacing(#""total":1}"#, with: #""total":9}"#) }
        #expect(try spread(lines.dropLast()).contains("truncated") && collectedBytes == 0)
        let first = try #require(keys.first { lines[0].contains(#""key":"\#($0)""#) })
        #expect(try spread(lines) { try world.add(1, to: first) }.contains("has changed since"))
        #expect(try world.add(0, to: first) == 2 && collectedBytes == 0)
    }

    @Test("an inspector finishes an import whose first part was stored in table version 2")
    func begunInOldTable() throws {
        let state = StoredState(version: 0, bytes: try encodeDurable(Till()))
        let entry = ImportPart.Entry(key: try ClusterName("a"), line: 1, state: state)
        let part = ImportPart(kind: try ClusterName("till"), lines: 1..<2, entries: [entry])
        let first = Repair(request: try .init("i", for: ["import", "till", "false"]), change: .importPart(part))
        try world.repair { try await $0.submit(first, .seconds(5)) }
        func post(_ id: String) throws -> String {
            let target = "/api/import?kind=till&line=2&request=\(id)"
            return try world.viewer(2).send(target, method: "POST", body: RepairWorld.line("b")).body ?? ""
        }
        #expect(try post("j").contains("does not have the earlier lines"))
        let made = try report(post("i"))
        #expect(try made.count == 2 && made.plan?.counts == ["add key": 2] && world.export().count == 2)
    }
}
