import ConclaveSimulation
import Foundation
import Testing

#if os(Linux)
    /// `Scripts/static-runtime` checks a program that links the Swift runtime statically.
    @Suite struct EscapeCheckTests {
        @Test("a simulation that cannot see tasks says so, once")
        func replacedHook() async {
            let result = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
                _ = Simulation(seed: 1)
                FileHandle.standardError.write(Data("replaced\n".utf8))
                dlsym(nil, "swift_task_enqueueGlobal_hook").storeBytes(of: 0, as: Int.self)
                _ = Simulation(seed: 2)
                _ = Simulation(seed: 3)
            }
            let lines = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self).split(separator: "\n")
            let ours = lines.filter { $0 == "replaced" || $0.hasPrefix("warning: simulations cannot detect tasks") }
            #expect(ours.count == 2 && ours.first == "replaced")
        }
    }
#endif
