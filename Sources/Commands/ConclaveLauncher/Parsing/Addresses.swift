package import ConclaveNet
import ConclaveText

package let portRange = 1...65535

func parseAddress(_ text: some StringProtocol, what: String, subcommand: ProgramSubcommand) throws(UsageError)
    -> HostAddress
{
    let address: HostAddress
    do { address = try HostAddress(String(text).trimmed) } catch {
        throw UsageError(message: "\(what): \(error)", subcommand: subcommand)
    }
    guard !address.isWildcard else {
        throw UsageError(
            message: "\(what): \(address.host) is only for --host; use the server's own address",
            subcommand: subcommand
        )
    }
    return address
}

extension ScannedArguments {
    /// A numeric host or a name, as an address with port 0. Nil if the option is not given.
    package func host(_ option: String) throws(UsageError) -> HostAddress? {
        guard let text = values[option] else { return nil }
        guard let host = HostAddress(host: text.trimmed, port: 0) else {
            throw UsageError(
                message: "\(option): '\(text)' is not a host name or an IP address. Pass it without a port",
                subcommand: subcommand
            )
        }
        return host
    }
}
