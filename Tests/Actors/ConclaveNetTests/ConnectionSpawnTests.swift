import Conclave
import ConclaveTestSupport
import SocketTestSupport
import Testing

@testable import ConclaveNet

private protocol Deaf: ConnectionBehavior where Message == Never {
    init(connection: Connection)
}

extension Deaf {
    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) {}
}

private struct LateStart: Deaf {
    let connection: Connection
    func started(_ context: borrowing Context<Never>) async {}
}

private struct LateOpening: Deaf {
    let connection: Connection
    func connectionOpened(_ context: borrowing Context<Never>) async {}
}

private struct LateEnd: Deaf {
    let connection: Connection
    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Never>) async throws {}
}

private struct LateDrain: Deaf {
    let connection: Connection
    func outputDrained(_ context: borrowing Context<Never>) async throws {}
}

private struct LateFailure: Deaf {
    let connection: Connection
    func outputFailed(_ failure: SocketError, _ context: borrowing Context<Never>) async {}
}

private struct Broken: Error {}

extension Loopback {
    @Suite("The start and failure of a connection's actor") struct ConnectionSpawnTests {
        private let site = ConnectionSite()

        private func expectRefusal<Refused: Deaf>(of type: Refused.Type, _ hook: String) throws {
            let socket = try Socket.listen(on: .loopback(port: 0))
            let address = try #require(socket.localAddress)
            let errors = [
                #expect(throws: (any Error).self) {
                    try site.system.spawn { Listener(on: socket) { Refused(connection: $0) } }
                },
                #expect(throws: (any Error).self) { try site.system.connect(to: address) { Refused(connection: $0) } },
            ]
            for text in errors.map({ String(describing: $0) }) {
                #expect(text.contains("declares \(hook) as async") && text.contains("an AsyncConnectionBehavior"))
            }
        }

        @Test("a listener and connect refuse a synchronous behaviour with an async hook")
        func awaitingHooks() async throws {
            try expectRefusal(of: LateStart.self, "started")
            try expectRefusal(of: LateOpening.self, "connectionOpened")
            try expectRefusal(of: LateEnd.self, "inputEnded")
            try expectRefusal(of: LateDrain.self, "outputDrained")
            try expectRefusal(of: LateFailure.self, "outputFailed")
            await site.system.shutdown()
        }

        @Test("a listener refuses invalid options at its start")
        func invalidOptions() async {
            let options = SpawnOptions(shutdown: .timeout(.seconds(-1)))
            #expect(throws: (any Error).self) {
                try ConnectionForm.synchronous.listen(in: site, options: options, Script())
            }
            await site.system.shutdown()
        }

        @Test(
            "a full mailbox loses no input and no output",
            .proves("connection-10"),
            arguments: ConnectionForm.allCases,
            [Mailbox.Overflow.dropOldest, .dropNewest, .suspendSender]
        )
        func fullMailbox(_ form: ConnectionForm, _ overflow: Mailbox.Overflow) async throws {
            let script = Script(started: Code { connection, _ in connection.framing = .lines(limitBytes: 5) }) {
                connection,
                line,
                context in
                for _ in 0..<3 { context.myself.send(Code { _, _ in }) }
                try connection.sendFrame(line)
                for _ in 0..<3 { context.myself.send(Code { _, _ in }) }
            }
            let options = SpawnOptions(mailbox: .bounded(1, overflow: overflow))
            let client = try form.listen(in: site, options: options, script)
            let text = (1...300).map { "\($0)\n" }.joined()
            client.say(text)
            client.closeOutput()
            #expect(client.textUntilClosed() == text)
            await site.system.shutdown()
        }

        @Test("the actor has the listener's options, but is not restarted", arguments: ConnectionForm.allCases)
        func staysTemporary(_ form: ConnectionForm) async throws {
            let script = Script(received: { _, _, context in
                for _ in 0..<2 { context.myself.send(Code { _, _ in }) }
            })
            let options = SpawnOptions(restart: .permanent, mailbox: .bounded(1, overflow: .fail))
            let client = try form.listen(in: site, options: options, script)
            client.say("a")
            guard case .failed(let error) = await site.exits.next() else { throw Broken() }
            #expect(error is MailboxOverflow)
            await site.system.shutdown()
        }

        private func expectFailure(naming address: SocketAddress?) async throws {
            let peer = try #require(address).description
            let line = await site.line("actorFailed")
            #expect(line.text.contains("(peer \(peer))"))
            #expect(line.fields["peer"] == peer)
            await site.system.shutdown()
        }

        @Test("the failure of a handler names the client", arguments: ConnectionForm.allCases)
        func handlerThrows(_ form: ConnectionForm) async throws {
            let client = try form.listen(in: site, Script(received: { _, _, _ in throw Broken() }))
            let address = client.socket.localAddress
            client.say("a")
            try await expectFailure(naming: address)
        }

        @Test("the failure of started names the client", arguments: ConnectionForm.allCases)
        func startThrows(_ form: ConnectionForm) async throws {
            let socket = try Socket.listen(on: .loopback(port: 0))
            // The client connects first, because its connection is reset at once.
            let client = try RawClient(to: try #require(socket.localAddress))
            let address = client.socket.localAddress
            try form.listen(on: socket, in: site.system, Script(started: Code { _, _ in throw Broken() }))
            try await expectFailure(naming: address)
            withExtendedLifetime(client) {}
        }

        @Test("the failure of a refused connection names the server", arguments: ConnectionForm.allCases)
        func refused(_ form: ConnectionForm) async throws {
            let address = try freeAddress()
            try form.connect(to: address, in: site.system)
            try await expectFailure(naming: address)
        }
    }
}
