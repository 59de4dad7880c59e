import ConclavePlantedBugs
import ConclaveSimulation
import ConclaveTestSupport
import ConclaveText
import RaftCore
import Testing

@Suite(.admitted(.computing)) struct ClusterScenarioTests {
    @Test("a failing run shrinks to a short scenario whose text fails in the same way")
    func shrinks() throws {
        var options = RaftRunOptions()
        options.faultInjection = PlantedBug.shortensOnEveryAppend.faultInjection
        options.faultPhase = .seconds(10)
        var caught: RaftRunFailure?
        for seed in 0..<30 as Range<UInt64> where caught == nil {
            do throws(RaftRunFailure) { _ = try RaftSimulation.run(seed: seed, options) } catch { caught = error }
        }
        let failure = try #require(caught)
        #expect(failure.kind == .correctness && failure.checker == "promises kept")

        let scenario = ClusterScenario.shrunk(from: failure, options, planted: "a bug", budget: 60)
        #expect(scenario.description.split(separator: "\n").count <= 60)
        #expect(scenario.faultPhase <= options.faultPhase)
        #expect(scenario.plan.steps.count <= RaftSimulation.plan(seed: failure.seed, options).steps.count)

        var named = scenario
        named.planted = "shortensOnEveryAppend"
        let read = try ClusterScenario(text: named.description)
        #expect(read == named)
        var again = read.options
        again.faultInjection = options.faultInjection
        #expect(throws: RaftRunFailure.self) { try RaftSimulation.run(seed: read.seed, again) }
        do throws(RaftRunFailure) { _ = try RaftSimulation.run(seed: read.seed, again) } catch {
            #expect(error.violation == read.verdict)
        }
        // The run passes without the bug.
        _ = try RaftSimulation.run(seed: read.seed, read.options)
    }

    @Test("no server is wiped while the operators are too busy to replace it")
    func busyOperators() throws {
        let text = """
            > cluster 3 seed=146 milliseconds=3100
            > at 3000 replace 2
            > at 3000 transfer 2
            > at 3000 replace 2
            > at 3000 transfer 3
            > at 3000 wipe 1
            > run
            """
        let scenario = try ClusterScenario(text: text)
        let report = try RaftSimulation.run(seed: scenario.seed, scenario.options)
        #expect(report.skipped.map(\.reason) == ["the operators have too many open tasks"])
        #expect(report.replacements == 2)
    }

    @Test("a cluster's scenario survives writing and parsing, and other text is refused")
    func text() throws {
        for seed in 0..<50 as Range<UInt64> {
            var options = RaftRunOptions()
            options.nodes = 5
            options.clients = seed % 3 == 0 ? 8 : 4
            let scenario = ClusterScenario(
                seed: seed,
                options,
                verdict: seed % 2 == 0 ? "some checker: it failed" : nil
            )
            #expect(try ClusterScenario(text: scenario.description) == scenario)
        }
        let bad = [
            "", "> run\n", "> cluster 3 seed=1\n> run\n", "> cluster 3 seed=1 milliseconds=5\n",
            "> cluster 3 seed=1 milliseconds=5 clients=0\n> run\n",
            "> cluster 3 seed=1 milliseconds=5 clients\n> run\n",
            "> cluster 0 seed=1 milliseconds=5\n> run\n", "> cluster 3 seed=x milliseconds=5\n> run\n",
            "> cluster 3 seed=1 milliseconds=5\n> at 5 explode 1\n> run\n",
            "> cluster 3 seed=1 milliseconds=5\n> at 9 heal\n> at 8 heal\n> run\n",
            "> cluster 3 seed=1 milliseconds=5\n> run\n> at 5 heal\n",
            "> at 5 heal\n> cluster 3 seed=1 milliseconds=5\n> run\n",
        ]
        for text in bad { #expect(throws: TextError.self) { try ClusterScenario(text: text) } }
    }
}
