import Conclave
import ConclaveSystem
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveNet

/// Lets the test answer each lookup.
private struct ManualResolver: Resolver {
    let lookups = Inbox<(host: String, finish: @Sendable (Resolution) -> Void)>()

    func resolve(_ name: HostAddress, _ finish: @escaping @Sendable (Resolution) -> Void) {
        lookups.add((name.host, finish))
    }
}

extension Loopback {
    @Suite("Connecting by name") struct DialerTests {
        private let system = ActorSystem("names", workers: 2, failureOutput: .none)
        private let resolver = ManualResolver()
        private let hooks = Hooks()

        private func connect(to host: HostAddress? = nil, timeout: Duration = .seconds(60)) throws -> ActorRef<Code> {
            try system.spawn {
                let host = try host ?? HostAddress("db.invalid:1")
                return Hooked(connection: try Hooked.connect(to: host, timeout, 100, resolver: resolver), hooks: hooks)
            }
        }

        @Test("early output and keepalive reach the first address that accepts")
        func secondAddress() async throws {
            let listener = try Socket.listen(on: .loopback(port: 0))
            let actor = try connect()
            await actor.inspect { connection in
                connection.enableKeepAlive(after: .zero, probes: .max)
                try connection.send(filler(160))
                #expect(throws: OutputFull.self) { try connection.send(filler(60)) }
                connection.closeOutput()
            }
            await resolver.lookups.next().finish(.success([try freeAddress(), try #require(listener.localAddress)]))
            let server = try RawClient(acceptedBy: listener)
            let socket = try #require(await hooks.opened.next().inspect { $0.socket })
            #expect(socket.hasKeepAlive)
            #expect(server.untilClosed()?.count == 160)
            await system.shutdown()
        }

        @Test("a lookup that fails or times out fails the actor")
        func failedLookup() async throws {
            let exits = system.collectExits()
            _ = try connect()
            await resolver.lookups.next().finish(.failure(UnresolvedName(host: "db.invalid", reason: "unknown")))
            #expect(await exits.next().socketError?.isUnresolvedName == true)
            _ = try connect(timeout: .milliseconds(10))
            #expect(await exits.next().socketError == SocketError(.connect, .timedOut))
            await system.shutdown()
            await resolver.lookups.next().finish(.failure(UnresolvedName(host: "db.invalid", reason: "late")))
        }

        #if os(Linux)
            @Test("an attempt without an answer times out")
            func timeout() async throws {
                // Linux ignores attempts while the backlog is full.
                let listener = try Socket.listen(on: .loopback(port: 0), backlog: 1)
                let address = try #require(listener.localAddress)
                let waiting = try (0..<2).map { _ in try RawClient(to: address) }
                let exits = system.collectExits()
                _ = try connect(to: HostAddress(address), timeout: .milliseconds(50))
                #expect(await exits.next().socketError == SocketError(.connect, .timedOut, address))
                await system.shutdown()
                withExtendedLifetime((listener, waiting)) {}
            }
        #endif

        @Test("callers share a lookup, and further names wait or are refused")
        func limits() async throws {
            let limited = LimitedResolver(resolver, lookupLimit: 1, callerLimit: 3)
            let answered = Inbox<String>()
            for host in ["a", "b", "a", "c"] {
                limited.resolve(try HostAddress("\(host):1")) { _ in answered.add(host) }
            }
            resolver.lookups.add(("end of the calls", { _ in }))
            for host in ["a", "end of the calls", "b"] {
                let lookup = await resolver.lookups.next()
                #expect(lookup.host == host)
                lookup.finish(.success([.loopback(port: 1)]))
            }
            for host in ["c", "a", "a", "b"] { #expect(await answered.next() == host) }
            await system.shutdown()
        }
    }
}
