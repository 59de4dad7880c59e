import ConclaveRaft
import ConclaveTestSupport
import RaftTestSupport
import Testing

@Suite("Expiry in a cluster", .admitted(.realTime), .timeLimit(.minutes(2)))
struct ExpiryTests {
    @Test("a key expires at every server without traffic, even if the leader stops")
    func withoutTraffic() async throws {
        let cluster = try TestCluster.ofStore(3)
        let leader = await cluster.settledLeader()
        let addresses = cluster.ids.filter { $0 != leader }.map(cluster.clientAddress)
        let subscribers = try addresses.map { try RawClient($0) }
        let writer = try RawClient(addresses[0])
        try await onOwnThread {
            for subscriber in subscribers {
                try subscriber.insist("CONFIG SET notify-keyspace-events Ex")
                try subscriber.insist("SUBSCRIBE __keyevent@0__:expired")
            }
            try writer.insist("SET lasting 1 EX 1000")
            try writer.insist("SET lease 1 PX 200")
        }
        await cluster.stop(leader)
        try await onOwnThread {
            for subscriber in subscribers {
                while case let line = subscriber.readLine(), line != "lease\r\n" {
                    try #require(!line.isEmpty && line != "lasting\r\n")
                }
            }
        }
        await cluster.shutdown()
    }
}
