import ConclaveNet
import ConclaveStoreNode

extension AccessOptions {
    static let passwordSpecification = OptionSpec(
        name: "--password-file",
        placeholder: "FILE",
        help: "the file with the password that clients must send"
    )

    static let specifications = [
        OptionSpec(name: "--host", placeholder: "HOST", help: "address to listen on (see below)"),
        OptionSpec(
            name: "--advertise",
            placeholder: "HOST",
            help: "name or address that other machines use, with --host 0.0.0.0"
        ),
        passwordSpecification,
        OptionSpec(
            name: "--cluster-secret-file",
            placeholder: "FILE",
            help: "the file with the servers' secret (default: the password)"
        ),
        OptionSpec(
            name: "--old-secret-file",
            placeholder: "FILE",
            help: "a cluster secret that is still accepted while you change it"
        ),
        LinkEncryption.specification(default: defaults.encryption),
    ]

    static let notes = """
        Without --host, a server listens on its own address in --peers, or else on 127.0.0.1. If that address is a name,
        the server waits until the name points to this machine. Any host other than 127.0.0.1, ::1 and localhost needs
        both --password-file and --cluster-secret-file. Make two files, and copy them to all servers:

          \(SecretFile.recipe("password"))
          \(SecretFile.recipe("cluster-secret"))

        Servers with a cluster secret encrypt their links, and warn of each link that stays plain. That needs
        OpenSSL 3 or 4. With --encryption required, they refuse plain links. Clients still send the password and their
        data in plain text. On a network that you do not trust, give them a TLS proxy. See the article "Securing a
        cluster".
        """

    /// - Parameters:
    ///   - own: this server's address in `--peers`.
    ///   - contacts: the addresses that the server will connect to.
    init(_ arguments: ScannedArguments, own: HostAddress? = nil, contacts: [HostAddress] = []) throws(UsageError) {
        self = .defaults
        let ownHost = own?.with(port: 0)
        let host = try arguments.host("--host") ?? ownHost ?? .loopback(port: 0)
        if let numeric = host.numeric { self.host = numeric } else { hostName = host }
        // The servers of a launcher are on one machine, so they reach each other without --advertise.
        let fallback = arguments.subcommand == .cluster ? HostAddress(localAddress(port: 0)) : host
        advertisedHost = try arguments.host("--advertise") ?? ownHost ?? fallback
        try Self.requireFiles(arguments, for: [host, advertisedHost] + contacts)
        passwordFile = try SecretFile("--password-file", in: arguments)
        clusterSecretFile = try SecretFile("--cluster-secret-file", in: arguments)
        oldClusterSecretFile = try SecretFile("--old-secret-file", in: arguments)
        encryption = try LinkEncryption(arguments, default: encryption)

        func refusal(_ message: String) -> UsageError { UsageError(message: message, subcommand: arguments.subcommand) }
        if oldClusterSecretFile != nil, clusterSecretFile == nil, passwordFile == nil {
            throw refusal("--old-secret-file needs the new secret too. Pass --cluster-secret-file FILE")
        }
        if let flaw = encryptionFlaw { throw refusal("\(flaw). To make a secret: \(SecretFile.recipe("FILE"))") }
        if hostName != nil, arguments.subcommand == .cluster {
            throw refusal("--host needs an IP address here. Pass --host 0.0.0.0 --advertise \(host.host)")
        }
        if advertisedHost.isWildcard {
            throw refusal(
                "other servers cannot connect to \(advertisedHost.host). Pass this machine's address: --advertise HOST"
            )
        }
        if let ownHost, ownHost.isLoopback, ownHost != host, !host.isWildcard, contacts.count > 1 {
            throw refusal(
                "--host is \(host.host), but --peers says \(ownHost.host) for this server. Use one address in both"
            )
        }
        if own == nil, advertisedHost.isLoopback, advertisedHost != host, !host.isWildcard {
            throw refusal("a server on \(host.host) cannot be reached at \(advertisedHost.host). Leave out --advertise")
        }
        if own == nil, !arguments.has("--host"), !(contacts + [advertisedHost]).allSatisfy(\.isLoopback) {
            throw refusal("other machines cannot reach a server on 127.0.0.1. Pass this machine's address: --host HOST")
        }
    }

    /// Why the secrets cannot be used for required encryption.
    private var encryptionFlaw: String? {
        guard encryption == .required else { return nil }
        guard clusterSecretFile != nil else { return "--encryption required needs --cluster-secret-file FILE" }
        let short = [clusterSecretFile, oldClusterSecretFile].compactMap { $0 }.first { $0.secret.isTooShortForKey }
        return short.map { "--encryption needs secrets of at least \(Secret.minimumKeyBytes) bytes, unlike \($0.path)" }
    }

    private static func requireFiles(_ arguments: ScannedArguments, for addresses: [HostAddress]) throws(UsageError) {
        let missing = ["--password-file", "--cluster-secret-file"].filter { !arguments.has($0) }
        guard !missing.isEmpty, let open = addresses.first(where: { !$0.isLoopback }) else { return }
        throw UsageError(
            message: """
                with the address \(open.host), other machines could read and change the data. Pass \
                \(missing.map { "\($0) FILE" }.joined(separator: " and ")), the same on all servers, or use 127.0.0.1. \
                To make such a file: \(SecretFile.recipe("FILE"))
                """,
            subcommand: arguments.subcommand
        )
    }
}
