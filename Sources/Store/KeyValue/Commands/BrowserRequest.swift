/// Recognises HTTP requests. The connection is then closed.
///
/// A web page can make a browser send any text to a local port as the body of a request, and each line would run as a
/// command. HTTP is detected by the request line or the `Host:` header, which both precede the body.
enum BrowserRequest {
    /// Whether the line is `GET /path HTTP/1.1`, with any method: a page can send `SET /key HTTP/1.1`.
    static func isRequestLine(_ request: RESPRequest) -> Bool {
        request.count == 3 && request[2].prefix(5).isWord("http/")
            && (request[1].first == UInt8(ascii: "/") || request[1] == [UInt8(ascii: "*")]
                || request[1].prefix(4).isWord("http"))
    }

    /// Whether the command name indicates HTTP. Redis also closes the connection for these names.
    static func isSign(_ name: Bytes) -> Bool { name.isWord("post") || name.prefix(5).isWord("host:") }
}
