import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveKeyValue

/// Records a store's events as text.
final class EventRecorder: StoreListener {
    let wantsKeyEvents: Bool
    private let lines = Mutex<[String]>([])

    init(wantsKeyEvents: Bool = true) { self.wantsKeyEvents = wantsKeyEvents }

    func deliver(_ event: StoreEvent) -> Int {
        switch event {
        case .message(let channel, let payload): lines.withLock { $0.append("\(channel.text):\(payload.text)") }
        case .key(let event, let key): lines.withLock { $0.append("\(event.rawValue):\(key.text)") }
        }
        return 1
    }

    func select(_ keyEvents: KeyEventSelection) {}

    func eventsWereSkipped() {}

    func take() -> [String] { lines.withLock { exchange(&$0, with: []) } }
}

@Suite("Strings, deadlines, keys and transactions", .admitted(.computing))
struct StoreCommandTests {
    /// Runs steps that are separated by semicolons. A step is a command, optionally with ` -> ` and its RESP2 reply
    /// with spaces for line ends. The step `+5` applies an entry that is 5 ms later. The time starts at 1,000 s.
    private func play(_ script: String, listener: EventRecorder? = nil) throws {
        var client = LoneClient()
        client.store.listener = listener
        client.stamp.memoryLimitBytes = 1 << 20
        for step in script.split(separator: "; ") {
            if let milliseconds = Int64(step) {
                client.stamp.time += milliseconds
                try client.apply(WriteBatch())
                continue
            }
            let parts = step.split(separator: " -> ")
            let reply = try client.receive(String(parts[0])).split(separator: "\r\n").joined(separator: " ")
            #expect(parts.count == 2 ? reply == parts[1] : !reply.hasPrefix("-"), "\(step): \(reply)")
        }
    }

    private static let strings: [String] = [
        "SET a 1 IFEQ 0 -> $-1; SET a 1 IFNE 0 -> +OK; SET a 2 IFEQ 1 GET -> $1 1; SET a 3 IFNE 2 -> $-1",
        "SET a 1; DELEX a IFEQ 2 -> :0; DELEX a IFNE 1 -> :0; DELEX a IFEQ 1 -> :1; DELEX a IFNE 1 -> :0",
        "SET a 1 IFNE 0 NX -> +OK; SET a 2 IFEQ 1 NX -> $-1; SET a 2 XX IFEQ 1 -> -ERR syntax error",
        "DIGEST a -> $-1; SET a 1 IFDNE x; DELEX a IFDEQ x -> -ERR must be exactly 16 hexadecimal characters",
        "SET a 1; SET a 2 IFDNE 65cd25028f98f158 -> $-1; DELEX a IFDEQ 65CD25028F98F158 -> :1",
        "MULTI; GETEX a EX 0; DELEX a b c; SET a 1; DIGEST a; EXEC -> *4 $-1 :0 +OK $16 65cd25028f98f158",
        "SET a 1; GETEX a EX 0 -> -ERR invalid expire time in 'getex' command; GETEX a PXAT 1 -> $1 1; DBSIZE -> :0",
        "SETNX a 1 -> :1; MSETNX b 2 a 2 -> :0; GET b -> $-1; GETSET a 3 -> $1 1; GETDEL a -> $1 3; TOUCH a -> :0",
        "SETRANGE a 9 '' -> :0; EXISTS a -> :0; SETRANGE a 1 xy -> :3; SETRANGE a 2 zz; GET a -> $4 \0xzz",
        "SETRANGE a 9223372036854775807 x -> -ERR string exceeds maximum allowed size (proto-max-bulk-len)",
        "SET a hello; GETRANGE a 1 -2 -> $3 ell; SUBSTR a -99 99 -> $5 hello; GETRANGE a -8 -9 -> $0",
        "INCRBYFLOAT a .1; INCRBYFLOAT a 2e-1 -> $3 0.3; INCRBYFLOAT a -10 -> $4 -9.7; INCRBYFLOAT a 9.7 -> $1 0",
        "INCRBYFLOAT a 0.999999999999999995 -> $1 1; INCRBYFLOAT a 1e -> -ERR value is not a valid float",
        "SET a 9e4931; INCRBYFLOAT a 9e4931 -> -ERR increment would produce NaN or Infinity",
        "SETRANGE a 600000 x; COPY a b -> \(full); SETRANGE b 600000 x -> \(full); SETRANGE a 0 y; DBSIZE -> :1",
        "RENAME a b -> -ERR no such key; MSET a 1 b 2; RENAMENX a b -> :0; COPY a b -> :0; RENAME a a; GET a -> $1 1",
        "RANDOMKEY -> $-1; SET a 1; RANDOMKEY -> $1 a; SCAN 0 -> *2 $1 0 *1 $1 a; SCAN 0 TYPE set -> *2 $1 0 *0",
        "MSET ab 1 c* 2; KEYS [a-b]? -> *1 $2 ab; KEYS [^a]* -> *1 $2 c*; KEYS '*\\*' -> *1 $2 c*; KEYS a[ -> *0",
        "SET \(String(repeating: "a", count: 200)) 1; KEYS \(String(repeating: "a*", count: 50))b -> *0",
    ]
    private static let full = "-OOM command not allowed when used memory > 'maxmemory'."

    private static let deadlines: [String] = [
        "SET a 1 PX 10; +10; PTTL a -> :0; +1; PTTL a -> :-2; DBSIZE -> :0",
        "SET a 1 PX 10; +11; -500; GET a -> $-1; PSETEX a 10 1; PEXPIRETIME a -> :1000021",
        "SETEX a 9 1; INCR a; APPEND a 0; SET a 1 KEEPTTL; RENAME a b; COPY b c; TTL c -> :9; SET c 1; TTL c -> :-1",
        "SET a 1; EXPIRE a 5 XX -> :0; EXPIRE a 5 GT -> :0; EXPIRE a 5 LT -> :1; EXPIRE a 9 NX -> :0",
        "SETEX a 5 1; EXPIRE a 5 GT -> :0; EXPIRE a 5 LT -> :0; EXPIRE a 6 GT -> :1; +5500; EXISTS a -> :1",
        "SET a 1; GETEX a EXAT 1005 -> $1 1; TTL a -> :5; PERSIST a -> :1; PERSIST a -> :0; +9000; EXISTS a -> :1",
        "MSET a 1 b 1; EXPIRE a -1 -> :1; SET b 2 PXAT 5 -> +OK; DBSIZE -> :0",
        "PEXPIRE a 9223372036854775807 -> -ERR invalid expire time in 'pexpire' command",
    ]

    private static let transactions: [String] = [
        "MULTI; SET a 1 -> +QUEUED; PING; GET a; SET a 1 2; INCR a; EXEC -> *5 +OK +PONG $1 1 -ERR syntax error :2",
        "MULTI; SET a 1; GET -> -ERR wrong number of arguments for 'get' command; SET b 1; \(aborted); DBSIZE -> :0",
        "MULTI; RAFT.HASH -> -ERR Command not allowed inside a transaction; \(aborted)",
        "MULTI; MULTI -> -ERR MULTI calls can not be nested; SET a 1; DISCARD; EXEC -> -ERR EXEC without MULTI",
        "MULTI; WATCH a -> -ERR WATCH inside MULTI is not allowed; RESET; DISCARD -> -ERR DISCARD without MULTI",
    ]
    private static let aborted = "EXEC -> -EXECABORT Transaction discarded because of previous errors."

    @Test("commands get the expected replies", arguments: strings + deadlines + transactions)
    func replies(script: String) throws { try play(script) }

    @Test(
        "EXEC applies nothing after a change of a watched key",
        .proves("store-4"),
        arguments: [
            "SET a 1", "DEL a", "+11", "PERSIST a", "FLUSHALL", "RENAME a x", "SET b 1", "SET b 1; DEL b",
            "SET b 1 PX 1; +2", "SET a 1; WATCH a", "UNWATCH; WATCH b; SET b 1; FLUSHALL",
        ]
    )
    func conflicts(change: String) throws {
        try play("SET a 1 PX 10; WATCH a b; \(change); MULTI; SET c 1; EXEC -> *-1; GET c -> $-1; MULTI; EXEC -> *0")
    }

    @Test(
        "EXEC succeeds if no watched key has changed",
        arguments: [
            "+10", "SET a 2 NX", "DEL b", "SET x 1; DEL x", "COPY a x", "DEL a; UNWATCH", "UNWATCH; WATCH b; FLUSHALL",
        ]
    )
    func noConflicts(change: String) throws {
        try play("SET a 1 PX 10; WATCH a b; \(change); MULTI; SET c 1; EXEC -> *1 +OK")
    }

    @Test("the wrong digest of a short value in an old log still matches")
    func wrongDigests() throws {
        try play("SET a 1; SET a 2 IFDEQ 0f1bf75cb848c974 -> +OK; SET a 3 IFDEQ 0f1bf75cb848c974 -> $-1")
        try play("SET a 2; SET a 3 IFDNE fd9bc1e23093a460 -> $-1; DELEX a IFDEQ fd9bc1e23093a460 -> :1")
    }

    @Test("the digest of a short value matches only that value")
    func shortValues() throws {
        let digest = ValueDigest.digits(of: Bytes(text: "10")).text
        try play("SET a 20; SET a 3 IFDEQ \(digest) -> $-1; SET a 0; SET a 10 IFDNE \(digest) -> +OK")
        try play("SET a 10; SET a 3 IFDNE \(digest) -> $-1; DELEX a IFDEQ \(digest) -> :1")
    }

    @Test("DIGEST agrees with the xxHash library for each class of lengths")
    func digests() {
        let expected: [Int: String] = [
            0: "2d06800538d394c2", 3: "5f4299fc161c9cbb", 4: "60dab036a58211f2", 8: "3a1c2d7c85af88f8",
            9: "e9612598145bb9dc", 16: "8355e3a6f61770db", 17: "9ef341a99de37328", 33: "e68c56ba88991e58",
            128: "85c6174c7ff4c46b", 129: "ec7642b431ba3e5a", 240: "375a384d957fe865", 241: "02e8cd95421c6d02",
            1024: "e5d78bafa45b2aa5", 1025: "e95c42288f28186e", 2500: "76ebae7c9d5cdc5c",
        ]
        for (count, digits) in expected {
            let value = Bytes((0..<count).map { UInt8($0 % 251) })
            #expect(ValueDigest.digits(of: value).text == digits, "\(count) bytes")
        }
    }

    @Test("EXEC applies nothing after a WATCH that failed", .proves("store-4"))
    func lostWatch() throws {
        var client = LoneClient()
        _ = client.connection.transaction.watch(["a"], answer: .error("NOLEADER", "No raft leader"))
        #expect(try ["MULTI", "SET a 1", "EXEC"].map { try client.receive($0) }.last == "*-1\r\n")
    }

    @Test("a transaction that grows too long is aborted and releases its memory")
    func longTransaction() throws {
        var client = LoneClient()
        _ = try client.receive("MULTI")
        let set = RESPRequest([Array("SET".utf8), [1], [UInt8](repeating: 0, count: 8 << 20)])
        for _ in 0..<5 { _ = client.connection.handle(set) }
        #expect(client.connection.transaction.sizeBytes == 0)
        #expect(try client.receive("EXEC").hasPrefix("-EXECABORT"))
    }

    @Test("events come in log order, and key events only on request", arguments: [true, false])
    func events(wantsKeyEvents: Bool) throws {
        let recorder = EventRecorder(wantsKeyEvents: wantsKeyEvents)
        try play("SET b 1 PX 5; MULTI; PUBLISH c hi; COPY b a; EXEC -> *2 :1 :1; +6", listener: recorder)
        let all = "new:b set:b expire:b c:hi new:a copy_to:a expired:a expired:b"
        #expect(recorder.take().joined(separator: " ") == (wantsKeyEvents ? all : "c:hi"))
    }

    @Test("SET, COPY and RENAME announce that they overwrite a key")
    func overwritten() throws {
        let recorder = EventRecorder(wantsKeyEvents: true)
        try play("MSET a 1 b 1; SET a 2; INCR a; COPY a b REPLACE; RENAME b a; RENAME a c", listener: recorder)
        #expect(recorder.take().filter { $0.hasPrefix("overwritten") }.map(\.last) == ["a", "b", "a"])
    }

    @Test("a session refuses PUBLISH, whose reply differs between servers")
    func publishInSession() throws {
        var client = LoneClient()
        #expect(try client.receive("RAFT.ONCE 1 1 1 PUBLISH a b").hasPrefix("-ERR RAFT.ONCE takes only"))
    }

    @Test("SCAN returns each lasting key once while other keys come and go")
    func scan() throws {
        var store = KeyValueStore()
        let lasting = (0..<3_000).map { Bytes(text: "k\($0)") }
        store.apply(.setAll(lasting.map { .init(key: $0, value: "") }))
        var seen: [Bytes] = []
        var cursor: UInt64 = 0
        var added = 0
        repeat {
            cursor = store.pairs.scan(from: cursor, count: 1) { if $0.value.isEmpty { seen.append($0.key) } }
            for _ in 0..<8 where added < 30_000 {
                added += 1
                store.apply(.set(key: Bytes(text: "\(added)"), value: "x", .init()))
            }
            store.apply(.delete(keys: [Bytes(text: "\(added / 2)")]))
        } while cursor != 0
        #expect(seen.count == lasting.count && Set(seen) == Set(lasting))
    }
}
