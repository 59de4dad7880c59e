import ConclaveKeyValue
import ConclavePlantedBugs
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveSimulator

@Suite("The store in a simulated cluster", .admitted(.computing)) struct StoreSimulationTests {
    private func options(_ profile: FaultProfile, seconds: Int) -> RaftRunOptions {
        var options = RaftRunOptions()
        options.workload = StoreWorkload.self
        options.profile = profile
        options.faultPhase = .seconds(seconds)
        options.hasWrongClocks = true
        return options
    }

    @Test(
        "the store agrees with its models, and a seed repeats its steps",
        .proves("store-1", "store-2", "store-3", "store-4", "store-5"),
        arguments: [FaultProfile.calm, .all]
    )
    func holds(profile: FaultProfile) throws {
        var options = options(profile, seconds: profile == .calm ? 2 : 5)
        options.isRepeated = true
        for seed in testSeeds(count: 1) {
            let report = try RaftSimulation.run(seed: seed, options)
            #expect(report.answered > 0 && report.commits > 0)
        }
    }

    @Test(
        "each model catches its planted bug",
        arguments: [
            (PlantedBug.revivesExpiredKeys, "expiry"), (.expiresByOwnClock, "expiry"),
            (.tearsTransactions, "transactions"), (.losesWatches, "watch"), (.skipsMessages, "subscriptions"),
            (.dropsHeldReads, "liveness phase"),
        ]
    )
    func planted(bug: PlantedBug, checker: String) throws {
        var options = options(.calm, seconds: 10)
        options.faultInjection = bug.faultInjection
        if bug == .skipsMessages {
            let text = "500 ms isolate 1\n3000 ms heal\n3500 ms isolate 2\n6000 ms heal\n6500 ms isolate 3"
            options.plan = try FaultPlan(text: text)
        }
        for seed in 0..<20 as Range<UInt64> {
            do throws(RaftRunFailure) { _ = try RaftSimulation.run(seed: seed, options) } catch {
                #expect(error.kind != .broken)
                // Another model may see a consequence of the bug first.
                if error.checker == checker { return }
            }
        }
        Issue.record("\(bug) was not caught")
    }

    @Test("a scenario names the store, and one without a workload runs the registers")
    func scenario() throws {
        let scenario = ClusterScenario(seed: 3, options(.all, seconds: 5))
        #expect(scenario.description.contains("\n> workload store\n"))
        #expect(try ClusterScenario(text: scenario.description) == scenario)
        let old = try ClusterScenario(text: "> cluster 3 seed=3 milliseconds=5000\n> run\n")
        #expect(old.workload == .register && !old.description.contains("workload"))
        #expect(throws: (any Error).self) {
            try ClusterScenario(text: "> cluster 3 seed=3 milliseconds=5000\n> workload other\n> run\n")
        }
    }

    // MARK: The models

    private let key = StoreCall.Key.shared[0]

    @Test("a key expires in the first entry after its deadline, and time never goes back")
    func expiry() {
        var model = KeyModel()
        model.beginEntry(stamp: 100)
        _ = model.perform(.set(key, "a", lifetime: 10))
        for stamp in [110, 111, 50] as [Int64] { model.beginEntry(stamp: stamp) }
        let answers = (0...4).map { model.answer(.get(key), at: $0).brief }
        #expect(answers == ["nil", "'a'", "'a'", "nil", "nil"])
        #expect(model.time == 111 && model.messages.map(\.payload) == ["expired"])
    }

    @Test("a change before, during or after WATCH requires a commit, nothing or an abort")
    func watch() {
        var model = KeyModel()
        model.beginEntry(stamp: 1)
        model.beginEntry(stamp: 1)
        _ = model.perform(.set(key, "a"))
        model.beginEntry(stamp: 1)
        func verdicts(_ revisions: ClosedRange<Int>) -> [Bool] {
            let watch = WatchModel(keys: [key], revisions: revisions)
            return [true, false].filter { watch.check(isCommitted: $0, in: model) == nil }
        }
        #expect(verdicts(2...2) == [true])
        #expect(verdicts(1...2) == [true, false])
        #expect(verdicts(0...1) == [false])
    }

    @Test("a subscriber gets no old message, no gap, no repetition and no early end")
    func subscription() {
        let log = ["a", "b", "c", "d"].map { KeyModel.Message(channel: "news", payload: $0) }
        func accepts(_ places: [Int]) -> Bool {
            var model = SubscriptionModel(channels: ["news"], start: 1...2)
            return places.allSatisfy { model.received(log[$0], of: log) == nil }
                && model.checkComplete(upTo: log.count, of: log) == nil
        }
        #expect(accepts([1, 2, 3]) && accepts([2, 3]))
        for wrong in [[0, 1, 2, 3], [1, 3], [3], [2, 2, 3], [1, 2], []] { #expect(!accepts(wrong), "\(wrong)") }
    }

    @Test("a write must not be acknowledged without its entry, nor applied after a refusal")
    func writes() throws {
        let request = StoreChecker.Request(.set(key, "a"))
        for reply in [RESPReply.ok, .error("NOLEADER", "")] {
            var checker = StoreChecker()
            var cursor = checker.cursor
            let ticket = checker.willSend(request)
            let violation = checker.answered(request, ticket: try #require(ticket), with: reply, &cursor)
            #expect((violation != nil) == (reply == .ok))
            var store = KeyValueStore()
            let steps = [request.calls[0].step]
            _ = try store.apply(batch: WriteBatch(steps).bytes[...], wantsReplies: false)
            let late = checker.applied(steps, to: store, stamp: 0, by: NodeID(1))
            #expect(late?.contains("refused") == true)
        }
    }
}
