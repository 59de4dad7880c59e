import ConclaveHTTP
import ConclaveNet
import ConclaveSystem
import ConclaveTestSupport
import Dispatch
import SocketTestSupport
import Testing

@testable import Conclave
@testable import ConclaveInspector

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Each test talks only to an inspector that it has started on loopback.
@Suite("The inspector's port", .admitted(.realTime))
struct InspectorSocketTests {
    private let system = ActorSystem.pauseless("inspected")
    private let password = Secret("secret")
    private let login = "Authorization: Bearer secret"

    private static let changes =
        ["retry?id=1", "discard?id=1", "retry-job?kind=a&key=b", "cancel-job?kind=a&key=b"]
        + ["send?key=b&", "replace?key=b&", "delete?key=b&", "remove?", "import?"].map { $0 + "kind=a&request=r" }

    private func request(_ line: String, host: String = "localhost", _ headers: String...) -> [UInt8] {
        Array("\(line) HTTP/1.1\r\nHost: \(host)\r\n\(headers.map { $0 + "\r\n" }.joined())\r\n".utf8)
    }

    /// Blocks a thread of its own, because the inspector answers in tasks.
    private func responses(_ inspector: Inspector, _ requests: [[UInt8]]) async -> [String] {
        await withCheckedContinuation { continuation in
            DispatchQueue(label: "client").async {
                let texts = requests.map { bytes in
                    guard let client = try? RawClient(to: inspector.address) else { return "refused" }
                    _ = send(bytes, on: client.socket)
                    endOutput(of: client.socket)
                    return String(decoding: client.untilClosed() ?? [], as: UTF8.self)
                }
                continuation.resume(returning: texts)
            }
        }
    }

    private func codes(_ inspector: Inspector, _ requests: [[UInt8]]) async -> [Int?] {
        await responses(inspector, requests).map { Int($0.dropFirst(9).prefix(3)) }
    }

    @Test("it serves its own files and the shared ones, and frees its port when it stops")
    func serving() async throws {
        let inspector = try Inspector.start(on: .loopback(port: 0), in: system)
        #expect(inspector.url == "http://127.0.0.1:\(inspector.address.port)/" && inspector.address.port != 0)
        let paths = ["/", "/page.css", "/dom.js", "/keys.js", "/api/actors", "/metrics", "/livez", "/readyz"]
        #expect(await codes(inspector, paths.map { request("GET " + $0) }) == paths.map { _ in 200 })
        #expect(
            await codes(inspector, ["/main.js", "/events", "/../x"].map { request("GET " + $0) }) == [404, 404, 404]
        )
        #expect(
            (system.scheduler as? DispatchScheduler)?.attachedPoller == nil,
            "idle, it must cost the workers nothing"
        )
        await inspector.stop()
        try Inspector.start(on: inspector.address, in: system)
        await system.shutdown()
    }

    @Test("an inspector that fails too often ends alone, and is no failure of the program")
    func givingUp() async throws {
        let supervisor = try Inspector.start(on: .loopback(port: 0), in: system).supervisor
        let child = try #require(supervisor.cell.sideTable?.children?.all.first)
        system.onEvent { if case .actorRestarted = $0 { child.kill() } }
        child.kill()
        _ = await supervisor.terminatedRegardless()
        #expect(system.counts.restartLimitsExceeded == 1 && system.serverFailure == nil)
        await system.shutdown()
    }

    @Test("a system whose server has failed is not live")
    func deadServer() async throws {
        let inspector = try Inspector.start(on: .loopback(port: 0), in: system)
        system.serverFailed(CancellationError())
        #expect(await codes(inspector, [request("GET /livez")]) == [503])
        await system.shutdown()
    }

    @Test("other sites can neither read nor act, also by DNS rebinding")
    func otherSites() async throws {
        let inspector = try Inspector.start(on: .loopback(port: 0), in: system, allowsChanges: true)
        for line in ["GET /api/actors", "GET /metrics"] + Self.changes.map({ "POST /api/" + $0 }) {
            let hostile = [
                request(line, "Origin: http://evil.test"), request(line, "Origin: null"),
                request(line, "Origin: http://localhost:1"), request(line, "Sec-Fetch-Site: cross-site"),
                request(line, "Referer: http://evil.test/"), request(line, "Referer: http://localhost.evil.test/"),
                request(line, host: "evil.test", "Origin: http://evil.test", "Sec-Fetch-Site: same-origin"),
            ]
            for text in await responses(inspector, hostile) {
                #expect(text.hasPrefix("HTTP/1.1 403") && !text.contains("has no password"), "\(line)")
            }
            let own = await responses(inspector, [request(line, "Origin: http://localhost")])[0]
            #expect(line.hasPrefix("GET") ? own.hasPrefix("HTTP/1.1 200") : own.contains("has no password"), "\(own)")
        }
        let allowed = [
            request("GET /", "Referer: http://wiki.test/"), request("GET /metrics", "Referer: http://localhost/"),
        ]
        for text in await responses(inspector, allowed) {
            #expect(text.hasPrefix("HTTP/1.1 200") && text.contains("Cross-Origin-Resource-Policy: same-origin"))
        }
        // An image or a link sends GET.
        #expect(await codes(inspector, Self.changes.map { request("GET /api/" + $0) }) == Self.changes.map { _ in 405 })
        await system.shutdown()
    }

    @Test("a client that expects 100 Continue gets it, unless its head is refused")
    func expectation() async throws {
        let inspector = try Inspector.start(on: .loopback(port: 0), in: system, password: password, allowsChanges: true)
        let heads = ["Content-Length: 2000", "Transfer-Encoding: chunked", "Content-Length: 2000000000"].map {
            request("POST /api/import?kind=a&request=r", login, "Expect: 100-continue", $0)
        }
        #expect(await codes(inspector, heads) == [100, 100, 413])
        await system.shutdown()
    }

    @Test("a large body needs an allowed change, and is refused by its announced length")
    func bodies() async throws {
        let inspector = try Inspector.start(on: .loopback(port: 0), in: system, password: password, allowsChanges: true)
        let line = "POST /api/import?kind=a&request=r"
        let limit = RepairQuestion.maximumBodyBytes
        let requests = [
            request(line, "Content-Length: 257"), request(line, login, "Content-Length: \(limit + 1)"),
            request("POST /api/retry?id=1", login, "Content-Length: 257"),
            request(line, login, "Content-Length: 9000") + [UInt8](repeating: 10, count: 9000),
        ]
        #expect(await codes(inspector, requests) == [401, 413, 413, 404])
        await system.shutdown()
    }

    @Test("empty lines before a request are ignored, and each response has a date")
    func emptyLinesAndDate() async throws {
        let inspector = try Inspector.start(on: .loopback(port: 0), in: system)
        let texts = await responses(inspector, ["GET /livez", "GET /nothing"].map { [13, 10, 13, 10] + request($0) })
        #expect(texts.map { $0.prefix(12) } == ["HTTP/1.1 200", "HTTP/1.1 404"])
        #expect(texts.allSatisfy { $0.contains("\r\nDate: ") })
        let head = String(decoding: HTTPResponse.ok.dated(secondsSince1970: 784_111_777).head, as: UTF8.self)
        #expect(head.contains("\r\nDate: Sun, 06 Nov 1994 08:49:37 GMT\r\n"), "\(head)")
        await system.shutdown()
    }

    @Test("behind a proxy, the public address may read and act, and other sites may not")
    func proxy() async throws {
        func start(_ address: String, password: Secret? = Secret("secret".utf8)) throws -> Inspector {
            try Inspector.start(on: .loopback(port: 0), in: system, password: password, publicAddress: address)
        }
        #expect(throws: ClusterError.self) { try start("https://ops.test", password: nil) }
        for address in ["ops.test", "https://ops.test/api/"] {
            #expect(throws: ClusterError.self) { try start(address) }
        }
        let inspector = try start("https://ops.test/shop")
        #expect(inspector.url == "https://ops.test/shop/")
        let password = "Authorization: Bearer secret"
        for path in ["/api/history", "/shop/api/history", "/shop/tiles.js"] {
            let own = ["Origin: https://ops.test", "Referer: https://ops.test/shop/", "Origin: http://localhost"]
            let others = [
                "Origin: https://evil.test", "Origin: http://ops.test", "Origin: https://ops.test:8443", "Origin: null",
                "Referer: https://ops.test.evil.test/", "Referer: https://ops.test@evil.test/",
                "Sec-Fetch-Site: same-site",
            ]
            let found = await codes(inspector, (own + others).map { request("GET " + path, password, $0) })
            #expect(found == own.map { _ in 200 } + others.map { _ in 403 }, "\(path)")
            // After DNS rebinding, a site is its own origin, but lacks the password.
            let rebound = request("GET " + path, host: "evil.test", "Origin: http://evil.test")
            #expect(await codes(inspector, [rebound, request("GET " + path, own[0])]) == [401, 401])
        }
        let texts = await responses(
            inspector,
            [request("GET /shop"), request("POST /shop/api/retry?id=1", password, "Origin: https://ops.test")]
        )
        #expect(texts[0].contains("\r\nLocation: /shop/\r\n") && texts[1].contains("only reads"))
        #expect(await codes(inspector, [request("GET /shop/livez"), request("GET /shopx/", password)]) == [200, 404])
        await system.shutdown()
    }

    @Test("the address of the page names loopback in place of a wildcard")
    func wildcard() throws {
        let urls = try ["0.0.0.0:1", "[::]:1"].map { Inspector.url(of: try SocketAddress($0, loopbackOnly: false)) }
        #expect(urls == ["http://127.0.0.1:1/", "http://[::1]:1/"])
    }

    @Test("it only reads by default")
    func readOnly() async throws {
        let inspector = try Inspector.start(on: .loopback(port: 0), in: system)
        let texts = await responses(inspector, Self.changes.map { request("POST /api/" + $0) })
        #expect(texts.allSatisfy { $0.hasPrefix("HTTP/1.1 403") && $0.contains("only reads") })
        await system.shutdown()
    }

    @Test("an address other than loopback needs a password, and only probes omit it")
    func password() async throws {
        for text in ["0.0.0.0:0", "[::]:0", "127.0.0.2:0"] {
            let address = try SocketAddress(text, loopbackOnly: false)
            let error = #expect(throws: ClusterError.self) { try Inspector.start(on: address, in: system) }
            #expect(error?.reason == .invalid)
        }
        let inspector = try Inspector.start(on: .loopback(port: 0), in: system, password: Secret("secret".utf8))
        let closed = ["GET /", "GET /api/status", "GET /metrics", "POST /api/retry?id=1"].map { request($0) }
        #expect(
            await codes(inspector, closed + [request("GET /", "Authorization: Bearer secre")]) == [
                401, 401, 401, 401, 401,
            ]
        )
        let open = [
            request("GET /livez"), request("GET /api/status", host: "shop.test", "Authorization: Bearer secret"),
        ]
        #expect(await codes(inspector, open) == [200, 200])
        var parser = HTTPParser()
        let local = try #require(try parser.append(request("GET /")))
        #expect(throws: HTTPRefusal.notLocal) {
            try Question(local, isFromLoopback: false, password: nil, allowsChanges: false)
        }
        await system.shutdown()
    }

    @Test("bad parameters are refused with their reason")
    func parameters() async throws {
        let inspector = try Inspector.start(on: .loopback(port: 0), in: system)
        let cases = [
            ("actors?limit=0", "from 1 to 1000"), ("actors?limit=1001", "from 1 to 1000"),
            ("actors?after=-1", "from 0"),
            ("actors?under=1..2", "numbers and dots"), ("actors?depth=1&depth=1", "repeated"), ("keys", "missing"),
            ("keys?kind=%ff", "UTF-8"), ("keys?kind=%4", "UTF-8"), ("status?a", "no parameters"),
            ("jobs?a=1", "only these"),
        ]
        for (text, reason) in zip(await responses(inspector, cases.map { request("GET /api/" + $0.0) }), cases.map(\.1))
        {
            #expect(text.hasPrefix("HTTP/1.1 400") && text.contains(reason), "\(text)")
        }
        await system.shutdown()
    }

    @Test("a query gives back any text that was encoded into it")
    func queries() throws {
        var random = TestRandom.seeded()
        for _ in 0..<testSize(quick: 300, full: 3000) {
            let text = String(decoding: random.bytes(random.below(12)), as: UTF8.self)
            let query = try HTTPQuery(
                Array(HTTPQuery.text(["a": text, "b": nil, "c": "+"]).utf8),
                allowed: ["a", "c"]
            )
            #expect(query["a"].map { Array($0.utf8) } == Array(text.utf8) && query["c"] == "+")
        }
    }

    @Test("a query keeps a leading byte order mark, and takes what clients do not escape")
    func unescapedQueries() throws {
        let cases = ["%EF%BB%BFa": "\u{FEFF}a", "n>1+é#[]?=": "n>1 é#[]?=", "%2520": "%20", "%00": "\0", "": ""]
        for (sent, meant) in cases { #expect(try HTTPQuery(Array("a=\(sent)".utf8), allowed: ["a"])["a"] == meant) }
        #expect(HTTPQuery.text(["a": "+;&= #"]) == "a=%2B%3B%26%3D%20%23")
    }

    @Test("a query of random pieces is read exactly, or refused if one is invalid")
    func randomQueries() {
        var random = TestRandom.seeded()
        let valid = ["a": "a", "%25": "%", "+": " ", "%2b": "+", "%C3%A9": "é", "\u{301}": "\u{301}", "|": "|"]
        let pieces = valid.keys.sorted() + ["%zz", "%-", "%FF", "%ED%A0%80", "%C0%80"]
        for _ in 0..<1000 {
            let sent = (0..<random.below(5)).map { _ in pieces[random.below(pieces.count)] }
            let meant = sent.compactMap { valid[$0] }
            let read = (try? HTTPQuery(Array("a=\(sent.joined())".utf8), allowed: ["a"]))?["a"]
            #expect(read == (meant.count == sent.count ? meant.joined() : nil), "\(sent)")
        }
        #expect(throws: HTTPRefusal.self) { try HTTPQuery([0x61, 0x3D, 0xE9], allowed: ["a"]) }
    }

    private struct Session: Behavior {
        struct Failure: Error { let card = "private-card" }

        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) throws { throw Failure() }
    }

    private struct Member: DurableBehavior {
        static let kind = "member"
        enum Message: Codable { case fill(Reply<Done>) }
        var text = ""

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
            guard case .fill(let reply) = message else { return }
            text = String(repeating: "private-", count: 30_000)
            reply()
        }
    }

    @Test("only an inspector with a password shows keys, values, names and errors", arguments: [false, true])
    func privateData(hasPassword: Bool) async throws {
        let system = ActorSystem("inspected", workers: 2, failureOutput: .none)
        var options = ActorClusterOptions(directory: "")
        options.storage = .memory()
        let cluster = try await ActorCluster(options, in: system)
        let inspector = try Inspector.start(
            on: .loopback(port: 0),
            in: system,
            cluster: cluster,
            password: hasPassword ? password : nil,
            allowsChanges: true
        )
        _ = try await cluster.host(Member.self).ask("private-key", timeout: .seconds(120)) { .fill($0) }
        try system.spawn("private-name", options: .permanent) { Session() }.send(1)
        while system.counts.restarts == 0 || cluster.status.sizes.warnings.isEmpty { await Task.yield() }

        let open = ["status", "actors?library=1&depth=16"].map { "GET /api/" + $0 }
        let key = "?kind=member&key=private-key"
        let closed = ["keys?kind=member", "export?kind=member", "key" + key, "value" + key].map { "GET /api/" + $0 }
        let texts = await responses(inspector, (open + closed).map { request($0, login) })
        #expect(texts.map { $0.contains("private-") } == texts.map { _ in hasPassword })
        let others = ["backup?request=a", "delete\(key)&request=a&dry-run=1"].map { request("POST /api/" + $0, login) }
        let refusals = texts[2...] + (await responses(inspector, others + [request("GET /api/set-aside", login)]))
        #expect(refusals.allSatisfy { $0.contains("Pass 'password' to 'Inspector.start'") != hasPassword })
        #expect(await codes(inspector, ["/metrics", "/api/kinds"].map { request("GET " + $0, login) }) == [200, 200])
        await system.shutdown()
    }

    @Test("damaged requests cause no failure and no dead letter")
    func garbage() async throws {
        var random = TestRandom.seeded()
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        options.lease = .seconds(20)
        let cluster = try await ActorCluster(options, in: system)
        let inspector = try Inspector.start(
            on: .loopback(port: 0),
            in: system,
            cluster: cluster,
            password: password,
            allowsChanges: true
        )
        let samples = [
            request("GET /api/actors?under=1&after=1&limit=10&depth=2&toggled=1.1,2"),
            request("GET /api/actors?search=a%2F&sort=name&library=1&after=1"),
            request("GET /api/key?kind=a%20b&key=%C3%A9+&after=1.18446744073709551615.7"),
            request("GET /api/keys?job=a&prefix=b&after=c&limit=1000"), request("POST /api/cancel-job?kind=a&key=b"),
            request("POST /api/retry?id=9223372036854775807", "Content-Length: 0"),
        ]
        let requests = (0..<testSize(quick: 300, full: 2000)).map { _ in
            var bytes = Array(samples[random.below(samples.count)].dropLast(2)) + "\(login)\r\n\r\n".utf8
            for _ in 0...random.below(3) {
                let place = random.below(bytes.count)
                let noise = random.below(3) == 0 ? random.bytes(random.below(4)) : [bytes[random.below(bytes.count)]]
                bytes.replaceSubrange(place..<place + random.below(2), with: noise)
            }
            return bytes
        }
        let found = Set(await codes(inspector, requests))
        #expect(
            found.isSuperset(of: [200, 400, 404]) && found.isSubset(of: [nil, 200, 400, 401, 403, 404, 405, 413, 501]),
            "\(found)"
        )
        #expect(await codes(inspector, [request("GET /api/actors", login)]) == [200])
        // A viewer must not raise the counts that it reads.
        #expect(system.counts.failures == 0 && system.counts.deadLetters == 0)
        await system.shutdown()
    }
}

/// An incomplete request then ends at once.
private func endOutput(of socket: Socket) { shutdown(socket.descriptor.rawValue, Int32(SHUT_WR)) }
