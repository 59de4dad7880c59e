import ConclaveHTTP
import ConclaveNet
import ConclavePageAssets

/// Decides whether a request is allowed, and what it asks for.
struct Router {
    enum Route: Equatable {
        case file(HTTPResponse)
        case events(mayInjectFaults: Bool)
        case metrics
        case readiness
        case faults([PageFault])
    }

    var password: Secret?
    /// The servers that faults may name. Empty if faults are off.
    var faultTargets: Set<UInt64> = []

    func route(_ request: HTTPRequest, isFromLoopback: Bool) throws(HTTPRefusal) -> Route {
        try request.checkAccess(isFromLoopback: isFromLoopback, password: password, otherwise: .needsPassword)
        let isLocal = request.isLocal(isFromLoopback: isFromLoopback)
        if request.path == "/faults" {
            try request.require(.post)
            guard isLocal else { throw .notLocal }
            return .faults(try faults(in: request.body))
        }
        let route: Route =
            switch request.path {
            case "/livez": .file(.ok)
            case "/readyz": .readiness
            case "/events": .events(mayInjectFaults: isLocal && !faultTargets.isEmpty)
            case "/metrics": .metrics
            default: .file(try Self.file(at: request.path))
            }
        try request.require(.get)
        if request.method == .head, case .events = route { return .file(.eventStream) }
        return route
    }

    private func faults(in body: String) throws(HTTPRefusal) -> [PageFault] {
        guard !faultTargets.isEmpty else { throw .faultsAreOff }
        let lines = body.split(whereSeparator: \.isNewline)
        let faults = lines.compactMap { PageFault($0, servers: faultTargets) }
        guard !faults.isEmpty, faults.count == lines.count else { throw .unknownFault }
        return faults
    }

    private static func file(at path: String) throws(HTTPRefusal) -> HTTPResponse {
        // SAFETY: the pointer is to a constant that ends with a zero byte.
        guard let text = conclave_page_asset(path) else { throw .unknownPath }
        return HTTPResponse(file: path, text: text)
    }
}

extension HTTPRefusal {
    static let needsPassword = unauthorized("Send the password from --password-file, with any user name.")
    static let unknownFault = badRequest("This fault or server does not exist. Try 'kill 1' or 'cut 1 2'.")
    static let faultsAreOff = forbidden("Faults are off. Start 'conclave cluster --faults'.")
}
