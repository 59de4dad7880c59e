import ConclaveKeyValue
import ConclaveNet
import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Testing

@testable import ConclaveCommand

@Suite("Client connections", .admitted(.realTime), .timeLimit(.minutes(2)))
struct ClientSocketTests {
    /// Runs `body`, which blocks, against one server.
    static func withServer(
        _ limits: ClientLimits = ClientLimits(),
        password: Secret? = nil,
        _ body: @escaping @Sendable (_ address: String) throws -> Void
    ) async throws {
        let cluster = try TestCluster.ofStore(1, clientLimits: limits, password: password)
        let address = cluster.clientAddress(await cluster.settledLeader())
        do {
            try await onOwnThread { try body(address) }
        } catch {
            await cluster.shutdown()
            throw error
        }
        await cluster.shutdown()
    }

    /// Waits until no other client is connected. Then all their commands were executed.
    private static func waitForOthers(_ client: RawClient) throws {
        var count = ""
        while count != "connected_clients:1\r\n" {
            _ = try client.ask("INFO clients")
            _ = client.readLine()
            count = client.readLine()
            while client.readLine().contains(":") {}
        }
    }

    /// The client's server has no memory limit, so it proposes all writes together. The leader refuses them.
    @Test("a deletion is not refused with a write that does not fit in the leader's memory")
    func deletionBesideLargeWrite() async throws {
        let full = NodeID(1)
        let other = NodeID(2)
        let cluster = try TestCluster.ofStore(
            3,
            memoryLimits: [full: MemoryLimit(totalBytes: MemoryLimit.minimumBytes)]
        )
        while await cluster.settledLeader() != full { _ = await cluster.conclave("transfer", "1") }
        try await onOwnThread {
            func set(_ key: String, _ sizeBytes: Int) -> String {
                let value = String(repeating: "x", count: sizeBytes)
                return "*3\r\n$3\r\nSET\r\n$\(key.utf8.count)\r\n\(key)\r\n$\(sizeBytes)\r\n\(value)\r\n"
            }
            let client = try RawClient(cluster.clientAddress(other))
            try client.send("MSET a 1 b 1\r\n")
            #expect(client.readLine() == "+OK\r\n")
            // Afterwards there is no room for 20,000 bytes.
            for sizeBytes in [3_000_000, 200_000, 20_000] {
                var key = 0
                var reply = "+OK\r\n"
                while reply == "+OK\r\n" {
                    key += 1
                    try client.send(set("\(sizeBytes) \(key)", sizeBytes))
                    reply = client.readLine()
                }
                #expect(reply.hasPrefix("-OOM"))
            }
            try client.send("DEL a\r\n" + set("c", 20_000) + "DEL b\r\nPING\r\n")
            #expect(client.readLine() == ":1\r\n")
            #expect(client.readLine().hasPrefix("-OOM"))
            #expect(client.readLine() == ":1\r\n")
            #expect(client.readLine() == "+PONG\r\n")
        }
        await cluster.shutdown()
    }

    @Test("commands are executed if their client closes right after sending them")
    func closing() async throws {
        try await Self.withServer { address in
            for _ in 0..<50 { try RawClient(address).send("INCR closed\r\nINCR closed\r\n") }
            for _ in 0..<50 {
                // Closing with an unread reply resets the connection.
                let client = try RawClient(address)
                try client.send("PING\r\n")
                client.waitForReply()
                try client.send("GET a\r\nINCR reset\r\nGET a\r\nINCR reset\r\n")
            }
            let client = try RawClient(address)
            try Self.waitForOthers(client)
            #expect(try client.ask("INCR closed") == ":101\r\n")
            #expect(try client.ask("INCR reset") == ":101\r\n")
        }
    }

    @Test("a client that half-closes gets the replies to all complete commands")
    func halfClosing() async throws {
        try await Self.withServer { address in
            let client = try RawClient(address)
            try client.send("SET a 1\r\nGET a\r\nPING\r\nINCR a\r\n*2\r\n$3\r\nGET\r\n$1\r\n")
            client.endInput()
            #expect(client.readText() == "+OK\r\n$1\r\n1\r\n+PONG\r\n:2\r\n")
            let second = try RawClient(address)
            try second.send(String(repeating: "INCR b\r\nPING\r\nGET none\r\n", count: 200))
            second.endInput()
            let replies = (1...200).map { ":\($0)\r\n+PONG\r\n$-1\r\n" }.joined()
            #expect(second.readText() == replies)
        }
    }

    @Test("a reply may be longer than any buffer")
    func longReply() async throws {
        try await Self.withServer { address in
            let client = try RawClient(address)
            let value = [UInt8](repeating: 0x76, count: 15 << 20)
            try client.send(Array("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$\(value.count)\r\n".utf8) + value + [13, 10])
            #expect(client.readText(upTo: 5) == "+OK\r\n")
            try client.send("MGET k k none k k k\r\nPING\r\n")
            let header = "$\(value.count)\r\n".utf8.count
            let reply = client.read(upTo: 4 + 5 * (header + value.count + 2) + 5 + 7)
            #expect(reply.count == 4 + 5 * (header + value.count + 2) + 5 + 7)
            #expect(reply.suffix(9) == Array("\r\n+PONG\r\n".utf8)[...])
        }
    }

    @Test("no further commands are executed for a client that does not read")
    func notReading() async throws {
        try await Self.withServer { address in
            let slow = try RawClient(address)
            let value = String(repeating: "v", count: 1 << 20)
            try slow.send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$\(value.utf8.count)\r\n\(value)\r\n")
            #expect(slow.readText(upTo: 5) == "+OK\r\n")
            // The kernel's buffers are smaller than these replies.
            try slow.send(String(repeating: "GET k\r\n", count: 30) + "INCR done\r\n")
            slow.waitForReply()
            let other = try RawClient(address)
            for _ in 0..<2_000 { #expect(try other.ask("GET done") == "$-1\r\n") }
            let replies = slow.read(upTo: 30 * (value.utf8.count + 12) + 4)
            #expect(replies.suffix(6) == Array("\r\n:1\r\n".utf8)[...])
        }
    }

    @Test("a client may send a whole long pipeline before it reads")
    func longPipeline() async throws {
        try await Self.withServer { address in
            let client = try RawClient(address)
            let value = String(repeating: "v", count: 1 << 20)
            let set = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$\(value.utf8.count)\r\n\(value)\r\n"
            // Neither the replies nor the later commands fit in the kernel's buffers.
            try client.send(set + String(repeating: "GET k\r\n", count: 30) + String(repeating: set, count: 30))
            let sizeBytes = 31 * "+OK\r\n".utf8.count + 30 * (value.utf8.count + 12)
            #expect(client.read(upTo: sizeBytes).count == sizeBytes)
            #expect(try client.ask("PING") == "+PONG\r\n")
        }
    }

    @Test("at the input limit, the next client with a long command is disconnected")
    func tooMuchInput() async throws {
        var limits = ClientLimits()
        limits.inputBytes = 2 << 20
        try await Self.withServer(limits) { address in
            let begin = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$16000000\r\n"
            let first = try RawClient(address)
            try first.send(begin + String(repeating: "v", count: 15_000_000))
            let second = try RawClient(address)
            try second.send(begin + String(repeating: "v", count: 20_000))
            #expect(second.readText().hasPrefix("-OVERLOADED "))
            try first.send(String(repeating: "v", count: 1_000_000) + "\r\n")
            #expect(first.readText(upTo: 5) == "+OK\r\n")
        }
    }

    @Test("HTTP closes the connection before its body is executed")
    func browser() async throws {
        try await Self.withServer { address in
            let browser = try RawClient(address)
            try browser.send("SET a 1\r\nPOST / HTTP/1.1\r\nHost: localhost\r\n\r\nFLUSHALL\r\n")
            browser.endInput()
            #expect(browser.readText() == "+OK\r\n")
            let headers = try RawClient(address)
            try headers.send("X: y\r\nhost: localhost\r\nFLUSHALL\r\n")
            headers.endInput()
            #expect(headers.readText().hasPrefix("-ERR unknown command 'X:'"))
            #expect(try RawClient(address).ask("STRLEN a") == ":1\r\n")
        }
    }

    @Test("clients above the maximum are refused, and a free place is reused")
    func maximum() async throws {
        var limits = ClientLimits()
        limits.maximumClients = 2
        try await Self.withServer(limits) { address in
            let first = try RawClient(address)
            #expect(try first.ask("PING") == "+PONG\r\n")
            do {
                let second = try RawClient(address)
                #expect(try second.ask("PING") == "+PONG\r\n")
                #expect(try RawClient(address).readText() == "-ERR max number of clients reached\r\n")
            }
            try Self.waitForOthers(first)
            var answer = ""
            while answer != "+PONG\r\n" { answer = try RawClient(address).ask("PING") }
        }
    }

    @Test("a server that stops answers the commands that it has executed")
    func stopping() async throws {
        let cluster = try TestCluster.ofStore(3)
        let leader = await cluster.settledLeader()
        let other = try #require(cluster.ids.first { $0 != leader })
        let client = try RawClient(cluster.clientAddress(other))
        let idle = try RawClient(cluster.clientAddress(other))
        try client.send(String(repeating: "INCR a\r\nPING\r\n", count: 500))
        client.waitForReply()
        await cluster.finishClients(of: other, within: .seconds(30))
        let replies = try await onOwnThread { client.readText().split(separator: "\r\n") }
        let numbers = replies.filter { $0 != "+PONG" }
        #expect(numbers.count > 0)
        #expect(numbers == (1...numbers.count).map { ":\($0)" })
        #expect(try await onOwnThread { idle.readText() } == "")
        let count = try await onOwnThread { try RawClient(cluster.clientAddress(leader)).ask("INCR a") }
        #expect(count == ":\(numbers.count + 1)\r\n")
        await cluster.shutdown()
    }
}
