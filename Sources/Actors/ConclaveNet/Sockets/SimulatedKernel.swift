// What a simulation puts in the place of the operating system's sockets.

public import Conclave
package import ConclaveSystem

/// The scheduler of a simulated machine.
package protocol SimulatedScheduler {
    var kernel: any SimulatedKernel { get }
}

/// The sockets and the name server of a simulated machine.
package protocol SimulatedKernel: SocketEvents, Resolver {
    func listen(on address: SocketAddress, backlog: Int32) throws(SocketError) -> Socket

    /// See `Socket.connect`.
    func connect(to address: SocketAddress) -> Socket
}

/// Stands for the descriptor of a `Socket`, which documents these members.
package protocol SimulatedSocket: ByteStream {
    var localAddress: SocketAddress? { get }
    var remoteAddress: SocketAddress? { get }
    var unacknowledgedBytes: Int { get }
    var unreadBytes: Int { get }

    func accept() -> Socket?
    /// Returns and clears the error that the next read or write would get.
    func takeError() -> Errno?
    func set(_ option: SocketOption)
    func shutDownOutput()
    /// Does the work of `ClosingSockets`, which needs real threads and real time.
    func linger()
    func close()
}

extension ActorSystem {
    /// Opens a socket that listens on `address`. In a simulation, the socket is simulated too.
    ///
    /// ```swift
    /// let socket = try system.listen(on: .loopback(port: 7400))
    /// try system.spawn("listener", options: .permanent) {
    ///     Listener(on: socket) { Doubler(connection: $0) }
    /// }
    /// ```
    ///
    /// In any other system, this calls ``Socket/listen(on:backlog:)``, which describes the parameters and errors.
    public func listen(on address: SocketAddress, backlog: Int32 = 1024) throws(SocketError) -> Socket {
        guard let simulatedKernel else { return try Socket.listen(on: address, backlog: backlog) }
        return try simulatedKernel.listen(on: address, backlog: backlog)
    }

    var simulatedKernel: (any SimulatedKernel)? { (scheduler as? any SimulatedScheduler)?.kernel }
}
