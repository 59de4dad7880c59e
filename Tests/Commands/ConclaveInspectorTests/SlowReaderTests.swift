import Conclave
import ConclaveHTTP
import ConclaveNet
import ConclaveTestSupport
import SocketTestSupport
import Testing

@Suite("HTTP clients that read slowly", .admitted(.realTime), .timeLimit(.minutes(2)))
struct SlowReaderTests {
    private struct Service: HTTPService {
        static let bodyBytes = 2_000_000

        func answer(_ request: HTTPRequest, isFromLoopback: Bool, to client: HTTPConnection.Client)
            -> HTTPConnection.Answer
        {
            .now(HTTPResponse(body: String(repeating: "x", count: Self.bodyBytes)))
        }
    }

    #if os(Linux)
        @Test("the kernel keeps whole responses for a few stalled clients, but not for all")
        func stalledClients() async throws {
            let system = ActorSystem.pauseless("http")
            let socket = try Socket.listen(on: .loopback(port: 0))
            let address = try #require(socket.localAddress)
            try system.spawn("http") {
                HTTPConnection.listener(on: socket, outputLimitBytes: 8 << 20, service: Service())
            }
            var clients: [RawClient] = []
            for _ in 0..<20 {
                let client = try RawClient(to: address)
                _ = send(Array("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8), on: client.socket)
                blockUntilReady(client.socket, for: .readable)
                clients.append(client)
            }
            await system.shutdown()
            let wholeCount = clients.count { $0.untilClosed()?.count ?? 0 > Service.bodyBytes }
            #expect((1...12).contains(wholeCount))
        }
    #endif

    @Test("the queue of a closed socket counts until the kernel has given up")
    func closedQueue() {
        let minute: UInt64 = 60_000_000_000
        let budget = SendQueueBudget(limitBytes: 100)
        #expect(budget.take(100, now: 0))
        budget.release(30)
        budget.release(70, ofSocketClosedAt: minute)
        #expect(!budget.take(31, now: 6 * minute))
        #expect(budget.take(100, now: 7 * minute))
        #expect(!budget.take(1, now: 8 * minute))
        #expect(budget.take(150, now: 8 * minute, overdraftBytes: 200))
        #expect(!budget.take(51, now: 8 * minute, overdraftBytes: 200))
    }
}
