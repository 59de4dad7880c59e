import ConclaveNet

/// Replaces the timeouts of the admin commands. Tests use it, so that a pause of their process cannot fail them.
package struct TimeoutOverrides: Equatable, Sendable {
    /// Replaces every timeout.
    var allSeconds: Int?
    /// Replaces every timeout for these servers. Takes precedence over `allSeconds`.
    var secondsByServer: [HostAddress: Int] = [:]

    package init() {}

    func seconds(_ usual: Int, for server: HostAddress) -> Int { secondsByServer[server] ?? allSeconds ?? usual }
}
