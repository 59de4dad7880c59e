import Conclave
import ConclaveTestSupport
import SocketTestSupport
import Testing

@testable import ConclaveNet

private struct FrameEcho: ConnectionBehavior {
    typealias Message = Never
    let connection: Connection

    func started(_ context: borrowing Context<Never>) { connection.framing = .lengthPrefix(limitBytes: 1 << 20) }

    func bytesReceived(_ frame: [UInt8], _ context: borrowing Context<Never>) throws { try connection.sendFrame(frame) }
}

extension Loopback {
    @Suite("Frames of a connection") struct FramingTests {
        private let site = ConnectionSite()

        /// Answers each line with itself, and then calls `then`.
        private func echo(
            _ then: @escaping @Sendable (Connection, String, borrowing Context<Code>) throws -> Void = { _, _, _ in }
        ) -> Script {
            Script(started: Code { connection, _ in connection.framing = .lines(limitBytes: 5) }) {
                connection,
                line,
                context in
                try connection.send([UInt8(ascii: "<")] + line + [UInt8(ascii: ">")])
                try then(connection, String(decoding: line, as: UTF8.self), context)
            }
        }

        @Test("each line arrives once, without its end", .proves("connection-8"), arguments: ConnectionForm.allCases)
        func lines(_ form: ConnectionForm) async throws {
            let client = try form.listen(in: site, echo())
            client.say("a\r\n\n1234")
            #expect(client.read(5) == 5)
            client.say("5\r\n" + String(repeating: "b\n", count: 300))
            client.closeOutput()
            #expect(client.textUntilClosed() == "<12345>" + String(repeating: "<b>", count: 300))
            await site.system.shutdown()
        }

        @Test("a frame with a length prefix may span many chunks")
        func lengthPrefix() async throws {
            let client = try site.listen { FrameEcho(connection: $0) }
            _ = send([0, 16, 0, 0], on: client.socket)
            client.write(1 << 20)
            client.closeOutput()
            #expect(client.untilClosed() == [0, 16, 0, 0] + filler(1 << 20))
            await site.system.shutdown()
        }

        @Test(
            "a bad frame ends the input after the earlier ones, with a warning",
            .proves("connection-9"),
            arguments: ConnectionForm.allCases,
            [("a\n123456\nb\n", "frameTooLong"), ("a\nbc", "frameTruncated")]
        )
        func badFrame(_ form: ConnectionForm, _ input: (text: String, event: String)) async throws {
            let client = try form.listen(in: site, echo())
            client.say(input.text)
            client.closeOutput()
            #expect(client.textUntilClosed() == "<a>")
            let line = await site.line(input.event)
            #expect(line.level == .warning && line.fields["peer"] == client.socket.localAddress?.description)
            #expect(await site.exits.next().isNormal)
            await site.system.shutdown()
        }

        @Test("a client that writes a long frame before it reads gets its answers", arguments: ConnectionForm.allCases)
        func discardsRest(_ form: ConnectionForm) async throws {
            let client = try form.listen(
                in: site,
                echo { connection, _, _ in
                    connection.pausesInputAutomatically = false
                    try connection.send(filler(12 << 20))
                }
            )
            client.say("a\n123456")
            #expect(client.write(8 << 20) == 8 << 20)
            #expect(client.read() == 3 + 12 << 20)
            await site.system.shutdown()
        }

        @Test("a bad frame fails an outgoing connection", .proves("connection-9"), arguments: ConnectionForm.allCases)
        func outgoing(_ form: ConnectionForm) async throws {
            let socket = try Socket.listen(on: .loopback(port: 0))
            try form.connect(to: try #require(socket.localAddress), in: site.system, echo())
            let server = try RawClient(acceptedBy: socket)
            server.say("abc")
            server.closeOutput()
            #expect(await site.exits.next().socketError?.framingError == .truncated(receivedBytes: 3))
            await site.system.shutdown()
        }

        @Test("a pause holds back the other frames of a chunk, and the end", arguments: ConnectionForm.allCases)
        func pause(_ form: ConnectionForm) async throws {
            let paused = Inbox<ActorRef<Code>>()
            let script = echo { connection, _, context in
                connection.pauseInput()
                paused.add(context.myself)
            }
            let client = try form.listen(in: site, script)
            client.say("a\nb\n")
            client.closeOutput()
            for _ in 0..<2 {
                let actor = await paused.next()
                for _ in 0..<3 { await actor.inspect { _ in } }
                await actor.inspect { connection in
                    try connection.sendFrame([])
                    connection.resumeInput()
                }
            }
            #expect(client.textUntilClosed() == "<a>\n<b>\n")
            await site.system.shutdown()
        }

        @Test("no frame follows finish()", arguments: ConnectionForm.allCases)
        func finish(_ form: ConnectionForm) async throws {
            let client = try form.listen(in: site, echo { connection, _, _ in connection.finish() })
            client.say("a\nb\n")
            #expect(client.textUntilClosed() == "<a>")
            await site.system.shutdown()
        }

        @Test("a new framing applies to the rest of the chunk", arguments: ConnectionForm.allCases)
        func change(_ form: ConnectionForm) async throws {
            let script = echo { connection, text, _ in
                connection.framing = text == "a" ? .lengthPrefix(sizeBytes: 1, limitBytes: 5) : nil
            }
            let client = try form.listen(in: site, script)
            client.say("a\n\u{2}bcd\ne")
            client.closeOutput()
            #expect(client.textUntilClosed() == "<a><bc><d\ne>")
            await site.system.shutdown()
        }

        @Test(
            "the answers to one chunk of requests stay within the output limit",
            arguments: ConnectionForm.allCases,
            [false, true]
        )
        func largeAnswers(_ form: ConnectionForm, areLate: Bool) async throws {
            let script = echo { connection, _, context in
                if areLate { context.myself.send(Code { connection, _ in try connection.send([0]) }) }
                try connection.send(filler(1 << 20))
            }
            let client = try form.listen(in: site, script)
            client.say(String(repeating: "\n", count: 40))
            let size = 40 * (1 << 20 + (areLate ? 3 : 2))
            #expect(client.read(size) == size)
            await site.system.shutdown()
        }
    }
}
