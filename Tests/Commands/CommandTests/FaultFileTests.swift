import ConclaveSimulation
import ConclaveTestSupport
import ConclaveText
import Testing

@Suite("Plans and scenarios as people save them", .admitted(.realTime))
struct FaultFileTests {
    private static let plan = "# my faults\n1500 ms kill 1\n2000 ms pause 2 3000 ms # long"
    private static let scenario = "# title\n> cluster 3 seed=17 milliseconds=2000\n> at 1250 kill 2\n> run\n1: 2"

    private func plan(_ bytes: some Sequence<UInt8>) throws(TextError) -> FaultPlan {
        try FaultPlan(try TextLines.split(bytes, .faults), for: RaftRunOptions())
    }

    private func scenario(_ bytes: some Sequence<UInt8>) throws(TextError) -> ClusterScenario {
        try ClusterScenario(try TextLines.split(bytes, .faults))
    }

    @Test("line ends, encodings, letter case, spaces and units do not change a plan")
    func planForms() throws {
        let clean = try plan(Self.plan.utf8)
        #expect(clean.steps.count == 2)
        for (name, bytes) in SavedText.forms(of: Self.plan) { #expect(try plan(bytes) == clean, "\(name)") }
        let others = [
            Self.plan.uppercased(), Self.plan.replacing(" ", with: "\t\u{A0}"), "1.5s kill 1\n2000ms pause 2 3 s",
        ]
        for text in others { #expect(try plan(text.utf8) == clean, "\(text)") }
    }

    @Test("line ends, encodings, letter case and spaces do not change a scenario")
    func scenarioForms() throws {
        let clean = try scenario(Self.scenario.utf8)
        #expect(clean.plan.steps.count == 1 && clean.verdict == "1: 2")
        for (name, bytes) in SavedText.forms(of: Self.scenario) { #expect(try scenario(bytes) == clean, "\(name)") }
        let others = [
            Self.scenario.uppercased(), ">cluster\t3 milliseconds = 2000 seed=17\n>at 1.25s kill 2 # why\n>run\n1: 2",
        ]
        for text in others { #expect(try scenario(text.utf8) == clean, "\(text)") }
    }

    @Test(
        "a plan is refused with the line and the cause",
        arguments: [
            ("#\n1 ms kill 7", "line 2: there is no server 7"), ("1 ms cut 1 0", "line 1: there is no server 0"),
            ("2 ms heal\n1 ms heal", "line 2: 1 ms is earlier"),
            ("1 ms explode 1", "line 1: 'explode 1' is not a fault"),
            ("kill 1", "line 1: 'kill' is not a time"), ("1 h heal", "line 1: the run ends before"),
            ("1 ms cut 2 2", "line 1: 'cut-one-way 2 2' names one server twice"),
            ("> run", "line 1: this is a command of a scenario"),
        ]
    )
    func invalidPlan(text: String, message: String) {
        let error = #expect(throws: TextError.self) { try plan(text.utf8) }
        #expect(error?.description.hasPrefix(message) == true)
    }

    @Test(
        "no line of a scenario is dropped",
        arguments: [
            ("> at", "at", "line 3: 'at 1250 kill 2' is not a command"), ("# title", "title", "line 1: 'title' is not"),
            ("> at 1250 kill", "  > at 1250 explode", "line 3: 'explode 2'"),
            ("kill 2", "kill 4", "line 3: there is no"),
            ("1: 2", "at 1300 heal", "line 5: 'at 1300 heal'"), ("1: 2", "> at 1300 heal", "line 5: a command after"),
            ("seed", "sead", "line 2: '> cluster' has no setting 'sead'"),
            ("> run\n1: 2", "", "line 3: the scenario ends"),
        ]
    )
    func invalidScenario(old: String, new: String, message: String) {
        let error = #expect(throws: TextError.self) { try scenario(Self.scenario.replacing(old, with: new).utf8) }
        #expect(error?.description.hasPrefix(message) == true)
    }

    @Test("a damaged plan or scenario is parsed or refused, but never crashes the parser")
    func fuzz() {
        var random = TestRandom.seeded()
        let pieces = ["", " ", "\n", ">", "#", "=", "-", ".", "9999999999999999999", "s", "é", "\0", "network "]
        for round in 0..<600 {
            var bytes = Array((round % 2 == 0 ? Self.plan : Self.scenario).utf8)
            for _ in 0...random.below(3) {
                let place = random.below(bytes.count - 6)
                bytes.replaceSubrange(place..<place + random.below(7), with: pieces[random.below(pieces.count)].utf8)
            }
            if let read = try? plan(bytes) { #expect((try? plan("\(read)".utf8)) == read) }
            if let read = try? scenario(bytes) { #expect((try? scenario("\(read)".utf8)) == read) }
        }
    }
}
