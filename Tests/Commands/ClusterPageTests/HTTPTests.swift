import ConclaveFaultLanguage
import ConclaveHTTP
import ConclaveNet
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveStoreNode

@Suite("The page's HTTP", .admitted(.computing))
struct HTTPTests {
    private let open = Router(faultTargets: 3)
    private let locked = Router(password: Secret("se:cret".utf8), faultTargets: 3)

    private func get(_ path: String, host: String = "127.0.0.1:7080", _ headers: String...) -> String {
        "GET \(path) HTTP/1.1\r\nHost: \(host)\r\n\(headers.map { "\($0)\r\n" }.joined())\r\n"
    }

    private func post(_ body: String, host: String = "localhost", _ header: String = "Accept: */*") -> String {
        "POST /faults HTTP/1.1\r\nHost: \(host)\r\n\(header)\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }

    private func chunked(_ body: String, _ header: String = "Accept: */*") -> String {
        "POST /faults HTTP/1.1\r\nHost: localhost\r\n\(header)\r\nTransfer-Encoding: Chunked\r\n\r\n"
            + body.replacing("|", with: "\r\n")
    }

    private typealias Outcome = Result<Router.Route, HTTPRefusal>

    private func outcome(_ chunks: [[UInt8]], _ router: Router, isFromLoopback: Bool = true) -> Outcome? {
        var parser = HTTPParser()
        do throws(HTTPRefusal) {
            for chunk in chunks {
                guard let request = try parser.append(chunk) else { continue }
                return .success(try router.route(request, isFromLoopback: isFromLoopback))
            }
            return nil
        } catch {
            return .failure(error)
        }
    }

    private func check(_ router: Router, isFromLoopback: Bool = true, _ expected: Outcome, _ requests: String...) {
        for text in requests {
            let found = outcome([Array(text.utf8)], router, isFromLoopback: isFromLoopback)
            #expect(found == expected, "\(text.prefix(200))")
        }
    }

    @Test("only known methods and paths are served")
    func paths() {
        check(open, .success(.metrics), get("/metrics"), get("/metrics?a=b", host: "[::1]:9"))
        check(open, .failure(.unknownPath), get("/../Package.swift"), get("//main.js"), get("/main.js/"))
        check(open, .failure(.unknownMethod), "PUT / HTTP/1.1\r\n")
        check(open, .failure(.wrongMethod(allowed: .post)), get("/faults"))
        check(open, .failure(.wrongMethod(allowed: .get)), "POST / HTTP/1.1\r\nHost: localhost\r\n\r\n")
    }

    @Test("ambiguous and oversized requests are refused")
    func strictness() {
        check(open, .failure(.malformed), "GET / HTTP/1.1\n", "GET / HTTP/1.1\r\n\r\n", "*1\r\n", get("/\0"))
        for header in ["Host: b", "Transfer-Encoding: chunked", "A : b", " c: d", "A: b\rc", "Content-Length: +0"] {
            check(open, .failure(.malformed), get("/", header))
        }
        check(open, .failure(.headTooLarge), String(repeating: "a", count: HTTPParser.maximumHeadBytes + 1))
        check(open, .failure(.bodyTooLarge), get("/", "Content-Length: 1"), post(String(repeating: "a", count: 257)))
    }

    @Test("a body may have chunks, with the same limit")
    func chunks() throws {
        let heal = Outcome.success(.faults(FaultRequest(faults: [.fault(.heal)])))
        check(open, heal, chunked("4|heal|0||"), chunked("01 ;a=b|h|3|eal|0|Origin: null||"))
        #expect(outcome([Array(chunked("4|heal|0|").utf8)], open) == nil)
        let long = String(repeating: "f", count: 255)
        let trailers = String(repeating: "a|", count: 400)
        for body in ["|", "+4|", "-0|", "4 4|", "4\nheal", "3|heal|", long + "|", "0|" + trailers] {
            check(open, .failure(.malformed), chunked(body))
        }
        for header in ["Content-Length: 0", "Transfer-Encoding: gzip", "Transfer-Encoding: Chunked"] {
            check(open, .failure(.malformed), chunked("0||", header))
        }
        check(open, .failure(.malformed), chunked("0||").replacing("HTTP/1.1", with: "HTTP/1.0"))
        check(open, .failure(.bodyTooLarge), chunked("FF|\(long)|2|"), chunked("1|a|7fffffffffffffff|"))
        var parser = HTTPParser()
        #expect(try parser.append(Array(chunked("ff|\(long)|2|ab|0||").utf8)) { _ in 257 }?.body == long + "ab")
    }

    @Test("HEAD has the headers of GET, and starts no event stream")
    func head() {
        let rest = " HTTP/1.1\r\nHost: localhost\r\n\r\n"
        check(open, .success(.metrics), "HEAD /metrics" + rest)
        check(open, .success(.file(.eventStream)), "HEAD /events" + rest)
        check(open, .failure(.wrongMethod(allowed: .post)), "HEAD /faults" + rest)
        check(locked, .failure(.needsPassword), "HEAD /" + rest)
        let response = HTTPResponse(body: "text")
        #expect(response.bytes == response.head + Array("text".utf8))
        #expect(String(decoding: response.head, as: UTF8.self).hasSuffix("Content-Length: 4\r\n\r\n"))
    }

    @Test("proxies may repeat headers, use HTTP/1.0 and send absolute targets")
    func proxies() {
        check(
            open,
            .success(.metrics),
            get("/metrics", "X-Forwarded-For: a", "x-forwarded-for: b", "Via: c", "Via: c"),
            get("/metrics", "Sec-Fetch-Site: none", "Sec-Fetch-Site: none"),
            "GET /metrics HTTP/1.0\r\n\r\n",
            get("http://127.0.0.1:7080/metrics"),
            get("HTTPS://[::1]/metrics?a=http://b/")
        )
        #expect(outcome([Array(get("http://localhost?a").utf8)], open) == outcome([Array(get("/").utf8)], open))
        for target in ["http://", "http:///", "http:/localhost/", "ftp://localhost/", "http://localhost@a/", "*", ""] {
            check(open, .failure(.malformed), get(target))
        }
    }

    @Test("the forms that proxies use do not let another site in")
    func proxiesAndOtherSites() {
        for name in ["Origin", "Sec-Fetch-Site", "Sec-Fetch-Dest", "Authorization", "Content-Length"] {
            check(open, .failure(.malformed), get("/", "\(name): 1", "\(name): 0"))
        }
        check(open, .failure(.notLocal), get("http://evil.test/"), get("http://localhost/", host: "evil.test"))
        check(open, .failure(.notLocal), "GET http://evil.test/ HTTP/1.0\r\n\r\n")
        check(open, isFromLoopback: false, .failure(.notLocal), "GET / HTTP/1.0\r\n\r\n")
        check(open, .failure(.crossSite), "GET / HTTP/1.0\r\nOrigin: http://\r\n\r\n")
        check(locked, .failure(.needsPassword), "GET / HTTP/1.0\r\n\r\n")
    }

    @Test("requests from other sites and for other hosts are refused")
    func crossSite() {
        for header in [
            "Origin: http://evil.test", "Origin: null", "Origin: http://localhost:1", "Sec-Fetch-Site: same-site",
        ] {
            check(open, .failure(.crossSite), post("kill 1", header), get("/events", header))
        }
        for host in ["evil.test", "localhost.evil.test", "127.0.0.1:1@evil.test", ""] {
            check(open, .failure(.notLocal), get("/", host: host))
        }
        check(
            open,
            .success(.faults(FaultRequest(faults: [.fault(.repair)]))),
            post("repair", "Origin: http://localhost")
        )
    }

    @Test("another machine needs the password, and can never inject faults")
    func password() {
        let bearer = "Authorization: Bearer se:cret"
        let basic = "authorization: basic bWU6c2U6Y3JldA=="
        check(open, isFromLoopback: false, .failure(.notLocal), get("/metrics"))
        check(
            locked,
            isFromLoopback: false,
            .success(.metrics),
            get("/metrics", host: "db", bearer),
            get("/metrics", basic)
        )
        check(locked, .failure(.needsPassword), get("/"), get("/metrics", "\(bearer)s"), post("kill 1"))
        check(locked, isFromLoopback: false, .failure(.notLocal), post("kill 1", bearer))
        check(locked, .failure(.notLocal), post("kill 1", host: "db", bearer))
        check(locked, isFromLoopback: false, .success(.events(mayInjectFaults: false)), get("/events", bearer))
    }

    @Test("only the two probes need no password")
    func probes() {
        for router in [open, locked] {
            check(router, isFromLoopback: false, .success(.file(.ok)), get("/livez", host: "10.0.0.1:7080"))
            check(router, isFromLoopback: false, .success(.readiness), "HEAD /readyz?verbose HTTP/1.0\r\n\r\n")
            check(router, .failure(.crossSite), get("/readyz", "Sec-Fetch-Site: cross-site"))
            check(router, .failure(.wrongMethod(allowed: .get)), "POST /livez HTTP/1.0\r\n\r\n")
        }
        check(locked, .failure(.needsPassword), get("/readyz/../metrics"), get("/livez/"))
    }

    @Test("faults must be enabled, and must name the launcher's servers")
    func faults() {
        let ids = (1...3).map { NodeID($0) }
        let faults: [Fault] = [
            .kill(ids[0]), .slowBothWays(ids[1], ids[2], .milliseconds(100)), .split([ids[0], ids[2]]),
            .cutBothWays(ids[0], ids[1]), .killAndStart(ids[0]), .kill(.leader), .isolate(ids[0]), .heal,
            .replace(ids[2]), .cut(from: ids[0], to: ids[1]), .restart(ids[0]),
        ]
        let body =
            "kill 1\nslow 2 3\nsplit 1 3\ncut-both-ways 1 2\nkill-and-start 1\nkill leader\nisolate 1\nheal\n"
            + "replace 3\ncut 1 2\nrestart 1\n"
        check(open, .success(.faults(FaultRequest(faults: faults.map { .fault($0) }))), post(body))
        check(Router(), .failure(.faultsAreOff), post("repair"))
        let invalid = [
            ("", "is empty"), (" ", "is empty"), ("kill", "is not a fault"), ("kill 4", "no server 4"),
            ("kill x", "is not a fault"), ("cut 1 1", "twice"), ("split 1 2 3", "other side"),
            ("repair\nkill 1 2", "is not a fault"), ("rot 1", "only a simulation"), ("write 4", "is not a fault"),
            ("replace 4", "no server 4"), ("replace holder", "only a simulation"),
        ]
        for (body, cause) in invalid {
            let refusal = #expect(throws: HTTPRefusal.self) { try outcome([Array(post(body).utf8)], open)?.get() }
            let text = String(decoding: refusal?.response.bytes ?? [], as: UTF8.self)
            #expect(text.contains("400 Bad Request") && text.contains(cause), "\(body)")
        }
    }

    @Test("a request for a fault can ask to wait")
    func waits() {
        for (query, waits) in [("wait", true), ("a=b&wait=true", true), ("wait=false", false), ("waiter", false)] {
            let request = post("heal").replacing("/faults", with: "/faults?\(query)")
            check(open, .success(.faults(FaultRequest(faults: [.fault(.heal)], waits: waits))), request)
        }
    }

    @Test("a damaged request has the same outcome however it is divided")
    func garbage() {
        var random = TestRandom.seeded()
        let samples = [
            post("split 1 2\nwrite 1"), get("/metrics", "Authorization: Basic bWU6c2U6Y3JldA=="),
            chunked("2;a|he|2|al|0|A: b||"),
            "HEAD http://localhost:1/metrics?a HTTP/1.0\r\nVia: a\r\nVia: b\r\n\r\n",
        ]
        for _ in 0..<testSize(quick: 500, full: 3000) {
            var bytes = Array(samples[random.below(samples.count)].utf8)
            for _ in 0...random.below(3) {
                let place = random.below(bytes.count)
                let noise = random.below(2) == 0 ? random.bytes(random.below(4)) : [bytes[random.below(bytes.count)]]
                bytes.replaceSubrange(place..<place + random.below(2), with: noise)
            }
            let router = random.below(2) == 0 ? open : locked
            let cut = random.below(bytes.count)
            let divided = outcome([Array(bytes[..<cut]), Array(bytes[cut...])], router)
            #expect(divided == outcome([bytes], router))
        }
    }
}
