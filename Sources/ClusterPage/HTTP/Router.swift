import ConclaveNet
import PageAssets

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Decides whether a request is allowed, and what it asks for.
struct Router {
    enum Route: Equatable {
        case file(HTTPResponse)
        case events(mayInjectFaults: Bool)
        case metrics
        case readiness
        case faults([PageFault])
    }

    /// Supervisors and load balancers send no password, and name any host. The responses reveal one bit.
    private static let probes: [String: Route] = ["/livez": .file(.ok), "/readyz": .readiness]

    var password: Secret?
    /// The servers that faults may name. Empty if faults are off.
    var faultTargets: Set<UInt64> = []

    func route(_ request: HTTPRequest, isFromLoopback: Bool) throws(HTTPRefusal) -> Route {
        if let probe = Self.probes[request.path] {
            guard !request.isCrossSite else { throw .crossSite }
            guard request.method != .post else { throw .wrongMethod(allowed: .get) }
            return probe
        }
        // A hostile site can point its own name at 127.0.0.1 (DNS rebinding). The Host header then has that name.
        let isLocal = isFromLoopback && request.namesOnlyLoopback
        guard isLocal || password != nil else { throw .notLocal }
        guard !request.isCrossSite else { throw .crossSite }
        if let password, !(request.password.map { password.matches($0) } ?? false) { throw .needsPassword }
        if request.path == "/faults" {
            guard request.method == .post else { throw .wrongMethod(allowed: .post) }
            guard isLocal else { throw .notLocal }
            return .faults(try faults(in: request.body))
        }
        let route: Route =
            switch request.path {
            case "/events": .events(mayInjectFaults: isLocal && !faultTargets.isEmpty)
            case "/metrics": .metrics
            default: .file(try Self.file(at: request.path))
            }
        guard request.method != .post else { throw .wrongMethod(allowed: .get) }
        if request.method == .head, case .events = route { return .file(.eventStream) }
        return route
    }

    /// Whether a client may request this path without a password.
    static func isOpen(_ path: String) -> Bool { probes[path] != nil }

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
        let types = [".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"]
        let type = types.first { path.hasSuffix($0.key) }?.value ?? "text/html"
        return HTTPResponse(type: type, body: String(cString: text))
    }
}

extension HTTPRequest {
    /// The names of the server, the decisive one first. Empty only for HTTP/1.0, which no browser sends.
    private var hosts: [String] { [authority, headers["host"]].compactMap { $0?.lowercased() } }

    fileprivate var namesOnlyLoopback: Bool { hosts.allSatisfy(Self.isLoopback) }

    /// Any port is accepted, because an SSH tunnel changes it.
    private static func isLoopback(_ host: String) -> Bool {
        ["127.0.0.1", "localhost", "[::1]"].contains { (name: String) in
            host == name || (host.hasPrefix("\(name):") && UInt16(host.dropFirst(name.count + 1)) != nil)
        }
    }

    /// Other sites may only link to the page.
    fileprivate var isCrossSite: Bool {
        if let origin = headers["origin"] {
            guard let host = hosts.first, origin == "http://\(host)" || origin == "https://\(host)" else { return true }
        }
        guard let site = headers["sec-fetch-site"], site != "same-origin", site != "none" else { return false }
        return path != "/" || headers["sec-fetch-dest"] != "document"
    }

    /// From Basic (RFC 7617) or Bearer (RFC 6750) authentication.
    fileprivate var password: [UInt8]? {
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
