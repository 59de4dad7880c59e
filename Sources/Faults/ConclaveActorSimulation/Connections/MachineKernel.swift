internal import Conclave
internal import ConclaveNet
internal import ConclaveSystem

/// The sockets of one start of a machine. Machine 0 has the clients of the test.
final class MachineKernel: SimulatedKernel, @unchecked Sendable {
    // SAFETY: the lock of `SimulatedTCP` guards all variables.
    static let firstFreePort: UInt16 = 32_768

    let machine: Int
    let name: String
    let world: SimulatedWorld
    var listeners: [UInt16: KernelSocket] = [:]
    private(set) var isUp = true

    private var tcp: SimulatedTCP { world.tcp }

    init(machine: Int, _ world: SimulatedWorld) {
        self.machine = machine
        self.world = world
        name = machine == 0 ? "the test" : world.locked { $0.name(of: machine) }
        withExtendedLifetime(tcp.locked { tcp.kernels.updateValue(self, forKey: machine) }) {}
    }

    static func address(of machine: Int, port: UInt16) -> SocketAddress {
        let host = "10.\(machine >> 16 & 255).\(machine >> 8 & 255).\(machine & 255)"
        guard let address = try? SocketAddress(host: host, port: port, loopbackOnly: false) else {
            preconditionFailure("\(host) is a numeric address")
        }
        return address
    }

    func listen(on address: SocketAddress, backlog: Int32) throws(SocketError) -> Socket {
        let socket: KernelSocket? = tcp.locked {
            let ports = address.port == 0 ? Self.firstFreePort...UInt16.max : address.port...address.port
            guard isUp, let port = ports.first(where: { listeners[$0] == nil }) else { return nil }
            listeners[port] = KernelSocket(listeningOn: address.with(port: port), backlog: Int(backlog), self)
            return listeners[port]
        }
        guard let socket else { throw SocketError(.bind, code: Errno.addressInUse.rawValue, address: address) }
        return Socket(simulated: socket)
    }

    func connect(to address: SocketAddress) -> Socket { Socket(simulated: dial(address)) }

    func dial(_ address: SocketAddress) -> KernelSocket {
        let socket = tcp.locked {
            tcp.connectionCount += 1
            let socket = KernelSocket(connection: tcp.connectionCount, to: address, self)
            if isUp { socket.dial() } else { socket.end(with: .connectionReset) }
            return socket
        }
        socket.tell { "opens connection \(socket.connection) to \(address)" }
        return socket
    }

    /// Call it under the lock.
    func listener(at address: SocketAddress) -> KernelSocket? {
        if address.isMachineLocal || address.isWildcard { return listeners[address.port] }
        let host = tcp.kernels.values.first { Self.address(of: $0.machine, port: address.port) == address }
        return host?.listeners[address.port]
    }

    func resolve(_ name: HostAddress, _ finish: @escaping @Sendable (Resolution) -> Void) {
        let machines = tcp.locked { tcp.kernels.values.filter { $0.name.lowercased() == name.host }.map(\.machine) }
        guard let machine = machines.min() else {
            return finish(.failure(UnresolvedName(host: name.host, reason: "no simulated machine has this name")))
        }
        finish(.success([Self.address(of: machine, port: name.port)]))
    }

    func watch(_ socket: Socket, for interest: Readiness, notify: @escaping @Sendable () -> Void) -> any SocketWatch {
        if let own = socket.simulated as? KernelSocket, own.kernel === self { return own.watch(notify: notify) }
        let what = socket.simulated == nil ? "a real socket" : "a socket of another machine, or of an earlier start"
        world.fail(
            violation: "\(name) uses \(what). Open it with system.listen(on:) at each start of the machine, "
                + "instead of Socket.listen(on:)"
        )
        return KernelWatch(nil, notify: notify)
    }

    var openConnections: Int { tcp.locked { tcp.sockets.values.count { $0.kernel === self && $0.holder == .process } } }

    /// Ends all sockets before their actors can.
    func crash() {
        tcp.locked {
            isUp = false
            for (_, listener) in listeners.sorted(by: { $0.key < $1.key }) { listener.release() }
            let own = tcp.sockets.values.filter { $0.kernel === self && $0.holder == .process }
            for socket in own.sorted(by: { $0.id < $1.id }) { socket.crash() }
        }
    }
}
