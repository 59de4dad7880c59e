package import Conclave
import ConclaveHTTP
package import ConclaveNet

/// Serves the live page, the metrics and the probes over HTTP.
///
/// The owner is a launcher or a single server. It answers each `Request`, and reports changes of its processes.
package struct PageServer: Sendable {
    package enum Request: Sendable {
        /// Ask each server for a `ServerReport`, and pass it to `add`. See `RaftServer.inspect`.
        case reports(isTracing: Bool)
        /// Check whether clients can be served, and call `answerProbes` once.
        case readiness
        /// Inject these faults, and call `answer` once: with nil when they are in effect, or else with the reason.
        case faults(FaultRequest, answer: @Sendable (_ failure: String?) -> Void)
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
    ///   - faultTargets: faults may name the servers from 1 to this number. If 0, all faults are refused.
    ///   - request: called on an actor. Must not block.
    package static func start(
        on socket: Socket,
        in system: ActorSystem,
        password: Secret?,
        faultTargets: Int = 0,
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
        case .faults(let request):
            let done = HTTPResponse(status: request.waits ? "200 OK" : "202 Accepted", body: "")
            hub.send(
                .inject(request) { client.send(.respond($0.map { HTTPRefusal.unavailable($0).response } ?? done)) }
            )
            // A wait has a limit of its own, which is longer than that of a connection.
            if request.waits { return .muchLater }
        }
        return .later
    }
}
