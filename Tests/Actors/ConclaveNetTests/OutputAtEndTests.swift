import Conclave
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveNet

private struct Planted: Error {}

extension Loopback {
    /// Only the tests move the clock.
    @Suite("The output of an actor that ends") final class OutputAtEndTests: Sendable {
        private static let size = 12_000_000

        private let clock = StoppedClock()
        private let server: HookServer
        private let stopped = Inbox<Void>()
        private let warnings = Guarded<[LogLine]>([])

        init() throws {
            let hooks = Hooks(stopping: { [stopped] _, _ in stopped.add(()) })
            server = try HookServer(hooks, system: clock.makeSystem())
            server.system.onWarning { [weak self] line in
                if line.level == .warning { self?.warnings.withLock { $0.append(line) } }
            }
        }

        /// Returns the warnings.
        @discardableResult
        private func shutdown() async -> [LogLine] {
            clock.resume()
            await server.system.shutdown()
            return warnings.withLock { $0 }
        }

        private func download(_ size: Int = OutputAtEndTests.size) async throws -> (RawClient, ActorRef<Code>) {
            let (client, actor) = try await server.connect()
            await actor.inspect { try $0.send(filler(size)) }
            return (client, actor)
        }

        @Test("a stop delivers all output and a clean end", .proves("connection-5"), arguments: [true, false])
        func stop(byItself: Bool) async throws {
            let (client, actor) = try await download()
            if byItself { actor.send(Code { _, context in context.stop() }) } else { actor.stop() }
            await stopped.next()
            client.write(1)
            #expect(client.read(Self.size) == Self.size)
            #expect(client.ending() == .endOfStream)
            #expect(await server.exits.next().isNormal)
            #expect(await shutdown() == [])
        }

        @Test(
            "a failure or a kill resets the connection",
            .proves("connection-5"),
            arguments: [true, false],
            [0, size]
        )
        func reset(fails: Bool, size: Int) async throws {
            let (client, actor) = try await download(size)
            if fails { actor.send(Code { _, _ in throw Planted() }) } else { actor.kill() }
            _ = await server.exits.next()
            #expect(client.ending() == .failed(SocketError(.receive, code: ECONNRESET)))
            let events = await shutdown().map { $0.fields["event"] }
            #expect(events.contains("outputDropped") == (fails && size > 0))
        }

        @Test("a stop resets clients that never read, and two warnings count all", .proves("connection-5"))
        func stalled() async throws {
            var clients: [RawClient] = []
            for _ in 0..<4 {
                let (client, actor) = try await download()
                clients.append(client)
                actor.send(Code { _, context in context.stop() })
                await stopped.next()
            }
            // One step would not do, because the kernel may still take some output.
            let ticks = Task {
                while true {
                    clock.advance(by: .milliseconds(100))
                    try await Task.sleep(for: .milliseconds(10))
                }
            }
            for _ in clients { #expect(await server.exits.next().isNormal) }
            ticks.cancel()
            for client in clients { #expect(client.ending() == .failed(SocketError(.receive, code: ECONNRESET))) }
            let lines = await shutdown()
            try #require(lines.map { $0.fields["event"] } == ["outputDropped", "outputDropped"])
            #expect(lines[0].fields["peer"]?.hasPrefix("127.0.0.1:") == true)
            #expect(lines[1].text.hasPrefix("3 more connections"))
        }

        @Test("an actor that has stopped itself keeps no mail while its output drains")
        func mail() async throws {
            let (client, actor) = try await download()
            actor.send(Code { _, context in context.stop() })
            await stopped.next()
            let alive = AliveCount()
            for _ in 0..<1000 {
                actor.send(Code { [token = alive.token()] _, _ in withExtendedLifetime(token) {} })
            }
            await alive.waitForNone()
            #expect(client.read() == Self.size)
            await shutdown()
        }

        @Test("a shutdown limits a drain that an earlier stop has begun")
        func laterShutdown() async throws {
            let (client, actor) = try await download()
            actor.send(Code { _, context in context.stop() })
            await stopped.next()
            clock.resume()
            await server.system.shutdown(within: .seconds(2))
            #expect(await server.exits.next().isNormal)
            #expect(client.ending() == .failed(SocketError(.receive, code: ECONNRESET)))
        }

        @Test("a client that leaves during a download causes no warning", arguments: [true, false])
        func departure(isStopped: Bool) async throws {
            do {
                let (client, actor) = try await download()
                if isStopped {
                    actor.send(Code { _, context in context.stop() })
                    await stopped.next()
                }
                client.socket.resetWhenClosed()
            }
            #expect(await server.exits.next().isNormal)
            #expect(await shutdown() == [])
        }
    }
}
