import ConclaveNet
import ConclaveRaft
import ConclaveTestSupport
import RaftTestSupport
import Testing

@testable import ConclaveKeyValue

extension RawClient {
    /// Repeats a command that fails, as it may during an election.
    func insist(_ command: String) throws { while try ask(command).hasPrefix("-") {} }

    /// Sends commands, separated by semicolons, and compares the next bytes. `replies` has spaces for line ends.
    fileprivate func expect(_ commands: String, _ replies: String, at place: SourceLocation = #_sourceLocation) throws {
        try send(commands.split(separator: ";").map { "\($0)\r\n" }.joined())
        var text = ""
        while text.count <= replies.count, replies.hasPrefix(text) { text += readLine().dropLast() + " " }
        try #require(text == replies + " ", sourceLocation: place)
    }

    /// Sends a command and returns its reply, however many lines it has.
    fileprivate func wholeReply(_ command: String) throws -> String {
        try send("\(command)\r\nPING\r\n")
        return sequence(state: self) { $0.readLine() }.prefix { !["+PONG\r\n", ""].contains($0) }.joined()
    }
}

@Suite("Authentication, subscriptions and CLIENT over sockets", .admitted(.realTime), .timeLimit(.minutes(2)))
struct CommandSessionTests {
    private static func withPassword(within time: Duration, _ body: @escaping @Sendable (String) throws -> Void)
        async throws
    {
        var limits = ClientLimits()
        limits.authenticationTime = time
        try await ClientSocketTests.withServer(limits, password: Secret("sesame".utf8), body)
    }

    @Test("commands need the password, and need it again after RESET")
    func authentication() async throws {
        try await Self.withPassword(within: .seconds(600)) { address in
            let client = try RawClient(address)
            let refusal = "-NOAUTH Authentication required."
            for line in ["AUTH sesam", "AUTH other sesame", "HELLO 3 AUTH default x"] {
                try client.expect(line, "-WRONGPASS invalid username-password pair or user is disabled.")
            }
            #expect(try client.ask("HELLO 3").hasPrefix("-NOAUTH HELLO must"))
            for line in ["PING", "SET a 1", "MULTI", "SUBSCRIBE a", "RAFT.INFO"] { try client.expect(line, refusal) }
            let long = String(repeating: "x", count: 30_000)
            try client.expect("AUTH sesame;SET a \(long);RESET;GET a", "+OK +OK +RESET \(refusal)")
            #expect(try client.wholeReply("HELLO 3 AUTH default sesame").hasPrefix("%7"))
            try RawClient(address).expect("*11", "-ERR Protocol error: unauthenticated multibulk length")
            try RawClient(address).expect("*1;$16385", "-ERR Protocol error: unauthenticated bulk length")
        }
    }

    @Test("a client that does not authenticate in time is disconnected")
    func authenticationDeadline() async throws {
        try await Self.withPassword(within: .milliseconds(20)) { address in
            let received = try RawClient(address).read()
            #expect(received.isEmpty)
        }
    }

    @Test("a RESP2 subscriber receives messages and may use only a few commands")
    func subscriberMode() async throws {
        try await ClientSocketTests.withServer { address in
            let client = try RawClient(address)
            let other = try RawClient(address)
            try client.expect("SUBSCRIBE a;PSUBSCRIBE ?", "*3 $9 subscribe $1 a :1 *3 $10 psubscribe $1 ? :2")
            try other.expect("PUBLISH a x;PUBSUB NUMSUB a;PUBSUB NUMPAT;PUBSUB CHANNELS", ":2 *2 $1 a :1 :1 *1 $1 a")
            try client.expect("PING y", "*3 $7 message $1 a $1 x *4 $8 pmessage $1 ? $1 a $1 x *2 $4 pong $1 y")
            #expect(try client.ask("GET a").hasPrefix("-ERR Can't execute 'get'"))
            try client.expect("UNSUBSCRIBE;UNSUBSCRIBE", "*3 $11 unsubscribe $1 a :1 *3 $11 unsubscribe $-1 :1")
            try client.expect("RESET;PUBLISH a x", "+RESET :0")
        }
    }

    @Test("a RESP3 subscriber receives pushes after replies, also with replies off")
    func pushes() async throws {
        try await ClientSocketTests.withServer { address in
            let client = try RawClient(address)
            _ = try client.wholeReply("HELLO 3")
            let channel = "__keyevent@0__:del"
            try client.expect("CONFIG SET notify-keyspace-events Eg", "+OK")
            try client.expect("SUBSCRIBE \(channel)", ">3 $9 subscribe $18 \(channel) :1")
            try client.expect("MSET a 1 b 1;DEL a", "+OK :1 >3 $7 message $18 \(channel) $1 a")
            try client.expect("CLIENT REPLY OFF;DEL b", ">3 $7 message $18 \(channel) $1 b")
            try client.expect("CLIENT REPLY ON;CLIENT REPLY SKIP;INCR n;INCR n", "+OK :2")
        }
    }

    @Test("a subscriber that does not read is disconnected")
    func slowSubscriber() async throws {
        try await ClientSocketTests.withServer { address in
            let slow = try RawClient(address)
            let other = try RawClient(address)
            try other.expect("CONFIG SET client-output-buffer-limit 'pubsub 1mb 0 0'", "+OK")
            try slow.expect("SUBSCRIBE a", "*3 $9 subscribe $1 a :1")
            let publish = "*3\r\n$7\r\nPUBLISH\r\n$1\r\na\r\n$200000\r\n" + String(repeating: "x", count: 200_000)
            let count = try #require(try (0..<150).first { _ in try other.ask(publish) == ":0\r\n" })
            #expect(slow.read().count < count * 200_000)
        }
    }

    @Test("a client that sends after QUIT still gets all replies")
    func inputAfterQuit() async throws {
        try await ClientSocketTests.withServer { address in
            let client = try RawClient(address)
            let size = 1_000_000
            try client.send("*2\r\n$4\r\nECHO\r\n$\(size)\r\n\(String(repeating: "x", count: size))\r\nQUIT\r\n")
            var count = 0
            for _ in 0..<2 {
                count += client.read(upTo: 100_000).count
                try client.send("PING\r\n")
            }
            #expect(count + client.read().count == "$\(size)\r\n".utf8.count + size + "\r\n+OK\r\n".utf8.count)
        }
    }

    @Test("the replies to PING and QUIT follow all earlier messages", arguments: ["PING", "QUIT"])
    func barrier(command: String) async throws {
        try await ClientSocketTests.withServer { address in
            let client = try RawClient(address)
            _ = try client.wholeReply("HELLO 3")
            try client.expect("SUBSCRIBE a", ">3 $9 subscribe $1 a :1")
            let publish = "PUBLISH a \(String(repeating: "x", count: 30_000))\r\n"
            try client.send("MULTI\r\n\(String(repeating: publish, count: 12))EXEC\r\n\(command)\r\n")
            client.endInput()
            let received = client.read()
            #expect(received.count > 360_000 && received.suffix(7).contains(UInt8(ascii: "+")))
        }
    }

    @Test("a transaction may subscribe unless it uses the store, and may always unsubscribe")
    func subscriptionInTransaction() async throws {
        try await ClientSocketTests.withServer { address in
            let client = try RawClient(address)
            for start in ["MULTI\r\nGET a", "WATCH a\r\nMULTI"] {
                #expect(try client.wholeReply("\(start)\r\nSUBSCRIBE a\r\nEXEC").contains("-EXECABORT"))
            }
            _ = try client.wholeReply("HELLO 3")
            try client.expect(
                "MULTI;SUBSCRIBE a b;EXEC",
                "+OK +QUEUED *1 >3 $9 subscribe $1 a :1 >3 $9 subscribe $1 b :2"
            )
            try client.expect("MULTI;PUBLISH a x;UNSUBSCRIBE b;WAIT 9 0", "+OK +QUEUED +QUEUED +QUEUED")
            try client.expect("EXEC", "*3 :1 >3 $11 unsubscribe $1 b :1 :0 >3 $7 message $1 a $1 x")
        }
    }

    @Test("WAIT counts the replicas that have the write, at every server")
    func waitForReplicas() async throws {
        let cluster = try TestCluster.ofStore(3)
        let leader = await cluster.settledLeader()
        let stopped = try #require(cluster.ids.first { $0 != leader })
        try await onOwnThread {
            for id in cluster.ids {
                let client = try RawClient(cluster.clientAddress(id))
                try client.insist("SET a 1")
                try client.expect("WAIT 2 0", ":2")
            }
        }
        await cluster.stop(stopped)
        try await onOwnThread {
            for id in cluster.ids where id != stopped {
                let client = try RawClient(cluster.clientAddress(id))
                try client.insist("SET a 2")
                try client.expect("WAIT 2 50;WAIT 1 0", ":1 :1")
            }
        }
        await cluster.shutdown()
    }

    @Test("a WAIT without a timeout ends with CLIENT UNBLOCK or with the client's input")
    func endOfWait() async throws {
        try await ClientSocketTests.withServer { address in
            let client = try RawClient(address)
            let other = try RawClient(address)
            let id = try client.ask("CLIENT ID").filter(\.isNumber)
            try client.send("WAIT 1 0\r\n")
            while try !other.wholeReply("INFO clients").contains("blocked_clients:1") {}
            try other.expect("CLIENT UNBLOCK \(id) ERROR", ":1")
            #expect(client.readLine().hasPrefix("-UNBLOCKED"))
            try other.expect("CLIENT UNBLOCK \(id)", ":0")
            try client.send("WAIT 1 0\r\nWAIT 1 4000000000000000000\r\n")
            client.endInput()
            #expect(client.read() == Array(":0\r\n:0\r\n".utf8))
        }
    }

    @Test("a server that has lost its cluster disconnects its subscribers")
    func lostCluster() async throws {
        var limits = ClientLimits()
        limits.subscriberCheckInterval = .milliseconds(20)
        let cluster = try TestCluster.ofStore(2, clientLimits: limits)
        _ = await cluster.settledLeader()
        let subscriber = try RawClient(cluster.clientAddress(cluster.ids[0]))
        try await onOwnThread { try subscriber.insist("SUBSCRIBE a") }
        await cluster.stop(cluster.ids[1])
        // Returns only when the connection is closed.
        _ = try await onOwnThread { subscriber.read() }
        await cluster.shutdown()
    }

    @Test("restoring a snapshot disconnects subscribers and no other clients")
    func snapshot() async throws {
        let cluster = try TestCluster.ofStore(1)
        let id = await cluster.settledLeader()
        let board = try #require(cluster.service(id)).information.store
        try await onOwnThread {
            let address = cluster.clientAddress(id)
            let subscriber = try RawClient(address)
            let other = try RawClient(address)
            try subscriber.expect("SUBSCRIBE a", "*3 $9 subscribe $1 a :1")
            try other.expect("UNSUBSCRIBE", "*3 $11 unsubscribe $-1 :0")
            var machine = KeyValueMachine(sharedState: board)
            try machine.restoreSnapshot { try KeyValueMachine(sharedState: SharedStoreState()).writeSnapshot($0) }
            #expect(subscriber.read().isEmpty)
            try other.expect("PUBLISH a x", ":0")
        }
        await cluster.shutdown()
    }

    @Test("CLIENT LIST and CLIENT KILL select the clients that meet all filters")
    func listAndKill() async throws {
        try await ClientSocketTests.withServer { address in
            let client = try RawClient(address)
            let other = try RawClient(address)
            try other.expect("CLIENT SETNAME bob;CLIENT NO-EVICT on;SUBSCRIBE a", "+OK +OK *3 $9 subscribe $1 a :1")
            let list = try client.wholeReply("CLIENT LIST TYPE pubsub")
            for field in ["name=bob", "flags=Pe", "sub=1", "cmd=subscribe"] { #expect(list.contains(" \(field) ")) }
            #expect(!list.contains("client|list"))
            for filter in ["TYPE normal", "ID 99", "MAXAGE 9999", "TYPE pubsub ADDR x", "LADDR x"] {
                try client.expect("CLIENT KILL \(filter)", ":0")
            }
            try client.expect("CLIENT KILL x", "-ERR No such client")
            try client.expect("CLIENT KILL USER default LADDR \(address);PUBSUB CHANNELS", ":1 *0")
            try client.expect("CLIENT KILL SKIPME no;PING", ":1")
            #expect(other.read().isEmpty && client.read().isEmpty)
        }
    }

    @Test("CONFIG GET returns each matching setting once, and CONFIG SET takes effect")
    func settings() async throws {
        try await ClientSocketTests.withServer { address in
            let client = try RawClient(address)
            try client.expect("CONFIG GET DATA* d?tabases nosuch", "*2 $9 databases $1 1")
            try client.expect(
                "CONFIG SET notify-keyspace-events EKA;CONFIG GET n*",
                "+OK *2 $22 notify-keyspace-events $3 AKE"
            )
            try client.expect("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2", "+OK")
            try client.expect("SET a 1;GET b;WAIT 0 0;SLOWLOG LEN", "+OK $-1 :0 :2")
            try client.expect("CONFIG SET slowlog-log-slower-than -1;SLOWLOG RESET;SLOWLOG GET", "+OK +OK *0")
        }
    }
}
