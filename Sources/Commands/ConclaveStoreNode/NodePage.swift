import Conclave
import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import RaftCore

/// Makes one server's reports, for its launcher and for a page of its own.
struct NodePage: Sendable {
    let server: RaftServer<KeyValueMachine>
    let service: KeyValueService
    let store: SharedStoreState
    let reporter: ActorRef<NodeReporter.Message>

    /// Call this after the server listens on its other ports.
    func start(_ options: NodeOptions, in system: ActorSystem) throws {
        if options.untilStdinCloses {
            StandardInputWatch.onRequest { answerLauncher($0) }
            // The launcher serves the page.
            if options.httpPort == .automatic { return }
        }
        let reserved = options.peers.map(\.address.port) + [options.clientPort]
        guard let socket = try options.httpPort.listen(on: options.access.host, reserved: reserved) else { return }
        let page = try PageServer.start(on: socket, in: system, password: options.access.password) { request, page in
            switch request {
            case .reports(let isTracing): report(isTracing: isTracing) { page.add($0) }
            case .readiness: server.checkReadiness { page.answerProbes(isReady: $0) }
            case .faults(_, let answer): answer("A single server injects no faults.")
            }
        }
        page.show(.processes([Int(options.id.rawValue): .running]))
        StandardStreams.log("server \(options.id.rawValue) serves its page at \(options.access.pageURL(of: socket))")
    }

    private func report(isTracing: Bool, to receive: @escaping @Sendable (ServerReport) -> Void) {
        server.inspect(isTracing: isTracing) { receive(ServerReport($0, of: server, service, keys: store.keyCount)) }
    }

    private func answerLauncher(_ request: ReportRequest) {
        report(isTracing: request == .tracing) { reporter.send(.report($0)) }
    }
}
