import ConclaveSystem

/// The operating system refused an operation on a socket, a connection is lost, or its input has a bad frame.
///
/// ```swift
/// do {
///     return try Socket.listen(on: .loopback(port: 7400))
/// } catch {
///     guard error.isAddressInUse else { throw error }
///     return try Socket.listen(on: .loopback(port: 0))
/// }
/// ```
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
    /// Whether no address was found for a host's name. The operation is then `connect`.
    public private(set) var isUnresolvedName = false
    /// The value of `errno`.
    public let code: Int32
    /// The address being listened on or connected to, or nil for other operations.
    public let address: SocketAddress?
    /// Set if a bad frame has ended the input. The connection is not lost then, so the actor can still send.
    public private(set) var framingError: FramingError?

    package init(_ operation: Operation, code: Int32, address: SocketAddress? = nil) {
        self.operation = operation
        self.code = code
        self.address = address
    }

    init(_ operation: Operation, _ error: Errno, _ address: SocketAddress? = nil) {
        self.init(operation, code: error.rawValue, address: address)
    }

    init(_ error: FramingError) {
        self.init(.receive, .protocolError)
        framingError = error
    }

    static var unresolvedName: SocketError {
        var error = SocketError(.connect, .addressNotAvailable)
        error.isUnresolvedName = true
        return error
    }

    /// Whether the process or machine ran out of file descriptors or memory, so a later attempt may succeed.
    public var isExhaustion: Bool {
        [.tooManyOpenFiles, .tooManyOpenFilesInSystem, .noBufferSpace, .noMemory].contains(Errno(code))
    }

    /// Another socket uses the port.
    public var isAddressInUse: Bool { Errno(code) == .addressInUse }
}

extension SocketError: CustomStringConvertible {
    /// Says what failed, why, and what to do if that is known.
    public var description: String {
        if let framingError { return "cannot receive: \(framingError)" }
        if isUnresolvedName {
            return "cannot connect: found no address for the host; check its name and the name server"
        }
        let place = address.map { " \($0)" } ?? ""
        let text = "cannot \(operation.rawValue)\(place): \(Errno(code)) (errno \(code))"
        return advice.map { "\(text); \($0)" } ?? text
    }

    private var advice: String? {
        switch Errno(code) {
        case .addressInUse:
            "another program uses this port: stop it (`lsof -i :\(address?.port ?? 0)` names it) or choose another port"
        case .addressNotAvailable:
            "this machine has no such address: use 127.0.0.1 or the address of one of its interfaces"
        case .permissionDenied:
            "ports below 1024 need privileges: choose a higher port"
        case .tooManyOpenFiles:
            "this process has too many open files: raise the limit with `ulimit -n`"
        case .tooManyOpenFilesInSystem:
            "the machine has too many open files"
        case .connectionRefused:
            "no server listens there: is it running?"
        case .addressFamilyNotSupported:
            "this machine has no IPv6: use 127.0.0.1"
        default:
            nil
        }
    }
}
