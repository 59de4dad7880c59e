import Conclave
import ConclaveTestSupport
import Dispatch
import SocketTestSupport
import Testing

@testable import ConclaveNet

/// Continues after a half-close, and does not implement `outputFailed`.
private struct Feed: ConnectionBehavior {
    let connection: Connection
    let ends: Inbox<(failure: SocketError?, actor: ActorRef<Code>)>

    func receive(_ code: consuming Code, _ context: borrowing Context<Code>) throws {
        try code.run(connection, context)
    }
    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Code>) {}

    func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Code>) {
        ends.add((failure, context.myself))
    }
}

private struct SlowStore: AsyncBehavior {
    func receive(_ reply: consuming Reply<UInt8>, _ context: borrowing Context<Reply<UInt8>>) async throws {
        // Lets the half-close arrive first. The test must pass in either order.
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

        @Test("a loss after a half-close ends an actor that has endless work", arguments: Watcher.allCases)
        func endlessWork(watcher: Watcher) async throws {
            let warnings = Inbox<LogLine>()
            system.onWarning { warnings.add($0) }
            let hooks = Hooks(received: { _, _, context in
                context.run({ try await Task.sleep(for: .seconds(3600)) }, then: { _ in Code { _, _ in } })
            })
            let server = try HookServer(hooks, watcher, system: system)
            let address: String
            do {
                let (client, actor) = try await server.connect()
                address = "\(try #require(client.socket.localAddress))"
                client.write(1)
                client.closeOutput()
                while await actor.inspect({ $0.resource.driver.withLock { $0.life.owner == .running } }) {}
                // The other machine answers a keepalive probe in the same way.
                client.socket.resetWhenClosed()
            }
            #expect(await server.exits.next().isNormal)
            let line = await warnings.next()
            #expect(line.fields["event"] == "resultsDropped" && line.fields["count"] == "1")
            #expect(line.text.contains(address))
            await system.shutdown()
        }

        enum Work: CaseIterable { case none, finite, endless }

        @Test("after its own inputEnded, a loss gives the actor's work the time of a stop", arguments: Work.allCases)
        func lateLoss(work: Work) async throws {
            let clock = StoppedClock()
            let timed = clock.makeSystem()
            let exits = timed.collectExits()
            let ends = Inbox<(failure: SocketError?, actor: ActorRef<Code>)>()
            let socket = try Socket.listen(on: .loopback(port: 0))
            try timed.spawn { Listener(on: socket) { Feed(connection: $0, ends: ends) } }
            let gate = Channel<Void>(capacity: 1)
            let isDone = Guarded(false)
            let actor: ActorRef<Code>
            do {
                let client = try RawClient(to: try #require(socket.localAddress))
                client.closeOutput()
                actor = await ends.next().actor
                actor.send(
                    Code { _, context in
                        guard work != .none else { return }
                        context.run({ try await gate.receive() }) { _ in Code { _, _ in isDone.withLock { $0 = true } }
                        }
                    }
                )
                await actor.inspect { _ in }
                client.socket.resetWhenClosed()
            }
            while work != .none, await actor.inspect({ $0.resource.driver.withLock { $0.life.owner == .running } }) {}
            if work == .finite { try await gate.send(()) }
            if work == .endless { clock.advance(by: .seconds(5)) }
            #expect(await exits.next().isNormal)
            #expect(isDone.withLock { $0 } == (work == .finite))
            clock.resume()
            await timed.shutdown()
            await system.shutdown()
        }

        @Test("both sides of a connection have keepalive, and know the other side after its end")
        func keepAlive() async throws {
            let server = try HookServer(system: system)
            try system.connect(to: server.address) { Hooked(connection: $0, hooks: server.hooks) }
            var resources: [ConnectionResource] = []
            for _ in 0..<2 {
                let actor = await server.hooks.opened.next()
                #expect(await actor.inspect { $0.socket?.hasKeepAlive == true })
                resources.append(await actor.inspect { $0.resource })
            }
            await system.shutdown()
            #expect(resources.allSatisfy { $0.peer?.description.hasPrefix("127.0.0.1:") == true })
            #expect(resources.count { $0.peer?.description == "\(server.address)" } == 1)
        }

        @Test(
            "an outgoing connection fails its actor if it is lost, but not if it is closed",
            arguments: [true, false]
        )
        func lostServer(resets: Bool) async throws {
            let exits = system.collectExits()
            let listener = try Socket.listen(on: .loopback(port: 0))
            let hooks = Hooks()
            try system.connect(to: try #require(listener.localAddress)) { Hooked(connection: $0, hooks: hooks) }
            do {
                let server = try RawClient(acceptedBy: listener)
                _ = await hooks.opened.next()
                if resets { server.socket.resetWhenClosed() }
            }
            #expect(await (exits.next().socketError != nil) == resets)
            await system.shutdown()
        }

        @Test("inputEnded learns of output that is lost after finish", .proves("connection-2"))
        func lossAfterFinish() async throws {
            let exits = system.collectExits()
            let ends = Inbox<(failure: SocketError?, actor: ActorRef<Code>)>()
            try system.connect(to: try freeAddress()) { connection in
                try connection.send([1])
                connection.finish()
                return Feed(connection: connection, ends: ends)
            }
            try #require(await exits.next().isNormal)
            #expect(await ends.next().failure?.operation == .connect)
            await system.shutdown()
        }

        @Test("a refused connection fails its actor, even without output")
        func refusal() async throws {
            let exits = system.collectExits()
            try system.connect(to: try freeAddress()) { Hooked(connection: $0, hooks: Hooks()) }
            #expect(await exits.next().socketError?.operation == .connect)
            await system.shutdown()
        }

        enum Situation: CaseIterable { case paused, sending, finishing }

        @Test(
            "a client's reset is a normal end with a known loss",
            .proves("connection-2"),
            arguments: Watcher.allCases,
            Situation.allCases
        )
        func reset(watcher: Watcher, situation: Situation) async throws {
            let unsent = Inbox<Int>()
            let hooks = Hooks(stopping: { connection, _ in unsent.add(connection.unsentBytes) })
            let server = try HookServer(hooks, watcher, system: system)
            do {
                let (client, actor) = try await server.connect()
                await actor.inspect { connection in
                    if situation == .paused { connection.pauseInput() } else { try connection.send(filler(16 << 20)) }
                    if situation == .finishing { connection.finish() }
                }
                client.write(1)
                client.socket.resetWhenClosed()
            }
            #expect(await server.exits.next().isNormal)
            let lostBytes = await unsent.next()
            #expect((lostBytes == 0) == (situation == .paused))
            await system.shutdown()
        }

        @Test("output for a closed port fails the actor", .proves("connection-2"), arguments: [true, false])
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

        @Test("the descriptor of an abandoned handler closes", .proves("connection-4"))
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
            @Test("the connection of a handler that traps closes", .proves("connection-4"))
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
