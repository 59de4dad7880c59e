package import ConclaveNet
import ConclaveText

extension LinkEncryption {
    private static let option = "--encryption"

    static func specification(default mode: Self) -> OptionSpec {
        let help = "TLS between servers: off, preferred or required (default \(mode.rawValue))"
        return OptionSpec(name: option, placeholder: "MODE", help: help)
    }

    package init(_ arguments: ScannedArguments, default fallback: Self) throws(UsageError) {
        let text = arguments.values[Self.option] ?? fallback.rawValue
        guard let mode = LinkEncryption(rawValue: text.trimmed.folded) else {
            throw UsageError(
                message: "--encryption: there is no '\(text)'; choose from: off, preferred, required",
                subcommand: arguments.subcommand
            )
        }
        self = mode
    }
}
