import ConclaveKeyValue
import ConclaveNet
import ConclaveSystem
import ConclaveTestSupport
import ConclaveText
import RaftTestSupport
import Testing

@testable import ConclaveAdmin
@testable import ConclaveCommand
@testable import ConclaveProgram

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

@Suite("The client in the box", .admitted(.realTime))
struct ClientTests {
    /// Sends one command. The server's reply is already waiting, and its end is closed after that.
    private func ask(answer: String) throws -> Result<RESPReply, CommandFailure> {
        var ends: [Int32] = [-1, -1]
        try #require(socketpair(AF_UNIX, streamSocketType, 0, &ends) == 0)
        let bytes = Array(answer.utf8)
        try FileDescriptor(ends[1]).writeAll(bytes)
        shutdown(ends[1], Int32(SHUT_WR))
        var connection = RESPClient(descriptor: FileDescriptor(ends[0]))
        let result = Result<RESPReply, CommandFailure> { () throws(CommandFailure) in
            try connection.ask([Array("GET".utf8), Array("k\r\n".utf8)])
        }
        var received = [UInt8](repeating: 0, count: 100)
        let count = read(ends[1], &received, received.count)
        close(ends[1])
        #expect(String(decoding: received.prefix(max(count, 0)), as: UTF8.self) == "*2\r\n$3\r\nGET\r\n$3\r\nk\r\n\r\n")
        return result
    }

    @Test("ask sends a command and returns the reply")
    func answer() throws {
        #expect(try ask(answer: "$5\r\nhello\r\n") == .success(.bulk(Array("hello".utf8)[...])))
    }

    @Test("ask skips push messages")
    func push() throws {
        #expect(try ask(answer: ">1\r\n+news\r\n+OK\r\n") == .success(.simple("OK")))
    }

    @Test("a closed connection and an invalid reply fail with a reason")
    func faults() throws {
        for (answer, words) in [
            ("", "closed the connection"), ("$5\r\nhel", "closed"), ("HTTP/1.1", "not a Conclave server"),
        ] {
            guard case .failure(let failure) = try ask(answer: answer) else {
                Issue.record("an answer to \(answer)")
                continue
            }
            #expect(failure.code == .unavailable)
            #expect(failure.message.contains(words))
        }
    }

    /// Sends a command to a server that does not reply.
    private func failure(of words: [String], isClosed: Bool) throws -> CommandFailure? {
        var ends: [Int32] = [-1, -1]
        try #require(socketpair(AF_UNIX, streamSocketType, 0, &ends) == 0)
        defer { close(ends[1]) }
        if isClosed { shutdown(ends[1], Int32(SHUT_WR)) }
        var connection = RESPClient(descriptor: FileDescriptor(ends[0]), timeoutSeconds: 1)
        do throws(CommandFailure) {
            _ = try connection.ask(words)
            return nil
        } catch {
            return error
        }
    }

    @Test(
        "a write without a reply has an unknown outcome, a read has not",
        arguments: [
            ("set a 1", ExitCode.unknownOutcome), ("RAFT.ONCE 1 1 1 SET a 1", .unknownOutcome),
            ("RAFT.NODE REMOVE 1", .unknownOutcome), ("NEWCOMMAND", .unknownOutcome),
            ("GET a", .unavailable), ("RAFT.NODE", .unavailable), ("PING", .unavailable),
        ]
    )
    func noReply(command: String, code: ExitCode) throws {
        let failure = try failure(of: command.split(separator: " ").map(String.init), isClosed: true)
        #expect(failure?.code == code)
        #expect(failure?.message.contains("may have been applied") == (code == .unknownOutcome))
    }

    @Test("after a timeout, a write has an unknown outcome if it was sent completely")
    func timeout() throws {
        let sent = try failure(of: ["SET", "a", "1"], isClosed: false)
        #expect(sent?.code == .unknownOutcome && sent?.message.contains("answer within 1 s") == true)
        // More than the kernel buffers.
        let incomplete = try failure(of: ["SET", "a", String(repeating: "v", count: 8 << 20)], isClosed: false)
        #expect(incomplete?.code == .unavailable)
    }

    @Test(
        "the exit code tells whether a command may have been applied",
        arguments: [
            ("+OK", ExitCode.success), ("-ERR no", .errorReply), ("-TIMEOUT no answer", .unknownOutcome),
            ("-UNKNOWN the server stopped", .unknownOutcome), ("-NOAUTH Conclave runs no scripts", .errorReply),
        ]
    )
    func exitCode(reply: String, code: ExitCode) async throws {
        let server = try OddServer(answering: reply + "\r\n")
        defer { server.stop() }
        var options = ClientOptions(port: try SocketAddress(server.address).port, timeoutSeconds: endlessSeconds)
        options.command = ["SET", "a", "1"]
        #expect(try await runClient(options) == code)
    }

    /// Runs `body` on its own thread, with the options for a new server.
    private func withServer(resp3: Bool, _ body: @escaping @Sendable (ClientOptions) throws -> Void) async throws {
        let cluster = try TestCluster.ofStore(1)
        let port = try SocketAddress(cluster.clientAddress(await cluster.settledLeader())).port
        try await onOwnThread { try body(ClientOptions(port: port, resp3: resp3, timeoutSeconds: endlessSeconds)) }
        await cluster.shutdown()
    }

    private func run(script: String, _ options: ClientOptions) throws -> (code: ExitCode, last: RESPReply?) {
        var lines = TextLines(TextLimits(lineBytes: 100), hasBinaryValues: true)
        lines.append(Array(script.replacing(";", with: "\n").utf8)[...])
        lines.finish()
        var last: RESPReply?
        var dialogue = try CommandSession(options) {
            last = $0
            return true
        }
        do throws(CommandFailure) {
            let code = try dialogue.runScript { try? lines.next() }
            return (code, last)
        } catch {
            return (error.code, last)
        }
    }

    @Test("a script fails unless its whole transaction is applied", arguments: [false, true])
    func transactions(resp3: Bool) async throws {
        try await withServer(resp3: resp3) { options in
            for script in [
                "MULTI;SET a 1;SET o'neil 1;EXEC", "MULTI;SET a 1", "WATCH o'neil;MULTI;SET a 1;EXEC",
                "MULTI';SET a 1;EXEC", "WATCH b;SET b x;MULTI;SET a 1;EXEC", "MULTI;INCR b;EXEC", "MULTI;SET a 1;QUIT",
                "MULTI;SET a 1;CLIENT REPLY OFF;EXEC", "MULTI x;SET a 1;EXEC", "WATCH;MULTI;SET a 1;EXEC",
            ] {
                #expect(try run(script: script, options).code == .errorReply, "\(script)")
                #expect(try run(script: "EXISTS a", options).last == .integer(0), "\(script)")
            }
            let complete = try run(script: "MULTI;INCR a;DISCARD;MULTI;INCR a;EXEC;INCR a", options)
            #expect(complete.code == .success && complete.last == .integer(2))
        }
    }

    @Test("a script with CR line ends runs line by line, and stops at an open quote")
    func returns() async throws {
        try await withServer(resp3: false) { options in
            let read = try run(script: "MSET a 1 b 2\rDEL a\rEXISTS a b\r", options)
            #expect(read.code == .success && read.last == .integer(1))
            #expect(try run(script: "GET o'neil\rMULTI\rGET 'a\rDEL b\rDISCARD\r", options).code == .errorReply)
            #expect(try run(script: "GET o'neil\r;EXISTS b\r;", options).last == .integer(1))
        }
    }

    @Test("a script continues after the server has refused EVAL")
    func refusedEval() async throws {
        try await withServer(resp3: true) { options in
            let result = try run(script: "EVAL x 0;INCR a", options)
            #expect(result.code == .errorReply && result.last == .integer(1))
        }
    }

    /// Types the commands at a prompt, closes its connection, and types `next` and a read. `next` notices the loss.
    /// - Returns: the exit code if the prompt has ended, or nil if the read has its reply.
    private func loseConnection(after commands: String, next: String = "GET a", _ options: ClientOptions) throws
        -> ExitCode?
    {
        var last: RESPReply?
        var prompt = PromptSession(options) {
            last = $0
            return true
        }
        func type(_ lines: String) throws(CommandFailure) {
            for line in lines.split(separator: ";") {
                try prompt.run(line.split(separator: " ").map { Array($0.utf8) })
            }
        }
        try type("CLIENT ID")
        let id = try #require(last?.number)
        try type(commands)
        try #require(try run(script: "CLIENT KILL ID \(id)", options).last == .integer(1))
        do throws(CommandFailure) { try type("\(next);ECHO end") } catch { return error.code }
        #expect(last == .bulk(text: "end"), "\(commands)")
        return nil
    }

    @Test("the prompt connects again, unless it has lost a WATCH or a MULTI")
    func promptAfterLostConnection() async throws {
        try await withServer(resp3: false) { options in
            for commands in [
                "MULTI", "WATCH a", "WATCH a;GET a", "WATCH a;MULTI", "WATCH a;EXEC", "WATCH a;DISCARD",
                "WATCH a;MULTI;UNWATCH",
            ] {
                let code = try loseConnection(after: commands, options)
                #expect(code == .unavailable, "\(commands)")
            }
            for commands in [
                "GET a", "WATCH a;UNWATCH", "WATCH a;MULTI;EXEC", "WATCH a;MULTI;DISCARD", "WATCH a;RESET",
                "MULTI;WATCH a;EXEC", "WATCH",
            ] {
                let code = try loseConnection(after: commands, options)
                #expect(code == nil, "\(commands)")
            }
            for (commands, next) in [("WATCH a", "UNWATCH"), ("WATCH a", "RESET"), ("WATCH a;MULTI", "EXEC")] {
                let code = try loseConnection(after: commands, next: next, options)
                #expect(code == nil, "\(next)")
            }
        }
    }

    @Test("no line of a script shifts the later replies", arguments: [false, true])
    func shiftedReplies(resp3: Bool) async throws {
        try await withServer(resp3: resp3) { options in
            for line in ["SUBSCRIBE a b", "CLIENT REPLY SKIP", "GET '", "UNSUBSCRIBE a b", "PUNSUBSCRIBE"] {
                let outcome = try run(script: line + ";ECHO end", options)
                #expect(outcome.last == .bulk(text: "end"), "\(line)")
                #expect(outcome.code == (line.contains("UNSUB") ? .success : .errorReply), "\(line)")
            }
        }
    }

    @Test("a subscription prints messages until its output ends", arguments: [false, true])
    func subscription(resp3: Bool) async throws {
        try await withServer(resp3: resp3) { options in
            var shown: [String] = []
            var dialogue = try CommandSession(options) { reply in
                shown.append(String(decoding: reply.rawBytes, as: UTF8.self))
                if shown.count == 2 { _ = try? run(script: "PUBLISH b hello", options) }
                return shown.count < 3
            }
            _ = try dialogue.run(["SUBSCRIBE", "a", "b"].map { Array($0.utf8) })
            #expect(shown == ["subscribe\na\n1", "subscribe\nb\n2", "message\nb\nhello"])
        }
    }

    @Test("if no server listens, the error says how to start a cluster")
    func noServerListens() {
        // Port 1 is reserved, so no server listens there.
        do throws(CommandFailure) {
            _ = try RESPClient.open(ClientOptions(port: 1))
            Issue.record("a program listens on port 1")
        } catch {
            #expect(error.code == .unavailable)
            #expect(error.message.contains("127.0.0.1:1"))
            #expect(error.message.contains("conclave cluster"))
        }
    }

    @Test("output to a pipe has raw values, one line per element")
    func rawReplies() {
        let expected: [(RESPReply, String)] = [
            (.ok, "OK"), (.error("ERR", "no"), "ERR no"), (.integer(-1), "-1"), (.bulk(text: "a b\n"), "a b\n"),
            (.null, ""), (.array([.bulk(text: "a"), .null, .integer(2)]), "a\n\n2"),
            (.map([RESPReply.Pair(.bulk(text: "k"), .integer(1))]), "k 1"), (.boolean(true), "(true)"),
        ]
        for (reply, text) in expected { #expect(String(decoding: reply.rawBytes, as: UTF8.self) == text) }
    }
}
