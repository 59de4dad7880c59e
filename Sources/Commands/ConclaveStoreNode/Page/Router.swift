import ConclaveHTTP
import ConclaveNet
import ConclavePageAssets
import ConclaveText

/// Decides whether a request is allowed, and what it asks for.
struct Router {
    enum Route: Equatable {
        case file(HTTPResponse)
        case events(mayInjectFaults: Bool)
        case metrics
        case readiness
        case faults(FaultRequest)
    }

    var password: Secret?
    /// Faults may name the servers from 1 to this number. 0 if faults are off.
    var faultTargets = 0

    func route(_ request: HTTPRequest, isFromLoopback: Bool) throws(HTTPRefusal) -> Route {
        try request.checkAccess(isFromLoopback: isFromLoopback, password: password, otherwise: .needsPassword)
        let isLocal = request.isLocal(isFromLoopback: isFromLoopback)
        if request.path == "/faults" {
            try request.require(.post)
            guard isLocal else { throw .notLocal }
            return .faults(try faults(in: request))
        }
        let route: Route =
            switch request.path {
            case "/livez": .file(.ok)
            case "/readyz": .readiness
            case "/events": .events(mayInjectFaults: isLocal && faultTargets > 0)
            case "/metrics": .metrics
            default: .file(try Self.file(at: request.path))
            }
        try request.require(.get)
        if request.method == .head, case .events = route { return .file(.eventStream) }
        return route
    }

    private func faults(in request: HTTPRequest) throws(HTTPRefusal) -> FaultRequest {
        guard faultTargets > 0 else { throw .faultsAreOff }
        var faults: [PageFault] = []
        for line in request.body.split(whereSeparator: \.isNewline) {
            let words = String(line).commandWords
            if !words.isEmpty { faults.append(try PageFault(words, servers: faultTargets)) }
        }
        guard !faults.isEmpty else { throw .invalidFault("the body is empty") }
        // Other parameters are ignored.
        let parameters = String(decoding: request.query, as: UTF8.self).split(separator: "&")
        let wait = parameters.first { $0 == "wait" || $0.hasPrefix("wait=") }?.dropFirst("wait=".count) ?? "false"
        guard let waits = ["": true, "1": true, "true": true, "0": false, "false": false][wait] else {
            throw .badRequest("Send 'wait' without a value, or as 'wait=true' or 'wait=false'.")
        }
        return FaultRequest(faults: faults, waits: waits)
    }

    private static func file(at path: String) throws(HTTPRefusal) -> HTTPResponse {
        // SAFETY: the pointer is to a constant that ends with a zero byte.
        guard let text = conclave_page_asset(path) else { throw .unknownPath }
        return HTTPResponse(file: path, text: text)
    }
}

extension HTTPRefusal {
    static let needsPassword = unauthorized("Send the password from --password-file, with any user name.")
    static let faultsAreOff = forbidden("Faults are off. Start 'conclave cluster --faults'.")

    static func invalidFault(_ mistake: String) -> Self {
        badRequest("No fault was injected: \(mistake). Try 'kill leader' or 'isolate 1'.")
    }
}
