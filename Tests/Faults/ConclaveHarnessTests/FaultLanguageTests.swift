import ConclaveFaultLanguage
import ConclaveSeededRandom
import ConclaveSimulation
import ConclaveTestSupport
import ConclaveText
import Foundation
import RaftCore
import Testing

@testable import ConclaveHarness

private let n1 = NodeID(1)
private let n2 = NodeID(2)
private let n3 = NodeID(3)

@Suite("One language for faults", .admitted(.computing))
struct FaultLanguageTests {
    private func fault(_ text: String) throws -> Fault {
        try #require(Fault(text.commandWords), "\(text)")
    }

    private func cutLinks(_ text: String) throws -> [String] {
        let fault = try fault(text)
        let effects = fault.effects(on: fault.servers(among: [n1, n2, n3], leader: n2), among: [n1, n2, n3])
        guard case .links(let links, .cut) = effects[0] else { return [] }
        return links.map { "\($0.from.rawValue)\($0.to.rawValue)" }.sorted()
    }

    @Test("cut means cut-one-way, and restart means start")
    func storedWords() throws {
        let rows: [(String, String, Fault)] = [
            ("cut 1 2", "cut-one-way 1 2", .cut(from: n1, to: n2)), ("restart 1", "start 1", .restart(n1)),
        ]
        for (stored, shown, meaning) in rows {
            #expect(try fault(stored) == meaning && fault(shown) == meaning)
            #expect(meaning.description == stored && meaning.unambiguousText == shown)
        }
    }

    @Test("each fault in the manual's table parses, and is real if the table says so")
    func table() throws {
        let page = URL(filePath: #filePath).appending(path: "../../../../Sources/Manual/Reference/TableOfFaults.md")
        let rows = try String(contentsOf: page.standardized, encoding: .utf8).split(separator: "\n").map {
            $0.split(separator: "|")
        }
        var count = 0
        for cells in rows
        where cells.count == 3 && [" yes ", " no ", " torture ", " torture, page "].contains(cells[1]) {
            for match in cells[0].matches(of: /`(.+?)`/) {
                let text = String(match.1).replacing(/\b[ABDRST]\b/, with: "5")
                let parsed = try fault(text)
                #expect(try parsed == fault("\(parsed)"), "\(text)")
                #expect(parsed.isPossibleOnProcesses == (cells[1] == " yes "), "\(text)")
                #expect(parsed.isPossibleInTorture == (cells[1] != " no "), "\(text)")
                if parsed.isPossibleOnProcesses {
                    #expect(!parsed.effects(on: parsed.places, among: [n1, n2, n3]).isEmpty)
                }
                count += 1
            }
        }
        #expect(count > 50)
    }

    @Test("each partition cuts the links that the table names")
    func partitions() throws {
        #expect(try cutLinks("cut 1 2") == ["12"])
        #expect(try cutLinks("cut-both-ways 1 2") == ["12", "21"])
        #expect(try cutLinks("cut leader 2") == ["21"])
        #expect(try cutLinks("isolate leader") == ["12", "21", "23", "32"])
        #expect(try cutLinks("split 1 2") == ["13", "23", "31", "32"])
        #expect(try cutLinks("split leader 2") == cutLinks("isolate 2"))
        #expect(try cutLinks("deafen 1") == ["21", "31"])
        #expect(try cutLinks("hub 2") == ["13", "31"])
    }

    @Test("a simulation runs the words of the page, even a pause without an end")
    func simulated() throws {
        var options = RaftRunOptions()
        options.faultPhase = .seconds(4)
        func run(_ plan: String) throws -> RaftRunReport {
            options.plan = try FaultPlan(try TextLines.split(plan.utf8, .faults), for: options)
            return try RaftSimulation.run(seed: 1, options)
        }
        #expect(try run("").elections == 1)
        for text in ["split leader", "pause leader", "kill-and-start leader"] {
            #expect(try run("1500 ms \(text)").elections > 1, "\(text)")
        }
        let brief = [
            "pause 1", "resume 1", "cut-both-ways 1 2", "heal 1 2", "split 3", "heal 3 1", "heal 3 2", "slow 1 2 1ms",
        ]
        #expect(try run(brief.map { "1500 ms \($0)\n" }.joined()).elections == 1)
        #expect(throws: TextError.self) { try run("1 s split 1 2 3") }
    }

    @Test("a plan for processes is refused with the line and the cause")
    func plans() throws {
        func plan(_ text: String) throws -> [Fault] {
            try PlanLine.plan(try TextLines.split(text.utf8, .faults), forProcesses: 3, lasting: .seconds(2)).map(
                \.fault
            )
        }
        #expect(try plan("# a\n1s Split 1\n\n1500 ms cut 1 2") == [.split([n1]), .cut(from: n1, to: n2)])
        for (text, message) in [
            ("\n1 s wipe 1", "line 2: only a simulation"), ("1 s kill 4", "line 1: there is no server 4"),
            ("2 s heal\n3 s kill 1", "line 2: the run ends before 3 s"),
        ] {
            #expect(#expect(throws: TextError.self) { try plan(text) }?.description.hasPrefix(message) == true)
        }
    }

    @Test("a refusal quotes a fault in words that have one meaning")
    func refusals() throws {
        #expect(try fault("cut-one-way 1 1").mistake(amongProcesses: 3)?.hasPrefix("'cut-one-way 1 1'") == true)
    }

    @Test("each fault but the last has the length that the test asks for", arguments: [0, 12, 86_400])
    func faultLength(seconds: Int) {
        let length = Duration.seconds(seconds)
        var random = SplitMix64(seed: 1)
        let servers = [NodeID(1), NodeID(2), NodeID(3)]
        let plan = RandomFaults(
            for: .seconds(60),
            servers: servers,
            overlaps: false,
            faultLength: length,
            using: &random
        )
        let lengths = plan.steps.filter { $0.faults == [.repair] }.map(\.delay)
        #expect(lengths.count >= (seconds > 60 ? 1 : 4))
        #expect(lengths.dropLast().allSatisfy { $0 == length })
        #expect(plan.steps.map(\.delay).reduce(.zero, +) <= .seconds(60))
    }

    @Test("a seed repeats its faults, which fit the cluster and the time", arguments: [1, 2, 5])
    func randomFaults(count: Int) {
        let servers = (1...count).map { NodeID(UInt64($0)) }
        func plan(seed: UInt64, overlaps: Bool = true) -> RandomFaults {
            var random = SplitMix64(seed: seed)
            return RandomFaults(for: .seconds(60), servers: servers, overlaps: overlaps, using: &random)
        }
        #expect(plan(seed: 1) == plan(seed: 1) && plan(seed: 1) != plan(seed: 2))
        for seed: UInt64 in 1...20 {
            for overlaps in [true, false] {
                let steps = plan(seed: seed, overlaps: overlaps).steps
                let length = steps.reduce(Duration.zero) { $0 + $1.delay }
                let episodes = steps.map(\.faults).split { $0 == [.repair] }
                #expect(steps.flatMap(\.faults).allSatisfy { $0.mistake(amongProcesses: count) == nil })
                #expect(length >= .seconds(58) && length <= .seconds(60) && steps.last?.faults == [.repair])
                guard count > 1 else { continue }
                #expect(episodes.contains { $0.count > 1 } == overlaps)
                #expect(steps.contains { $0.faults == servers.map(Fault.kill) } == overlaps)
            }
        }
    }

    @Test("a number names the server that has taken over its place")
    func replacedServer() {
        let servers = Fault.kill(n2).servers(among: [n1, NodeID(4), n3], leader: nil)
        #expect(Fault.kill(n2).text(on: servers) == "kill 2 (server 4)")
    }

    @Test("a leader counts only with a majority in its term, over links that are not cut")
    func leader() {
        let leads = RoleReport(leads: true, term: Term(2))
        let follows = RoleReport(leads: false, term: Term(2))
        let deposed = RoleReport(leads: true, term: Term(1))
        #expect(RoleReport.leader(among: [n1: deposed, n2: leads, n3: follows], of: 3) { _ in false } == n2)
        #expect(RoleReport.leader(among: [n1: deposed, n2: leads], of: 3) { _ in false } == nil)
        #expect(RoleReport.leader(among: [n1: follows, n2: leads, n3: follows], of: 3) { $0.to == n2 } == nil)
        var reports = ServerReports()
        let lines = [#"half a {line{"event":"role","id":1,"role":"leader","term":2}"#, #"{"event":"other"}"#]
        let texts = lines.map { reports.read($0) }
        #expect(texts == ["half a {line[leader in term 2]", lines[1]] && reports.role == leads)
    }

    @Test("a program is found beside a test bundle of macOS")
    func bundles() {
        #expect(ProgramSearch.buildFolders(of: "/a/debug/Tests.xctest") == ["/a/debug"])
        #expect(ProgramSearch.buildFolders(of: "/a/debug/T.xctest/Contents/MacOS/T").last == "/a/debug")
    }
}
