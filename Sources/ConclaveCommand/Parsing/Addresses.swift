import ConclaveNet

let portRange = 1...65535

func parseAddress(_ text: some StringProtocol, what: String, verb: Verb) throws(UsageError) -> SocketAddress {
    let address: SocketAddress
    do { address = try SocketAddress(String(text), loopbackOnly: false) } catch {
        throw UsageError(message: "\(what): \(error)", verb: verb)
    }
    guard !address.isWildcard else {
        throw UsageError(
            message: "\(what): \(address.host) is only for --host; use the server's own address",
            verb: verb
        )
    }
    return address
}

extension ScannedArguments {
    /// A numeric host, as an address with port 0. Nil if the option is not given.
    func host(_ option: String) throws(UsageError) -> SocketAddress? {
        guard let text = values[option] else { return nil }
        do { return try SocketAddress(host: text, port: 0, loopbackOnly: false) } catch {
            throw UsageError(message: "\(option): \(error)", verb: verb)
        }
    }
}
