package import Conclave
package import ConclaveNet

/// Serves the live page, the metrics and the probes over HTTP.
///
/// The owner is a launcher or a single server. It answers each `Request`, and reports changes of its processes.
package struct PageServer: Sendable {
    package enum Request: Equatable, Sendable {
        /// Ask each server for a `ServerReport`, and pass it to `add`. See `RaftServer.inspect`.
        case reports(isTracing: Bool)
        /// Check whether clients can be served, and call `answerProbes` once.
        case readiness
        /// Inject these faults in order.
        case faults([PageFault])
    }

    /// The limit for each of three kinds: viewers, scrapes, and probes or connections without an accepted request.
    static let connectionsOfAKind = 16
    /// Further connections are closed at once.
    package static let maximumConnections = 3 * connectionsOfAKind
    private static let outputLimitBytes = 1 << 20

    let hub: ActorRef<PageHub.Message>

    /// Starts the actors below the root of `system`.
    /// - Parameters:
    ///   - password: required in every request except probes. Without one, such requests must come over loopback.
    ///   - faultTargets: the servers that faults may name. If empty, all faults are refused.
    ///   - request: called on an actor. Must not block.
    package static func start(
        on socket: Socket,
        in system: ActorSystem,
        password: Secret?,
        faultTargets: Set<UInt64> = [],
        request: @escaping @Sendable (Request, PageServer) -> Void
    ) throws -> PageServer {
        let router = Router(password: password, faultTargets: faultTargets)
        let hub = try system.spawn("page") { PageHub(request: request) }
        let unproven = UnprovenConnections(limit: connectionsOfAKind, dismissal: HTTPConnection.Message.displaced)
        try system.spawn("http", options: .permanent) {
            Listener(on: socket, maximumConnections: maximumConnections, outputLimitBytes: outputLimitBytes) {
                HTTPConnection($0, router: router, hub: hub, unproven: unproven)
            }
        }
        return PageServer(hub: hub)
    }

    package func add(_ report: ServerReport) { hub.send(.report(report)) }

    package func answerProbes(isReady: Bool) { hub.send(.readiness(isReady)) }

    package func show(_ change: PageFrame.Change) { hub.send(.change(change)) }
}
