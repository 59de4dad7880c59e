struct HTTPRequest: Equatable {
    enum Method: String {
        case get = "GET"
        case post = "POST"
    }

    var method: Method
    /// Without the query.
    var path: String
    /// By name in lower case.
    var headers: [String: String] = [:]
    var body = ""
}

/// Reads one request in a strict subset of HTTP/1.1 (RFC 9112).
///
/// A connection carries only one request. There are no chunks and no folded lines, so the end of a request is never
/// ambiguous.
struct HTTPParser {
    /// Browsers also send the cookies of all other programs on the same host.
    static let maximumHeadBytes = 16 << 10
    static let maximumBodyBytes = 256

    private var line: [UInt8] = []
    private var headBytes = 0
    /// Nil before the end of the first line.
    private var request: HTTPRequest?
    /// Nil before the end of the head.
    private var bodyBytes: Int?

    /// Returns the request once it is complete, and ignores the bytes after it. Do not call this method again after it
    /// has returned a request or thrown.
    mutating func append(_ bytes: [UInt8]) throws(HTTPRefusal) -> HTTPRequest? {
        for byte in bytes {
            if bodyBytes == nil { try appendToHead(byte) } else { line.append(byte) }
            if line.count == bodyBytes {
                request?.body = String(decoding: line, as: UTF8.self)
                return request
            }
        }
        return nil
    }

    private mutating func appendToHead(_ byte: UInt8) throws(HTTPRefusal) {
        headBytes += 1
        guard headBytes <= Self.maximumHeadBytes else { throw .headTooLarge }
        let endsLine = byte == UInt8(ascii: "\n")
        guard endsLine == (line.last == UInt8(ascii: "\r")) else { throw .malformed }
        guard endsLine else {
            guard byte >= 0x20 || "\r\t".utf8.contains(byte) else { throw .malformed }
            return line.append(byte)
        }
        let content = line.dropLast()
        line = []
        if request == nil {
            request = try Self.requestLine(content)
        } else if content.isEmpty {
            bodyBytes = try announcedBodyBytes()
        } else {
            try addHeader(content)
        }
    }

    private static func requestLine(_ line: ArraySlice<UInt8>) throws(HTTPRefusal) -> HTTPRequest {
        let words = String(decoding: line, as: UTF8.self).split(separator: " ", omittingEmptySubsequences: false)
        guard words.count == 3, words[1].hasPrefix("/"), words[2] == "HTTP/1.1" || words[2] == "HTTP/1.0" else {
            throw .malformed
        }
        guard let method = HTTPRequest.Method(rawValue: String(words[0])) else { throw .unknownMethod }
        return HTTPRequest(method: method, path: String(words[1].prefix { $0 != "?" }))
    }

    private mutating func addHeader(_ line: ArraySlice<UInt8>) throws(HTTPRefusal) {
        guard let colon = line.firstIndex(of: UInt8(ascii: ":")), colon > line.startIndex,
            line[..<colon].allSatisfy({ $0 > 0x20 && $0 < 0x7F })
        else { throw .malformed }
        let name = String(decoding: line[..<colon], as: UTF8.self).lowercased()
        var value = line[(colon + 1)...].drop { $0 <= 0x20 }
        while let last = value.last, last <= 0x20 { value.removeLast() }
        let earlier = request?.headers.updateValue(String(decoding: value, as: UTF8.self), forKey: name)
        guard earlier == nil else { throw .malformed }
    }

    private func announcedBodyBytes() throws(HTTPRefusal) -> Int {
        guard let request, request.headers["host"] != nil, request.headers["transfer-encoding"] == nil else {
            throw .malformed
        }
        guard let text = request.headers["content-length"] else { return 0 }
        guard text.allSatisfy(\.isNumber), let count = Int(text) else { throw .malformed }
        guard count <= (request.method == .post ? Self.maximumBodyBytes : 0) else { throw .bodyTooLarge }
        return count
    }
}
