import ConclaveAdmin
import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveStoreNode

extension AdminOptions {
    init(_ subcommand: ProgramSubcommand, _ arguments: ScannedArguments) throws(UsageError) {
        self.init(action: try AdminAction(subcommand, arguments))
        json = arguments.has("--json")
        isForced = subcommand == .snapshot && arguments.has("--force")
        host = try arguments.host("--host") ?? host
        let passwordFile = try SecretFile("--password-file", in: arguments)
        password = passwordFile?.secret
        warning = passwordFile?.warning
        if arguments.words.first == "save", let backup = arguments.words.last,
            let path = arguments.values["--password-file"], InputFile(path).isReplaced(by: backup)
        {
            throw UsageError(
                message: "the backup would replace the password in \(path). Pass another file",
                subcommand: subcommand
            )
        }
        guard let items = try arguments.list("--endpoints") else {
            if let port = try arguments.integer("--port", in: 1...65535) {
                endpoints = [host.with(port: UInt16(port))]
            }
            return
        }
        if let other = ["--port", "--host"].first(where: arguments.has) {
            throw UsageError(
                message: "--endpoints and \(other) cannot be combined; pass only one",
                subcommand: subcommand
            )
        }
        var addresses: [HostAddress] = []
        for item in items {
            addresses.append(try parseAddress(item, what: "--endpoints", subcommand: subcommand))
        }
        endpoints = addresses
    }
}

extension AdminAction {
    fileprivate init(_ subcommand: ProgramSubcommand, _ arguments: ScannedArguments) throws(UsageError) {
        let words = arguments.words
        func id(_ place: Int) throws(UsageError) -> Int {
            try parseInteger(words[place], in: 1...Int(Int32.max), what: "the id", subcommand: subcommand)
        }
        let counts: ClosedRange<Int> =
            switch subcommand {
            case .add: 2...2
            case .snapshot where ["save", "status"].contains(words.first): 2...2
            case .remove, .promote, .demote: 1...1
            case .change: 2...Int.max
            case .transfer: 0...1
            default: 0...0
            }
        guard counts.contains(words.count) else {
            throw UsageError(message: "wrong number of arguments: \(subcommand.usage)", subcommand: subcommand)
        }
        switch subcommand {
        case .status: self = arguments.has("--watch") ? .watchStatus : .status
        case .members: self = .members
        case .health: self = .health
        case .hash: self = .hash
        case .snapshot where words.first == "status": self = .checkBackup(path: words[1])
        case .snapshot: self = words.last.map { .saveBackup(path: $0) } ?? .snapshot
        case .add:
            let address = try parseAddress(words[1], what: "the address", subcommand: subcommand)
            self = .add(id: try id(0), address: address, isLearner: arguments.has("--learner"))
        case .remove: self = .remove(id: try id(0))
        case .promote: self = .promote(id: try id(0))
        case .demote: self = .demote(id: try id(0))
        case .change:
            let request = RESPRequest((["RAFT.NODE", "CHANGE"] + words).map { Array($0.utf8) })
            do throws(ReplyError) { _ = try Command.parse(request) } catch {
                throw UsageError(message: "\(error.message): \(subcommand.usage)", subcommand: subcommand)
            }
            self = .change(words)
        case .transfer: self = .transfer(to: words.isEmpty ? nil : try id(0))
        case .cluster, .node, .client, .sim, .torture, .check, .recover, .inspect, .completion:
            preconditionFailure("'\(subcommand.rawValue)' is not an administrative command")
        }
    }
}
