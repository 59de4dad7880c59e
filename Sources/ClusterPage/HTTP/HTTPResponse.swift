struct HTTPResponse: Equatable {
    var status = "200 OK"
    var type = "text/plain"
    var headers: [String] = []
    /// Nil for a stream, which ends with the connection.
    var body: String?

    static let ok = HTTPResponse(body: "ok\n")
    static let notReady = HTTPResponse(status: "503 Service Unavailable", body: "not ready\n")
    static let eventStream = HTTPResponse(type: "text/event-stream")

    private static let commonHeaders = [
        "Connection: close",
        "Cache-Control: no-store",
        "X-Content-Type-Options: nosniff",
        "Content-Security-Policy: default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ]

    var bytes: [UInt8] { head + (body ?? "").utf8 }

    /// The response to HEAD.
    var head: [UInt8] {
        var lines = ["HTTP/1.1 \(status)", "Content-Type: \(type); charset=utf-8"]
        lines += Self.commonHeaders + headers
        if let body { lines.append("Content-Length: \(body.utf8.count)") }
        lines += ["", ""]
        return Array(lines.joined(separator: "\r\n").utf8)
    }
}

enum HTTPRefusal: Error, Equatable {
    case malformed, headTooLarge, bodyTooLarge, unknownMethod, unknownPath, unknownFault
    case wrongMethod(allowed: HTTPRequest.Method)
    case notLocal, crossSite, needsPassword, faultsAreOff, busy

    var response: HTTPResponse {
        var response = HTTPResponse(status: wording.status, body: wording.advice + "\n")
        if self == .needsPassword { response.headers = [#"WWW-Authenticate: Basic realm="Conclave", charset="UTF-8""#] }
        if case .wrongMethod(let allowed) = self {
            response.headers = [allowed == .get ? "Allow: GET, HEAD" : "Allow: \(allowed.rawValue)"]
        }
        return response
    }

    private var wording: (status: String, advice: String) {
        switch self {
        case .malformed:
            ("400 Bad Request", "Send HTTP/1.1 with one Host header, without chunks or conflicting headers.")
        case .headTooLarge:
            ("431 Request Header Fields Too Large", "Send at most \(HTTPParser.maximumHeadBytes) bytes of headers.")
        case .bodyTooLarge:
            ("413 Content Too Large", "Only POST takes a body, of at most \(HTTPParser.maximumBodyBytes) bytes.")
        case .unknownMethod: ("501 Not Implemented", "Use GET, HEAD or POST.")
        case .unknownPath: ("404 Not Found", "This path does not exist. Use /, /metrics, /livez or /readyz.")
        case .unknownFault: ("400 Bad Request", "This fault or server does not exist. Try 'kill 1' or 'cut 1 2'.")
        case .wrongMethod(let allowed): ("405 Method Not Allowed", "Use \(allowed.rawValue) for this path.")
        case .notLocal: ("403 Forbidden", "This request works only on the same machine. Use the host 127.0.0.1.")
        case .crossSite: ("403 Forbidden", "Another site sent this request. Open the page directly.")
        case .needsPassword: ("401 Unauthorized", "Send the password from --password-file, with any user name.")
        case .faultsAreOff: ("403 Forbidden", "Faults are off. Start 'conclave cluster --faults'.")
        case .busy: ("503 Service Unavailable", "Too many requests are open. Close a page, or try again later.")
        }
    }
}
