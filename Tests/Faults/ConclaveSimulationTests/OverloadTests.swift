// Examples of Sources/Manual/Reference/Overload.md

import Conclave
import ConclaveTestSupport
import Testing

@testable import ConclaveSimulation

private struct Renderer: AsyncBehavior {
    struct Message {
        let page: String
        let reply: Reply<String>
    }

    let render: @Sendable (String) async -> String

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async {
        guard message.reply.isAwaited, message.reply.remainingTime > .milliseconds(500) else { return }
        message.reply(await render(message.page))
    }
}

@Suite(.admitted(.computing)) struct OverloadTests {
    private let simulation = Simulation(seed: 1)

    /// The outcomes of jobs that are submitted together, with a timeout of 10 s, and the jobs that have started.
    private func burst(milliseconds: [Int]) throws -> (errors: [any Error], startCount: Int) {
        let system = try simulation.machine("pool") { _ in }.system
        let starts = Guarded(0)
        let pool = try WorkerPool(workers: 1, in: system) { [simulation] (milliseconds: Int) in
            starts.withLock { $0 += 1 }
            await simulation.sleep(for: .milliseconds(milliseconds))
        }
        let errors = try simulation.run { [simulation] in
            await withTaskGroup { jobs in
                for time in milliseconds {
                    jobs.addTask { () -> (any Error)? in
                        do { try await pool.submit(time, timeout: .seconds(10)) } catch { return error }
                        return nil
                    }
                    await simulation.sleep(for: .microseconds(1))
                }
                return await jobs.reduce(into: []) { if let error = $1 { $0.append(error) } } as [any Error]
            }
        }
        try simulation.advance(by: .seconds(60))
        return (errors, starts.withLock { $0 })
    }

    @Test(
        "each queue keeps answering at twice and ten times its capacity",
        .proves("overload-1"),
        arguments: testSize(quick: [0, 1, 4], full: Array(UInt64(0)..<24))
    )
    func profile(seed: UInt64) throws {
        var options = RaftRunOptions()
        options.profile = .overload
        let report = try RaftSimulation.run(seed: seed, options)
        #expect((1..<report.operations).contains(report.answered))
    }

    @Test(
        "a pool runs a whole burst that fits into nine tenths of its timeout",
        .proves("overload-2"),
        arguments: [Array(repeating: 100, count: 89), [8000] + Array(repeating: 10, count: 90)]
    )
    func fittingBurst(milliseconds: [Int]) throws { #expect(try burst(milliseconds: milliseconds).errors.isEmpty) }

    @Test("a pool's late jobs do not run, and their error says so", .proves("overload-1"), arguments: [100, 30_000])
    func refusal(firstMilliseconds: Int) throws {
        let (errors, startCount) = try burst(milliseconds: [firstMilliseconds] + Array(repeating: 100, count: 199))
        #expect(startCount == (firstMilliseconds == 100 ? 91 : 1))
        #expect(errors.count { !$0.mayHaveTakenEffect } == 200 - startCount)
        #expect(errors.allSatisfy { if case AskError.timeout = $0 { true } else { false } })
    }

    @Test("a plain actor that skips late requests keeps answering")
    func plainActor() throws {
        let system = try simulation.machine("plain") { _ in }.system
        let renderer = try system.spawn { [simulation] in
            Renderer { page in
                await simulation.sleep(for: .milliseconds(100))
                return page
            }
        }
        let trial = OverloadTrial(capacity: 10, factor: 2, timeout: .seconds(5), clock: system.clock)
        let result = try simulation.run {
            try await trial.run { _ in _ = try await renderer.ask { .init(page: "home", reply: $0) } }
        }
        #expect(result.finding == nil)
    }
}
