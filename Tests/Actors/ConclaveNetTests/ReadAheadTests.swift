import Conclave
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveNet

extension Loopback {
    /// The clock stands still unless a test moves it, so no timer hides a missed event.
    @Suite("Input that a listener's connections read ahead") struct ReadAheadTests {
        private typealias Peer = (client: RawClient, actor: ActorRef<Code>)

        private let echo = Hooks(received: { connection, bytes, _ in try connection.send(bytes) })
        private let clock = StoppedClock()
        private let system: ActorSystem

        init() { system = clock.makeSystem() }

        private func shutdown() async {
            clock.resume()
            await system.shutdown()
        }

        /// Connects clients one by one. Each writes `bytes`, and does not read the 2 MiB that its actor has sent.
        private func connect(_ count: Int, to server: HookServer, writing bytes: Int = 0) async throws -> [Peer] {
            var peers: [Peer] = []
            for _ in 0..<count {
                let (client, actor) = try await server.connect()
                client.socket.shrinkBuffers()
                await actor.inspect { connection in
                    connection.socket?.shrinkBuffers()
                    try connection.send(filler(2 << 20))
                }
                try #require(client.write(bytes) == bytes)
                peers.append((client, actor))
            }
            return peers
        }

        /// Each message lets the connection take a turn.
        private func takeTurns(_ peer: Peer) async { for _ in 0..<200 { await peer.actor.inspect { _ in } } }

        @Test(
            "beyond the shared limit, a client waits until another reads or ends",
            arguments: testSize(quick: [(true, 3), (false, 0)], full: [(true, 0), (true, 3), (false, 0), (false, 3)])
        )
        func sharedLimit(otherReads: Bool, other: Int) async throws {
            let server = try HookServer(echo, system: system)
            let others = try await connect(4, to: server, writing: 16 << 20)
            // A connection that fills the rest of the limit, and leaves while it waits.
            let leaver = try await connect(1, to: server)[0]
            leaver.client.write(16 << 20, timeout: .milliseconds(300))
            let client = try await connect(1, to: server)[0].client
            let count = client.write(12 << 20, timeout: .milliseconds(300))
            #expect(count < 4 << 20)
            leaver.actor.kill()
            if otherReads { #expect(others[other].client.read(18 << 20) == 18 << 20) }
            if !otherReads { others[other].actor.kill() }
            #expect(client.write(12 << 20 - count) == 12 << 20 - count)
            #expect(client.read(14 << 20) == 14 << 20)
            await shutdown()
            withExtendedLifetime(others) {}
        }

        @Test("beyond their limit, a frame waits until another is finished or has stalled", arguments: [false, true])
        func unfinishedFrames(othersStall: Bool) async throws {
            let hooks = Hooks(received: { connection, _, _ in try connection.send([1]) })
            let server = try HookServer(hooks, readAheadBytes: 0, system: system)
            var clients: [RawClient] = []
            var actors: [ActorRef<Code>] = []
            var counts: [Int] = []
            for index in 0..<3 {
                let (client, actor) = try await server.connect()
                client.socket.shrinkBuffers()
                await actor.inspect { connection in
                    connection.socket?.shrinkBuffers()
                    connection.framing = .lengthPrefix(limitBytes: 4 << 20)
                }
                _ = send([0, 64, 0, 0], on: client.socket)
                counts.append(index < 2 ? client.write(3 << 20) : client.write(3 << 20, timeout: .milliseconds(300)))
                clients.append(client)
                actors.append(actor)
            }
            #expect(counts[0] == 3 << 20 && counts[1] == 3 << 20 && counts[2] < 1 << 20)
            // The first period has had input, and the second has none.
            for _ in 0..<(othersStall ? 2 : 0) {
                await takeTurns((clients[0], actors[0]))
                clock.advance(by: .seconds(10))
            }
            for index in othersStall ? [2] : [0, 2] {
                clients[index].write(4 << 20 - counts[index])
                #expect(clients[index].read(1) == 1)
            }
            await shutdown()
            withExtendedLifetime(clients) {}
        }

        @Test("a listener warns once a minute that the shared limit makes clients wait")
        func warning() async throws {
            let lines = Inbox<String>()
            let count = Guarded(0)
            system.onWarning { line in
                guard line.text.contains("readAheadLimitBytes") else { return }
                count.withLock { $0 += 1 }
                lines.add(line.text)
            }
            let server = try HookServer(echo, readAheadBytes: 0, system: system)
            var peers = try await connect(2, to: server, writing: 4 << 20)
            #expect(count.withLock { $0 } == 0)
            peers += try await connect(2, to: server)
            for peer in peers[2...] { peer.client.write(4 << 20, timeout: .milliseconds(300)) }
            _ = await lines.next()
            for peer in peers { await takeTurns(peer) }
            #expect(count.withLock { $0 } == 1)
            for peer in peers { peer.actor.kill() }
            await shutdown()
        }

        @Test("clients that write before they read all finish, also beside one that never reads")
        func crowd() async throws {
            let server = try HookServer(echo, system: system)
            let peers = try await connect(12, to: server)
            let counts = Inbox<Int>()
            for (index, peer) in peers.enumerated() {
                let socket = peer.client.socket
                Thread.detachNewThread {
                    let client = RawClient(connecting: socket)
                    let count = client.write(17 << 20) + 2 << 20
                    counts.add(index == 0 ? count : client.read(count))
                }
            }
            for _ in peers { #expect(await counts.next() == 19 << 20) }
            await shutdown()
            withExtendedLifetime(peers) {}
        }

        @Test("input that causes no output arrives although the shared limit is reached")
        func upload() async throws {
            clock.resume()
            let server = try HookServer(system: system)
            let peers = try await connect(6, to: server, writing: 17 << 20)
            await shutdown()
            withExtendedLifetime(peers) {}
        }

        @Test("a higher output limit raises the shared limit")
        func higherOutputLimit() async throws {
            let server = try HookServer(echo, limitBytes: 40 << 20, system: system)
            for peer in try await connect(4, to: server, writing: 40 << 20) { peer.actor.kill() }
            await shutdown()
        }

        @Test("a listener can choose the shared limit", arguments: [(0, 2), (Int.max, 6)])
        func chosenLimit(bytes: Int, clients: Int) async throws {
            let server = try HookServer(echo, readAheadBytes: bytes, system: system)
            for peer in try await connect(clients, to: server, writing: 16 << 20) { peer.actor.kill() }
            await shutdown()
        }

        @Test("an actor that answers later gets the input no faster than it answers")
        func pace() async throws {
            let unanswered = Guarded(0)
            let hooks = Hooks(received: { _, bytes, _ in unanswered.withLock { $0 += bytes.count } })
            let peer = try await connect(1, to: HookServer(hooks, system: system), writing: 12 << 20)[0]
            #expect(peer.client.read(2 << 20) == 2 << 20)
            for _ in 0..<8 {
                await takeTurns(peer)
                let count = unanswered.withLock { exchange(&$0, with: 0) }
                #expect((1...768 << 10).contains(count))
                await peer.actor.inspect { try $0.send(filler(count)) }
                #expect(peer.client.read(count) == count)
            }
            await shutdown()
        }

        @Test("a full buffer passes on its excess no faster than the actor answers")
        func paceOfExcess() async throws {
            let total = Guarded(0)
            let hooks = Hooks(received: { _, bytes, _ in total.withLock { $0 += bytes.count } })
            let peer = try await connect(1, to: HookServer(hooks, system: system), writing: 16 << 20)[0]
            peer.client.write(16 << 20, timeout: .milliseconds(300))
            #expect(total.withLock { $0 } <= 768 << 10)
            await shutdown()
        }

        @Test("only the first of many large requests waits", arguments: [(true, 1), (false, 64)])
        func largeRequests(isLate: Bool, parts: Int) {
            var pace = InputPace(outputLimitBytes: 16 << 20)
            var waits = 0
            for _ in 0..<10 {
                for _ in 0..<4 {
                    if !pace.allowsInput {
                        waits += 1
                        pace.wait(now: 0)
                        pace.wait(now: .max)
                    }
                    pace.countInput(sizeBytes: 256 << 10)
                }
                for _ in 0..<parts { pace.countAnswer(sizeBytes: (1 << 20) / parts, isLate: isLate) }
            }
            #expect(waits == 1)
        }

        @Test("input that gets no answer arrives after at most three waits")
        func noAnswers() async throws {
            let total = Guarded(0)
            let hooks = Hooks(received: { _, bytes, _ in total.withLock { $0 += bytes.count } })
            let peer = try await connect(1, to: HookServer(hooks, system: system), writing: 16 << 20)[0]
            peer.client.closeOutput()
            #expect(peer.client.read(2 << 20) == 2 << 20)
            for _ in 0..<3 {
                await takeTurns(peer)
                clock.advance(by: .milliseconds(100))
            }
            #expect(peer.client.untilClosed() == [])
            #expect(total.withLock { $0 } == 16 << 20)
            await shutdown()
        }
    }
}
