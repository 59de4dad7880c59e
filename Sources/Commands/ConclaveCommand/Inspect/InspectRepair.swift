import ConclaveHTTP
import ConclaveLauncher

/// The arguments of those subcommands of `conclave inspect` that repair, export, import, back up or restore.
struct InspectRepair: Equatable {
    static let changes: [RepairSubcommand] = [.send, .replace, .delete, .drop, .remove, .import, .migrate]
    private static let subcommandsOfOptions: KeyValuePairs<String, [RepairSubcommand]> = [
        "--revision": [.replace, .delete], "--through": [.drop], "--request-id": changes,
        "--force": [.messages, .remove, .import, .migrate, .backup, .restore], "--partial": [.import],
        "--replace": [.import], "--name": [.restore], "--id": [.restore],
        "--csv": [.export], "--semicolons": [.export], "--position": [.export], "--begin": [.export],
        "--raw": [.export],
    ]

    let subcommand: RepairSubcommand
    /// The arguments after the subcommand.
    let words: [String]
    let isJob: Bool
    let revision: String?
    /// The id of the last message to drop.
    let through: Int?
    let requestID: String?
    let replaces: Bool
    let isDryRun: Bool
    let plan: String?
    let isForced: Bool
    let isPartial: Bool
    /// The name of the restored cluster.
    let name: String
    let serverID: Int
    let export: ExportOptions

    /// Nil for other subcommands.
    init?(_ arguments: ScannedArguments) throws(UsageError) {
        let subcommand = arguments.words.first.flatMap(RepairSubcommand.init)
        for (option, subcommands) in Self.subcommandsOfOptions
        where arguments.has(option) && subcommand.map(subcommands.contains) != true {
            let names = subcommands.map(\.rawValue).joined(separator: ", ")
            throw UsageError(message: "\(option) is only for: \(names)", subcommand: .inspect)
        }
        guard let subcommand else { return nil }
        self.subcommand = subcommand
        words = Array(arguments.words.dropFirst())
        guard (subcommand.usage.count { !$0.hasPrefix("[") }...subcommand.usage.count).contains(words.count) else {
            throw UsageError(
                message: "'\(subcommand.rawValue)' takes \(subcommand.usage.joined(separator: " "))",
                subcommand: .inspect
            )
        }
        guard subcommand != .restore || arguments.has("--name") else {
            throw UsageError(
                message: "'restore' needs --name NAME, which no cluster has had before",
                subcommand: .inspect
            )
        }
        isJob = arguments.has("--job")
        revision = arguments.values["--revision"]
        through = try arguments.integer("--through", in: 1...Int.max)
        requestID = arguments.values["--request-id"]
        replaces = arguments.has("--replace")
        isDryRun = arguments.has("--dry-run")
        plan = arguments.values["--plan"]
        isForced = arguments.has("--force")
        isPartial = arguments.has("--partial")
        name = arguments.values["--name"] ?? ""
        serverID = try arguments.integer("--id", in: 1...Int.max) ?? 1
        export = subcommand == .export ? try ExportOptions(arguments) : ExportOptions()
    }

    /// The path and the query of a request about the kind, and about the key if the subcommand has one.
    func target(_ path: String, _ more: KeyValuePairs<String, String?> = [:]) -> String {
        let key = subcommand.usage.contains("KEY") ? words[1] : nil
        let options = HTTPQuery.text([
            "dry-run": isDryRun ? "1" : nil, "plan": plan, "force": isForced ? "1" : nil,
            "partial": isPartial ? "1" : nil,
        ])
        let parts = [HTTPQuery.text([isJob ? "job" : "kind": words[0], "key": key]), HTTPQuery.text(more), options]
        return "/api/\(path)?" + parts.filter { !$0.isEmpty }.joined(separator: "&")
    }
}
