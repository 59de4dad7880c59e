package import ConclaveNet
import ConclaveText

extension LinkEncryption {
    static let specification = OptionSpec(
        name: "--encryption",
        placeholder: "MODE",
        help: "TLS between servers: off (default), preferred or required"
    )

    package init(_ arguments: ScannedArguments) throws(UsageError) {
        let text = arguments.values[Self.specification.name] ?? "off"
        guard let mode = LinkEncryption(rawValue: text.trimmed.folded) else {
            throw UsageError(
                message: "--encryption: there is no '\(text)'; choose from: off, preferred, required",
                subcommand: arguments.subcommand
            )
        }
        self = mode
    }
}
