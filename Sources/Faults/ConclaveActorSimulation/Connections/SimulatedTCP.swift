internal import Conclave
internal import ConclaveNet
internal import Synchronization

/// What the sockets of a simulation share. It takes no step and draws no number until a connection exists.
final class SimulatedTCP: @unchecked Sendable {
    // SAFETY: `lock` guards all variables here, and those of each `MachineKernel` and `KernelSocket`.
    private let lock = Mutex(())
    private var signals: [(watch: KernelWatch, readiness: Readiness)] = []
    private let seed: UInt64

    /// The latest start of each machine, by its number.
    var kernels: [Int: MachineKernel] = [:]
    /// The ends of connections that may still send or receive, by `KernelSocket.id`.
    var sockets: [Int: KernelSocket] = [:]
    /// By the number of the machine.
    var faults: [Int: ConnectionFaults] = [:]
    var connectionCount = 0

    init(seed: UInt64) { self.seed = seed }

    /// Notifies the watches after it has unlocked. `body` must not release a `Socket`, because that takes the lock.
    func locked<Result>(_ body: () -> Result) -> Result {
        var due: [(watch: KernelWatch, readiness: Readiness)] = []
        let result = lock.withLock { _ in
            defer { swap(&due, &signals) }
            return body()
        }
        for (watch, readiness) in due { watch.again(readiness) }
        return result
    }

    func signal(_ readiness: Readiness, to watches: [KernelWatch]) {
        for watch in watches { signals.append((watch, readiness)) }
    }

    /// Numbers that depend only on the seed and `salt`, so that one connection does not change those of another.
    func random(salt: Int) -> SimulationRandom {
        var mixer = SimulationRandom(seed: seed)
        var salted = SimulationRandom(seed: mixer.next() ^ UInt64(salt))
        return salted.split()
    }

    /// Releases all that holds the world. A client that outlives the simulation then finds its connection lost.
    func dismantle() {
        let held = locked {
            for socket in sockets.values { socket.state = .ended }
            return (exchange(&kernels, with: [:]), exchange(&sockets, with: [:]), exchange(&faults, with: [:]))
        }
        withExtendedLifetime(held) {}
    }
}

/// Reports each change of a socket, whatever the owner's interest, like an edge-triggered epoll.
final class KernelWatch: SocketWatch {
    private let socket: KernelSocket?
    private let notify: @Sendable () -> Void
    /// Nil after `cancel`.
    private let pending = Mutex<Readiness?>([])

    init(_ socket: KernelSocket?, notify: @escaping @Sendable () -> Void) {
        self.socket = socket
        self.notify = notify
    }

    func take() -> Readiness {
        pending.withLock { pending in
            defer { pending?.formIntersection([]) }
            return pending ?? []
        }
    }

    func rearm(for interest: Readiness) {}

    func again(_ readiness: Readiness) {
        let isFirst = pending.withLock { pending in
            defer { pending?.formUnion(readiness) }
            return pending?.isEmpty == true
        }
        if isFirst { notify() }
    }

    func cancel() {
        pending.withLock { $0 = nil }
        socket?.remove(self)
    }
}
