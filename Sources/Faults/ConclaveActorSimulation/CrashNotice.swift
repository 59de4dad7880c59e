internal import ConclaveSimulationPlatform

package enum CrashNotice {
    /// Runs `body`. If the process crashes meanwhile, `text` is written to standard error first.
    ///
    /// - Parameter text: what runs, and how to repeat it; at most 511 bytes. Nested calls and simulations keep the
    ///   outer text.
    package static func during<Result, Failure: Error>(
        _ text: String,
        _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let isOutermost = simulation_enter(text) != 0
        defer { if isOutermost { simulation_leave() } }
        return try body()
    }
}
