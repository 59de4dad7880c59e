package import ConclaveNet

/// Where browsers find a server that is behind a proxy, such as `https://ops.example.org/shop/`.
package struct PublicAddress: Equatable, Sendable, CustomStringConvertible {
    package static let maximumBytes = 1024

    package let isHTTPS: Bool
    package let server: HostAddress
    /// Empty, or a path that begins with a slash and does not end with one.
    package let prefix: String

    /// Nil unless the text is `http[s]://HOST[:PORT][/PATH]`, in ASCII and without a user, a query or a fragment.
    package init?(_ text: String) {
        let allowed = { (character: Character) in
            character.isASCII && (character.isLetter || character.isNumber || "-._~/:@%[]".contains(character))
        }
        guard text.utf8.count <= Self.maximumBytes, text.allSatisfy(allowed) else { return nil }
        var parts = text.split(separator: "/", omittingEmptySubsequences: false)
        if parts.last == "" { parts.removeLast() }
        guard parts.count >= 3, ["http:", "https:"].contains(parts[0].lowercased()), parts[1].isEmpty,
            !parts[3...].contains(where: { ["", ".", ".."].contains($0) })
        else { return nil }
        let isHTTPS = parts[0].lowercased() == "https:"
        let hasPort = parts[2].contains(":") && !parts[2].hasSuffix("]")
        let authority = String(parts[2]) + (hasPort ? "" : isHTTPS ? ":443" : ":80")
        guard let server = try? HostAddress(authority), server.port != 0 else { return nil }
        self.isHTTPS = isHTTPS
        self.server = server
        prefix = parts[3...].map { "/" + $0 }.joined()
    }

    package var description: String { origin + prefix + "/" }

    /// The address as a browser writes it in `Origin`.
    private var origin: String {
        let host = server.host.contains(":") ? "[\(server.host)]" : server.host
        let port = server.port == (isHTTPS ? 443 : 80) ? "" : ":\(server.port)"
        return (isHTTPS ? "https://" : "http://") + host + port
    }

    /// The page's links are relative, so its address must end with a slash. Nil for all other requests.
    package func redirection(of request: HTTPRequest) -> HTTPResponse? {
        guard request.path == prefix else { return nil }
        var response = HTTPResponse(status: "308 Permanent Redirect", body: "The page is at \(prefix)/\n")
        response.headers = ["Location: \(prefix)/"]
        return response
    }

    /// The request without the prefix, if the proxy has kept it, and without the headers that name this origin.
    ///
    /// Those of other origins remain, so the checks of access still refuse them. No header of the proxy is trusted.
    package func asDirect(_ request: HTTPRequest) -> HTTPRequest {
        var request = request
        if request.path.utf8.starts(with: (prefix + "/").utf8) {
            request.path = String(decoding: request.path.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
        }
        if request.headers["origin"]?.utf8.elementsEqual(origin.utf8) == true { request.headers["origin"] = nil }
        if let referer = request.headers["referer"], (referer + "/").utf8.starts(with: (origin + "/").utf8) {
            request.headers["referer"] = nil
        }
        return request
    }
}
