package import ConclaveNet
package import ConclaveProgram

/// Where a server listens, and who may connect. `conclave cluster` passes these options to each of its servers.
package struct AccessOptions: Equatable {
    /// The address to listen on, with port 0.
    package var host = SocketAddress.loopback(port: 0)
    /// If set, the server resolves this name when it starts, and the result replaces `host`.
    package var hostName: HostAddress?
    /// The address at which clients and other servers reach this server, with port 0. Never a wildcard.
    package var advertisedHost = HostAddress.loopback(port: 0)
    package var passwordFile: SecretFile?
    package var clusterSecretFile: SecretFile?
    package var oldClusterSecretFile: SecretFile?
    package var encryption = LinkEncryption.preferred

    package static var defaults: Self { Self() }

    package var password: Secret? { passwordFile?.secret }
    /// Without any secret, a local program could pose as a server, and so avoid the password.
    var clusterSecret: Secret? { clusterSecretFile?.secret ?? password }

    /// The address at which a program on this machine reaches `port`.
    package func localAddress(port: UInt16) -> SocketAddress {
        guard host.isWildcard else { return host.with(port: port) }
        return host.family == .ipv4 ? .loopback(port: port) : .loopbackIPv6(port: port)
    }

    package var arguments: [String] {
        var arguments: [String] = []
        if host != AccessOptions().host || advertisedHost.numeric != host {
            arguments += ["--host", host.host, "--advertise", advertisedHost.host]
        }
        if let passwordFile { arguments.append("--password-file=\(passwordFile.path)") }
        if let clusterSecretFile { arguments.append("--cluster-secret-file=\(clusterSecretFile.path)") }
        if let oldClusterSecretFile { arguments.append("--old-secret-file=\(oldClusterSecretFile.path)") }
        if encryption != .preferred { arguments.append("--encryption=\(encryption.rawValue)") }
        return arguments
    }

    /// Fails if servers would not find OpenSSL, or its configuration forbids their handshake.
    package func requireLibrary() throws(CommandFailure) {
        do { try encryption.loadLibrary() } catch { throw CommandFailure(code: .unavailable, message: "\(error)") }
    }

    /// Probable mistakes and security weaknesses that do not prevent the server from starting.
    package var warnings: [String] {
        var warnings = [passwordFile, clusterSecretFile, oldClusterSecretFile].compactMap { $0?.warning }
        for case let file? in [passwordFile, clusterSecretFile] {
            if file.isReadableByAll { warnings.append("all users can read \(file.path). Run: chmod o-r \(file.path)") }
            if file.secret.isTooShortForKey {
                warnings.append("\(file.path) is too short. To make a longer secret: \(SecretFile.recipe("FILE"))")
            }
        }
        if password != nil, password == clusterSecretFile?.secret {
            warnings.append("the password is also the cluster secret, so a client can pose as a server. Change one")
        }
        if oldClusterSecretFile != nil {
            warnings.append(
                "the old cluster secret is still accepted. When all servers have the new one, restart them without "
                    + "--old-secret-file"
            )
        }
        return warnings
    }
}
