package import ConclaveNet

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension HTTPRequest {
    /// Supervisors and load balancers send no password, and name any host. The responses reveal one bit.
    package var isProbe: Bool { path == "/livez" || path == "/readyz" }

    /// Whether the request comes from this machine, and is meant for it.
    ///
    /// A hostile site can point its own name at 127.0.0.1 (DNS rebinding). The Host header then has that name.
    package func isLocal(isFromLoopback: Bool) -> Bool { isFromLoopback && namesOnlyLoopback }

    /// Refuses other web sites. Unless the request is a probe, it needs the password, or else must be local.
    package func checkAccess(
        isFromLoopback: Bool,
        password expected: Secret?,
        otherwise needsPassword: HTTPRefusal
    ) throws(HTTPRefusal) {
        guard isProbe || expected != nil || isLocal(isFromLoopback: isFromLoopback) else { throw .notLocal }
        guard !isCrossSite else { throw .crossSite }
        if !isProbe, let expected, !(password.map { expected.matches($0) } ?? false) { throw needsPassword }
    }

    /// Over plain HTTP beyond loopback, a browser sends neither `Sec-Fetch-Site` nor `Origin` for an image.
    ///
    /// The store's page does not check this, because it has always worked behind proxies that rewrite `Host`.
    package func checkReferer() throws(HTTPRefusal) {
        guard let referer = headers["referer"]?.lowercased(), path != "/" || method == .post else { return }
        let origins = hosts.prefix(1).flatMap { ["http://\($0)", "https://\($0)"] }
        guard origins.contains(where: { referer == $0 || referer.hasPrefix($0 + "/") }) else { throw .crossSite }
    }

    /// HEAD counts as GET.
    package func require(_ allowed: Method) throws(HTTPRefusal) {
        guard (method == .post) == (allowed == .post) else { throw .wrongMethod(allowed: allowed) }
    }
}

extension HTTPRequest {
    /// The names of the server, the decisive one first. Empty only for HTTP/1.0, which no browser sends.
    private var hosts: [String] { [authority, headers["host"]].compactMap { $0?.lowercased() } }

    private var namesOnlyLoopback: Bool { hosts.allSatisfy(Self.isLoopback) }

    /// Any port is accepted, because an SSH tunnel changes it.
    private static func isLoopback(_ host: String) -> Bool {
        ["127.0.0.1", "localhost", "[::1]"].contains { (name: String) in
            host == name || (host.hasPrefix("\(name):") && UInt16(host.dropFirst(name.count + 1)) != nil)
        }
    }

    /// Other sites may only link to the page.
    private var isCrossSite: Bool {
        if let origin = headers["origin"] {
            guard let host = hosts.first, origin == "http://\(host)" || origin == "https://\(host)" else { return true }
        }
        guard let site = headers["sec-fetch-site"], site != "same-origin", site != "none" else { return false }
        return path != "/" || headers["sec-fetch-dest"] != "document"
    }

    /// The password from Basic (RFC 7617) or Bearer (RFC 6750) authentication.
    private var password: [UInt8]? {
        guard let words = headers["authorization"]?.split(separator: " ", maxSplits: 1), words.count == 2 else {
            return nil
        }
        if words[0].lowercased() == "bearer" { return Array(words[1].utf8) }
        guard words[0].lowercased() == "basic", let pair = Data(base64Encoded: String(words[1])),
            let colon = pair.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        return Array(pair[colon...].dropFirst())
    }
}
