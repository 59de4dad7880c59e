import Conclave
import ConclaveSystem
import ConclaveTestSupport
import Dispatch
import SocketTestSupport
import Testing

@testable import ConclaveNet

/// Has two connections whose output is never read.
private struct Uploader: Behavior {
    let address: SocketAddress

    func started(_ context: borrowing Context<Int>) throws {
        for _ in 0..<2 {
            try context.connect(to: address) { connection in
                try connection.send(filler(12_000_000))
                connection.finish()
                return Hooked(connection: connection, hooks: Hooks())
            }
        }
    }

    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
}

extension Loopback {
    @Suite("The shutdown of a listener") struct ListenerShutdownTests {
        @Test("all connections run stopping while the handler of another one hangs")
        func together() async throws {
            let stopped = Inbox<Void>()
            let server = try HookServer(Hooks(stopping: { _, _ in stopped.add(()) }))
            var clients: [(RawClient, actor: ActorRef<Code>)] = []
            for _ in 0...20 { clients.append(try await server.connect()) }
            let gate = DispatchSemaphore(value: 0)
            let hangs = Inbox<Void>()
            clients[20].actor.send(
                Code { _, _ in
                    hangs.add(())
                    gate.wait()
                }
            )
            await hangs.next()
            async let shutdown: Void = server.system.shutdown()
            for _ in 0..<20 { await stopped.next() }
            gate.signal()
            await shutdown
            withExtendedLifetime(clients) {}
        }

        @Test("the connections of a listener with cancelHandler do not wait for their work")
        func cancelsWork() async throws {
            let server = try HookServer(options: SpawnOptions(onStop: .cancelHandler))
            let warnings = Guarded<[String]>([])
            server.system.onWarning { line in warnings.withLock { $0.append(line.text) } }
            let (client, actor) = try await server.connect()
            let runs = Inbox<Void>()
            actor.send(
                Code { _, context in
                    context.run({ try await Task.sleep(for: .seconds(3600)) }) { _ in Code { _, _ in } }
                    runs.add(())
                }
            )
            await runs.next()
            await server.system.shutdown()
            #expect(warnings.withLock { $0 } == [])
            withExtendedLifetime(client) {}
        }

        enum Ending: CaseIterable { case none, finish, closeOutput, finishInStopping }

        @Test("a shutdown delivers waiting output", arguments: Watcher.allCases, Ending.allCases)
        func drains(watcher: Watcher, ending: Ending) async throws {
            let unsent = Inbox<Int>()
            let hooks = Hooks(stopping: { connection, _ in
                if ending == .finishInStopping { connection.finish() }
                unsent.add(connection.unsentBytes)
            })
            let server = try HookServer(hooks, watcher)
            let (client, actor) = try await server.connect()
            await actor.inspect { connection in
                try connection.send(filler(12_000_000))
                if ending == .finish { connection.finish() }
                if ending == .closeOutput { connection.closeOutput() }
            }
            let system = server.system
            async let shutdown: Void = system.shutdown()
            #expect(await unsent.next() > 0)
            #expect(client.write(8 << 20) == 8 << 20)
            #expect(client.read() == 12_000_000)
            await shutdown
            #expect(await server.exits.next().isNormal)
        }

        @Test(
            "a shutdown waits for output that only the kernel holds",
            arguments: testSize(
                quick: [(true, false), (false, true)],
                full: [(true, true), (true, false), (false, true), (false, false)]
            )
        )
        func unacknowledged(closesOutput: Bool, reads: Bool) async throws {
            let stopped = Inbox<Void>()
            let hooks = Hooks(stopping: { connection, _ in
                if !closesOutput { connection.finish() }
                stopped.add(())
            })
            let server = try HookServer(hooks)
            let warnings = Guarded<[String?]>([])
            server.system.onWarning { line in warnings.withLock { $0.append(line.fields["event"]) } }
            let (client, actor) = try await server.connect()
            let count = try await fillKernel(of: actor)
            if closesOutput { await actor.inspect { $0.closeOutput() } }
            await actor.inspect { _ in }
            async let shutdown: Void = server.system.shutdown(within: .seconds(reads ? 30 : 3))
            await stopped.next()
            client.write(1)
            if reads { #expect(client.read() == count) }
            await shutdown
            #expect(await server.exits.next().isNormal)
            #expect(warnings.withLock { $0 } == (reads ? [] : ["outputUnacknowledged"]))
            withExtendedLifetime(client) {}
        }

        @Test("a shutdown waits for the output of an actor that has finished before", arguments: [true, false])
        func finishedEarlier(reads: Bool) async throws {
            let server = try HookServer()
            let gaveUp = Inbox<Bool>()
            server.system.onLog { if $0.fields["event"] == "outputUnacknowledged" { gaveUp.add(true) } }
            let (client, actor) = try await server.connect()
            let count = try await fillKernel(of: actor)
            await actor.inspect { $0.finish() }
            #expect(await server.exits.next().isNormal)
            async let shutdown: Void = server.system.shutdown(within: .seconds(reads ? 30 : 3))
            client.write(1)
            if reads { #expect(client.read() == count) }
            await shutdown
            if reads { gaveUp.add(false) }
            #expect(await gaveUp.next() != reads)
            #expect(await server.exits.next().isNormal)
            withExtendedLifetime(client) {}
        }

        private func fillKernel(of actor: ActorRef<Code>) async throws -> Int {
            let socket = try #require(await actor.inspect { $0.socket })
            return RawClient(connecting: socket).write(200 << 20, timeout: .milliseconds(100))
        }

        @Test(
            "output that a shutdown drops is reported, and no actor is killed",
            arguments: testSize(quick: [false], full: [true, false])
        )
        func stalled(finishes: Bool) async throws {
            let server = try HookServer()
            let lines = Inbox<LogLine>()
            server.system.onWarning { if $0.fields["event"] == "outputDropped" { lines.add($0) } }
            let (client, actor) = try await server.connect()
            await actor.inspect { connection in
                try connection.send(filler(12_000_000))
                if finishes { connection.finish() }
            }
            await server.system.shutdown(within: .seconds(5))
            for _ in 0..<2 { #expect(await server.exits.next().isNormal) }
            let count = try #require(await lines.next().fields["count"].flatMap { Int($0) })
            #expect((12_000_000 - client.read()...12_000_000).contains(count))
        }

        @Test("stalled output does not use up the shutdown timeout of the parent")
        func parentTimeout() async throws {
            let system = ActorSystem("uploads", failureOutput: .none)
            let exits = system.collectExits()
            let socket = try Socket.listen(on: .loopback(port: 0))
            let address = try #require(socket.localAddress)
            try system.spawn { Uploader(address: address) }
            await system.shutdown()
            for _ in 0..<2 { #expect(await exits.next().socketError != nil) }
            #expect(await exits.next().isNormal)
            withExtendedLifetime(socket) {}
        }

        @Test("a listener without descriptors logs a warning")
        func exhausted() async {
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("exhausted")
                let events = Inbox<String?>()
                system.onWarning { events.add($0.fields["event"]) }
                let socket = try Socket.listen(on: .loopback(port: 0))
                let hooks = Hooks()
                try system.spawn { Listener(on: socket) { Hooked(connection: $0, hooks: hooks) } }
                let address = try #require(socket.localAddress)
                let first = try RawClient(to: address)
                _ = await hooks.opened.next()
                let second = try FileDescriptor.openSocket(for: address.kernel)
                let limit = exchange(&descriptorLimit.soft, with: 0)
                try second.startConnecting(to: address.kernel)
                while await events.next() != "acceptFailed" {}
                descriptorLimit.soft = limit
                await system.shutdown()
                withExtendedLifetime(first) {}
            }
        }

        @Test("a full listener logs a warning, and may have a shutdown timeout")
        func full() async throws {
            let system = ActorSystem("full")
            let events = Inbox<String?>()
            system.onWarning { events.add($0.fields["event"]) }
            let socket = try Socket.listen(on: .loopback(port: 0))
            try system.spawn(options: SpawnOptions(shutdown: .default)) {
                Listener(on: socket, maximumConnections: 1) { Hooked(connection: $0, hooks: Hooks()) }
            }
            let clients = try (0..<2).map { _ in try RawClient(to: try #require(socket.localAddress)) }
            while await events.next() != "listenerFull" {}
            #expect(clients[1].untilClosed() == [])
            await system.shutdown()
        }
    }
}
