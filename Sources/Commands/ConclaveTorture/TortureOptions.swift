import ConclaveLauncher
package import ConclaveNet

package struct TortureOptions: Equatable {
    package var seconds = 60
    package var nodes = 5
    package var clients = 16
    /// Nil means a random seed.
    package var seed: UInt64?
    package var faults = TortureKind.allCases
    /// A file with the faults to inject, in place of those of the seed.
    package var planFile: String?
    /// How long the cluster may go without acknowledging a write while no fault is active.
    package var allowedGap = Duration.seconds(3)
    /// Unless it is off, the run makes a cluster secret.
    package var encryption = LinkEncryption.off
    /// Each run creates a directory of its own in this one.
    package var outputDirectory = "./conclave-torture"

    package static var defaults: Self { Self() }

    /// The command that repeats the plan.
    func command(seed: UInt64) -> String {
        let kinds = faults.isEmpty ? "none" : faults.map(\.rawValue).joined(separator: ",")
        return "conclave torture --seconds \(seconds) --nodes \(nodes) --clients \(clients) --seed \(seed)"
            + (faults == TortureKind.allCases ? "" : " --faults \(kinds)")
            + (planFile.map { " --plan \(shellWord($0))" } ?? "")
            + (encryption == .off ? "" : " --encryption \(encryption.rawValue)")
    }
}
