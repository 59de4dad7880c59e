import ConclaveHTTP
import ConclaveLauncher

extension ScannedArguments {
    /// The value of `--url`, if it was given.
    func inspectorURL() throws(UsageError) -> PublicAddress? {
        guard let text = values["--url"] else { return nil }
        func failure(_ message: String) -> UsageError { UsageError(message: "--url \(message)", subcommand: .inspect) }
        if has("--host") || has("--port") { throw failure("replaces --host and --port. Pass only one of them") }
        guard let address = PublicAddress(text) else { throw failure("takes an address like http://ops.example/shop/") }
        if address.isHTTPS { throw failure("cannot use https. Open a tunnel to the inspector, and pass --port") }
        return address
    }
}
