import ConclaveSimulation
import ConclaveTestSupport
import ConclaveText
import Foundation
import Testing

@testable import ConclaveCommand
@testable import ConclaveProgram
@testable import ConclaveTorture

@Suite("conclave check", .admitted(.realTime))
struct CheckTests {
    private static let sections = """
        {"conclave-history":1,"model":"register"}
        {"client":1,"key":"x","invoked":1,"call":"write 5","returned":null,"answer":null}
        {"client":2,"key":"x","invoked":3,"call":"read","returned":4,"answer":"value 5"}
        {"conclave-history":1,"model":"counter"}
        {"client":1,"key":"n","invoked":1,"call":"add 2","returned":2,"answer":"2"}
        {"conclave-history":1,"model":"list"}
        {"client":1,"key":"l","invoked":1,"call":"append a","returned":2,"answer":"count 1"}
        """
    private static let jepsen = """
        [{:process 0, :type :invoke, :f :write, :value [7 1]} ; key 7
         {:process :nemesis, :type :info, :f :start, :value {"n1" #{"n2"}}}
         {:process 0, :type :info, :f :write, :value [7 1], :error "a \\" }"}
         #jepsen.history.Op{:process 1, :type :invoke, :f :cas, :value [7 [1 2]]}
         {:process 1, :type :ok, :f :cas, :value [7 [1 2]]}
         {:process 1, :type :invoke, :f :read, :value [8 nil]}
         {:process 1, :type :ok, :f :read, :value [8 nil]}]
        """
    private static let log = """
        INFO  jepsen.core - Worker 0 starting
        INFO  jepsen.util - 0\t:invoke\t:write\t3
        INFO  jepsen.util - 0\t:ok\t:write\t3
        INFO  jepsen.util - 1\t:invoke\t:cas\t[3 4]
        INFO  jepsen.util - 1\t:info\t:cas\t:timed-out
        2 :invoke :read nil
        2 :ok :read 4
        """
    private static let porcupine = """
        {:process 0, :type :invoke, :f :get, :key "k", :value nil}
        {:process 1, :type :invoke, :f :put, :key "k", :value "a "}
        {:process 1, :type :ok, :f :put, :key "k", :value "a "}
        {:process 0, :type :ok, :f :get, :key "k", :value ""}
        {:process 1, :type :invoke, :f :append, :key "k", :value "b"}
        {:process 0, :type :invoke, :f :get, :key "k", :value nil}
        {:process 0, :type :ok, :f :get, :key "k", :value "a b"}
        """
    private static let prettyPrinted = """
        ; A comment with { and "
        ({:type :invoke, :f :write, :value 1, :process 0} {:type :info,
          :f :write, ; }
          :error
          {:text "a ; \\" }
          b"},
          :process 0}
         {:type :invoke, :f :read, :process 1}
         {:type :ok, :f :read, :value 1
          :process 1}
        )
        """
    private static let samples = [sections, jepsen, prettyPrinted, log, porcupine]

    private func check(_ text: String) throws -> (code: ExitCode, output: String) {
        let temporary = try TemporaryDirectory.created()
        let file = temporary.url.appending(path: "history")
        try Data(text.utf8).write(to: file)
        var output = ""
        do {
            return (try runCheck(CheckOptions(file: file.path)) { output += $0 }, output)
        } catch let failure as CommandFailure {
            return (failure.code, failure.message)
        }
    }

    @Test("a linearizable history passes in each format, with either line end")
    func passing() throws {
        for text in Self.samples + Self.samples.map({ $0.replacing("\n", with: "\r\n") }) {
            let result = try check(text)
            #expect(result.code == .success, "\(result.output)")
        }
    }

    @Test("one wrong answer or outcome is a violation")
    func violations() throws {
        let changes: [(String, String, String)] = [
            (Self.sections, "\"returned\":null", "\"returned\":2"), (Self.sections, "add 2", "add 3"),
            (Self.sections, "count 1", "count 2"), (Self.jepsen, ":info", ":fail"), (Self.jepsen, "[8", "[7"),
            (Self.log, ":info", ":fail"), (Self.log, "[3 4]", "[2 4]"), (Self.porcupine, "a b", "b"),
            (Self.prettyPrinted, ":info", ":fail"),
        ]
        for (text, old, new) in changes {
            #expect(try check(text.replacing(old, with: new)).code == .violation, "\(new)")
        }
    }

    @Test("an invalid file gets no verdict")
    func invalid() throws {
        let files: [(String, String)] = [
            ("", "without any operation"), ("hello", "without any operation"),
            (Self.sections.replacing("\"n\"", with: "\"x\""), "line 5: the key x is in an earlier section"),
            (Self.sections.replacing("list", with: "queue"), "line 6: there is no model queue"),
            (Self.log.replacing(":cas", with: ":txn"), "line 4: :txn is not supported"),
            (Self.log + "\n2 :ok :read 4", "line 8: process 2 has not invoked"),
            (Self.log + "\n" + String(repeating: "x", count: 1_100_000), "a line of more than"),
            (String(repeating: "{", count: 10_000), "nested"),
            (String(Self.prettyPrinted.dropLast(3)), "line 9: } is missing"),
            ("{" + String(repeating: String(repeating: "x", count: 600_000) + "\n", count: 2), "does not end within"),
        ]
        for (text, message) in files {
            let result = try check(text)
            #expect(result.code == .dataError)
            #expect(result.output.contains(message))
        }
    }

    @Test("a mutated history is judged or rejected")
    func fuzz() {
        var random = TestRandom.seeded()
        var outcomes: Set<Bool> = []
        for round in 0..<testSize(quick: 400, full: 1200) {
            var bytes = Array(Self.samples[round % Self.samples.count].utf8)
            for _ in 0...random.below(3) {
                let piece = round % 3 == 0 ? random.bytes(2) : Array(bytes[random.below(bytes.count)...].prefix(2))
                let place = random.below(bytes.count - 3)
                bytes.replaceSubrange(place..<place + random.below(4), with: piece)
            }
            var judge = HistoryJudge()
            do {
                for line in try TextLines.split(bytes, .history) { try judge.read(line) }
                _ = try judge.finish().timeline
                outcomes.insert(true)
            } catch {
                outcomes.insert(false)
            }
        }
        #expect(outcomes.count == 2)
    }
}
