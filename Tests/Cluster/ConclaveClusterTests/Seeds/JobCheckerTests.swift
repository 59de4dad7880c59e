import ConclaveCluster
import ConclavePlantedBugs
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveSimulator

@Suite(.admitted(.computing)) struct JobCheckerTests {
    private var ledger = AttemptLedger()

    /// Returns the name of the checker that fails.
    private mutating func begin(
        _ key: String,
        number: Int = 1,
        on server: UInt64 = 1,
        from checkpoint: AttemptLedger.Checkpoint? = nil,
        mayOverlap: Bool = true,
        paused: UInt64? = nil
    ) -> String? {
        let attempt = AttemptLedger.Attempt(
            key: key,
            kind: "k",
            job: 0,
            number: number,
            process: SimulatedProcess(server: NodeID(server), life: 0),
            begunAt: .zero,
            checkpoint: checkpoint
        )
        do {
            _ = try ledger.begin(attempt, .init(limit: 2, mayOverlap: mayOverlap)) { $0.server.rawValue != paused }
        } catch {
            return error.checker
        }
        return nil
    }

    @Test("an attempt takes a slot until it returns, also after a cancellation")
    mutating func slots() {
        #expect([begin("a"), begin("b"), begin("c", on: 2)] == [nil, nil, nil])
        ledger.recordCancellation(of: 0)
        #expect(begin("d") == "slots")
        ledger.end(0, hasValue: false, at: .zero)
        #expect(begin("d") == nil)
    }

    @Test("attempts may overlap only after a cancellation, or if one of them is paused")
    mutating func overlap() {
        #expect(begin("a") == nil)
        #expect(begin("a", on: 2, mayOverlap: false) == "no overlap")
        #expect(begin("a", on: 2, mayOverlap: false, paused: 1) == nil)
        ledger.recordCancellation(of: 0)
        ledger.recordCancellation(of: 1)
        #expect(begin("a", on: 3, mayOverlap: false) == nil)
    }

    @Test("an attempt gets a checkpoint of its job, and none before an earlier attempt's")
    mutating func checkpoints() {
        #expect(begin("a") == nil)
        let first = ledger.save(step: 1, of: 0, at: .zero)
        let second = ledger.save(step: 2, of: 0, at: .zero)
        #expect(begin("b", on: 2, from: first) == "checkpoints")
        #expect(begin("a", number: 3, on: 2, from: .init(attempt: 0, step: 3)) == "checkpoints")
        #expect(begin("a", number: 3, on: 2, from: second) == nil)
        #expect(begin("a", number: 2, on: 3, from: first) == nil)
        #expect(begin("a", number: 4, on: 4, from: first) == "checkpoints")
    }

    /// Returns the complaint of a short run that ends with this probe.
    private func complaint(of probe: JobProbe, bug: PlantedBug? = nil) throws -> String? {
        var options = RaftRunOptions()
        options.workload = DurableWorkload.self
        options.faultPhase = .milliseconds(10)
        options.faultInjection = bug?.faultInjection ?? options.faultInjection
        options.plan = try FaultPlan(text: "0 ms pause 1 1 ms\n0 ms isolate 1\n0 ms stop 3\n0 ms kill 3")
        let seed = UInt64(try #require(JobProbe.allCases.firstIndex(of: probe)))
        do { _ = try RaftSimulation.run(seed: seed, options) } catch { return error.violation }
        return nil
    }

    @Test(
        "a probe catches its planted bug",
        arguments: [
            (JobProbe.fairness, PlantedBug.unfairJobs), (.brokenServer, .stickyRetry), (.crash, .lostCheckpoint),
        ]
    )
    func planted(probe: JobProbe, bug: PlantedBug) throws {
        #expect(try complaint(of: probe, bug: bug)?.hasPrefix(probe.rawValue + ":") == true)
    }

    /// The quick size has the probes of the planted bugs, and one each for a fault, a stop and a retry.
    private static let probes: [JobProbe] = testSize(
        quick: [.fairness, .brokenServer, .crash, .pause, .deployment, .retries],
        full: JobProbe.allCases
    )

    @Test("a healthy cluster passes each probe", arguments: probes)
    func healthy(probe: JobProbe) throws {
        let text = try complaint(of: probe)
        #expect(text == nil)
    }
}
