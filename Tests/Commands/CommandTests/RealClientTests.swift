import ConclaveNet
import ConclaveRaft
import ConclaveTestSupport
import Foundation
import RaftCore
import RaftTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite("What real libraries need of the store", .admitted(.realTime), .timeLimit(.minutes(2)))
struct RealClientTests {
    @Test("a stop lets a client finish the command that it is sending")
    func unfinishedCommand() async throws {
        let cluster = try TestCluster.ofStore(1)
        let server = await cluster.settledLeader()
        let client = try RawClient(cluster.clientAddress(server))
        let idle = try RawClient(cluster.clientAddress(server))
        try client.send("INCR n\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$4\r\nab")
        #expect(try await onOwnThread { try client.readLine() + idle.ask("PING") } == ":1\r\n+PONG\r\n")
        let stop = Task { await cluster.finishClients(of: server, within: .seconds(endlessSeconds)) }
        #expect(try await onOwnThread { idle.readText() } == "")
        try client.send("cd\r\nGET k\r\n")
        #expect(try await onOwnThread { client.readText() } == "+OK\r\n$4\r\nabcd\r\n")
        await stop.value
        await cluster.shutdown()
    }

    @Test("a stop refuses the rest of a long pipeline, instead of cutting it off")
    func longPipeline() async throws {
        let cluster = try TestCluster.ofStore(1)
        let server = await cluster.settledLeader()
        let service = try #require(cluster.service(server))
        let client = try RawClient(cluster.clientAddress(server))
        let half = String(repeating: "x", count: 100_000)
        try await onOwnThread { try client.send("INCR n\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$200000\r\n" + half) }
        #expect(try await onOwnThread { client.readLine() } == ":1\r\n")
        while service.countUnfinished(0) < half.utf8.count { await Task.yield() }
        await cluster.finishClients(of: server, within: .milliseconds(1))
        try await onOwnThread { try client.send(half + "\r\nINCR n\r\n") }
        let words = try await onOwnThread { client.readText().split(separator: "\r\n").map { $0.prefix { $0 != " " } } }
        #expect(words == ["-STOPPING", "-STOPPING"])
        await cluster.shutdown()
    }

    @Test("a script in a pipeline has an error after which redis-py does not resend")
    func scriptInPipeline() async throws {
        let cluster = try TestCluster.ofStore(1)
        let client = try RawClient(cluster.clientAddress(await cluster.settledLeader()))
        let words = try await onOwnThread {
            try client.send("EVAL a 0\r\nINCR n\r\nEVAL a 0\r\n")
            let replies = try (0..<3).map { _ in client.readLine() } + [client.ask("EVAL a 0")]
            return replies.filter { $0.contains("scripts") }.map { $0.prefix { $0 != " " } }
        }
        #expect(words == ["-UNSUPPORTED", "-UNSUPPORTED", "-NOAUTH"])
        await cluster.shutdown()
    }

    @Test("a stop answers the writes that it cannot finish")
    func unfinishedWrites() async throws {
        let cluster = try TestCluster.ofStore(3)
        let leader = await cluster.settledLeader()
        let client = try RawClient(cluster.clientAddress(leader))
        for id in cluster.ids where id != leader { await cluster.stop(id) }
        try client.send("PING\r\nINCR a\r\nGET a\r\nINCR a\r\n")
        #expect(try await onOwnThread { client.readLine() } == "+PONG\r\n")
        await cluster.finishClients(of: leader, within: .milliseconds(1))
        let words = try await onOwnThread { client.readText().split(separator: "\r\n").map { $0.prefix { $0 != " " } } }
        #expect(words.count == 3 && Set(words).isSubset(of: ["-UNKNOWN", "-TIMEOUT", "-NOLEADER", "-STOPPING"]))
        await cluster.shutdown()
    }

    @Test("a write times out behind a busy applier, and its late result is discarded")
    func busyApplier() async throws {
        var limits = ClientLimits()
        limits.commandTime = .milliseconds(100)
        let cluster = try TestCluster.ofStore(1, clientLimits: limits)
        let server = await cluster.settledLeader()
        let client = try RawClient(cluster.clientAddress(server))
        let gate = DispatchSemaphore(value: 0)
        await withCheckedContinuation { continuation in
            let block = CommandCompletion<KeyValueMachine> { _ in
                continuation.resume()
                gate.wait()
            }
            cluster.server(server).propose(WriteBatch().bytes, block)
        }
        try client.send("INCR a\r\nGET a\r\nINCR a\r\n")
        let words = try await onOwnThread { (0..<3).map { _ in client.readLine().prefix { $0 != " " } } }
        gate.signal()
        #expect(words == ["-TIMEOUT", "-OVERLOADED", "-OVERLOADED"])
        try await onOwnThread {
            try client.insist("STRLEN a")
            #expect(try client.ask("EXISTS a a a") == ":3\r\n")
        }
        await cluster.shutdown()
    }

    @Test(
        "notifications hold on each server, and after a restart",
        arguments: [false, true]
    )
    func notifications(takesSnapshot: Bool) async throws {
        let cluster = try TestCluster.ofStore(3)
        let leader = await cluster.settledLeader()
        let other = try #require(cluster.ids.first { $0 != leader })
        let writer = try RawClient(cluster.clientAddress(leader))
        let reader = try RawClient(cluster.clientAddress(other))
        try await onOwnThread {
            try writer.insist("CONFIG SET notify-keyspace-events E$")
            try reader.insist("STRLEN a")
            if takesSnapshot { try reader.insist("RAFT.SNAPSHOT") }
        }
        await cluster.stop(other)
        try cluster.start(other)
        let subscriber = try RawClient(cluster.clientAddress(other))
        try await onOwnThread {
            try subscriber.insist("SUBSCRIBE __keyevent@0__:set")
            try writer.insist("SET cart 1")
            while case let line = subscriber.readLine(), line != "cart\r\n" { try #require(!line.isEmpty) }
        }
        await cluster.shutdown()
    }

    @Test("notifications that an earlier leader has only announced become stored")
    func announced() async throws {
        let cluster = try TestCluster.ofStore(1)
        let server = await cluster.settledLeader()
        let service = try #require(cluster.service(server))
        let selection = try #require(KeyEventSelection(Bytes("Ex".utf8)))
        service.server.propose(selection.announcement.bytes, CommandCompletion<KeyValueMachine> { _ in })
        let client = try RawClient(cluster.clientAddress(server))
        try await onOwnThread { while service.information.store.keyEvents != selection { try client.insist("DEL a") } }
        await cluster.shutdown()
    }

    @Test("notifications hold on each server and after a restart, with a founder down")
    func missingFounder() async throws {
        let cluster = try TestCluster.ofStore(3)
        let first = await cluster.settledLeader()
        await cluster.stop(first)
        let leader = await cluster.leader(other: first)
        let other = try #require(cluster.ids.first { $0 != first && $0 != leader })
        let writer = try RawClient(cluster.clientAddress(leader))
        try await onOwnThread { try writer.insist("CONFIG SET notify-keyspace-events Ex") }
        for _ in 0..<2 {
            try await onOwnThread { try RawClient(cluster.clientAddress(other)).insist("STRLEN a") }
            #expect(cluster.service(other)?.hub.keyEvents.description == "xE")
            try await onOwnThread { try RawClient(cluster.clientAddress(other)).insist("RAFT.SNAPSHOT") }
            await cluster.stop(other)
            try cluster.start(other)
        }
        await cluster.shutdown()
    }

    @Test("absolute deadlines work after a restart of a store whose time is ahead")
    func storeAhead() async throws {
        let cluster = try TestCluster.ofStore(1)
        let server = await cluster.settledLeader()
        let now = Int64(Date().timeIntervalSince1970)
        // The next entry takes its stamp from this clock.
        cluster.service(server)?.information.store.clock.logReached((now + 3600) * 1000, shift: 0)
        try await onOwnThread { try RawClient(cluster.clientAddress(server)).insist("SET old 1") }
        await cluster.stop(server)
        try cluster.start(server)
        let client = try RawClient(cluster.clientAddress(server))
        let deadline = now + 600
        let replies = try await onOwnThread {
            try client.insist("SET new 1 EXAT \(deadline)")
            for command in ["MULTI", "EXPIREAT old \(deadline)", "EXEC"] { _ = try client.ask(command) }
            return try [client.readLine(), client.ask("EXISTS old new"), client.ask("EXPIRETIME new")]
        }
        #expect(replies.prefix(2) == [":1\r\n", ":2\r\n"])
        #expect(abs(try #require(Int64(replies[2].dropFirst().dropLast())) - deadline) < 300)
        await cluster.shutdown()
    }

    @Test("a restarted follower converts deadlines by the leader's time")
    func idleStoreAhead() async throws {
        let cluster = try TestCluster.ofStore(3)
        let leader = await cluster.settledLeader()
        let other = try #require(cluster.ids.first { $0 != leader })
        await cluster.stop(other)
        try cluster.start(other)
        let client = try RawClient(cluster.clientAddress(other))
        try await onOwnThread { try client.insist("STRLEN cart") }
        let now = Int64(Date().timeIntervalSince1970)
        // No entry shows the follower this time.
        cluster.service(leader)?.information.store.clock.logReached((now + 3600) * 1000, shift: 0)
        let reply = try await onOwnThread {
            try client.insist("SET cart 1 EXAT \(now + 600)")
            return try client.ask("EXISTS cart")
        }
        #expect(reply == ":1\r\n")
        await cluster.shutdown()
    }
}
