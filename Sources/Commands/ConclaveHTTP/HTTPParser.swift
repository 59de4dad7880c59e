package struct HTTPRequest: Equatable, Sendable {
    package enum Method: String, Sendable {
        case get = "GET"
        case head = "HEAD"
        case post = "POST"
    }

    package var method: Method
    /// The path without the query.
    package var path: String
    /// The bytes after the question mark, still encoded. See `HTTPQuery`.
    package var query: [UInt8] = []
    /// The host and port of an absolute target, such as `http://localhost:7080/metrics`.
    var authority: String?
    /// HTTP/1.0 does not require a Host header. It has neither chunks nor `100 Continue`.
    var needsHost = true
    /// The headers, by name in lower case. Of a repeated header, only the last value is kept.
    var headers: [String: String] = [:]
    package var bodyBytes: [UInt8] = []

    package var body: String { String(decoding: bodyBytes, as: UTF8.self) }
}

/// Reads one request in a strict subset of HTTP/1.1 (RFC 9112).
///
/// A connection carries only one request. There are no folded lines, and a body has either a length or chunks, so the
/// end of a request is never ambiguous.
package struct HTTPParser {
    /// Browsers also send the cookies of all other programs on the same host.
    package static let maximumHeadBytes = 16 << 10
    /// Unless the server allows more for a request.
    package static let maximumBodyBytes = 256
    /// The headers that the server reads. Two different values would be ambiguous. Proxies repeat other headers.
    private static let decisiveHeaders: Set = [
        "authorization", "content-length", "origin", "referer", "sec-fetch-dest", "sec-fetch-site",
    ]

    private var line: [UInt8] = []
    private var headBytes = 0
    /// Nil before the end of the first line.
    private var request: HTTPRequest?
    /// Nil before the end of the head. Zero for a body with chunks.
    private var bodyBytes: Int?
    private var chunks: ChunkedBody?
    private var expectsContinue = false

    package init() {}

    /// Whether the response must have no body, even if it is a refusal.
    var isHead: Bool { request?.method == .head }

    /// Returns the request once it is complete, and ignores the bytes after it. Do not call this method again after it
    /// has returned a request or thrown.
    ///
    /// - Parameter bodyLimit: gets the head of a POST that announces more than `maximumBodyBytes`, before more than
    ///   that is kept.
    package mutating func append(
        _ bytes: [UInt8],
        bodyLimit: (HTTPRequest) throws(HTTPRefusal) -> Int = { _ in maximumBodyBytes }
    ) throws(HTTPRefusal) -> HTTPRequest? {
        var rest = bytes[...]
        while bodyBytes == nil, let byte = rest.popFirst() {
            try appendToHead(byte)
            guard let count = bodyBytes, count > Self.maximumBodyBytes, let request else { continue }
            let limit = try bodyLimit(request)
            guard count <= limit else { throw .tooLarge(limitBytes: limit) }
        }
        guard let bodyBytes else { return nil }
        if chunks != nil, var request {
            let body = try chunks?.append(rest) { () throws(HTTPRefusal) in try bodyLimit(request) }
            guard let body else { return nil }
            request.bodyBytes = body
            return request
        }
        line += rest.prefix(bodyBytes - line.count)
        guard line.count == bodyBytes else { return nil }
        request?.bodyBytes = exchange(&line, with: [])
        return request
    }

    /// Returns true once, if the client waits for `100 Continue` before it sends the body.
    mutating func takeExpectation() -> Bool { exchange(&expectsContinue, with: false) }

    /// If `byte` ends the line, empties `line` and returns its content.
    static func append(_ byte: UInt8, toLine line: inout [UInt8]) throws(HTTPRefusal) -> ArraySlice<UInt8>? {
        let endsLine = byte == UInt8(ascii: "\n")
        guard endsLine == (line.last == UInt8(ascii: "\r")) else { throw .malformed }
        if endsLine { return exchange(&line, with: []).dropLast() }
        guard byte >= 0x20 || "\r\t".utf8.contains(byte) else { throw .malformed }
        line.append(byte)
        return nil
    }

    private mutating func appendToHead(_ byte: UInt8) throws(HTTPRefusal) {
        headBytes += 1
        guard headBytes <= Self.maximumHeadBytes else { throw .headTooLarge }
        guard let content = try Self.append(byte, toLine: &line) else { return }
        if request == nil {
            // Empty lines before a request are ignored (RFC 9112, section 2.2).
            if !content.isEmpty { request = try Self.requestLine(content) }
        } else if content.isEmpty {
            bodyBytes = try announcedBodyBytes()
            if request?.headers["transfer-encoding"] != nil { chunks = ChunkedBody() }
            expectsContinue = request?.needsHost == true && request?.headers["expect"]?.lowercased() == "100-continue"
        } else {
            try addHeader(content)
        }
    }

    private static func requestLine(_ line: ArraySlice<UInt8>) throws(HTTPRefusal) -> HTTPRequest {
        let words = line.split(separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
        guard words.count == 3 else { throw .malformed }
        let needsHost = words[2].elementsEqual("HTTP/1.1".utf8)
        guard needsHost || words[2].elementsEqual("HTTP/1.0".utf8) else { throw .malformed }
        let (authority, path) = try target(words[1].prefix { $0 != UInt8(ascii: "?") })
        guard let method = HTTPRequest.Method(rawValue: String(decoding: words[0], as: UTF8.self)) else {
            throw .unknownMethod
        }
        let query = Array(words[1].drop { $0 != UInt8(ascii: "?") }.dropFirst())
        return HTTPRequest(method: method, path: path, query: query, authority: authority, needsHost: needsHost)
    }

    /// Takes a path or an absolute target (RFC 9112, section 3.2), without the query.
    private static func target(_ bytes: ArraySlice<UInt8>) throws(HTTPRefusal) -> (authority: String?, path: String) {
        let slash = UInt8(ascii: "/")
        if bytes.first == slash { return (nil, String(decoding: bytes, as: UTF8.self)) }
        let parts = bytes.split(separator: slash, maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count >= 3, ["http:", "https:"].contains(String(decoding: parts[0], as: UTF8.self).lowercased()),
            parts[1].isEmpty, !parts[2].isEmpty, !parts[2].contains(UInt8(ascii: "@"))
        else { throw .malformed }
        let path = parts.count == 4 ? String(decoding: parts[3], as: UTF8.self) : ""
        return (String(decoding: parts[2], as: UTF8.self), "/" + path)
    }

    private mutating func addHeader(_ line: ArraySlice<UInt8>) throws(HTTPRefusal) {
        guard let colon = line.firstIndex(of: UInt8(ascii: ":")), colon > line.startIndex,
            line[..<colon].allSatisfy({ $0 > 0x20 && $0 < 0x7F })
        else { throw .malformed }
        let name = String(decoding: line[..<colon], as: UTF8.self).lowercased()
        var value = line[(colon + 1)...].drop { $0 <= 0x20 }
        while let last = value.last, last <= 0x20 { value.removeLast() }
        let earlier = request?.headers.updateValue(String(decoding: value, as: UTF8.self), forKey: name)
        guard let earlier else { return }
        guard name != "host", name != "transfer-encoding",
            !Self.decisiveHeaders.contains(name) || earlier.utf8.elementsEqual(value)
        else { throw .malformed }
    }

    private func announcedBodyBytes() throws(HTTPRefusal) -> Int {
        guard let request, request.headers["host"] != nil || !request.needsHost else { throw .malformed }
        if let coding = request.headers["transfer-encoding"] {
            guard coding.lowercased() == "chunked", request.method == .post, request.needsHost,
                request.headers["content-length"] == nil
            else { throw .malformed }
        }
        guard let text = request.headers["content-length"] else { return 0 }
        guard text.allSatisfy(\.isNumber), let count = Int(text) else { throw .malformed }
        guard count == 0 || request.method == .post else { throw .bodyTooLarge }
        return count
    }
}
