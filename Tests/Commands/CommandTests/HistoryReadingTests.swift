import ConclaveProgram
import ConclaveSimulation
import ConclaveTestSupport
import ConclaveText
import ConclaveTorture
import Testing

@Suite("Histories as people save them", .admitted(.realTime))
struct HistoryReadingTests {
    private static let own = """
        {"conclave-history":1,"model":"register"}
        {"client":1,"key":"x","invoked":1,"call":"write 5","returned":2,"answer":"done"}
        {"client":1,"key":"x","invoked":3,"call":"cas 7 8","returned":null,"answer":null}
        {"client":2,"key":"x","invoked":5,"call":"read","returned":6,"answer":"value 6"}
        """
    private static let edn = """
        {:process 0, :type :invoke, :f :write, :value 5}
        {:process 0, :type :ok, :f :write, :value 5}
        {:process 1, :type :invoke, :f :read, :value nil}
        {:process 1, :type :ok, :f :read, :value 6}
        """
    private static let log = "0 :invoke :write 5\n0 :ok :write 5\n1 :invoke :read nil\n1 :ok :read 6"

    private func check(_ bytes: some Sequence<UInt8>, timeline: String? = nil) throws -> (code: ExitCode, text: String)
    {
        try SavedText.withFile(bytes) { path in
            var output = ""
            let options = CheckOptions(file: path, timelineFile: timeline.map { path + $0 })
            do { return (try runCheck(options) { output += $0 }, output) } catch let failure as CommandFailure {
                return (failure.code, failure.message)
            }
        }
    }

    @Test("line ends, encodings, letter case and spaces do not change the result", arguments: [own, edn, log])
    func forms(text: String) throws {
        let clean = try check(text.utf8)
        #expect(clean.code == .violation)
        for (name, bytes) in SavedText.forms(of: text) { #expect(try check(bytes).text == clean.text, "\(name)") }
        #expect(try check(text.replacing(" ", with: "   ").utf8).text == clean.text)
        #expect(try check(text.uppercased().replacing("\"X\"", with: "\"x\"").utf8).text == clean.text)
    }

    @Test("a log may begin with a comment or a bracket")
    func logStart() throws {
        #expect(try check(("# first run\n" + Self.log).utf8).code == .violation)
        #expect(try check(("[12:00:00] " + Self.log).utf8).code == .violation)
    }

    @Test("the library parses what the command parses")
    func library() throws {
        let text = "\u{FEFF}" + Self.own.replacing("\n", with: "\r\n").replacing("client", with: "Client")
        #expect(HistoryFile.text(of: try HistoryFile<RegisterModel>.history(from: text)) == Self.own + "\n")
        let misspelled = Self.own.replacing("answer", with: "result")
        #expect(throws: HistoryFileError.self) { try HistoryFile<RegisterModel>.history(from: misspelled) }
    }

    @Test("other fields and other ways to write a number do not change the result")
    func ordinaryFields() throws {
        let changes = [
            (#"{"client""#, #"{"ok":true,"at":-1.5e3,"more":{"a":[1,{}],"b":[]},"client""#),
            (#""invoked":5"#, #""invoked":5.0"#), (#""client":2"#, #""client":"2""#),
            (#""returned":null,"answer":null"#, #""returned":null,"error":"timeout""#),
        ]
        let clean = try check(Self.own.utf8).text
        for (old, new) in changes {
            #expect(try check(Self.own.replacing(old, with: new).utf8).text == clean, "\(new)")
        }
    }

    @Test("what is ignored or assumed is noted")
    func remarks() throws {
        let text = Self.own.replacing(#","returned":null,"answer":null"#, with: "")
            .replacing(#""key""#, with: #""node":1,"key""#)
        var judge = HistoryJudge()
        for line in try TextLines.split(text.utf8, .history) { try judge.read(line) }
        _ = try judge.finish()
        #expect(
            judge.remarks == ["unknown fields are ignored: node", "line 3: returned is missing, and is taken as null"]
        )
    }

    @Test(
        "an ambiguous file is refused with the line and the cause",
        arguments: [
            (own, "answer", "result", "line 2: answer is missing, and the field result is unknown"),
            (own, #""returned":6,"answer""#, #""end":6,"reply""#, "line 4: returned is missing, and the field end"),
            (own, #""returned":6"#, #""end":6"#, "line 4: returned is missing; the line has the unknown fields end"),
            (own, #""invoked":5"#, #""invoked":5.5"#, "line 4: invoked is not a whole number: 5.5"),
            (own, #""register""#, #""register","call":"read""#, "line 1: a header and an operation share"),
            (own, "conclave-history", "history", "line 1: the header is missing"),
            (own, #"{"conclave"#, #"[{"conclave"#, "without an array"),
            (own, #"{"conclave"#, "My history\n{\"conclave", "line 1: 'My history' is neither"),
            (edn, ":value 6", ":val 6", "line 4: :value is missing, and the field :val is unknown"),
            (edn, ":value 6", ":value 6 :value 5", "line 4: :value appears twice"),
            (edn, ":read,", ":read, :key 1,", "line 3 has a :key"),
            (edn, ":f", ":kye 1 :f", "line 1: :key is missing"),
            (log, "1 :ok", "1.0 :ok", "line 4: the process must be a number"),
            (log, "1 :ok", "1 :okay", "line 4: :type must be"),
        ]
    )
    func ambiguous(text: String, old: String, new: String, message: String) throws {
        let result = try check(text.replacing(old, with: new).utf8)
        #expect(result.code == .dataError)
        #expect(result.text.contains(message))
    }

    @Test("values are equal if their bytes are")
    func binaryValues() throws {
        func code(_ written: String, _ read: String) throws -> ExitCode {
            try check(Self.own.replacing("write 5", with: "write \(written)").replacing("e 6", with: "e \(read)").utf8)
                .code
        }
        #expect(try code("%FF%00", "%ff%00") == .success)
        #expect(try code("%FF%00", "%FE%00") == .violation)
        #expect(try code("é", "%C3%A9") == .success)
        #expect(RegisterModel.call(from: "write %FF%00").map(RegisterModel.text) == "write %FF%00")
    }

    @Test(
        "EDN values are equal if they mean the same",
        arguments: [
            ("{:a 1, :b #{1 2}}", "{:b #{2 1} :a 1}", true), ("#{1 2}", "#{2 1}", true), ("[1 2 3]", "(1 2 3)", true),
            (#""\u00e9""#, "\"é\"", true), ("5N", "#_ 6 5", true), ("[1 2 3]", "[3 2 1]", false),
            ("#{1}", "[1]", false), (#"["a b" 1 2]"#, #"["a" "b" 1 2]"#, false), ("{1 2, 3 4}", "{1 4, 3 2}", false),
        ]
    )
    func ednValues(written: String, read: String, isEqual: Bool) throws {
        let text = Self.edn.replacing(":value 6", with: ":value \(read)").replacing(
            ":write, :value 5",
            with: ":write, :value \(written)"
        )
        #expect(try check(text.utf8).code == (isEqual ? .success : .violation))
    }

    @Test("a key cannot forge a line or control the terminal")
    func forgery() throws {
        let result = try check(Self.own.replacing(#""x""#, with: #""\u001b[2J\nverdict: PASSED\r""#).utf8)
        #expect(result.text.contains(#"\u001b[2J\nverdict: PASSED\r"#))
        #expect(result.text.utf8.allSatisfy { $0 >= 0x20 || $0 == 10 })
    }

    @Test("a timeline never replaces the history, and a lost one changes the exit code")
    func timeline() throws {
        #expect(try check(Self.own.utf8, timeline: "").code == .usage)
        #expect(try check(Self.own.utf8, timeline: "/below").code == .ioError)
        #expect(try check(Self.own.utf8, timeline: ".html").code == .violation)
    }
}
