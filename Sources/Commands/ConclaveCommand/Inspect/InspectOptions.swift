import ConclaveHTTP
import ConclaveLauncher
import ConclaveNet
import ConclaveStoreNode

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The arguments of `conclave inspect`.
struct InspectOptions: Equatable {
    enum Action: Equatable {
        case overview
        case actors(under: String?)
        case history
        case cluster
        case kinds
        case keys(kind: String, prefix: String?)
        case count
        case jobsOfKey(kind: String, key: String)
        case show(kind: String, key: String)
        case setAside
        case jobs
        case retry(Int)
        case discard(Int)
        case retryJob(kind: String, key: String)
        case cancelJob(kind: String, key: String)
        case repair(InspectRepair)
    }

    let action: Action
    let address: HostAddress
    /// The path below which a proxy serves the inspector, or empty.
    let prefix: String
    let actors: ActorListOptions
    let password: Secret?
    let warning: String?
    let json: Bool
    /// Whether the kind of `keys` or `show` is that of a job.
    let isJob: Bool
    let isDryRun: Bool
    let plan: String?
    let after: String?
    let limit: Int?
    /// Not nil for `count`, and for `keys` with a filter or `--all`.
    let search: InspectSearch?

    init(_ arguments: ScannedArguments) throws(UsageError) {
        action =
            if let repair = try InspectRepair(arguments) { .repair(repair) } else { try Self.action(arguments.words) }
        let port = UInt16(try arguments.integer("--port", in: portRange) ?? 7080)
        let host = try arguments.host("--host")
        let proxy = try arguments.inspectorURL()
        address = proxy?.server ?? host?.with(port: port) ?? HostAddress(.loopback(port: port))
        prefix = proxy?.prefix ?? ""
        actors = try ActorListOptions(arguments)
        let usualFile = ProcessInfo.processInfo.environment["CONCLAVE_INSPECTOR_PASSWORD_FILE"]
        // A restore asks no inspector, and may run as a user who cannot read that file.
        let fallback = arguments.words.first == "restore" ? nil : usualFile
        let passwordFile = try SecretFile("--password-file", in: arguments, fallback: fallback)
        password = passwordFile?.secret
        warning = passwordFile?.warning
        json = arguments.has("--json")
        isDryRun = arguments.has("--dry-run")
        plan = arguments.values["--plan"]
        after = arguments.values["--after"]
        limit = try arguments.integer("--limit", in: 1...1000)
        search = try InspectSearch(arguments)
        isJob = arguments.has("--job")
        if isJob, !["keys", "show", "get", "replace", "remove"].contains(arguments.words.first) {
            throw UsageError(message: "--job is for keys, show, get, replace and remove", subcommand: .inspect)
        }
        let planned = InspectRepair.changes.map(\.rawValue) + ["retry", "discard", "cancel"]
        if let option = ["--dry-run", "--plan"].first(where: arguments.has),
            !planned.contains(arguments.words.first ?? "")
        {
            throw UsageError(message: "\(option) is only for: \(planned.joined(separator: ", "))", subcommand: .inspect)
        }
        if let option = ["--after", "--limit"].first(where: arguments.has), !isPaged {
            throw UsageError(message: "\(option) is for actors, keys, show, set-aside and jobs", subcommand: .inspect)
        }
    }

    private static func action(_ words: [String]) throws(UsageError) -> Action {
        guard let first = words.first else { return .overview }
        let rest = Array(words.dropFirst())
        func id() throws(UsageError) -> Int {
            try parseInteger(rest[0], in: 1...Int.max, what: "the id", subcommand: .inspect)
        }
        switch (first, rest.count) {
        case ("actors", 0...1): return .actors(under: rest.first)
        case ("history", 0): return .history
        case ("cluster", 0): return .cluster
        case ("kinds", 0): return .kinds
        case ("keys", 1...2): return .keys(kind: rest[0], prefix: rest.dropFirst().first)
        case ("count", 1...2): return .count
        case ("jobs", 2): return .jobsOfKey(kind: rest[0], key: rest[1])
        case ("show", 2): return .show(kind: rest[0], key: rest[1])
        case ("set-aside", 0): return .setAside
        case ("jobs", 0): return .jobs
        case ("retry", 1): return .retry(try id())
        case ("discard", 1): return .discard(try id())
        case ("retry", 2): return .retryJob(kind: rest[0], key: rest[1])
        case ("cancel", 2): return .cancelJob(kind: rest[0], key: rest[1])
        default:
            let known = ProgramSubcommand.inspect.nestedSubcommands
            if known.contains(first) {
                throw UsageError(message: "wrong number of arguments for '\(first)'", subcommand: .inspect)
            }
            let hint = closestSpelling(to: first, among: known).map { "did you mean '\($0)'?" }
            let choice = "choose one of: \(known.joined(separator: ", "))"
            throw UsageError(message: "'inspect' has no '\(first)'; \(hint ?? choice)", subcommand: .inspect)
        }
    }

    private var isPaged: Bool {
        switch action {
        case .actors, .keys, .show, .setAside, .jobs, .jobsOfKey: true
        default: false
        }
    }

    /// The request's path and query.
    var target: String {
        let (path, parameters): (String, KeyValuePairs<String, String?>) =
            switch action {
            case .overview, .cluster, .repair: ("status", [:])
            case .actors(let id): ("actors", ["under": id, "depth": "8"])
            case .history: ("history", [:])
            case .kinds: ("kinds", [:])
            case .keys(let kind, let prefix): ("keys", [isJob ? "job" : "kind": kind, "prefix": prefix])
            case .count: ("count", [:])
            case .jobsOfKey(let kind, let key): ("key-jobs", ["kind": kind, "key": key])
            case .show(let kind, let key): ("key", [isJob ? "job" : "kind": kind, "key": key])
            case .setAside: ("set-aside", [:])
            case .jobs: ("jobs", [:])
            case .retry(let id): ("retry", ["id": "\(id)"])
            case .discard(let id): ("discard", ["id": "\(id)"])
            case .retryJob(let kind, let key): ("retry-job", ["kind": kind, "key": key])
            case .cancelJob(let kind, let key): ("cancel-job", ["kind": kind, "key": key])
            }
        let page = HTTPQuery.text(["after": after, "limit": limit?.description])
        let parts = [HTTPQuery.text(parameters), actors.query, page]
        return "/api/\(path)?" + parts.filter { !$0.isEmpty }.joined(separator: "&")
    }
}
