import ConclaveLauncher
package import ConclaveRaft

/// The whole command: the subcommands of the store, and the tools.
package enum ConclaveCommand {
    /// - Parameter probe: lets a test program plant a bug in its servers. Always nil in `conclave`.
    @MainActor
    package static func main(probe: (any ServerProbe)?) async {
        await StoreCommand.main(probe: probe) { try await ToolRequest($0).run() }
    }
}
