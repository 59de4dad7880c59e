/// Why a request is not served, and what its sender can do.
package struct HTTPRefusal: Error, Equatable {
    package private(set) var response: HTTPResponse

    package init(_ status: String, _ advice: String) { response = HTTPResponse(status: status, body: advice + "\n") }

    package static let malformed = badRequest(
        "Send HTTP/1.1 with one Host header, without invalid chunks or conflicting headers."
    )
    package static let headTooLarge = Self(
        "431 Request Header Fields Too Large",
        "Send at most \(HTTPParser.maximumHeadBytes) bytes of headers."
    )
    package static let bodyTooLarge = tooLarge(limitBytes: HTTPParser.maximumBodyBytes)
    package static let unknownMethod = Self("501 Not Implemented", "Use GET, HEAD or POST.")
    package static let notLocal = forbidden("This request works only on the same machine. Use the host 127.0.0.1.")
    package static let crossSite = forbidden("Another site sent this request. Open the page directly.")
    package static let busy = unavailable("Too many requests are open. Close a page, or try again later.")

    package static func badRequest(_ advice: String) -> Self { Self("400 Bad Request", advice) }
    package static func forbidden(_ advice: String) -> Self { Self("403 Forbidden", advice) }
    package static func notFound(_ advice: String) -> Self { Self("404 Not Found", advice) }
    package static func unavailable(_ advice: String) -> Self { Self("503 Service Unavailable", advice) }

    package static var unknownPath: Self {
        notFound("This path does not exist. Use /, /metrics, /livez or /readyz.").with(.unknownPath)
    }

    package static func tooLarge(limitBytes: Int) -> Self {
        Self("413 Content Too Large", "Only POST takes a body, here of at most \(limitBytes) bytes.")
    }

    package static func unauthorized(_ advice: String) -> Self {
        var refusal = Self("401 Unauthorized", advice)
        refusal.response.headers = [#"WWW-Authenticate: Basic realm="Conclave", charset="UTF-8""#]
        return refusal
    }

    package static func wrongMethod(allowed: HTTPRequest.Method) -> Self {
        var refusal = Self("405 Method Not Allowed", "Use \(allowed.rawValue) for this path.")
        refusal.response.headers = [allowed == .get ? "Allow: GET, HEAD" : "Allow: \(allowed.rawValue)"]
        return refusal
    }
}

extension HTTPRefusal {
    /// Lets a client tell apart refusals with the same status.
    package enum Code: String, CaseIterable, Sendable {
        /// The path is unknown, and not the thing that the request names.
        case unknownPath = "unknown-path"
        case unknownParameter = "unknown-parameter"
        /// Only the server that has begun an export has its next page.
        case otherServer = "other-server"
        case positionLost = "position-lost"
        case backupClosed = "backup-closed"

        package var header: String { "Conclave-Error: \(rawValue)" }
    }

    package func with(_ code: Code) -> Self {
        var refusal = self
        refusal.response.headers.append(code.header)
        return refusal
    }
}
