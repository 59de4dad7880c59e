import Conclave
import ConclaveNet

/// Serves one request.
struct HTTPConnection: ConnectionBehavior {
    enum Message: Sendable {
        case respond(HTTPResponse)
        case beginStream(mayInjectFaults: Bool)
        case frame([UInt8])
        case timedOut
        case displaced
    }

    /// The time limit for reading a request and sending its response. An event stream has no limit.
    private static let patience = Duration.seconds(10)

    let connection: Connection
    private let router: Router
    private let hub: ActorRef<PageHub.Message>
    private let unproven: UnprovenConnections<Message>
    private var parser = HTTPParser()
    /// False once the request is complete or refused.
    private var isReading = true
    private var route: Router.Route?
    private var isProven = false

    init(
        _ connection: Connection,
        router: Router,
        hub: ActorRef<PageHub.Message>,
        unproven: UnprovenConnections<Message>
    ) {
        self.connection = connection
        self.router = router
        self.hub = hub
        self.unproven = unproven
    }

    mutating func started(_ context: borrowing Context<Message>) {
        context.after(Self.patience, send: .timedOut)
        unproven.add(context.myself, from: connection.remoteAddress)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        unproven.remove(context.myself)
    }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        guard isReading else { return }
        do throws(HTTPRefusal) {
            guard let request = try parser.append(bytes) else { return }
            let route = try router.route(request, isFromLoopback: connection.remoteAddress?.isLoopback ?? false)
            self.route = route
            // Any client can send a probe, so a probe stays under the limit for strangers.
            isProven = !Router.isOpen(request.path)
            if isProven { unproven.remove(context.myself) }
            switch route {
            case .file(let response): respond(response, context)
            case .metrics: hub.send(.scrape(context.myself))
            case .readiness: hub.send(.probe(context.myself))
            case .events(let mayInjectFaults): hub.send(.view(context.myself, mayInjectFaults: mayInjectFaults))
            case .faults(let faults):
                hub.send(.inject(faults))
                respond(HTTPResponse(status: "202 Accepted", body: ""), context)
            }
        } catch {
            respond(error.response, context)
        }
        isReading = false
    }

    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) {
        // A client that has half-closed the connection can still read the response.
        if failure != nil || (route != .metrics && route != .readiness) { context.stop() }
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .respond(let response): respond(response, context)
        case .beginStream(let mayInjectFaults):
            let hello = "retry: 2000\nevent: hello\ndata: {\"mayInjectFaults\":\(mayInjectFaults)}\n\n"
            send(HTTPResponse.eventStream.bytes + Array(hello.utf8), context)
        case .frame(let bytes): send(bytes, context)
        case .displaced: if !isProven { context.stop() }
        case .timedOut:
            if case .events = route { return }
            context.stop()
        }
    }

    private func respond(_ response: HTTPResponse, _ context: borrowing Context<Message>) {
        send(parser.isHead ? response.head : response.bytes, context)
        connection.finish()
    }

    /// Disconnects a client that does not read.
    private func send(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        do { try connection.send(bytes) } catch { context.stop() }
    }
}
