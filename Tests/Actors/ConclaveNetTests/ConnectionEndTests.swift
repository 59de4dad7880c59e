import Conclave
import ConclaveNet
import Dispatch
import SocketTestSupport
import Testing

/// Continues after a half-close, and does not implement `outputFailed`.
private struct Feed: ConnectionBehavior {
    let connection: Connection
    let ticks: Bool
    let ends: Inbox<SocketError?>

    func receive(_ tick: consuming UInt8, _ context: borrowing Context<UInt8>) throws { try connection.send([tick]) }
    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<UInt8>) {}

    func inputEnded(_ failure: SocketError?, _ context: borrowing Context<UInt8>) {
        ends.add(failure)
        if ticks { context.every(.milliseconds(1)) { 65 } }
    }
}

private struct SlowStore: AsyncBehavior {
    func receive(_ reply: consuming Reply<UInt8>, _ context: borrowing Context<Reply<UInt8>>) async throws {
        try await Task.sleep(for: .milliseconds(20))
        reply(7)
    }
}

extension Loopback {
    @Suite("The end of a connection") struct ConnectionEndTests {
        private let system = ActorSystem("ends", workers: 2, failureOutput: .none)

        @Test("a client that half-closes gets the answers of asks and background work", arguments: [true, false])
        func lateAnswer(asks: Bool) async throws {
            let store = try system.spawn { SlowStore() }
            let hooks = Hooks(received: { _, _, context in
                func answer(_ result: Result<UInt8, any Error>) -> Code {
                    Code { connection, _ in try connection.send([result.get()]) }
                }
                if asks {
                    context.ask(store, { $0 }) { answer($0) }
                } else {
                    context.run({ try await store.ask { $0 } }, then: answer)
                }
            })
            let (client, _) = try await HookServer(hooks, system: system).connect()
            client.write(1)
            client.closeOutput()
            #expect(client.untilClosed() == [7])
            await system.shutdown()
        }

        @Test("background work that never ends does not keep a half-closed connection")
        func endlessWork() async throws {
            let hooks = Hooks(received: { _, _, context in
                context.run({ try await Task.sleep(for: .seconds(3600)) }, then: { _ in Code { _, _ in } })
            })
            let (client, _) = try await HookServer(hooks, system: system).connect()
            client.write(1)
            client.closeOutput()
            #expect(client.untilClosed() == [])
            await system.shutdown()
        }

        @Test("a loss after a half-close fails the actor", arguments: Watcher.allCases, [true, false])
        func lateLoss(watcher: Watcher, ticks: Bool) async throws {
            let exits = system.collectExits()
            let ends = Inbox<SocketError?>()
            let socket = try Socket.listen(on: .loopback(port: 0))
            let events = try watcher.make(for: system)
            try system.spawn {
                Listener(on: socket, 1, 1 << 20, events: events, { _ in }) {
                    Feed(connection: $0, ticks: ticks, ends: ends)
                }
            }
            do {
                let client = try RawClient(to: try #require(socket.localAddress))
                client.closeOutput()
                #expect(await ends.next() == nil)
                if !ticks { client.socket.resetWhenClosed() }
            }
            #expect(await exits.next().socketError != nil)
            await system.shutdown()
        }

        enum Situation: CaseIterable { case paused, sending, finishing }

        @Test("a reset fails an actor that is paused or has output", arguments: Watcher.allCases, Situation.allCases)
        func reset(watcher: Watcher, situation: Situation) async throws {
            let server = try HookServer(Hooks(), watcher, system: system)
            do {
                let (client, actor) = try await server.connect()
                await actor.inspect { connection in
                    if situation == .paused { connection.pauseInput() } else { try connection.send(filler(16 << 20)) }
                    if situation == .finishing { connection.finish() }
                }
                client.write(1)
                client.socket.resetWhenClosed()
            }
            #expect(await server.exits.next().socketError != nil)
            await system.shutdown()
        }

        @Test("output for a closed port fails the actor", arguments: [true, false])
        func closedPort(finishes: Bool) async throws {
            let exits = system.collectExits()
            try system.connect(to: try freeAddress()) { connection in
                try connection.send([1])
                if finishes { connection.finish() }
                return Hooked(connection: connection, hooks: Hooks())
            }
            #expect(await exits.next().socketError?.operation == .connect)
            await system.shutdown()
        }

        @Test("after closeOutput, input still arrives and a send fails the actor")
        func closedOutput() async throws {
            let server = try HookServer(
                Hooks(received: { connection, bytes, _ in try connection.send(bytes) }),
                system: system
            )
            let (client, actor) = try await server.connect()
            await actor.inspect { $0.closeOutput() }
            #expect(client.untilClosed() == [])
            client.write(1)
            #expect(await server.exits.next().socketError?.operation == .send)
            await system.shutdown()
        }

        @Test("the descriptor of an abandoned handler closes")
        func abandoned() async throws {
            let (client, actor) = try await HookServer(system: system).connect()
            let closes = Inbox<AsyncStream<Never>?>()
            let gate = DispatchSemaphore(value: 0)
            actor.send(
                Code { connection, _ in
                    closes.add(connection.socket?.watchClose())
                    gate.wait()
                    try connection.send([1])
                }
            )
            let closed = try #require(await closes.next())
            actor.kill()
            #expect(client.untilClosed() == [])
            for await _ in closed {}
            gate.signal()
            await system.shutdown()
        }

        #if os(Linux)
            @Test("the connection of a handler that traps closes")
            func trapped() async {
                await #expect(processExitsWith: .success) {
                    let system = ActorSystem("traps", trapIsolation: .upTo(1), failureOutput: .none)
                    let hooks = Hooks(received: { _, _, _ in fatalError("planted") })
                    let (client, _) = try await HookServer(hooks, system: system).connect()
                    client.write(1)
                    #expect(client.untilClosed() == [])
                }
                await system.shutdown()
            }
        #endif
    }
}
