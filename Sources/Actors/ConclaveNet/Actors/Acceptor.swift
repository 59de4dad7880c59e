package import Conclave

/// Accepts connections for an actor whose messages are `ListenerMessage`. See `Listener`.
package struct Acceptor {
    /// Connections to accept before yielding to other actors.
    private static let acceptsPerTurn = 64
    private static let retryDelay = Duration.milliseconds(100)
    private static let warningInterval = Duration.seconds(10)

    private let socket: Socket
    private let maximumConnections: Int
    private let refusal: [UInt8]
    private let onEvent: @Sendable (ListenerEvent) -> Void
    private var watch: WatchedListener?
    private var isRetrying = false
    /// False if the owner reports the events itself.
    var logsEvents = false
    private var warnings: [String: WarningLimit] = [:]

    /// - Parameters:
    ///   - socket: already listening, so that a port in use is reported before anything starts.
    ///   - maximumConnections: for events. The owner counts its connections.
    ///   - refusal: sent to clients above the maximum. Keep it short, so that the kernel takes it at once.
    ///   - onEvent: called on the owner's actor. Must not block.
    package init(
        on socket: Socket,
        maximumConnections: Int,
        refusal: [UInt8],
        onEvent: @escaping @Sendable (ListenerEvent) -> Void
    ) {
        precondition(maximumConnections > 0, "a listener must serve at least one connection")
        self.socket = socket
        self.maximumConnections = maximumConnections
        self.refusal = refusal
        self.onEvent = onEvent
    }

    package mutating func start(_ events: any SocketEvents, _ context: borrowing Context<ListenerMessage>) throws {
        let myself = context.myself
        watch = WatchedListener(try events.watch(socket, for: .readable) { myself.send(.socketReady) })
    }

    /// Passes waiting connections to `serve`, which returns false if the owner has reached its maximum.
    package mutating func receive(
        _ message: ListenerMessage,
        _ context: borrowing Context<ListenerMessage>,
        serve: (Socket) throws -> Bool
    ) {
        if message.event == .retry { isRetrying = false } else { _ = watch?.watch.take() }
        guard !isRetrying else { return }
        for _ in 0..<Self.acceptsPerTurn {
            switch socket.accept() {
            case .accepted(let accepted):
                offer(accepted, to: serve, context)
            case .wouldBlock:
                watch?.watch.rearm(for: .readable)
                return
            case .failed(let error):
                report(.acceptFailed(error), context)
                isRetrying = true
                context.after(Self.retryDelay, send: .retry)
                return
            }
        }
        watch?.watch.again(.readable)
    }

    private mutating func report(_ event: ListenerEvent, _ context: borrowing Context<ListenerMessage>) {
        defer { onEvent(event) }
        guard logsEvents else { return }
        let (name, text) =
            switch event {
            case .connectionRefused(let limit):
                ("listenerFull", "refuses connections, because it serves \(limit). Raise maximumConnections")
            case .acceptFailed(let error): ("acceptFailed", "\(error)")
            }
        let now = context.system.clock.steadyNow
        guard warnings[name, default: WarningLimit()].allows(at: now, every: Self.warningInterval.nanoseconds) else {
            return
        }
        let path = context.myself.path
        context.system.logLines.publish(LogLine(.warning, "\(path) \(text)", event: name, ["actor": path]))
    }

    private mutating func offer(
        _ socket: Socket,
        to serve: (Socket) throws -> Bool,
        _ context: borrowing Context<ListenerMessage>
    ) {
        do {
            if try serve(socket) { return }
            if !refusal.isEmpty {
                _ = refusal.withUnsafeBytes { socket.send($0) }
                ClosingSockets.shared.add(socket)
            }
            report(.connectionRefused(limit: maximumConnections), context)
        } catch let error as SocketError {
            report(.acceptFailed(error), context)
        } catch {
            // The actor system reports the failed start, and the socket closes.
        }
    }
}

/// Cancels the watch when the listener's incarnation ends, even if it was killed and `stopping` did not run.
private final class WatchedListener {
    let watch: any SocketWatch
    init(_ watch: any SocketWatch) { self.watch = watch }
    deinit { watch.cancel() }
}
