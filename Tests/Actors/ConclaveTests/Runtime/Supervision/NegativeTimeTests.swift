import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct NegativeTimeTests {
    private let system = ActorSystem("negative", failureOutput: .none)

    private func refusal(_ body: () throws -> Any) -> String? {
        do { _ = try body() } catch { return "\(error)" }
        return nil
    }

    @Test("spawn refuses a negative shutdown time", .proves("start-7"))
    func shutdownTime() async {
        let text = refusal { try system.spawn(options: SpawnOptions(shutdown: .timeout(.seconds(-1)))) { Puppet() } }
        #expect(text == "the option shutdown is -1.0 seconds. Pass a time that is not negative")
        #expect(refusal { try system.spawn(options: SpawnOptions(shutdown: .timeout(.zero))) { Puppet() } } == nil)
        await system.shutdown()
    }

    @Test("spawn accepts negative times for restarts, as releases do")
    func restartTimes() async {
        var options = SpawnOptions(backoff: RestartBackoff(.seconds(1), upTo: .seconds(2)))
        options.intensity.period = .seconds(-1)
        options.backoff?.minimum = .seconds(-1)
        options.backoff?.maximum = .seconds(-1)
        options.backoff?.quietTime = .seconds(-1)
        #expect(refusal { try system.spawn(options: options) { Puppet() } } == nil)
        await system.shutdown()
    }

    @Test("a parent with a negative time for its children does not start", .proves("start-7"))
    func parents() async {
        let options = SpawnOptions(shutdown: .timeout(.seconds(-1)))
        let limits = PoolOptions(shutdown: .timeout(.seconds(-1)))
        let refusals = [
            refusal { try system.spawn { DynamicSupervisor(options: options) { (_: Int) in Puppet() } } },
            refusal {
                try system.spawn { KeyedActors(idleTime: .seconds(1), options: options) { (_: Int) in Puppet() } }
            },
            refusal { try WorkerPool(workers: 1, in: system, options: limits) { (job: Int) in job } },
        ]
        #expect(refusals.map { $0?.hasPrefix("the option shutdown is") } == [true, true, true])
        await system.shutdown()
    }
}
