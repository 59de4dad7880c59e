import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

#if os(Linux)
    /// `Scripts/scenarios/static-runtime` checks a program that links the Swift runtime statically.
    @Suite(.admitted(.realTime)) struct EscapeCheckTests {
        private typealias Hook = @convention(thin) (UnownedJob, @convention(thin) (UnownedJob) -> Void) -> Void

        private static var hook: UnsafeMutablePointer<Hook?> {
            dlsym(nil, "swift_task_enqueueGlobal_hook").assumingMemoryBound(to: Hook?.self)
        }

        @Test("the hook of the global executor is set only while a simulation runs")
        func restoredHook() async {
            await #expect(processExitsWith: .success) {
                let simulation = Simulation(seed: 1)
                #expect(Self.hook.pointee == nil)
                let isSet = try simulation.run { Self.hook.pointee != nil }
                #expect(isSet)
                #expect(Self.hook.pointee == nil)
            }
        }

        @Test("a simulation that cannot see tasks says so, once")
        func replacedHook() async {
            let result = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
                try Simulation(seed: 1).run { Self.hook.pointee = { job, original in original(job) } }
                FileHandle.standardError.write(Data("replaced\n".utf8))
                _ = Simulation(seed: 2)
                _ = Simulation(seed: 3)
            }
            let lines = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self).split(separator: "\n")
            let ours = lines.filter { $0 == "replaced" || $0.hasPrefix("warning: simulations cannot detect tasks") }
            #expect(ours.count == 2 && ours.first == "replaced")
        }
    }
#endif
