import Conclave
import ConclaveTestSupport
import Testing

@Suite(.timeLimit(.minutes(1))) struct NegativeTimeTests {
    private let system = ActorSystem("negative", failureOutput: .none)

    private func refusal(_ body: () throws -> Any) -> String? {
        do { _ = try body() } catch { return "\(error)" }
        return nil
    }

    @Test("spawn names an option whose time is negative", .proves("start-7"))
    func options() async {
        let changes: [String: (inout SpawnOptions, Duration) -> Void] = [
            "shutdown": { $0.shutdown = .timeout($1) },
            "intensity.period": { $0.intensity.period = $1 },
            "backoff.minimum": { $0.backoff?.minimum = $1 },
            "backoff.maximum": { $0.backoff?.maximum = $1 },
            "backoff.quietTime": { $0.backoff?.quietTime = $1 },
        ]
        for (name, change) in changes {
            var options = SpawnOptions(backoff: RestartBackoff(.seconds(1), upTo: .seconds(2)))
            change(&options, .seconds(-1))
            let text = refusal { try system.spawn(options: options) { Puppet() } }
            #expect(text == "the option \(name) is -1.0 seconds. Pass a time that is not negative")
        }
        #expect(refusal { try system.spawn(options: SpawnOptions(shutdown: .timeout(.zero))) { Puppet() } } == nil)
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
