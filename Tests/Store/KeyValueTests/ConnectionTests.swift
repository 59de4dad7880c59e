import ConclaveKeyValue
import ConclaveTestSupport
import Testing

@Suite("What a connection answers by itself", .admitted(.computing))
struct ConnectionTests {
    private func check(_ dialogue: Dialogue) throws {
        var client = LoneClient()
        for (line, bytes) in dialogue {
            #expect(try client.receive(line) == bytes, "\(line)")
        }
    }

    private static let greeting2 =
        "*14\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n8.4.0\r\n$5\r\nproto\r\n:2\r\n$2\r\nid\r\n:7\r\n"
        + "$4\r\nmode\r\n$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n"
    private static let greeting3 =
        "%7\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n8.4.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:7\r\n"
        + "$4\r\nmode\r\n$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n"

    @Test("HELLO selects the protocol; RESET and HELLO 2 select RESP2 again")
    func hello() throws {
        try check([
            ("HELLO", Self.greeting2), ("HELLO 3", Self.greeting3), ("HELLO", Self.greeting3), ("GET a", "_\r\n"),
            ("HELLO 2", Self.greeting2), ("GET a", "$-1\r\n"), ("HELLO 3 SETNAME bob", Self.greeting3),
            ("CLIENT GETNAME", "$3\r\nbob\r\n"), ("RESET", "+reset\r\n"), ("CLIENT GETNAME", "$-1\r\n"),
        ])
    }

    @Test("HELLO with an invalid option changes nothing")
    func helloRefusals() throws {
        try check([
            ("HELLO 4", "-NOPROTO unsupported protocol version\r\n"),
            ("HELLO 1", "-NOPROTO unsupported protocol version\r\n"),
            ("HELLO x", "-ERR Protocol version is not an integer or out of range\r\n"),
            ("HELLO 3 AUTH default", "-ERR Syntax error in HELLO option 'AUTH'\r\n"),
            ("HELLO 3 SETNAME", "-ERR Syntax error in HELLO option 'SETNAME'\r\n"),
            ("HELLO 3 FOO", "-ERR Syntax error in HELLO option 'FOO'\r\n"),
            (
                "HELLO 3 SETNAME \"bo b\"",
                "-ERR Client names cannot contain spaces, newlines or special characters.\r\n"
            ),
            ("GET a", "$-1\r\n"),
        ])
    }

    @Test("without a password, AUTH succeeds only if it names the default user")
    func authentication() throws {
        let refusal =
            "-ERR AUTH <password> called without any password configured for the default user. "
            + "Are you sure your configuration is correct?\r\n"
        try check([
            ("AUTH x", refusal), ("AUTH default x", "+OK\r\n"), ("HELLO 2 AUTH default x", Self.greeting2),
            ("CLIENT GETNAME", "$-1\r\n"), ("AUTH a b c", "-ERR syntax error\r\n"),
        ])
    }

    @Test("after a refused SELECT, commands on keys fail until this one", arguments: ["SELECT 0", "RESET"])
    func refusedSelect(end: String) throws {
        var client = LoneClient()
        _ = try client.receive("SET a 1")
        _ = try client.receive("SELECT 1")
        for command in ["GET a", "FLUSHDB", "FLUSHALL", "SCAN 0", "WATCH a", "RAFT.ONCE 1 1 1 DEL a"] {
            #expect(try client.receive(command).hasPrefix("-WRONGDB "), "\(command)")
        }
        #expect(try client.receive("PING") == "+PONG\r\n")
        _ = try client.receive(end)
        #expect(try client.receive("GET a") == "$1\r\n1\r\n")
    }

    @Test("a transaction that selects another database does not change database 0")
    func selectInTransaction() throws {
        var client = LoneClient()
        for command in ["SET a 1", "MULTI", "SELECT 1", "FLUSHDB", "SELECT 0"] { _ = try client.receive(command) }
        #expect(try client.receive("EXEC").hasPrefix("-EXECABORT "))
        _ = try client.receive("SELECT 0")
        #expect(try client.receive("GET a") == "$1\r\n1\r\n")
    }

    @Test("PING, ECHO, SELECT, QUIT")
    func simpleOnes() throws {
        try check([
            ("PING", "+PONG\r\n"), ("ping x", "$1\r\nx\r\n"),
            ("PING x y", "-ERR wrong number of arguments for 'ping' command\r\n"), ("ECHO a", "$1\r\na\r\n"),
            ("SELECT 0", "+OK\r\n"), ("SELECT 1", "-ERR DB index is out of range\r\n"),
            ("SELECT -1", "-ERR DB index is out of range\r\n"),
            ("SELECT x", "-ERR value is not an integer or out of range\r\n"),
        ])
        var client = LoneClient()
        #expect(try client.receive("QUIT now") == "+OK\r\n")
        #expect(client.isClosed)
    }

    @Test("CLIENT names the connection and its library")
    func client() throws {
        try check([
            ("CLIENT ID", ":7\r\n"), ("CLIENT GETNAME", "$-1\r\n"), ("CLIENT SETNAME x", "+OK\r\n"),
            ("CLIENT GETNAME", "$1\r\nx\r\n"), ("CLIENT SETINFO LIB-NAME redis-py", "+OK\r\n"),
            ("CLIENT SETINFO lib-ver 8.1.0", "+OK\r\n"),
            (
                "CLIENT SETINFO LIB-VER \"a b\"",
                "-ERR LIB-VER cannot contain spaces, newlines or special characters.\r\n"
            ),
            ("CLIENT SETINFO FOO a", "-ERR Unrecognized option 'FOO'\r\n"),
            ("CLIENT SETNAME ''", "+OK\r\n"), ("CLIENT GETNAME", "$-1\r\n"),
        ])
    }

    @Test("INFO returns the requested sections")
    func info() throws {
        let raft =
            "# Raft\r\nraft_node_id:1\r\nraft_role:follower\r\nraft_term:5\r\nraft_leader_id:2\r\nraft_voters:1,2,3\r\n"
            + "raft_last_index:12\r\nraft_commit_index:11\r\nraft_applied_index:10\r\nraft_disk_space:ample\r\n"
            + "raft_quarantined:0\r\n"
        let clients = "# Clients\r\nconnected_clients:2\r\n"
        try check([
            ("INFO nosuch", "$0\r\n\r\n"), ("INFO RAFT", "$\(raft.utf8.count)\r\n\(raft)\r\n"),
            ("INFO raft clients", "$\((clients + "\r\n" + raft).utf8.count)\r\n\(clients)\r\n\(raft)\r\n"),
        ])
        var client = LoneClient()
        let memory = try client.receive("INFO memory")
        for line in ["used_memory:1572864", "used_memory_human:1.50M", "maxmemory_human:2.00G"] {
            #expect(memory.contains("\r\n\(line)\r\n"))
        }
        let all = try client.receive("INFO")
        for line in ["redis_version:8.4.0", "tcp_port:7001", "uptime_in_days:1", "db0:keys=3,expires=0,avg_ttl=0"] {
            #expect(all.contains("\r\n\(line)\r\n"))
        }
        #expect(try client.receive("INFO default") == all)
    }

    @Test("HTTP closes the connection, for any method and first header")
    func browser() throws {
        let lines = [
            "POST / HTTP/1.1", "post", "Host: 127.0.0.1:7001", "HOST:localhost", "GET / HTTP/1.1", "OPTIONS * HTTP/1.1",
            "SET /key HTTP/1.1", "DEL /key HTTP/1.0", "FLUSHALL http://localhost:7001/ HTTP/1.1",
        ]
        for line in lines {
            var client = LoneClient()
            let request = RESPRequest(try CommandWords.split(Bytes(text: line)), isInline: true)
            #expect(client.connection.handle(request) == .refuseBrowser, "\(line)")
        }
        // An array comes from a Redis client. Redis also closes the connection at these names.
        var client = LoneClient()
        #expect(client.connection.handle(request("POST")) == .refuseBrowser)
        #expect(client.connection.handle(request("SET", "/key", "HTTP/1.1")) != .refuseBrowser)
        #expect(client.connection.handle(request("GET", "host:1")) == .read(.get(key: "host:1")))
    }

    @Test("an error quotes only a short part of the client's command")
    func longWords() throws {
        let word = String(repeating: "x", count: 100_000)
        for line in ["HELLO 3 \(word)", "CLIENT SETINFO \(word) 1", "CLIENT SETNAME \(word)", "\(word) \(word)"] {
            var client = LoneClient()
            #expect(try client.receive(line).utf8.count < 500)
        }
    }
}
