package struct HTTPResponse: Equatable, Sendable {
    package var status: String
    package var type: String
    var headers: [String] = []
    /// Nil for a stream, which ends with the connection.
    package var body: String?

    package static let ok = HTTPResponse(body: "ok\n")
    package static let notReady = HTTPResponse(status: "503 Service Unavailable", body: "not ready\n")
    package static let eventStream = HTTPResponse(type: "text/event-stream")

    private static let commonHeaders = [
        "Connection: close",
        "Cache-Control: no-store",
        "X-Content-Type-Options: nosniff",
        "Cross-Origin-Resource-Policy: same-origin",
        "Content-Security-Policy: default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ]

    package init(status: String = "200 OK", type: String = "text/plain", body: String? = nil) {
        self.status = status
        self.type = type
        self.body = body
    }

    /// A file of `PageAssets`, whose text ends with a zero byte.
    package init(file path: String, text: UnsafePointer<UInt8>) {
        let types = [".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"]
        self.init(type: types.first { path.hasSuffix($0.key) }?.value ?? "text/html", body: String(cString: text))
    }

    /// In the text format of Prometheus.
    package init(metrics: String) { self.init(type: "text/plain; version=0.0.4", body: metrics) }

    package var bytes: [UInt8] { head + (body ?? "").utf8 }

    /// The response to HEAD.
    package var head: [UInt8] {
        var lines = ["HTTP/1.1 \(status)", "Content-Type: \(type); charset=utf-8"]
        lines += Self.commonHeaders + headers
        if let body { lines.append("Content-Length: \(body.utf8.count)") }
        lines += ["", ""]
        return Array(lines.joined(separator: "\r\n").utf8)
    }
}
