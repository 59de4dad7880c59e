import Conclave
import ConclaveTestSupport
import Foundation
import Testing

/// What the library leaves to its host. In separate processes, because these resources belong to the whole process.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct GuestTests {
    @Test("asks do not set the hook of Swift's global executor", .proves("task-9"))
    func hook() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("guest")
            let first = try system.spawn { AsyncPuppet() }
            let second = try system.spawn { AsyncPuppet() }
            first.act { _ in try await second.settle() }
            try await withThrowingTaskGroup { group in
                for _ in 0..<16 { group.addTask { for _ in 0..<50 { try await first.settle() } } }
                try await group.waitForAll()
            }
            let hook = try #require(dlsym(dlopen(nil, RTLD_NOW), "swift_task_enqueueGlobal_hook"))
            #expect(hook.load(as: UInt.self) == 0)
            await system.shutdown()
        }
    }

    @Test("the workers of any number of systems leave Dispatch's threads to the host", .proves("task-9"))
    func threads() async {
        await #expect(processExitsWith: .success) {
            let arrived = DispatchSemaphore(value: 0)
            let gate = DispatchSemaphore(value: 0)
            for _ in 0..<300 {
                try ActorSystem("tenant", workers: 1, watchdog: nil).spawn { Puppet() }.act { _ in
                    arrived.signal()
                    gate.wait()
                }
            }
            let hasArrived = { arrived.wait(timeout: .now() + 45) == .success }
            let areAllRunning = (0..<300).allSatisfy { _ in hasArrived() }
            DispatchQueue(label: "host").async { arrived.signal() }
            exit(areAllRunning && hasArrived() ? 0 : 1)
        }
    }

    #if os(Linux)
        @Test("a select that is served frees the timer of the standard clock")
        func selectTimer() async {
            await #expect(processExitsWith: .success) {
                func residentBytes() throws -> Int {
                    let pages = try String(contentsOfFile: "/proc/self/statm", encoding: .utf8).split(separator: " ")[1]
                    return try #require(Int(pages)) * Int(getpagesize())
                }
                let world = SteppedWorld()
                let channel = Channel<Int>(capacity: 1)
                let served = Counter()
                // The actor is stepped, so all timeouts of a select sleep before its value comes.
                let timeouts = (0..<100).map { _ in SelectCase.timeout(after: .seconds(3600)) { 0 } }
                try world.system.spawn { AsyncPuppet() }.act { _ in
                    while let value = try await select([.receive(from: channel) { $0 }] + timeouts) {
                        served.up(by: value)
                    }
                }
                func serve(_ count: Int) {
                    for _ in 0..<count {
                        world.settle()
                        _ = channel.trySend(1)
                    }
                    world.settle()
                }
                serve(20)
                let before = try residentBytes()
                serve(200)
                #expect(served.value == 220)
                #expect(try residentBytes() - before < 5 << 20)
            }
        }
    #endif
}
