import ConclaveCluster
import ConclaveHTTP
import ConclaveInspector
import ConclaveNet
import ConclaveProgram
import ConclaveSystem
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher

private struct Ticket: DurableBehavior, Sendable {
    static let kind = "ticket"
    struct Address: Codable { var city: String, zip: String? }
    enum Step: Codable { case new, failed(code: Int) }
    enum Message: Codable { case set(Ticket, Reply<Done>), delete(Reply<Done>) }
    var key = ""
    var price = Decimal(0)
    var step = Step.new
    var paid: Date?
    var address: Address?
    var seats: [String: Int] = [:]

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        switch message {
        case .set(let ticket, let reply):
            self = ticket
            reply()
        case .delete(let reply):
            turn.delete()
            reply()
        }
    }
}

private let password = Secret("secret")

/// Runs the command, which blocks, on a thread of its own. Returns its output and its hints.
private func export(_ words: [String], at address: HostAddress) async throws -> String {
    let repair = try #require(try InspectRepair(ScannedArguments(["export", "ticket"] + words, subcommand: .inspect)))
    return try await withCheckedThrowingContinuation { continuation in
        Thread.detachNewThread {
            var hints = ""
            let run = ExportRun(repair, InspectorClient(address: address, password: password), isJSON: false)
            continuation.resume(with: Result { try run.run(hints: &hints) + hints })
        }
    }
}

private func failure(_ words: [String], at address: HostAddress) async -> String {
    await #expect(throws: CommandFailure.self) { try await export(words, at: address) }?.message ?? ""
}

extension TemporaryDirectory {
    fileprivate func text(_ name: String) -> String? {
        FileManager.default.contents(atPath: self[name]).map { String(decoding: $0, as: UTF8.self) }
    }
}

/// Gives these answers in their order, as an inspector or a proxy would.
///
/// With the status 0, the body is the whole response.
private final class ScriptedInspector: Sendable {
    let address: HostAddress

    /// - Parameter conflict: the code of each answer with the status 409.
    init(_ answers: [(status: Int, body: String)], conflict: String? = nil) throws {
        let socket = try Socket.listen(on: .loopback(port: 0))
        address = HostAddress(try #require(socket.localAddress))
        _ = fcntl(socket.descriptor.rawValue, F_SETFL, 0)
        Thread.detachNewThread {
            for (status, body) in answers {
                guard case .accepted(let client) = socket.accept() else { return }
                _ = fcntl(client.descriptor.rawValue, F_SETFL, 0)
                var request = [UInt8](repeating: 0, count: 4096)
                _ = request.withUnsafeMutableBytes { client.receive(into: $0) }
                let code = status == 409 ? conflict.map { "Conclave-Error: \($0)\r\n" } ?? "" : ""
                let head = "HTTP/1.1 \(status) X\r\n\(code)Content-Type: text/plain\r\n\r\n"
                let response = status == 0 ? body : head + body + "\n"
                _ = Array(response.utf8).withUnsafeBytes { client.send($0) }
            }
        }
    }
}

@Suite("conclave inspect export", .admitted(.realTime))
struct ExportCommandTests {
    @Test("text that a spreadsheet would change gets an apostrophe, and other text none", .proves("export-3"))
    func texts() {
        let changed = [
            "=1+1", "+1", "-1", "-x", "@a", "\ta", "\ra", "\na", "  =1", "\u{FEFF}=1", "＝1", "=\u{301}", "'a", "007",
            "1E5", "1.50", "1,5", "123456789012", " 17", "1-2", "3/4", "12:30", "5 PM", "50%", "(5)", "$5", "5 €",
            "MAR1", "Sept 2", "1. März", "2026-01-31T12:00:00Z", "TRUE", "wahr", "#N/A", "#REF!", "١٢", "17", "0",
        ]
        let kept = [
            "", " ", "ann", "a=b", "order-17", "12 Main Street", "May", "#1", "[1,2]", "ann1@example.com",
            "3F2504E0-4F89-41D3-9A0C-0305E82C3301",
        ]
        #expect(changed.filter { !SheetText.needsApostrophe($0) } == [] && kept.filter(SheetText.needsApostrophe) == [])
    }

    @Test("numbers keep their digits and signs, and each page may add a column", .proves("export-3"))
    func cells() throws {
        var table = CSVTable(.semicolons)
        try table.add(ExportTable(columns: ["key", "n", "b"], rows: [[.text("a\"\r\n;"), .word("-19.990")]]))
        let row: [ExportCell] = [.text("b"), .text(""), .word("9007199254740993"), .word("true")]
        try table.add(ExportTable(columns: ["key", "=a", "n", "b.c"], rows: [row]))
        var bytes: [UInt8] = []
        try table.write { bytes += $0 }
        let lines = [#""key";"'=a";"b.c";"n""#, "\"a\"\"\r\n;\";;;-19,990", #""b";"";true;"'9007199254740993""#, ""]
        #expect(bytes == Array(("\u{FEFF}" + lines.joined(separator: "\r\n")).utf8))
    }

    @Test("the command warns of a text that the other separator would make a formula")
    func otherSeparator() throws {
        let texts = ["a;=1", "a; \"@b", "a,=1", "a\r\n+1", "a;b=1", "a,b-1", "=1"]
        for (dialect, start) in [(CSVDialect.commas, "3 cells"), (.semicolons, "2 cells")] {
            var table = CSVTable(dialect)
            try table.add(ExportTable(columns: ["key"], rows: texts.map { [.text($0)] }))
            #expect(table.warnings.map { $0.hasPrefix(start) } == [true])
        }
    }

    @Test("progress is not written to the file that gets the lines")
    func progress() throws {
        let folder = try TemporaryDirectory.created()
        for name in ["lines", "log"] { try Data().write(to: URL(fileURLWithPath: folder[name])) }
        let files = try ["lines", "lines", "log"].map { try FileDescriptor.open(folder[$0], [.readOnly]) }
        defer { for file in files { file.close() } }
        #expect(files.dropFirst().map { ExportRun.mixes(files[0], with: $0) } == [true, false])
    }

    @Test("options that would lose changes or do nothing are errors of usage")
    func usage() {
        for line in [
            "export a --position p", "export a - --position p", "export a f --begin", "export a f --position -",
            "export a --where b", "export a --idle 1h", "import a f --csv", "import a f --where b=1",
            "export a f --raw", "import a f --raw",
        ] {
            let words = line.components(separatedBy: " ")
            #expect(throws: UsageError.self, "\(line)") {
                try InspectOptions(ScannedArguments(words, subcommand: .inspect))
            }
        }
    }

    @Test("an export passes over other servers, and an expired one leaves no file", .proves("export-1"))
    func otherInspectors() async throws {
        let folder = try TemporaryDirectory.created()
        let first = (200, #"{"rows":["1"],"next":"a"}"#)
        let last = (200, #"{"rows":["2"]}"#)
        let proxy = try ScriptedInspector([first, (409, "Any text."), last], conflict: "other-server")
        _ = try await export([folder["proxy"]], at: proxy.address)
        #expect(folder.text("proxy") == "1\n2\n")
        let expired = await failure([folder["cut"]], at: try ScriptedInspector([first, (409, "Expired.")]).address)
        let files = try FileManager.default.contentsOfDirectory(atPath: folder.path)
        #expect(expired == "Expired." && files == ["proxy"])
    }

    @Test("raw CSV has each text and number as it is", .proves("export-3"))
    func raw() async throws {
        let folder = try TemporaryDirectory.created()
        let table = #"{"columns":["key","a","n"],"rows":[["t007","t=1;=2","w9007199254740993"]],"untyped":0}"#
        let inspector = try ScriptedInspector([(200, #"{"rows":[],"table":\#(table)}"#)])
        #expect(try await !export([folder["raw"], "--csv", "--raw"], at: inspector.address).contains("warning"))
        let lines = [#""key","a","n""#, #""007","=1;=2",9007199254740993"#, ""]
        #expect(folder.text("raw").map { Array($0.utf8) } == Array(lines.joined(separator: "\r\n").utf8))
    }

    @Test("a server that dies during an export is not blamed on the port", .proves("export-1"))
    func stoppedServer() async throws {
        let folder = try TemporaryDirectory.created()
        let first = (200, #"{"rows":["1"],"next":"a"}"#)
        let cut = (0, "HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n{")
        for answers in [[first, (0, "")], [first, cut], [cut], [first, (0, "HTTP/1.1 502 X\r\n\r\n")]] {
            let message = await failure([folder["cut"]], at: try ScriptedInspector(answers).address)
            #expect(message.contains("may have stopped") && !message.contains("PORT") && folder.text("cut") == nil)
        }
    }

    @Test("a backup ends with the connection that holds it", arguments: [false, true])
    func heldBackup(isOpen: Bool) async throws {
        let system = ActorSystem.pauseless("held")
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        let cluster = try await ActorCluster(options, in: system)
        _ = try await cluster.host(Ticket.self).ask("a", timeout: .seconds(120)) { .set(Ticket(), $0) }
        let address = try Inspector.start(on: .loopback(port: 0), in: system, cluster: cluster, password: password)
            .address
        let client = InspectorClient(address: HostAddress(address), password: password, timeoutSeconds: endlessSeconds)
        let failure = await #expect(throws: CommandFailure.self) {
            try await onOwnThread {
                func begin() throws -> Int? {
                    try client.ask("/api/backup?request=a", for: BackupReport.self, body: []).value.id
                }
                let held = try RawClient("\(address)")
                let headers = "Host: \(address)\r\nAuthorization: Bearer secret\r\n"
                _ = try held.ask("POST /api/backup-hold?request=a HTTP/1.0\r\n" + headers)
                var id: Int?
                repeat { id = try begin() } while isOpen && id == nil
                held.endInput()
                _ = held.read()
                guard let id else { return try begin() }
                return try client.ask("/api/backup-part?id=\(id)&offset=0", for: BackupPart.self).value.base64.count
            }
        }
        #expect(failure?.inspectorFault == .refused(.backupClosed), "\(failure?.message ?? "")")
        await system.shutdown()
    }

    @Test("a backup that is not held begins again, and ends its download if it fails", arguments: [false, true])
    func abandonedBackup(isCutByProxy: Bool) async throws {
        let folder = try TemporaryDirectory.created()
        let hold = isCutByProxy ? [(200, ""), (409, "Closed.")] : [(503, "busy")]
        let rest = [(200, #"{"id":1,"bytes":9}"#), (503, "busy"), (200, "3"), (200, "4")]
        let inspector = try ScriptedInspector(hold + rest, conflict: "backup-closed")
        let client = InspectorClient(address: inspector.address, password: nil)
        let repair = try #require(
            try InspectRepair(ScannedArguments(["backup", folder["file"]], subcommand: .inspect))
        )
        let next = try await onOwnThread {
            var hints = ""
            _ = try? RepairRun(repair, client, isJSON: false).run(hints: &hints)
            return try client.ask("/", for: Int.self).value
        }
        #expect(next == 4 && folder.text("file") == nil)
    }

    @Test("CSV has the type's columns, and a position follows only saved data", .proves("export-2", "export-3"))
    func files() async throws {
        let system = ActorSystem.pauseless("exported")
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        options.lease = .seconds(20)
        let cluster = try await ActorCluster(options, in: system)
        let tickets = try cluster.host(Ticket.self)
        let full = Ticket(
            key: "007",
            price: Decimal(-1999) / 100,
            step: .failed(code: 7),
            paid: Date(timeIntervalSince1970: 86_400.5),
            address: .init(city: "Łódź", zip: nil),
            seats: ["a": 1]
        )
        for (key, ticket) in ["=a": full, "b": Ticket(price: 5)] {
            _ = try await tickets.ask(key, timeout: .seconds(120)) { .set(ticket, $0) }
        }
        var inspector = try Inspector.start(on: .loopback(port: 0), in: system, cluster: cluster, password: password)
        var address: HostAddress { HostAddress(inspector.address) }
        func restartInspector(allowsChanges: Bool) async throws {
            await inspector.stop()
            inspector = try .start(
                on: .loopback(port: 0),
                in: system,
                cluster: cluster,
                password: password,
                allowsChanges: allowsChanges
            )
        }
        let folder = try TemporaryDirectory.created()

        let header =
            "\u{FEFF}" + #""key","[""key""]","address.city","address.zip","paid","paid (nanoseconds)","#
            + #""price","seats","step""#
        let rows = [
            "price<0": #""'=a","'007","Łódź",,1970-01-02 00:00:00,500000000,-19.99,"#
                + #""{""a"":1}","{""failed"":{""code"":7}}""# + "\r\n",
            "price=5": #""b","",,,,,5,"{}","new""# + "\r\n", "price>5": "",
        ]
        for (condition, row) in rows {
            _ = try await export([folder["csv"], "--csv", "--where", condition], at: address)
            #expect(folder.text("csv") == header + "\r\n" + row)
        }

        let following = [folder["changes"], "--position", folder["position"]]
        #expect(await failure(following, at: address).contains("add --begin"))
        #expect(await failure(following + ["--begin"], at: address).contains("allowsChanges: true"))
        #expect(
            await failure([folder["x"], "--position", folder["csv"], "--begin"], at: address).contains("no position")
        )
        try await restartInspector(allowsChanges: true)
        #expect(try await export(following + ["--begin"], at: address).contains("exported 2 keys"))
        try await restartInspector(allowsChanges: false)
        let position = folder.text("position")
        _ = try await tickets.ask("b", timeout: .seconds(120)) { .delete($0) }
        #expect(await failure(following + ["--where", "price=5"], at: address).contains("is the position of"))
        let firstLoad = folder.text("changes")
        #expect(await failure(following, at: address).contains("Load and remove it"))
        #expect(folder.text("changes") == firstLoad)
        _ = await failure([folder["missing/changes"]] + following.dropFirst(), at: address)
        #expect(folder.text("position") == position)
        for expected in [#"{"key":"b","deleted":true}"# + "\n", ""] {
            try FileManager.default.removeItem(atPath: folder["changes"])
            _ = try await export(following, at: address)
            #expect(folder.text("changes") == expected)
        }
        await system.shutdown()
    }
}
