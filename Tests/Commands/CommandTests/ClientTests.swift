import ConclaveKeyValue
import ConclaveNet
import ConclaveSystem
import ConclaveTestSupport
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
        var connection = RESPClient(descriptor: FileDescriptor(ends[0]), patienceSeconds: 1)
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
            ("-UNKNOWN the server stopped", .unknownOutcome),
        ]
    )
    func exitCode(reply: String, code: ExitCode) async throws {
        let server = try OddServer(answering: reply + "\r\n")
        defer { server.stop() }
        var options = ClientOptions(port: try SocketAddress(server.address).port, patienceSeconds: endlessSeconds)
        options.command = ["SET", "a", "1"]
        #expect(try await runClient(options) == code)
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
