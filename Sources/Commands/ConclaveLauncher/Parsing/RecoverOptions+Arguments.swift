import ConclaveStoreNode
import RaftCore

extension RecoverOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        self.init(dataDirectory: try arguments.required("--data"), isConfirmed: arguments.has("--yes"))
        isForced = arguments.has("--force")
        passwordFile = try SecretFile("--password-file", in: arguments)
        if arguments.has("--restore") || arguments.has("--id") {
            guard let file = arguments.values["--restore"],
                let id = try arguments.integer("--id", in: 1...Int(Int32.max))
            else {
                throw UsageError(message: "pass both --restore FILE and --id N, or neither", subcommand: .recover)
            }
            restore = RestoreServer(file: file, id: NodeID(UInt64(id)))
        }
        guard let text = arguments.values["--kind"] else { return }
        kind = DataKind(rawValue: text)
        if kind == nil {
            throw UsageError(message: "--kind: '\(text)' is not 'store' or 'program'", subcommand: .recover)
        }
        if kind == .program, restore != nil {
            throw UsageError(
                message: "--restore is for the store. Use 'conclave inspect restore'",
                subcommand: .recover
            )
        }
    }
}
