import ConclaveRaft
import Testing

@Suite("Expiry in a cluster", .timeLimit(.minutes(2)))
struct ExpiryTests {
    /// Repeats a command that fails, as it may during an election.
    private static func insist(_ command: String, _ client: RawClient) throws {
        while try client.ask(command).hasPrefix("-") {}
    }

    @Test("a key expires at every server without traffic, even if the leader stops")
    func withoutTraffic() async throws {
        let cluster = try AdminCluster(3)
        let leader = await cluster.leader()
        let addresses = cluster.founders.filter { $0 != leader }.map(cluster.clientAddress)
        let subscribers = try addresses.map { try RawClient($0) }
        let writer = try RawClient(addresses[0])
        try await onOwnThread {
            for subscriber in subscribers {
                try Self.insist("CONFIG SET notify-keyspace-events Ex", subscriber)
                try Self.insist("SUBSCRIBE __keyevent@0__:expired", subscriber)
            }
            try Self.insist("SET lasting 1 EX 1000", writer)
            try Self.insist("SET lease 1 PX 200", writer)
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
