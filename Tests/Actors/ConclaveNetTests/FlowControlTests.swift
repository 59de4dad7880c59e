import Conclave
import SocketTestSupport
import Testing

@testable import ConclaveNet

extension Loopback {
    @Suite("Flow control") struct FlowControlTests {
        private let echo = Hooks(received: { connection, bytes, _ in try connection.send(bytes) })

        @Test("a burst above the output limit succeeds if the kernel takes it")
        func burst() async throws {
            let server = try HookServer(limitBytes: 32 << 10)
            let (client, actor) = try await server.connect()
            actor.send(
                Code { connection, _ in
                    for _ in 0..<40 { try connection.send(filler(1000)) }
                    connection.finish()
                }
            )
            #expect(client.read() == 40_000)
            await server.system.shutdown()
        }

        @Test("an actor gets the answers to its pipelined requests", arguments: [true, false], [1, 4])
        func pipelining(isAccepted: Bool, answerFactor: Int) async throws {
            let counts = Inbox<Int>()
            let hooks = Hooks(received: { _, bytes, _ in counts.add(bytes.count) })
            let server = try HookServer(hooks)
            let listener = try Socket.listen(on: .loopback(port: 0))
            if !isAccepted {
                try server.system.connect(to: try #require(listener.localAddress)) {
                    Hooked(connection: $0, hooks: hooks)
                }
            }
            let peer = try isAccepted ? RawClient(to: server.address) : RawClient(acceptedBy: listener)
            peer.socket.shrinkBuffers()
            await hooks.opened.next().inspect { try $0.send(filler(14_000_000)) }
            for _ in 0..<140 { try #require(peer.write(peer.read(100_000) * answerFactor) == 100_000 * answerFactor) }
            var total = 0
            while total < 14_000_000 * answerFactor { total += await counts.next() }
            await server.system.shutdown()
        }

        @Test("an actor whose one send exceeds the output limit still takes a larger upload")
        func uploadAfterLargeSend() async throws {
            let server = try HookServer(limitBytes: 1 << 20)
            let (client, actor) = try await server.connect()
            client.socket.shrinkBuffers()
            await actor.inspect { connection in
                connection.socket?.shrinkBuffers()
                try connection.send(filler(4 << 20))
            }
            #expect(client.write(4 << 20) == 4 << 20)
            #expect(client.read(4 << 20) == 4 << 20)
            await server.system.shutdown()
        }

        @Test("a client that never reads occupies far less than the output limit", arguments: Watcher.allCases)
        func readAhead(watcher: Watcher) async throws {
            let server = try HookServer(echo, watcher)
            let (client, actor) = try await server.connect()
            client.socket.shrinkBuffers()
            await actor.inspect { $0.socket?.shrinkBuffers() }
            let count = client.write(16 << 20, timeout: .milliseconds(300))
            #expect(count < 6 << 20)
            client.closeOutput()
            #expect(client.read() == count)
            await server.system.shutdown()
        }

        @Test("a server can answer a greeting with pipelined requests", arguments: [20, 140], [1, 4])
        func requestsAfterGreeting(requests: Int, answerFactor: Int) async throws {
            let hooks = Hooks(received: { connection, bytes, _ in
                if bytes == [1] { try connection.send(filler(requests * 100_000)) }
            })
            let server = try HookServer(hooks)
            let (peer, actor) = try await server.connect()
            peer.socket.shrinkBuffers()
            await actor.inspect { $0.socket?.shrinkBuffers() }
            _ = send([1], on: peer.socket)
            for _ in 0..<requests {
                try #require(peer.write(peer.read(100_000) * answerFactor) == 100_000 * answerFactor)
            }
            await server.system.shutdown()
        }

        @Test("the input of a client waits while later answers are unsent", arguments: [true, false])
        func laterAnswers(arePlainMessages: Bool) async throws {
            let system = ActorSystem("worker", workers: 2, failureOutput: .none)
            let answered = Inbox<Void>()
            let answer = Code { connection, _ in
                try connection.send(filler(12_000_000))
                answered.add(())
            }
            let hooks = Hooks(received: { _, _, context in
                if arePlainMessages { context.myself.send(answer) } else { context.run({}, then: { _ in answer }) }
            })
            let listener = try Socket.listen(on: .loopback(port: 0))
            try system.connect(to: try #require(listener.localAddress)) { Hooked(connection: $0, hooks: hooks) }
            let peer = try RawClient(acceptedBy: listener)
            peer.socket.shrinkBuffers()
            await hooks.opened.next().inspect { $0.socket?.shrinkBuffers() }
            peer.write(1)
            await answered.next()
            // More than the kernel holds, so the connection has read some of it.
            #expect(peer.write(4 << 20) == 4 << 20)
            #expect(peer.read(10_000_000) == 10_000_000)
            await system.shutdown()
        }

        @Test("a client that never reads has to wait, and loses nothing", arguments: Watcher.allCases)
        func neverReads(watcher: Watcher) async throws {
            let server = try HookServer(echo, watcher, limitBytes: 1 << 20)
            let (client, _) = try await server.connect()
            let count = client.write(200 << 20, timeout: .milliseconds(300))
            #expect(count < 200 << 20)
            #expect(client.read(count) == count)
            await server.system.shutdown()
        }

        @Test("without the automatic pause, input arrives although output waits")
        func noAutomaticPause() async throws {
            let unsent = Inbox<Int>()
            let server = try HookServer(Hooks(received: { connection, _, _ in unsent.add(connection.unsentBytes) }))
            let (client, actor) = try await server.connect()
            await actor.inspect { try $0.send(filler(16 << 20)) }
            client.write(1)
            await actor.inspect { $0.pausesInputAutomatically = false }
            #expect(await unsent.next() > 1 << 20)
            await server.system.shutdown()
        }

        @Test("outputDrained streams to a client that has closed its half")
        func streaming() async throws {
            let hooks = Hooks(
                received: { connection, bytes, _ in try connection.send(bytes) },
                drained: { try $0.send(filler(100_000)) }
            )
            let server = try HookServer(hooks, limitBytes: 100_000)
            let (client, _) = try await server.connect()
            client.write(1)
            client.closeOutput()
            #expect(client.read(20 << 20) == 20 << 20)
            await server.system.shutdown()
        }

        @Test(
            "the guide's relay passes on the bytes before a reset, and logs it",
            arguments: [true, false],
            [0, 200 << 20]
        )
        func relayReset(byServer: Bool, uploadBytes: Int) async throws {
            let system = ActorSystem("relay", workers: 2, failureOutput: .none)
            let exits = system.collectExits()
            let events = Inbox<String?>()
            system.onWarning { events.add($0.fields["event"]) }
            let front = try Socket.listen(on: .loopback(port: 0))
            let back = try Socket.listen(on: .loopback(port: 0))
            try startRelay(on: front, to: HostAddress(try #require(back.localAddress)), in: system)
            for _ in 0..<10 {
                var peers = [try RawClient(to: try #require(front.localAddress)), try RawClient(acceptedBy: back)]
                if !byServer { peers.reverse() }
                peers[0].write(1)
                #expect(peers[1].read(1) == 1)
                peers[0].write(uploadBytes, timeout: .milliseconds(20))
                peers[1].socket.resetWhenClosed()
                peers.removeLast().write(13)
                #expect(peers[0].read() == 13)
                for _ in 0..<2 { _ = await exits.next() }
            }
            while await events.next() != "actorFailed" {}
            await system.shutdown()
        }

        @Test("the guide's relay slows a fast sender, and passes on each half-close")
        func relay() async throws {
            let system = ActorSystem("relay", workers: 2)
            let exits = system.collectExits()
            let front = try Socket.listen(on: .loopback(port: 0))
            let back = try Socket.listen(on: .loopback(port: 0))
            try startRelay(on: front, to: HostAddress(try #require(back.localAddress)), in: system)
            let client = try RawClient(to: try #require(front.localAddress))
            let server = try RawClient(acceptedBy: back)
            for (sender, receiver) in [(client, server), (server, client)] {
                let count = sender.write(200 << 20, timeout: .milliseconds(300))
                #expect(count < 200 << 20)
                sender.closeOutput()
                #expect(receiver.read(count) == count)
                #expect(receiver.untilClosed() == [])
            }
            for _ in 0..<2 { #expect(await exits.next().isNormal) }
            await system.shutdown()
        }
    }
}
