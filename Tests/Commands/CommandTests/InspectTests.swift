import ConclaveInspector
import ConclaveProgram
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher

@Suite("conclave inspect", .admitted(.realTime))
struct InspectTests {
    private struct Idle: Behavior {
        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
    }

    private func options(_ words: [String]) throws -> InspectOptions {
        try InspectOptions(ScannedArguments(words, subcommand: .inspect))
    }

    private func decode<Report: Decodable>(_ json: String) throws -> Report {
        try JSONDecoder().decode(Report.self, from: Data(json.utf8))
    }

    @Test("the words choose a request, in which keys are encoded")
    func targets() throws {
        let cases = [
            ([], "status?"), (["keys", "a", "b&c", "--limit", "5"], "keys?kind=a&prefix=b%26c&limit=5"),
            (["show", "--", "a", "-\r\n"], "key?kind=a&key=-%0D%0A"), (["retry", "17"], "retry?id=17"),
            (["retry", "a", "b"], "retry-job?kind=a&key=b"), (["set-aside", "--after=9"], "set-aside?after=9"),
            (["show", "--job", "a", "b"], "key?job=a&key=b"),
        ]
        for (words, target) in cases { #expect(try options(words).target == "/api/" + target) }
        for words in [
            ["actor"], ["show", "a"], ["retry", "x"], ["kinds", "--limit", "1"], ["kinds", "--job"],
            ["jobs", "--limit", "1001"],
        ] {
            #expect(throws: UsageError.self) { try options(words) }
        }
    }

    @Test("filters and counts choose a search, and mistakes in them are errors of usage")
    func searches() throws {
        let cases = [
            ("keys order --where step=charging --idle 1h", "keys?kind=order&idle=1h&order=any&where=step%3Dcharging"),
            ("count a b --by c --where=d>1 --where e!=f", "count?kind=a&prefix=b&by=c&where=d%3E1&where=e!%3Df"),
            ("keys --job a --all", "keys?job=a&order=any"),
        ]
        for (line, target) in cases {
            #expect(
                try options(line.components(separatedBy: " ")).search?.target(after: nil, limit: nil) == "/api/"
                    + target
            )
        }
        let joined = try options(["count", "a", "--where", #"b=1 and c="d e" f>2"#]).search
        let split = "/api/count?kind=a&where=b%3D1&where=c%3D%22d%20e%22&where=f%3E2"
        #expect(joined?.target(after: nil, limit: nil) == split)
        #expect(try options(["jobs", "a", "b"]).target == "/api/key-jobs?kind=a&key=b")
        for line in [
            "keys a --where b", "keys a --idle soon", "keys a --by b", "show a b --idle 1h", "count a --all", "count",
            "count a --limit 1", "keys a --all --limit 1", "keys --job a --idle 1h",
        ] {
            #expect(throws: UsageError.self, "\(line)") { try options(line.components(separatedBy: " ")) }
        }
    }

    @Test("a key's errors, jobs and counts do not reach the terminal as escape codes")
    func situation() throws {
        let odd = #""\u001b[2J\n""#
        let moment = #"{"date":\#(odd),"secondsAgo":7200}"#
        let job =
            #"{"kind":\#(odd),"key":"j","starterKind":\#(odd),"starterKey":\#(odd),"state":"running","attempts":2,"#
            + #""failures":1,"error":\#(odd),"runsOn":3,"isCancelled":false,"progressJSON":\#(odd)}"#
        let key =
            #"{"kind":"a","key":"b","isTyped":true,"isJob":false,"inbox":{"rows":[]},"lastTurn":\#(moment),"#
            + #""lastError":{"text":\#(odd)},"job":\#(job)}"#
        let texts = [
            InspectText.key(try decode(key)),
            InspectSearch.text(try decode(#"{"rows":[{"value":\#(odd),"keys":1}],"keys":1,"unknownAge":0}"#)),
        ]
        #expect(texts.map { $0.count(where: \.isNewline) } == [8, 4] && !texts.joined().contains("\u{1B}"))
        #expect(texts[0].contains("last turn: 2 h ago") && texts[0].contains("started by"), "\(texts)")
    }

    @Test("a repair takes only its own words and options")
    func repairs() throws {
        let repair = try InspectRepair(ScannedArguments(["replace", "--job", "a", "b c", "{}"], subcommand: .inspect))
        #expect(repair?.target("replace", ["request": "r"]) == "/api/replace?job=a&key=b%20c&request=r")
        for words in [["retry", "1"], ["discard", "1"], ["cancel", "a", "b"]] {
            let planned = try options(words + ["--dry-run", "--plan", "p"])
            #expect(planned.isDryRun && planned.plan == "p")
        }
        for words in [
            ["kinds", "--dry-run"], ["export", "a", "--plan", "p"], ["--dry-run"],
            ["send", "a", "b"], ["send", "--job", "a", "b", "{}"], ["export"], ["restore", "file", "directory"],
            ["kinds", "--replace"], ["remove", "a", "--revision", "1"], ["export", "a", "--limit", "1"],
            ["migrate"], ["migrate", "a", "b"], ["migrate", "--job", "a"],
        ] {
            #expect(throws: UsageError.self) { try options(words) }
        }
    }

    @Test("line feeds and escape codes in a program's text do not reach the terminal")
    func escaping() throws {
        let odd = #""\u001b[2J\n\u202e""#
        let item =
            #"{"id":1,"kind":\#(odd),"key":\#(odd),"isJob":false,"place":"timer","timer":\#(odd),"reason":\#(odd),"#
            + #""messageJSON":\#(odd),"bytes":1,"failures":0}"#
        let key =
            #"{"kind":\#(odd),"key":\#(odd),"stateJSON":\#(odd),"isTyped":true,"isJob":false,"#
            + #""inbox":{"rows":[\#(item)]}}"#
        let texts = [
            InspectText.key(try decode(key)), InspectText.setAside(try decode(#"{"rows":[\#(item)]}"#)),
            InspectText.keys(try decode(#"{"rows":[\#(odd)],"next":\#(odd)}"#)),
        ]
        #expect(texts.map { $0.count(where: \.isNewline) } == [5, 2, 1])
        let page: ReportPage<String> = try decode(#"{"rows":[],"next":\#(odd)}"#)
        #expect(page.hints.hasSuffix(#"--after=$'\u001b[2J\n\u202e'"# + "\n"))
        #expect(texts.allSatisfy { $0.contains(#"\u001b[2J\n\u202e"#) && !$0.contains("\u{1B}") })
    }

    @Test("a damaged response is an error, and for a change an unknown outcome")
    func garbage() {
        var random = TestRandom.seeded()
        let sample = Array("HTTP/1.1 200 OK\r\nA: b\r\n\r\n{\"rows\":[\"a\"],\"next\":\"a\"}".utf8)
        func code(_ bytes: [UInt8], isChange: Bool) -> ExitCode {
            do { _ = try InspectorClient.decode(bytes, as: ReportPage<String>.self, isChange: isChange) } catch {
                return error.code
            }
            return .success
        }
        #expect(code(sample, isChange: false) == .success)
        #expect(sample.indices.allSatisfy { code(Array(sample[..<$0]), isChange: true) == .unknownOutcome })
        for _ in 0..<testSize(quick: 500, full: 5000) {
            var bytes = sample
            let place = random.below(bytes.count)
            bytes.replaceSubrange(place..<place + random.below(2), with: random.bytes(random.below(4)))
            guard code(bytes, isChange: true) == .success else { continue }
            let body = Data(bytes).range(of: Data("\r\n\r\n".utf8)).map { Data(bytes[$0.upperBound...]) } ?? Data()
            let isReport = (try? JSONDecoder().decode(ReportPage<String>.self, from: body)) != nil
            #expect(isReport && Data(bytes).range(of: Data("200".utf8)) != nil, "\(bytes)")
        }
    }

    @Test("the client sends its password, and the tree says how to see more children")
    func client() async throws {
        let system = ActorSystem.pauseless("inspected")
        let password = Secret("se:cret \u{1}".utf8)
        _ = try system.spawnSupervisor("team") { context in
            for number in 0..<12 { try context.spawn("n\(number)") { Idle() } }
        }
        let address = HostAddress(try Inspector.start(on: .loopback(port: 0), in: system, password: password).address)
        // The client blocks, and the inspector answers in tasks.
        func tree(_ password: Secret?) async throws -> TreeReport {
            try await withCheckedThrowingContinuation { continuation in
                Thread.detachNewThread {
                    let client = InspectorClient(address: address, password: password)
                    continuation.resume(with: Result { try client.ask("/api/actors", for: TreeReport.self).value })
                }
            }
        }
        let text = InspectText.actors(try await tree(password))
        // The team may be the last branch: one with a stuck actor comes first, and a busy machine can cause that.
        #expect(["  ├─ n9 ", "  └─ 2 more", "inspect actors 1\n"].allSatisfy { text.contains($0) }, "\(text)")
        let failure = await #expect(throws: CommandFailure.self) { try await tree(nil) }
        #expect(failure?.code == .errorReply)
        await system.shutdown()
    }
}
