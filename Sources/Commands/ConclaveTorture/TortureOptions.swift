import ConclaveLauncher
package import ConclaveNet

/// How a run replaces a server. The new server always begins with an empty directory.
package enum ReplacementStyle: String, CaseIterable {
    /// Adds a server with a new id and new ports, and then removes the old one.
    case newID = "new-id"
    /// Removes the old server, and then adds one with its id and its ports.
    case sameID = "same-id"
    /// Removes the old server, and then adds one with its id and new ports.
    case newAddress = "new-address"
}

package struct TortureOptions: Equatable {
    package var seconds = 60
    package var nodes = 5
    package var clients = 16
    /// Nil means a random seed.
    package var seed: UInt64?
    package var faults = TortureKind.allCases
    /// A file with the faults to inject, in place of those of the seed.
    package var planFile: String?
    /// Not empty. Nil chooses the default of `replacementStyles`.
    package var replacements: [ReplacementStyle]?
    /// How long the cluster may go without acknowledging a write while no fault is active.
    package var allowedGap = Duration.seconds(3)
    /// Unless it is off, the run makes a cluster secret.
    package var encryption = LinkEncryption.off
    /// Each run creates a directory of its own in this one.
    package var outputDirectory = "./conclave-torture"

    package static var defaults: Self { Self() }

    /// The styles that the run's replacements use in turn.
    func replacementStyles(seed: UInt64) -> [ReplacementStyle] {
        if let replacements { return replacements }
        guard planFile == nil else { return [.newID] }
        // A short run has only one replacement, so the seed chooses the first style.
        let all = ReplacementStyle.allCases
        let first = Int(seed % UInt64(all.count))
        return Array(all[first...]) + all[..<first]
    }

    /// The command that repeats the plan.
    func command(seed: UInt64) -> String {
        let kinds = faults.isEmpty ? "none" : faults.map(\.rawValue).joined(separator: ",")
        let styles = replacements.map { " --replacements " + $0.map(\.rawValue).joined(separator: ",") } ?? ""
        return "conclave torture --seconds \(seconds) --nodes \(nodes) --clients \(clients) --seed \(seed)"
            + (faults == TortureKind.allCases ? "" : " --faults \(kinds)")
            + (planFile.map { " --plan \(shellWord($0))" } ?? "") + styles
            + (encryption == .off ? "" : " --encryption \(encryption.rawValue)")
    }
}
