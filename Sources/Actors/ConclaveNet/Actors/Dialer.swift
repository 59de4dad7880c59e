import Conclave
import ConclaveSystem

/// Looks up a host, and tries its addresses in their order. Each gets an equal share of the time that is left.
final class Dialer {
    private final class Lookup: Sendable {
        let result = Guarded<Resolution?>(nil)
    }

    private enum State {
        case resolving(Lookup)
        case connecting(ConnectionIO, SocketAddress)
        /// The last attempt has failed.
        case failed(SocketError)
    }

    private let owner: ResourceOwner
    private let events: any SocketEvents
    private let limits: ConnectionLimits
    private var state: State
    private var untried: [SocketAddress] = []
    private let deadline: UInt64?
    /// When the lookup or the current attempt times out.
    private(set) var stepDeadline: UInt64?

    let peer: ConnectionDriver.Peer

    /// Makes one attempt without a timeout.
    init(to address: SocketAddress, _ limits: ConnectionLimits, _ events: any SocketEvents, _ owner: ResourceOwner)
        throws(SocketError)
    {
        self.owner = owner
        self.events = events
        self.limits = limits
        peer = address
        deadline = nil
        state = try Self.attempt(address, limits, events, owner)
    }

    init(
        to host: HostAddress,
        timeout: Duration,
        resolver: any Resolver,
        _ limits: ConnectionLimits,
        _ events: any SocketEvents,
        _ owner: ResourceOwner
    ) {
        self.owner = owner
        self.events = events
        self.limits = limits
        peer = host
        deadline = owner.now.addingWithoutOverflow(timeout.nanoseconds)
        stepDeadline = deadline
        let lookup = Lookup()
        state = .resolving(lookup)
        if let address = host.numeric {
            lookup.result.withLock { $0 = .success([address]) }
        } else {
            resolver.resolve(host) { resolution in
                if case .failure(let error) = resolution {
                    let fields = ["actor": owner.path, "error": error.reason]
                    owner.system.logLines.publish(LogLine(.info, "\(error)", event: "nameUnresolved", fields))
                }
                lookup.result.withLock { $0 = resolution }
                owner.wake()
            }
        }
    }

    /// Returns the connection, with its input paused, once it is open. Throws the error of the last address.
    func advance() throws(SocketError) -> ConnectionIO? {
        while true {
            let isLate = owner.now >= stepDeadline ?? .max
            switch state {
            case .resolving(let lookup):
                guard let resolution = lookup.result.withLock({ $0 }) else {
                    if isLate { throw SocketError(.connect, .timedOut) }
                    return nil
                }
                untried = (try? resolution.get()) ?? []
                state = .failed(.unresolvedName)
            case .connecting(let io, let address):
                if case .failed(let error) = io.receive() {
                    state = .failed(error)
                } else if io.isConnected {
                    return io
                } else {
                    guard isLate else { return nil }
                    state = .failed(SocketError(.connect, .timedOut, address))
                }
            case .failed(let error):
                guard !untried.isEmpty else { throw error }
                tryNextAddress()
            }
        }
    }

    private func tryNextAddress() {
        let now = owner.now
        stepDeadline = deadline.map { now + ($0 - min($0, now)) / UInt64(untried.count) }
        do { state = try Self.attempt(untried.removeFirst(), limits, events, owner) } catch { state = .failed(error) }
    }

    private static func attempt(
        _ address: SocketAddress,
        _ limits: ConnectionLimits,
        _ events: any SocketEvents,
        _ owner: ResourceOwner
    ) throws(SocketError) -> State {
        let io = try ConnectionIO(connectingTo: address, limits: limits, events: events) { owner.wake() }
        io.pauseInput()
        return .connecting(io, address)
    }
}
