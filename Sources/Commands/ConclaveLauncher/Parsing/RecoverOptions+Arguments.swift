import ConclaveStoreNode

extension RecoverOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        self.init(dataDirectory: try arguments.required("--data"), isConfirmed: arguments.has("--yes"))
        isForced = arguments.has("--force")
        passwordFile = try SecretFile("--password-file", in: arguments)
        guard let text = arguments.values["--kind"] else { return }
        kind = DataKind(rawValue: text)
        if kind == nil {
            throw UsageError(message: "--kind: '\(text)' is not 'store' or 'program'", subcommand: .recover)
        }
    }
}
