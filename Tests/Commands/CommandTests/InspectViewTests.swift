import ConclaveAdmin
import ConclaveInspector
import ConclaveProgram
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher

@Suite("conclave inspect: actors, proxies and exit codes", .admitted(.realTime))
struct InspectViewTests {
    private func options(_ words: String...) throws -> InspectOptions {
        try InspectOptions(ScannedArguments(words, subcommand: .inspect))
    }

    private func decode<Report: Decodable>(_ json: String) throws -> Report {
        try JSONDecoder().decode(Report.self, from: Data(json.utf8))
    }

    @Test("the client recognizes an unknown path by its header, whatever the text")
    func unknownPathHeader() {
        let text = "HTTP/1.1 404 Not Found\r\nContent-Type: text/plain\r\nConclave-Error: unknown-path\r\n\r\nNo."
        let expected = CommandFailure(code: .unavailable, message: InspectorClient.strangerMessage)
        #expect(throws: expected) { _ = try InspectorClient.decode(Array(text.utf8), as: Int.self, isChange: false) }
    }

    @Test("options choose a search, an order and a proxy")
    func arguments() throws {
        #expect(try options("actors").target == "/api/actors?depth=8")
        #expect(
            try options("actors", "--search", "a b", "--sort", "rate", "--library").target
                == "/api/actors?depth=8&search=a%20b&sort=rate&library=1"
        )
        let proxied = try options("--url", "http://ops.test/shop/")
        #expect(proxied.address.description == "ops.test:80" && proxied.prefix == "/shop")
        #expect(throws: UsageError.self) { try options("actors", "--sort", "size") }
        #expect(throws: UsageError.self) { try options("kinds", "--search", "a") }
        #expect(throws: UsageError.self) { try options("--url", "https://ops.test/") }
        #expect(throws: UsageError.self) { try options("--url", "http://ops.test/", "-p", "1") }
    }

    @Test("invisible characters in keys are shown as escapes of JSON")
    func invisible() throws {
        let marks = ["\u{200B}", "\u{200D}", "\u{200F}", "\u{A0}", "\u{AD}", "\u{FEFF}", "\u{3164}", "\u{E0041}", " "]
        for key in marks.flatMap({ ["a" + $0, $0 + "a"] }) {
            let shown = InspectText.keys(ReportPage(rows: [key])).dropLast()
            #expect(shown.utf8.allSatisfy { (0x21..<0x7F).contains($0) }, "\(shown)")
            #expect(try (decode("\"\(shown)\"") as String).utf8.elementsEqual(key.utf8))
        }
        #expect("é 字 🙂".visibleKey == "é 字 🙂" && "a\u{2060}\n".visibleLines == "a\\u2060\n")
        #expect(InspectText.more("\u{A0}\u{E0041}").hasSuffix(#"$'\u00a0\U000e0041'"# + "\n"))
    }

    @Test("an actor's trouble is in its row")
    func trouble() throws {
        let totals =
            #"{"actors":1,"stuck":0,"failing":0,"full":0,"#
            + #""mailbox":0,"isMailboxCapped":false,"restarts":0,"messagesPerSecond":0}"#
        func text(_ more: String) throws -> String {
            let actor =
                #"{"id":"1","name":"a","path":"/a","type":"A","state":"receiving","isStuck":false,"restarts":0,"#
                + #""isMailboxCapped":false,"totals":\#(totals),"childCount":0,"isLibrary":false,"#
                + #""children":[]\#(more)}"#
            let tree =
                #"{"totals":\#(totals),"isTruncated":false,"hasRates":true,"refreshSeconds":1,"collapsed":0,"#
                + #""urgent":[\#(actor)],"top":\#(actor)}"#
            return InspectText.actors(try decode(tree))
        }
        #expect(try !text(#","isFailing":false,"isFull":false"#).contains("FAILING"))
        let bad = try text(#","isFailing":true,"isFull":true,"failures":{"count":4,"ageSeconds":2,"error":"b\nc"}"#)
        #expect(bad.contains("FAILING, FULL, receiving") && bad.contains(#"/a failed 2 s ago: b\nc"#), "\(bad)")
    }

    @Test("another server's answer is no refusal, and a proxy's failure may hide a change")
    func strangers() {
        func code(_ status: Int, _ type: String, isChange: Bool) -> ExitCode {
            let bytes = Array("HTTP/1.1 \(status) X\r\nContent-Type: \(type)\r\n\r\nwhy".utf8)
            do { _ = try InspectorClient.decode(bytes, as: [String: Bool].self, isChange: isChange) } catch {
                return error.code
            }
            return .success
        }
        #expect([301, 403, 404, 502].allSatisfy { code($0, "text/html", isChange: false) == .unavailable })
        #expect([404, 502].map { code($0, "text/html", isChange: true) } == [.unavailable, .unknownOutcome])
        #expect([404, 503].map { code($0, "text/plain", isChange: true) } == [.errorReply, .unavailable])
    }

    @Test("the history has a row for each half minute, the newest first")
    func history() throws {
        let old = #"{"seconds":5,"turns":2,"failures":1,"meanLatencySeconds":0.002,"longestLatencySeconds":0.003}"#
        let new = #"{"seconds":5,"turns":0,"failures":0,"memoryBytes":3145728}"#
        let steps = ([old] + Array(repeating: new, count: 6)).joined(separator: ",")
        let rows = InspectText.activity(try decode(#"{"steps":[\#(steps)]}"#)).split(separator: "\n").dropFirst()
        let lines = rows.map { $0.split(separator: " ").joined(separator: " ") }
        #expect(lines == ["0 to 30 0 0 3 MiB", "30 to 35 2 1 2.0 ms 3.0 ms"])
    }
}
