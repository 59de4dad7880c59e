import ConclaveTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite("The command table, settings and statistics", .admitted(.computing))
struct InspectionTests {
    @Test("COMMAND describes flags, keys, arguments and subcommands")
    func commandTable() throws {
        let starts: [(line: String, start: String)] = [
            ("COMMAND", "*\(CommandName.allCases.count) *10 $6 append"),
            ("COMMAND INFO x GET", "*2 $-1 *10 $3 get :2 *2 +readonly +fast :1 :1 :1 *3 +@read +@string +@fast *0 *1"),
            ("COMMAND INFO config|get", "*1 *10 $10 config|get :-3 *4 +admin +noscript +loading +stale"),
            ("COMMAND DOCS x GET", "*2 $3 get *8 $7 summary"),
            ("COMMAND LIST FILTERBY PATTERN SLOW*T", "*2 $11 slowlog|get $13 slowlog|reset"),
            ("COMMAND LIST FILTERBY ACLCAT transaction", "*5 $7 discard"),
            ("COMMAND GETKEYS mset a 1 b 2", "*2 $1 a $1 b"),
            ("COMMAND GETKEYSANDFLAGS copy a b", "*2 *2 $1 a *2 +RO +access *2 $1 b *2 +OW +update"),
            ("COMMAND GETKEYSANDFLAGS set a 1 GET", "*1 *2 $1 a *3 +RW +access +update"),
            ("COMMAND GETKEYS ping", "-ERR The command has no key arguments"),
            ("COMMAND GETKEYS rename a", "-ERR Invalid number of arguments specified for command"),
            ("SLOWLOG HELP", "*9 +SLOWLOG <subcommand>"), ("RAFT.NODE HELP", "*8 +RAFT.NODE <subcommand>"),
            ("RAFT.SESSION HELP", "*5 +RAFT.SESSION <subcommand>"),
        ]
        var client = LoneClient()
        for (line, start) in starts {
            let reply = try client.receive(line).split(separator: "\r\n").joined(separator: " ")
            #expect(reply.hasPrefix(start), "\(line)")
        }
    }

    @Test("commands with random arguments are parsed or refused, and never unknown")
    func randomArguments() {
        var random = TestRandom.seeded()
        let vocabulary = """
            0 1 -1 9223372036854775807 -9223372036854775808 id type user addr maxage skipme yes on pubsub filterby \
            pattern aclcat set copy mset delex get auth setname default * [
            """.split(separator: " ").map { Array($0.utf8) }
        for id in CommandID.all {
            for _ in 0..<60 {
                var words = id.word.split(separator: "|").map { Array($0.utf8) }
                for _ in 0..<random.below(6) {
                    words.append(
                        random.below(8) == 0 ? random.bytes(upTo: 4) : vocabulary[random.below(vocabulary.count)]
                    )
                }
                do throws(ReplyError) { _ = try Command.parse(RESPRequest(words)) } catch {
                    #expect(id.name == .raftOnce || !error.message.hasPrefix("unknown command"))
                }
            }
        }
    }

    @Test("CONFIG SET with a damaged value changes all settings or none")
    func damagedSettings() {
        var random = TestRandom.seeded()
        let valid: [(Bytes, String)] = [
            ("client-output-buffer-limit", "normal 0 0 0 pubsub 8000000000gb 0 0"), ("notify-keyspace-events", "KEA"),
            ("slowlog-log-slower-than", "-1"), ("appendonly", "yes"),
        ]
        for round in 0..<2000 {
            let (name, text) = valid[round % valid.count]
            var value = Array(text.utf8)
            random.mutate(&value)
            var settings = ServerSettings()
            let isAccepted = (try? settings.set(["slowlog-max-len", "5", name, value[...]])) != nil
            #expect(isAccepted ? settings.slowLogCount == 5 : settings == ServerSettings())
        }
    }

    @Test("the slow log keeps the latest commands, shortened and without passwords")
    func slowLog() {
        var log = SlowLog()
        log.limit(to: 4)
        let client = ConnectionState(id: 1, address: "", localAddress: "")
        let long = RESPRequest(Array(repeating: Array(repeating: 65, count: 130), count: 40))
        let secret = [
            request("AUTH", "sesame"), request("HELLO", "3", "AUTH", "default", "sesame"),
            request("CONFIG", "SET", "port", "1", "tls-key-file-pass", "sesame"),
        ]
        for command in Array(repeating: request("old"), count: 8) + secret + [long] {
            log.add(SlowLog.Entry(command, unixSeconds: 0, microseconds: 0, of: client))
        }
        let text = encoded(log.latest(10), .two)
        for part in ["*4\r\n*6\r\n:11\r\n", "A... (2 more bytes)", "... (9 more arguments)", "(redacted)"] {
            #expect(text.contains(part))
        }
        for part in ["sesame", "old"] { #expect(!text.contains(part)) }
    }

    @Test("each command of a group is counted, and a reset affects only INFO")
    func statistics() {
        var meter = CommandMeter()
        for name in [CommandName.set, .set, .del, .set] {
            meter.parsed = (CommandID(name: name), request(name.word))
            meter.startParsed()
        }
        meter.outcome = .write
        let statistics = CommandStatistics()
        statistics.record(meter, microseconds: 48)
        statistics.reset()
        statistics.record(meter, microseconds: 49)
        #expect(statistics.current.calls.map(\.count) == [2, 6])
        #expect(statistics.current.writes.counts.starts(with: [0, 4, 4, 0]))
        #expect(statistics.infoLines.commands.last?.value == "calls=3,usec=147,usec_per_call=49.00")
    }
}
