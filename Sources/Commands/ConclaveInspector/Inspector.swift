public import Conclave
public import ConclaveCluster
import ConclaveHTTP
public import ConclaveNet
import ConclaveText

/// Shows a running program to its operator: as a live page, as JSON, and as metrics.
///
/// ```swift
/// let inspector = try Inspector.start(on: .loopback(port: 7080), in: system, cluster: cluster, password: password)
/// ```
///
/// Without a password, it shows only counts, sizes and types. It does no work between requests.
public struct Inspector: Sendable {
    /// Enough for a state of 256 KiB and a page of messages, even if JSON must escape each byte twice.
    private static let outputLimitBytes = 8 << 20

    /// Where it listens, with the port that the kernel has chosen for port 0.
    public let address: SocketAddress
    private let publicAddress: PublicAddress?
    let supervisor: ActorRef<Never>
    private let portClosed: AsyncStream<Never>

    /// The page's address, such as `http://127.0.0.1:7080/`. For a wildcard address, it names loopback.
    ///
    /// Behind a proxy, it is the public address.
    public var url: String { publicAddress?.description ?? Self.url(of: address) }

    static func url(of address: SocketAddress) -> String {
        let loopback: SocketAddress =
            address.family == .ipv4 ? .loopback(port: address.port) : .loopbackIPv6(port: address.port)
        return "http://\(address.isWildcard ? loopback : address)/"
    }

    /// Starts the inspector's actors, below a supervisor named `inspector`. They run until `stop` or the shutdown.
    ///
    /// - Parameters:
    ///   - address: where to listen.
    ///   - system: the actors to show.
    ///   - cluster: the servers and durable actors to show, if the system has a cluster.
    ///   - password: required in every request except `/livez` and `/readyz`. HTTP does not encrypt it. Without one,
    ///     the inspector hides keys, states, messages, names of actors and errors, and refuses changes and backups.
    ///   - allowsChanges: whether viewers may retry and discard messages, retry and cancel jobs, and make the changes
    ///     of `DurableRepairs`. It needs a password.
    ///   - publicAddress: the page's address in a browser, if a proxy such as nginx stands in front. It has at most
    ///     1,024 bytes, as in `https://ops.example.org/shop/`. The proxy may remove its path from requests, or keep it.
    /// - Throws: `ClusterError` with `invalid` if `publicAddress` is malformed, or if a password is missing. Only
    ///   127.0.0.1 and ::1 need none, and only without a proxy, which makes the requests of all machines look local.
    ///   `SocketError` if the port cannot be used; `SpawnError` if the system has an inspector or has ended.
    @discardableResult
    public static func start(
        on address: SocketAddress,
        in system: ActorSystem,
        cluster: ActorCluster? = nil,
        password: Secret? = nil,
        allowsChanges: Bool = false,
        publicAddress: String? = nil
    ) throws -> Inspector {
        let proxy = try publicAddress.map(proxy(at:))
        guard proxy == nil || password != nil else {
            throw ClusterError(.invalid, "an inspector behind a proxy needs a password")
        }
        guard address.isLoopback || password != nil else {
            throw ClusterError(.invalid, "an inspector on \(address) needs a password. Pass one, or use 127.0.0.1")
        }
        return try Inspector(on: address, in: system, cluster, password, allowsChanges: allowsChanges, behind: proxy)
    }

    private static func proxy(at publicAddress: String) throws -> PublicAddress {
        guard let proxy = PublicAddress(publicAddress) else {
            let form = "Write it like https://ops.example.org/shop/, in ASCII and without a query"
            throw ClusterError(.invalid, "the public address '\(publicAddress.excerpt)' is malformed. \(form)")
        }
        // A request for such a path would be ambiguous.
        if let first = proxy.prefix.split(separator: "/").first, ["api", "metrics", "livez", "readyz"].contains(first) {
            throw ClusterError(.invalid, "the inspector uses /\(first) itself. Choose another public path")
        }
        return proxy
    }

    private init(
        on address: SocketAddress,
        in system: ActorSystem,
        _ cluster: ActorCluster?,
        _ password: Secret?,
        allowsChanges: Bool,
        behind proxy: PublicAddress?
    ) throws {
        let socket = try Socket.listen(on: address)
        // With the system's own events, busy workers would poll this socket between batches, even without a viewer.
        let events = DispatchSocketEvents()
        let supervisor = try ActorOrigin.library.marking {
            try system.spawn("inspector") {
                InspectorSupervisor { context in
                    let program = try InspectedProgram(
                        cluster: cluster,
                        allowsChanges: allowsChanges,
                        showsData: password != nil,
                        under: context
                    )
                    let service = InspectorService(program: program, password: password, publicAddress: proxy)
                    try context.spawn("http", options: .inspector) {
                        HTTPConnection.listener(
                            on: socket,
                            outputLimitBytes: Self.outputLimitBytes,
                            service: service,
                            events: events
                        )
                    }
                }
            }
        }
        ActorHandle(supervisor).watch { [recorder = system.recorder] _ in recorder.stop() }
        self.address = socket.localAddress ?? address
        publicAddress = proxy
        self.supervisor = supervisor
        portClosed = socket.watchClose()
    }

    /// Ends all connections, and stops the inspector's actors. The rest of the program continues.
    public func stop() async {
        supervisor.stop()
        _ = await supervisor.terminatedRegardless()
        // Dispatch releases the socket on its own queue.
        for await _ in portClosed {}
    }
}

/// Not a `Supervisor`, because one that gives up ends `ActorSystem.run`. The program works without its inspector.
private struct InspectorSupervisor: Behavior {
    let startChildren: (borrowing Context<Never>) throws -> Void

    func started(_ context: borrowing Context<Never>) throws { try startChildren(context) }

    func receive(_ message: consuming Never, _ context: borrowing Context<Never>) {}
}

extension SpawnOptions {
    /// A viewer must not delay the program's shutdown, so a stop cancels requests and scans.
    static let inspector = SpawnOptions(restart: .permanent, onStop: .cancelHandler)
}
