// Runs the job service on real threads, and then its seeded test.

import Conclave
import ConclaveActorSimulation
import ConclaveDemoSupport

@main enum JobServiceDemo {
    static func main() async throws {
        let demo = Demo(
            "job-service",
            about: "A job service with an actor for each customer, workers that await, and a seeded test.",
            options: ["customers": 50_000, "seeds": 200]
        )
        try await serve(demo)

        demo.part("The same service in a simulation, with jobs that fail")
        let seeds = demo.numbers["seeds", default: 1]
        var results = 0
        for seed in 1...UInt64(seeds) {
            do { results += try Simulation.twice(seed: seed) { try testJobService($0) } } catch {
                demo.expect(false, "seed \(seed): \(error)")
            }
        }
        demo.expect(results > 0, "no job was lost or finished twice: \(seeds) seeds, \(results) results")
    }

    private static func serve(_ demo: Demo) async throws {
        let system = ActorSystem("jobs", failureOutput: .none)
        system.onLog { print("   \($0.level): \($0.text)") }
        let slowJobs = try Probe<Job>(in: system)
        let service = try JobService(in: system) { [clock = system.clock] job in
            if job.customer == "slow" {
                slowJobs.ref.send(job)
                try await clock.sleep(for: .milliseconds(50))
            }
            return "report \(job.number) for \(job.customer)"
        }

        demo.part("A rate limit for each customer")
        let count = demo.numbers["customers", default: 1]
        for number in 0..<count { _ = try await service.run(Job(customer: "customer-\(number)", number: 1)) }
        print("   \(try await service.customers.keys().count) customers have an actor")
        var refused: [Int] = []
        for number in 1...4 {
            do { print("  ", try await service.run(Job(customer: "ada", number: number))) } catch is RateLimited {
                refused.append(number)
            }
        }
        demo.expect(refused == [4], "the fourth job in a minute was refused")

        demo.part("A shutdown while a job runs")
        async let result = service.run(Job(customer: "slow", number: 1))
        _ = try await slowJobs.next(within: .seconds(60))
        await system.shutdown()
        demo.expect(try await result == "report 1 for slow", "the job finished, and its caller has the result")
    }
}
