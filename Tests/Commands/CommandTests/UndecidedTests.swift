import ConclaveSimulation
import ConclaveTestSupport
import ConclaveText
import Testing

@testable import ConclaveProgram
@testable import ConclaveSimulator
@testable import ConclaveTorture

@Suite("A check that has tested nothing", .admitted(.realTime)) struct UndecidedTests {
    /// One call after another, each as `call=answer`. The answer `?` is unknown, and `!` had no effect.
    private func check(_ calls: String, model: String = "register") throws -> ExitCode {
        var text = #"{"conclave-history":1,"model":"\#(model)"}"#
        for (number, line) in calls.split(separator: ",").enumerated() {
            let parts = line.split(separator: "=")
            let returned = parts[1] == "?" ? "null" : "\(2 * number + 1)"
            let answer = ["?", "!"].contains(parts[1]) ? "null" : "\"\(parts[1])\""
            text += "\n" + #"{"client":\#(number),"key":"x","invoked":\#(2 * number),"call":"\#(parts[0])","#
            text += #""returned":\#(returned),"answer":\#(answer)}"#
        }
        return try check(file: text)
    }

    private func check(file text: String) throws -> ExitCode {
        try SavedText.withFile(text.utf8) { try runCheck(CheckOptions(file: $0)) { _ in } }
    }

    @Test(
        "a history is undecided unless an answer tests a write",
        arguments: [
            ("write 1=done,delete=done", ExitCode.unknownOutcome), ("write 1=done,read=?,read=!", .unknownOutcome),
            ("read=value -,write 1=done,read=?", .unknownOutcome),
            ("write 1=?,write 2=!,read=value -", .unknownOutcome), ("write 1=done,read=value 1", .success),
            ("write 1=?,read=value 1", .success), ("write 1=done,delete=done,read=value -", .success),
            ("write 1=done,cas 1 2=swapped true", .success), ("read=value 1", .violation),
            ("write 1=swapped true", .violation),
        ]
    )
    func histories(calls: String, code: ExitCode) throws { #expect(try check(calls) == code) }

    @Test("the answers of a counter or a list test earlier writes without a read")
    func countingAnswers() throws {
        #expect(try check("add 2=2,add 1=3", model: "counter") == .success)
        #expect(try check("add 2=2,add 1=?,read=?", model: "counter") == .unknownOutcome)
        #expect(try check("append a=count 1,append b=count 2", model: "list") == .success)
    }

    @Test("a log of Jepsen without an answered read is undecided")
    func jepsen() throws {
        let log = "0 :invoke :write 5\n0 :ok :write 5\n1 :invoke :read nil\n"
        #expect(try check(file: log + "1 :fail :read nil") == .unknownOutcome)
        #expect(try check(file: log + "1 :ok :read 5") == .success)
    }

    /// Does not say which call only reads. The call nil returns the sum.
    private struct SumModel: SequentialModel {
        let initialState = 0

        func apply(_ call: Int?, to sum: inout Int) -> Int? {
            sum += call ?? 0
            return call == nil ? sum : nil
        }
    }

    @Test("a history of a user's model is undecided without an answered read")
    func ownModel() {
        var history = History<SumModel>([
            RecordedOperation(client: 1, key: "k", call: 5, invoked: 1, outcome: .answered(nil, at: 2)),
            RecordedOperation(client: 2, key: "k", call: nil, invoked: 3, outcome: .unknown),
        ])
        let checker = LinearizabilityChecker(SumModel())
        #expect(checker.report(on: history).description.hasPrefix("undecided: no answered read"))
        history.operations[1].outcome = .answered(5, at: 4)
        #expect(checker.check(history).isPass)
    }

    @Test("a torture is undecided if it is interrupted, skips a line, or has no fault")
    func torture() throws {
        func verdict(_ text: String?, skipped: [String] = [], isInterrupted: Bool = false) throws -> Verdict? {
            let plan = try text.map {
                try PlanLine.plan(try TextLines.split($0.utf8, .faults), forProcesses: 3, lasting: .seconds(5))
            }
            return TortureRun.shortfall(of: plan, skipped: skipped, isInterrupted: isInterrupted)?.verdict
        }
        for plan in [nil, "1 s kill 1\n2 s repair"] {
            #expect(try verdict(plan) == nil)
            #expect(try verdict(plan, isInterrupted: true) == .undecided)
        }
        #expect(try verdict("1 s kill 1\n2 s kill 1", skipped: ["2 s kill 1"]) == .undecided)
        for plan in ["# nothing", "1 s heal\n2 s repair", "1 s slow 1 2 0 ms"] {
            #expect(try verdict(plan) == .undecided, "\(plan)")
        }
    }

    @Test("a simulation is undecided if seeds are missing, or if its plan has no fault")
    func simulation() throws {
        var options = RaftRunOptions()
        options.profile = .calm
        options.faultPhase = .seconds(2)
        let report = try RaftSimulation.run(seed: 1, options)
        func code(plan: String? = nil, runs: Int?) throws -> ExitCode {
            var verdict = SimulationVerdict(plan: try plan.map { try FaultPlan(text: $0) }, runs: runs)
            #expect(verdict.exitCode == .unknownOutcome)
            verdict.add(report)
            #expect(verdict.text.hasPrefix("verdict: PASSED\n") == (verdict.exitCode == .success))
            return verdict.exitCode
        }
        #expect(try code(runs: 1) == .success)
        #expect(try code(runs: nil) == .success)
        #expect(try code(runs: 2) == .unknownOutcome)
        for plan in ["", "1 s heal"] { #expect(try code(plan: plan, runs: 1) == .unknownOutcome) }
    }

    @Test(
        "a scenario that holds is undecided if one of its faults was skipped",
        arguments: [("kill 2", ExitCode.success), ("kill 2\n> at 1600 kill 2", .unknownOutcome)]
    )
    func scenario(faults: String, code: ExitCode) throws {
        let text = "> cluster 3 seed=1 milliseconds=2000\n> at 1500 \(faults)\n> run\n"
        #expect(try SavedText.withFile(text.utf8) { try playScenario($0) } == code)
    }
}
