/// The subcommands of `conclave inspect` that repair, export, import, back up or restore.
package enum RepairSubcommand: String, CaseIterable, Sendable {
    case get, send, replace, delete, messages, drop, remove, export, `import`, migrate, backup, restore

    /// What follows the subcommand. A word in brackets may be missing.
    package var usage: [String] {
        switch self {
        case .get, .delete, .drop: ["KIND", "KEY"]
        case .messages: ["KIND", "KEY", "[FILE]"]
        case .send, .replace: ["KIND", "KEY", "JSON"]
        case .remove, .migrate: ["KIND"]
        case .export: ["KIND", "[FILE]"]
        case .import: ["KIND", "FILE"]
        case .backup: ["FILE"]
        case .restore: ["FILE", "DIR"]
        }
    }
}
