import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveHTTP
@testable import ConclaveInspector

@Suite("Exports of one moment", .admitted(.computing))
struct ExportTests {
    private static let plain = "/api/export?kind=till&moment=1"
    private static let keyCount = DurableRepairs.partLines + 1

    /// Its export has two pages. Each total is 1.
    private func filledWorld() throws -> RepairWorld {
        let world = try RepairWorld()
        let lines = (1...Self.keyCount).map { RepairWorld.line($0) }
        try world.repair { try await $0.importStates(lines, of: "till", requestID: "i") }
        return world
    }

    private func pages(_ target: String, method: String = "GET", from viewer: Viewer) throws -> [ExportPage] {
        var pages: [ExportPage] = []
        repeat {
            let response = try viewer.send(target + (pages.last?.next.map { "&after=" + $0 } ?? ""), method: method)
            try #require(response.status == "200 OK", "\(response)")
            pages.append(try JSONDecoder().decode(ExportPage.self, from: Data((response.body ?? "").utf8)))
        } while pages.last?.next != nil
        return pages
    }

    private func key(of line: String) throws -> String {
        try #require(try JSONTree(parsing: Array(line.utf8))["key"]?.string)
    }

    @Test("turns between two pages change no line, and an export writes nothing", .proves("export-1"))
    func oneMoment() throws {
        let world = try filledWorld()
        let viewer = try world.viewer(3)
        let before = try pages(Self.plain, from: viewer).flatMap(\.rows)
        let last = try key(of: #require(before.last))
        let first: ExportPage = try viewer.get(Self.plain)
        let released: ExportPage = try viewer.get("/api/export?kind=till")
        try world.add(5, to: last)
        let second: ExportPage = try viewer.get(Self.plain + "&after=" + #require(first.next))
        #expect(first.rows + second.rows == before && second.total == Self.keyCount && second.position == nil)
        // Without `moment`, an export continues on any server, with the states of that time.
        let later: ExportPage = try world.viewer(2).get("/api/export?kind=till&after=" + #require(released.next))
        #expect(later.rows.count == 1 && later.rows[0].contains(#""total":6"#))

        let cluster = try world.cluster()
        let lines = try world.repair { repairs in
            var lines: [String] = []
            try await repairs.exportStates(of: "till") { line in
                if lines.isEmpty { try await repairs.delete(last, of: "till", requestID: "d") }
                lines.append(line)
            }
            return lines
        }
        #expect(try lines.count == Self.keyCount && world.till(last) == nil)
        #expect(try !world.simulation.run { try await cluster.durableActors.isFollowed("till") })
    }

    @Test("an export that is idle, displaced or on another server fails clearly", .proves("export-1"))
    func expiry() throws {
        let world = try RepairWorld()
        let viewer = try world.viewer(3)
        let cluster = try world.cluster(3)
        let open = cluster.repairResources.exports
        let export = try StateExport(ExportRequest(kind: "till"), cluster.durableRepairs, timeout: .seconds(5))
        let cursors = try world.simulation.run {
            (0...OpenExports.limit).map { _ in open.keep(export, on: cluster.local) }
        }
        func answer(_ cursor: String, from viewer: Viewer, more: String = "") throws -> String {
            let response = try viewer.send(Self.plain + more + "&after=" + cursor)
            return response.status + " " + (response.body ?? "")
        }
        #expect(try answer(cursors[0], from: viewer).hasPrefix("409 Conflict The export has expired"))
        let elsewhere = try world.viewer(2).send(Self.plain + "&after=" + cursors[1])
        #expect(elsewhere.status == "409 Conflict" && elsewhere.headers == ["Conclave-Error: other-server"])
        #expect(try answer(cursors[1], from: viewer, more: "&table=1").hasPrefix("400"))
        #expect(try answer(cursors[1], from: viewer).hasPrefix("200") && open.count == OpenExports.limit - 1)
        // The minutes of one server cost less than those of three.
        for server: UInt64 in [1, 2] { world.servers.kill(NodeID(server)) }
        try world.simulation.advance(by: OpenExports.idleTime)
        #expect(try open.count == 0 && answer(cursors[2], from: viewer).contains("has expired"))
        try world.simulation.run {
            _ = open.keep(export, on: cluster.local)
            await cluster.system.shutdown()
        }
        try world.simulation.advance(by: .seconds(1))
        #expect(open.count == 0)
    }

    @Test("a filter exports the matching keys, and a misspelled field is an error")
    func filters() throws {
        let world = try RepairWorld()
        for (total, key) in ["a", "b", "c"].enumerated() { try world.add(total + 1, to: key) }
        let viewer = try world.viewer()
        let rows = try pages("/api/export?kind=till&where=total%3E1", from: viewer).flatMap(\.rows)
        #expect(try rows.map(key).sorted() == ["b", "c"] && rows[0].contains("begins") && rows[1].contains("ends"))
        #expect(try pages("/api/export?kind=till&where=total%3E9", from: viewer).flatMap(\.rows).isEmpty)
        #expect(try viewer.code("/api/export?kind=till&where=totl%3E1") == 400)
        #expect(try viewer.code("/api/export?kind=tll&where=total%3E1") == 404)
        #expect(try viewer.code("/api/follow?kind=tll", method: "POST") == 404)
        #expect(try viewer.code("/api/follow?kind=till&where=totl%3E1", method: "POST") == 400)
        let directory = try world.cluster().durableActors
        #expect(try !world.simulation.run { try await directory.isFollowed("till") })
    }

    @Test("an export after a position has the changed, deleted and unmatched keys", .proves("export-2"))
    func positions() throws {
        let world = try RepairWorld()
        for key in ["same", "changed", "deleted", "leaves"] { try world.add(1, to: key) }
        try world.add(20, to: "enters")
        let query = "?kind=till&where=total%3C10"
        let first = try pages("/api/follow" + query, method: "POST", from: world.viewer())
        #expect(try first.flatMap(\.rows).map(key).sorted() == ["changed", "deleted", "leaves", "same"])
        for (key, number) in [("changed", 1), ("leaves", 10), ("enters", -15)] { try world.add(number, to: key) }
        try world.repair { try await $0.delete("deleted", of: "till", requestID: "d") }
        func changes(after pages: [ExportPage], _ more: String = "") throws -> [ExportPage] {
            let position = HTTPQuery.text(["position": try #require(pages.last?.position)])
            return try self.pages("/api/export" + query + "&" + position + more, from: world.viewer(2))
        }
        let second = try changes(after: first)
        let rows = second.flatMap(\.rows)
        #expect(try rows.prefix(2).map(key).sorted() == ["changed", "enters"])
        let removals = [#"{"key":"deleted","deleted":true}"#, #"{"key":"leaves","unmatched":true,"export":"ends"}"#]
        #expect(Array(rows.dropFirst(2)) == removals)
        #expect(try changes(after: second).flatMap(\.rows).isEmpty)
        let table = try #require(try changes(after: first, "&table=1").last?.table)
        #expect(table.rows.map { $0[1] } == ["stored", "stored", "deleted", "unmatched"].map(ExportCell.text))
        #expect(try world.viewer().code("/api/export?kind=till&position=nonsense") == 400)
        let foreign = try "/api/export?kind=cart&position=" + #require(second.last?.position)
        #expect(try world.viewer().code(foreign) == 409)
        for target in [foreign, "/api/export?kind=till&position=nonsense"] {
            #expect(try world.viewer().send(target).headers == ["Conclave-Error: position-lost"])
        }
    }

    @Test("an import skips the removal of a key without state, and refuses any other", .proves("export-2"))
    func removalsInImports() throws {
        let world = try RepairWorld()
        try world.add(1)
        func line(_ key: String, _ rest: String = #""deleted":true"#) -> String { #"{"key":"\#(key)",\#(rest)}"# }
        let mistakes = [
            ([line("a")], "line 1: the key \"a\" is deleted in the export, but has a state"),
            ([line("a", #""unmatched":true"#)], "is unmatched in the export"),
            ([RepairWorld.line("b"), line("b")], "line 1 has the same key"),
            ([line("b", #""deleted":false"#)], "must be true"),
            ([line("b", #""deleted":true,"state":{}"#)], "without a state"),
        ]
        for (file, cause) in mistakes {
            let text = try world.refusal {
                try await $0.importStates(file, of: "till", replacing: true, requestID: "i")
            }
            #expect(text.contains(cause), "\(text)")
        }
        let file = [RepairWorld.line("b"), line("c")]
        let receipt = try world.repair { try await $0.importStates(file, of: "till", requestID: "i") }
        #expect(receipt.count == 1 && receipt.plan.warnings.contains { $0.contains("are skipped") })
        #expect(try world.till("c") == nil && world.till()?.total == 1)
    }
}
