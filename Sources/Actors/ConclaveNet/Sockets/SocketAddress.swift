import ConclaveSystem

/// A numeric IPv4 or IPv6 address and a port, with no name lookup except for `localhost`.
///
/// ```swift
/// let address = try SocketAddress("0.0.0.0:7400", loopbackOnly: false)
/// ```
///
/// For a host that may have a name, see ``HostAddress``.
public struct SocketAddress: Hashable, Sendable {
    package enum Family: Hashable, Sendable {
        case ipv4
        case ipv6
    }

    private let ip: IPAddress
    /// The port, or 0 to let the kernel choose one to listen on.
    public let port: UInt16

    private init(ip: IPAddress, port: UInt16) {
        self.ip = ip
        self.port = port
    }

    /// Nil if the address is of another family.
    init?(kernel: KernelAddress) {
        guard let (ip, port) = kernel.parts else { return nil }
        self.init(ip: ip, port: port)
    }

    var kernel: KernelAddress { KernelAddress(ip, port: port) }

    package var family: Family { ip.isIPv6 ? .ipv6 : .ipv4 }

    /// 127.0.0.1 with the given port.
    ///
    /// ```swift
    /// let socket = try system.listen(on: .loopback(port: 7400))
    /// ```
    public static func loopback(port: UInt16) -> SocketAddress {
        SocketAddress(ip: .loopback, port: port)
    }

    /// ::1 with the given port.
    public static func loopbackIPv6(port: UInt16) -> SocketAddress {
        SocketAddress(ip: .loopbackIPv6, port: port)
    }

    package func with(port: UInt16) -> SocketAddress {
        SocketAddress(ip: ip, port: port)
    }

    /// Whether this is 127.0.0.1 or ::1. Other addresses of 127.0.0.0/8 do not count.
    package var isLoopback: Bool { ip == .loopback || ip == .loopbackIPv6 }

    /// Whether this is in 127.0.0.0/8 or is ::1.
    package var isMachineLocal: Bool { family == .ipv4 ? ip.low >> 24 == 127 : isLoopback }

    /// Whether this is 0.0.0.0 or ::, which a listener uses for all addresses of its machine.
    package var isWildcard: Bool { ip.high == 0 && ip.low == 0 }
}

// MARK: - Text

extension SocketAddress {
    /// As `init(_:loopbackOnly:)`, for a host without a port.
    package init(host: String, port: UInt16, loopbackOnly: Bool = true) throws(SocketAddressError) {
        guard let address = Self.numeric(host: host, port: port) else {
            throw loopbackOnly ? .notLoopback(host) : .notNumeric(host)
        }
        guard !loopbackOnly || address.isLoopback else { throw .notLoopback(host) }
        self = address
    }

    /// Parses `127.0.0.1:7001`, `localhost:7001` or `[::1]:7001`.
    ///
    /// - Parameters:
    ///   - text: a numeric host and a port.
    ///   - loopbackOnly: accepts only 127.0.0.1, ::1 and localhost. Pass false to reach other machines, or to be
    ///     reached by them: connections are neither encrypted nor authenticated.
    /// - Throws: ``SocketAddressError``, which quotes the text and says what is accepted.
    public init(_ text: String, loopbackOnly: Bool = true) throws(SocketAddressError) {
        let (host, port) = try Self.split(text)
        try self.init(host: host, port: port, loopbackOnly: loopbackOnly)
    }

    /// Separates the port from the host, and removes the brackets around an IPv6 address.
    static func split(_ text: String) throws(SocketAddressError) -> (host: String, port: UInt16) {
        guard let colon = text.lastIndex(of: ":") else { throw .malformed(text) }
        var host = text[..<colon]
        let digits = text[text.index(after: colon)...]
        guard !digits.isEmpty, digits.utf8.allSatisfy({ (0x30...0x39).contains($0) }), let port = UInt16(digits) else {
            throw .badPort(text)
        }
        if host.hasPrefix("["), host.hasSuffix("]") {
            host = host.dropFirst().dropLast()
        } else if host.contains(":") {
            throw .malformed(text)
        }
        guard !host.isEmpty else { throw .malformed(text) }
        return (String(host), port)
    }

    private static func numeric(host: String, port: UInt16) -> SocketAddress? {
        if host == "localhost" { return .loopback(port: port) }
        return IPAddress(host).map { SocketAddress(ip: $0, port: port) }
    }
}

extension SocketAddress: CustomStringConvertible {
    /// The host without the port: `127.0.0.1` or `::1`.
    public var host: String { ip.text }

    /// The text that `init(_:loopbackOnly:)` reads.
    public var description: String { family == .ipv4 ? "\(host):\(port)" : "[\(host)]:\(port)" }
}

/// Why a string is not a valid address.
public enum SocketAddressError: Error, Equatable, CustomStringConvertible {
    /// Not `host:port`.
    case malformed(String)
    /// No port from 0 to 65535 after the colon.
    case badPort(String)
    /// Not a numeric IPv4 or IPv6 address.
    case notNumeric(String)
    /// A name, or an address that other machines may reach, where only loopback is allowed.
    case notLoopback(String)

    /// A human-readable description.
    public var description: String {
        switch self {
        case .malformed(let text):
            "'\(Self.quote(text))' is not an address: write host:port, for example 127.0.0.1:7001 or [::1]:7001"
        case .badPort(let text):
            "'\(Self.quote(text))' has no valid port: write host:port with a port from 0 to 65535"
        case .notNumeric(let text):
            "'\(Self.quote(text))' is not a numeric IPv4 or IPv6 address: names are not looked up"
        case .notLoopback(let text):
            "'\(Self.quote(text))' is refused: only loopback is allowed here; "
                + "use 127.0.0.1, ::1 or localhost"
        }
    }

    private static func quote(_ text: String) -> String {
        let longest = 100
        return text.count <= longest ? text : "\(text.prefix(longest))…"
    }
}
