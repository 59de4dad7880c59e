import ConclaveSystem
import Dispatch

/// Finds the addresses of host names.
package protocol Resolver: Sendable {
    /// Returns at once. Calls `finish` once, on any thread, with at least one address or a failure.
    func resolve(_ name: HostAddress, _ finish: @escaping @Sendable (Resolution) -> Void)
}

package typealias Resolution = Result<[SocketAddress], UnresolvedName>

/// A name has no address, or the name server did not answer.
package struct UnresolvedName: Error, Hashable, Sendable, CustomStringConvertible {
    package let host: String
    package let reason: String

    package init(host: String, reason: String) {
        self.host = host
        self.reason = reason
    }

    package var description: String { "cannot resolve \(host): \(reason)" }
}

/// The resolver of the operating system: the hosts file, DNS, and whatever else the machine is set up to use.
package struct SystemResolver: Resolver {
    /// Further addresses of a name are ignored.
    private static let addressLimit = 16

    package init() {}

    /// A lookup can block for many seconds and cannot be cancelled, so each one has a thread. Callers limit their
    /// number.
    package func resolve(_ name: HostAddress, _ finish: @escaping @Sendable (Resolution) -> Void) {
        DispatchQueue(label: "conclave.resolve").async { finish(Self.resolveBlocking(name)) }
    }

    /// Never call this on a worker.
    package static func resolveBlocking(_ name: HostAddress) -> Resolution {
        if let address = name.numeric { return .success([address]) }
        let found: [KernelAddress]
        do { found = try KernelAddress.lookUp(host: name.host, port: name.port) } catch {
            return .failure(UnresolvedName(host: name.host, reason: error.reason))
        }
        var addresses: [SocketAddress] = []
        for entry in found where addresses.count < addressLimit {
            // A connection to a wildcard would reach this machine, and a listener would use all its addresses.
            guard let address = SocketAddress(kernel: entry), !address.isWildcard else { continue }
            if !addresses.contains(address) { addresses.append(address) }
        }
        guard !addresses.isEmpty else { return .failure(UnresolvedName(host: name.host, reason: "no usable address")) }
        return .success(addresses)
    }
}

extension HostAddress {
    /// The address to listen on: the one of `resolution` that belongs to this machine.
    ///
    /// Loopback comes last, because many machines also list their own name as 127.0.1.1. IPv4 comes before IPv6.
    package func ownAddress(in resolution: Resolution) throws(UnresolvedName) -> SocketAddress {
        let addresses = try resolution.get()
        let own = addresses.filter { (try? Socket.listen(on: $0.with(port: 0))) != nil }
        let reachable = own.filter { !$0.isMachineLocal }
        guard let address = reachable.first(where: { $0.family == .ipv4 }) ?? reachable.first ?? own.first else {
            let hosts = addresses.map(\.host).joined(separator: ", ")
            throw UnresolvedName(host: host, reason: "it points to \(hosts), which is not on this machine")
        }
        return address
    }
}
