import Conclave
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Dispatch
import Foundation
import RaftCore
import Testing

@Suite(.admitted(.realTime)) struct OutsideTests {
    enum Detour { case none, task, detachedTask, sleepingTask, queue, timer }

    /// Answers through another thread.
    private struct Worker: Behavior {
        enum Message: Sendable { case work(Detour, Reply<Int>), done }

        private var waiting: Reply<Int>?

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .done: waiting?(5)
            case .work(let detour, let reply):
                let myself = context.myself
                waiting = reply
                switch detour {
                case .none: reply(5)
                case .task: Task { reply(5) }
                case .detachedTask: Task.detached { reply(5) }
                case .sleepingTask:
                    Task {
                        try await Task.sleep(for: .seconds(5))
                        reply(5)
                    }
                // A global queue may have to wait for a thread.
                case .queue: DispatchQueue(label: "queue").async { myself.send(.done) }
                case .timer:
                    DispatchQueue(label: "timer").asyncAfter(deadline: .now() + .milliseconds(2)) { myself.send(.done) }
                }
            }
        }
    }

    /// - Parameter ticks: whether a timer keeps firing, so that the simulation never stalls.
    private func ask(_ detour: Detour, ticks: Bool) throws -> Int {
        let simulation = Simulation(seed: 1)
        let machine = try simulation.machine("one") { machine in
            let worker = try machine.system.spawn("worker") { Worker() }
            try machine.system.registry.register("worker", worker)
            guard ticks else { return }
            _ = try machine.system.spawn("clock") { Clock() }
        }
        return try simulation.run(deadline: .seconds(60)) {
            let worker = machine.system.registry.lookup("worker", of: Worker.Message.self)
            return try await worker?.ask(timeout: .seconds(30)) { .work(detour, $0) } ?? 0
        }
    }

    private struct Clock: Behavior {
        mutating func started(_ context: borrowing Context<Int>) { context.every(.seconds(1)) { 1 } }
        mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
    }

    @Test(
        "work on other threads fails the run as outside interference, not as a timeout",
        arguments: [Detour.task, .detachedTask, .sleepingTask, .queue, .timer],
        [false, true]
    )
    func outsideWork(detour: Detour, ticks: Bool) throws {
        #expect {
            _ = try ask(detour, ticks: ticks)
        } throws: {
            if case SimulationError.outsideInterference = $0 { true } else { false }
        }
    }

    @Test("actors that answer directly, and child tasks of the body, are allowed")
    func inside() throws {
        #expect(try ask(.none, ticks: true) == 5)
        let simulation = Simulation(seed: 1)
        let sum = try simulation.run {
            async let one = 1
            await simulation.sleep(for: .seconds(1))
            return await withTaskGroup { group in
                for number in 0..<3 { group.addTask { number } }
                return await group.reduce(0, +)
            } + one
        }
        #expect(sum == 4)
    }

    private struct Trap: Behavior {
        mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {
            let none: [Int] = []
            print(none[message])
        }
    }

    private static func crash(seed: UInt64) throws {
        let simulation = Simulation(seed: seed)
        let machine = try simulation.machine("one") { _ in }
        try machine.system.spawn { Trap() }.send(1)
        try simulation.settle()
    }

    @Test("a failure after the last run is printed, and one that a run throws is not")
    func lateFailure() async {
        let result = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
            let early = Simulation(seed: 1)
            try? early.run { early.fail("in the run") }
            let late = Simulation(seed: 2)
            try late.settle()
            late.fail("the sum is wrong")
        }
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(text.contains("Simulation(seed: 2) has FAILED: the sum is wrong") && !text.contains("in the run"))
    }

    @Test("twice throws a failure after the last run, but none that its body has caught")
    func lateFailureInTwice() throws {
        let error = try #require(throws: SimulationError.self) { try Simulation.twice(seed: 1) { $0.fail("planned") } }
        #expect("\(error)" == "violation: planned")
        try Simulation.twice(seed: 1) { simulation in
            simulation.fail("planned")
            #expect(throws: SimulationError.self) { try simulation.settle() }
        }
    }

    @Test("a trap in a simulation prints the seed and how to repeat it")
    func trap() async throws {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            try OutsideTests.crash(seed: 4711)
        }
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(text.contains("seed 4711") && text.contains("Simulation(seed: 4711)"), "\(text)")
    }

    @Test("if several simulations run at once, the notice names the one that crashes")
    func severalAtOnce() async throws {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            let isRunning = DispatchSemaphore(value: 0)
            for seed in 1...3 as ClosedRange<UInt64> {
                DispatchQueue(label: "simulation \(seed)").async {
                    CrashNotice.during("seed \(seed). To repeat it: command \(seed)") {
                        isRunning.signal()
                        if seed == 2 { for _ in 1...3 { isRunning.wait() } } else { DispatchSemaphore(value: 0).wait() }
                        try? OutsideTests.crash(seed: seed)
                    }
                }
            }
            while true { try await Task.sleep(for: .seconds(1)) }
        }
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(text.contains("command 2") && !text.contains("command 1") && !text.contains("command 3"), "\(text)")
    }

    @Test("a stack overflow prints the seed, too")
    func overflow() async throws {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            CrashNotice.during("seed 8") { print(OutsideTests.recurse(1)) }
        }
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(text.contains("in a simulation: seed 8\n"), "\(text)")
    }

    @Test("abort() prints the seed, too")
    func abortion() async throws {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            CrashNotice.during("seed 8") { () -> Void in abort() }
        }
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(text.contains("in a simulation: seed 8\n"), "\(text)")
    }

    @inline(never) private static func recurse(_ depth: Int) -> Int {
        depth < 0 ? 0 : recurse(depth + 1) + recurse(depth + 2)
    }
}
