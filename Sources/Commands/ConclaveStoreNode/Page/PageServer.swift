package import Conclave
import ConclaveHTTP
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

    /// The limit for viewers, and for scrapes.
    static let connectionsOfAKind = (maximumConnections - HTTPConnection.maximumStrangers) / 2
    /// Further connections are closed at once.
    package static let maximumConnections = HTTPConnection.maximumConnections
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
        let service = PageService(router: router, hub: hub)
        try system.spawn("http", options: .permanent) {
            HTTPConnection.listener(on: socket, outputLimitBytes: outputLimitBytes, service: service)
        }
        return PageServer(hub: hub)
    }

    package func add(_ report: ServerReport) { hub.send(.report(report)) }

    package func answerProbes(isReady: Bool) { hub.send(.readiness(isReady)) }

    package func show(_ change: PageFrame.Change) { hub.send(.change(change)) }
}

private struct PageService: HTTPService {
    let router: Router
    let hub: ActorRef<PageHub.Message>

    func answer(_ request: HTTPRequest, isFromLoopback: Bool, to client: HTTPConnection.Client) throws(HTTPRefusal)
        -> HTTPConnection.Answer
    {
        switch try router.route(request, isFromLoopback: isFromLoopback) {
        case .file(let response): return .now(response)
        case .metrics: hub.send(.scrape(client))
        case .readiness: hub.send(.probe(client))
        case .events(let mayInjectFaults):
            hub.send(.view(client, mayInjectFaults: mayInjectFaults))
            return .stream
        case .faults(let faults):
            hub.send(.inject(faults))
            return .now(HTTPResponse(status: "202 Accepted", body: ""))
        }
        return .later
    }
}
