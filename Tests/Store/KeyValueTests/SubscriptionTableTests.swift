import ConclaveTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite("Subscriptions and waiting messages", .admitted(.computing))
struct SubscriptionTableTests {
    private static func subscribe(_ name: Bytes) -> SubscriptionChange {
        SubscriptionChange(subscribes: true, isPattern: false, names: [name])
    }

    @Test("a client receives every message in order until it is dropped")
    func noGaps() {
        var random = TestRandom.seeded()
        var table = SubscriptionTable(totalLimitBytes: 30_000)
        table.backlogLimitBytes = 20_000
        var expected: [UInt64: [RESPReply]] = [:]
        var awake: Set<UInt64> = []
        var lastClient: UInt64 = 0
        func channel(_ client: UInt64) -> Bytes { [UInt8(client % 3)] }
        for step in 0..<3000 {
            while expected.count < 6 {
                lastClient += 1
                _ = table.apply(Self.subscribe(channel(lastClient)), for: lastClient)
                expected[lastClient] = []
            }
            let client = expected.keys.sorted()[random.below(6)]
            if awake.contains(client), random.below(2) == 0 {
                let taken = table.takeMessages(for: client, upTo: 1000)
                #expect(taken == Array(expected[client, default: []].prefix(max(1, taken.count))))
                expected[client]?.removeFirst(taken.count)
                if taken.isEmpty { awake.remove(client) }
            } else {
                let payload = Bytes(text: "\(step)") + Bytes(repeating: 0, count: random.below(2000))
                let receivers = expected.keys.filter { channel($0) == channel(client) }
                #expect(table.publish(payload, to: channel(client)) == receivers.count)
                for id in receivers {
                    expected[id]?.append(.push([.bulk("message"), .bulk(channel(id)), .bulk(payload)]))
                }
            }
            for action in table.takeActions() {
                switch action {
                case .wake(let id): awake.insert(id)
                case .disconnect(let id), .evict(let id, _): expected[id] = nil
                }
            }
            #expect(table.messageBytes <= 30_000 && table.backlog(of: client).sizeBytes <= 20_000)
            #expect(expected.allSatisfy { $1.isEmpty || awake.contains($0) })
        }
        #expect(lastClient > 6)
        for client in expected.keys { table.remove(client) }
        #expect(table.messageBytes == 0 && table.channels.sizeBytes == 0 && !table.hasSubscriptions)
    }

    @Test("a message counts once for all clients, and the slowest client is dropped first")
    func totalLimit() {
        var table = SubscriptionTable(totalLimitBytes: 100_000)
        for client: UInt64 in 0...50 { _ = table.apply(Self.subscribe(client == 0 ? "slow" : "all"), for: client) }
        _ = table.publish(Bytes(repeating: 0, count: 60_000), to: "slow")
        _ = table.publish(Bytes(repeating: 0, count: 30_000), to: "all")
        #expect(table.takeActions().count == 51)
        _ = table.publish(Bytes(repeating: 0, count: 10_000), to: "all")
        #expect(table.takeActions() == [.evict(0, .allMessages)])
    }

    @Test("the limit for one client counts bytes on the wire")
    func burst() {
        var table = SubscriptionTable(totalLimitBytes: .max)
        table.backlogLimitBytes = 5000
        _ = table.apply(Self.subscribe("a"), for: 1)
        for _ in 0..<100 { _ = table.publish("x", to: "a") }
        #expect(table.takeActions() == [.wake(1)])
    }

    @Test("a dropped client cannot subscribe again on the same connection")
    func dropped() {
        var table = SubscriptionTable(totalLimitBytes: 1000)
        _ = table.apply(Self.subscribe("a"), for: 1)
        table.dropAllSubscribers()
        #expect(table.takeActions() == [.disconnect(1)])
        #expect(table.apply(Self.subscribe("a"), for: 1) == [.failure(.subscriberDropped)])
        #expect(table.publish("x", to: "a") == 0)
    }

    @Test("subscriptions beyond the memory limit are refused")
    func tooMany() {
        var table = SubscriptionTable(totalLimitBytes: 600)
        let replies = (1...3).flatMap { table.apply(Self.subscribe("a"), for: $0) }
        #expect(replies.firstIndex(of: .failure(.tooManySubscriptions)) == 2)
    }
}
