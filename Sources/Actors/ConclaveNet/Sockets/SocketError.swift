#if canImport(Glibc)
    import Glibc
#elseif canImport(Darwin)
    import Darwin
#endif

/// The operating system refused an operation on a socket, or a connection is lost.
public struct SocketError: Error, Hashable, Sendable {
    /// What was attempted.
    public enum Operation: String, Sendable {
        case open
        case configure
        case bind
        case listen
        case accept
        case connect
        case receive
        case send
        case watch
    }

    /// What was attempted.
    public let operation: Operation
    /// The value of `errno`.
    public let code: Int32
    /// The address being listened on or connected to, or nil for other operations.
    public let address: SocketAddress?

    package init(_ operation: Operation, code: Int32, address: SocketAddress? = nil) {
        self.operation = operation
        self.code = code
        self.address = address
    }

    /// Reads `errno`, so it must be called right after the system call.
    static func last(_ operation: Operation, _ address: SocketAddress? = nil) -> SocketError {
        SocketError(operation, code: errno, address: address)
    }

    /// Whether the process or machine ran out of file descriptors or memory, so a later attempt may succeed.
    public var isExhaustion: Bool {
        code == EMFILE || code == ENFILE || code == ENOBUFS || code == ENOMEM
    }

    /// Another socket uses the port.
    public var isAddressInUse: Bool { code == EADDRINUSE }
}

extension SocketError: CustomStringConvertible {
    /// Says what failed, why, and what to do if that is known.
    public var description: String {
        let place = address.map { " \($0)" } ?? ""
        let reason = String(cString: strerror(code))
        let text = "cannot \(operation.rawValue)\(place): \(reason) (errno \(code))"
        return advice.map { "\(text); \($0)" } ?? text
    }

    private var advice: String? {
        switch code {
        case EADDRINUSE:
            "another program uses this port: stop it (`lsof -i :\(address?.port ?? 0)` names it) or choose another port"
        case EADDRNOTAVAIL:
            "this machine has no such address: use 127.0.0.1 or the address of one of its interfaces"
        case EACCES:
            "ports below 1024 need privileges: choose a higher port"
        case EMFILE:
            "this process has too many open files: raise the limit with `ulimit -n`"
        case ENFILE:
            "the machine has too many open files"
        case ECONNREFUSED:
            "no server listens there: is it running?"
        case EAFNOSUPPORT:
            "this machine has no IPv6: use 127.0.0.1"
        default:
            nil
        }
    }
}
