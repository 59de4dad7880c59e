import ConclaveStoreNode
import ConclaveText

extension HTTPPort {
    static let specification = OptionSpec(
        name: "--http-port",
        placeholder: "PORT",
        help: "port of the page, /metrics, /livez and /readyz, or 'off' (default: printed at startup)"
    )

    init(_ arguments: ScannedArguments) throws(UsageError) {
        if arguments.values["--http-port"]?.trimmed.folded == "off" {
            self = .off
        } else {
            self = try arguments.integer("--http-port", in: 1...65535).map { .fixed(UInt16($0)) } ?? .automatic
        }
    }
}
