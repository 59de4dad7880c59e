import ConclavePlantedBugs
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import RaftCore
import Synchronization
import Testing

@testable import ConclaveCommand
@testable import ConclaveProgram
@testable import ConclaveSimulator

/// Tests the output of `conclave sim`. To plant all bugs, run `conclave sim --planted` in a release build.
@Suite(.admitted(.realTime)) struct PlantedBugTests {
    @Test("a planted bug is caught within its bound, and its scenario fails in the same way")
    func trial() throws {
        let trial = try #require(PlantedTrial.all.first { $0.bug == .countsTooFew })
        let outcome = trial.run()
        guard case .caught(let caught) = outcome else {
            Issue.record("not caught: \(outcome)")
            return
        }
        #expect(caught.failure.checker == "committed on a quorum")
        let shrunk = try #require(caught.shrunk)
        #expect(shrunk.isShort && shrunk.scenario.bug == .countsTooFew && shrunk.scenario.isConfirmed)
        let line = try #require(PlantedTable.line(trial, outcome))
        #expect(line.contains("P5") && line.hasSuffix("committed on a quorum") && !line.contains("NOT"))

        let temporary = TemporaryDirectory()
        let folder = try ScenarioFolder(temporary.path)
        try folder.keep(outcome, of: trial)
        let file = folder.file(of: trial)
        let text = try String(contentsOfFile: file, encoding: .utf8)
        #expect(text.contains("# found by: conclave sim --planted, with seed \(caught.failure.seed)\n"))
        #expect(text.contains("# to play it again: conclave sim --scenario \(file)\n"))
        #expect(
            text.contains("# planted: countsTooFew (rule P5). A leader commits with one server fewer than a majority")
        )
        #expect(try ClusterScenario(text: text) == shrunk.scenario)
        #expect(try playScenario(file) == .violation)
        #expect(try !String(contentsOfFile: "\(folder.path)/countsTooFew.trace", encoding: .utf8).isEmpty)
    }

    @Test("each workload has its own trials, but Raft and the store share theirs")
    func trialsByWorkload() {
        let counts = [WorkloadKind.store, .register, .actors, .durable].map { PlantedTrial.trials(of: $0).count }
        #expect(counts == [25, 25, 4, 19])
    }

    @Test("a stopped trial ends, with the scenario that it has found so far")
    func impatience() throws {
        let trial = try #require(PlantedTrial.all.first { $0.bug == .countsTooFew })
        guard case .stopped = trial.run(goesOn: { false }) else {
            Issue.record("it went on")
            return
        }
        let isCaught = Mutex(false)
        let outcome = trial.run(goesOn: { isCaught.withLock { !$0 } }) { step in
            if case .shrinks = step { isCaught.withLock { $0 = true } }
        }
        guard case .caught(let caught) = outcome else {
            Issue.record("what it had is lost: \(outcome)")
            return
        }
        let shrunk = try #require(caught.shrunk)
        #expect(shrunk.isReplayed && shrunk.scenario.isConfirmed)
    }

    @Test("the table has missed bugs, but not trials that were stopped")
    func table() {
        let trial = PlantedTrial.all[0]
        #expect(PlantedTable.line(trial, .missed)?.hasSuffix("NOT CAUGHT") == true)
        #expect(PlantedTable.line(trial, .stopped) == nil)
    }

    @Test("an unwritable scenario directory fails at once; a missed bug deletes its file")
    func folder() throws {
        let temporary = TemporaryDirectory()
        let folder = try ScenarioFolder(temporary["made/at once"])
        let file = folder.file(of: PlantedTrial.all[0])
        try Data("old".utf8).write(to: URL(fileURLWithPath: file))
        try folder.keep(.stopped, of: PlantedTrial.all[0])
        #expect(FileManager.default.fileExists(atPath: file))
        // The directory or one of its parents is a file.
        for wrong in [file, file + "/below"] {
            let error = #expect(throws: CommandFailure.self) { try ScenarioFolder(wrong) }
            #expect(error?.code == .ioError && error?.message.contains(file) == true)
        }
        try folder.keep(.missed, of: PlantedTrial.all[0])
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path).isEmpty)
    }

    @Test("the output for a scenario compares the verdicts and names the files")
    func played() throws {
        var scenario = ClusterScenario(
            seed: 17,
            RaftRunOptions(),
            planted: "countsTooFew",
            verdict: "log matching: bad"
        )
        let failure = RaftRunFailure(
            kind: .correctness,
            seed: 17,
            violation: "log matching: bad\nand more",
            time: .seconds(3),
            trace: "the trace",
            timeline: "<html>"
        )
        let same = PlayReport(file: "a/b.scenario", scenario: scenario, failure: failure)
        #expect(
            same.text == """
                seed 17 failed: log matching: bad
                and more

                planted:   countsTooFew, rule P5. A leader commits with one server fewer than a majority.
                verdict:   the scenario's
                trace:     a/b.trace
                timeline:  a/b.html

                """
        )
        #expect(same.files.map(\.file) == ["a/b.trace", "a/b.html"])
        scenario.verdict = "another"
        let other = PlayReport(file: "a/b.txt", scenario: scenario, failure: failure)
        #expect(other.text.contains("not the scenario's: another\n") && other.files[0].file == "a/b.txt.trace")
        let held = PlayReport(file: "a/b.scenario", scenario: scenario, failure: nil)
        #expect(held.text == "seed 17 held, but the scenario says: another\n" && held.files.isEmpty)
    }

    @Test("the planted bugs break P1, P2, P4 to P8, P10, P17, P22, P28 and P34")
    func rules() {
        let rules = Set(PlantedTrial.all.compactMap(\.bug.rule))
        for number in [1, 2, 4, 5, 6, 7, 8, 10, 17, 22, 28, 34] { #expect(rules.contains("P\(number)")) }
    }

    @Test("a failed seed is reported with its invariant, scenario file and command")
    func report() throws {
        let failure = RaftRunFailure(
            kind: .correctness,
            seed: 17,
            violation: "log matching: server n1 has another entry\nand more",
            time: .seconds(3),
            trace: "the trace"
        )
        let scenario = ClusterScenario(seed: 17, RaftRunOptions(), verdict: "log matching: server n1 has another entry")
        let report = FailureReport(failure: failure, scenario: scenario, original: "conclave sim --seed 17 --runs 1")
        for part in [
            "seed:      17\n", "invariant: log matching\n", "scenario:  conclave-seed-17.scenario",
            "> cluster 3 seed=17",
            "to repeat it: conclave sim --scenario conclave-seed-17.scenario\n",
        ] {
            #expect(report.text.contains(part), "\(part) is missing in \(report.text)")
        }
        #expect(report.files.map(\.file) == ["conclave-seed-17.scenario", "conclave-seed-17.trace"])
        // The file can be parsed again.
        #expect(try ClusterScenario(text: report.files[0].text) == scenario)
        #expect(ExitCode(.correctness) == .violation && ExitCode(.liveness) == .noProgress)
    }
}
