import ConclaveRaftLog
import ConclaveTestSupport
import Testing

@Suite("The interval between snapshots", .admitted(.computing)) struct SnapshotPolicyTests {
    /// The sizes of a server that stores orders, with an actor cluster's policy.
    private struct Shop {
        /// The size of one order: as JSON, in the log, in a snapshot and in memory.
        static let bytes = (json: 1_100, entry: 1_440, stored: 1_440, memory: 1_640)

        var policy = SnapshotPolicy()
        var log = LogGrowth()
        var state = StateSize(snapshotBytes: 0, memoryBytesAtSnapshot: 0, memoryBytes: 0)
        var orders = 0
        var written = (logBytes: 0, snapshotBytes: 0)
        var longestLogBytes = 0

        init(orders count: Int) {
            policy.leastEntries = 100_000
            policy.shortLogBytes = 4 << 20
            run(count, adds: true)
        }

        /// Returns the bytes written for each changed byte. A slow caller's entries each take a sector.
        @discardableResult
        mutating func run(_ count: Int, adds: Bool = false, isSlow: Bool = false) -> (all: Double, snapshots: Double) {
            written = (0, 0)
            for _ in 0..<count / 1000 { append(1000, adds: adds, paddedBytes: isSlow ? 4096 : Self.bytes.entry) }
            let changed = Double(count * Self.bytes.json)
            return (Double(written.logBytes + written.snapshotBytes) / changed, Double(written.snapshotBytes) / changed)
        }

        private mutating func append(_ count: Int, adds: Bool, paddedBytes: Int) {
            if adds { orders += count }
            state.memoryBytes = orders * Self.bytes.memory
            log.entries += count
            log.appliedEntries += count
            log.bytes += count * paddedBytes
            log.contentBytes += count * Self.bytes.entry
            log.paddingBytes = log.bytes - log.contentBytes
            written.logBytes += count * paddedBytes
            longestLogBytes = max(longestLogBytes, log.contentBytes)
            guard isDue() else { return }
            log = LogGrowth()
            state.snapshotBytes = orders * Self.bytes.stored
            state.memoryBytesAtSnapshot = state.memoryBytes
            written.snapshotBytes += state.snapshotBytes
        }

        func isDue(hasCapacity: Bool = true) -> Bool { policy.isDue(after: log, of: state) { hasCapacity } }
    }

    @Test(
        "a change costs at most four times its bytes, wherever the import has ended",
        .proves("machine-9"),
        arguments: [100_000, 900_000, 930_000, 960_000, 1_000_000, 1_300_000, 10_000_000]
    )
    func changes(orders: Int) {
        var shop = Shop(orders: orders)
        #expect(shop.run(400_000).all <= 4)
        #expect(shop.run(20 * orders).all <= 4)
        #expect(shop.longestLogBytes <= orders * Shop.bytes.stored)
    }

    @Test("an import writes in proportion to its size", arguments: [1_000_000, 30_000_000])
    func filling(orders: Int) {
        #expect(Shop(orders: orders).written.snapshotBytes <= 3 * orders * Shop.bytes.stored)
    }

    @Test("padding and the count of entries cause no snapshots for a slow caller", arguments: [100_000, 1_000_000])
    func slowCaller(orders: Int) {
        var shop = Shop(orders: orders)
        #expect(shop.run(20 * orders, isSlow: true).snapshots <= 2.8)
    }

    @Test("a fixed limit, a memory limit or a lack of space ends a long interval")
    func limits() {
        var shop = Shop(orders: 1_000_000)
        shop.run(200_000)
        #expect(!shop.isDue() && shop.isDue(hasCapacity: false))
        let changes: [(inout SnapshotPolicy) -> Void] = [
            { $0.logBytes = $0.leastLogBytes }, { $0.entries = $0.leastEntries },
            { $0.mostLogBytes = 256 << 20 }, { $0.mostEntries = 200_000 },
        ]
        for change in changes {
            var changed = shop
            change(&changed.policy)
            #expect(changed.isDue())
        }
    }

    @Test("the interval shrinks with the state, but does not follow sessions alone")
    func shrinking() {
        var shop = Shop(orders: 1_000_000)
        shop.run(100_000)
        shop.state.memoryBytes /= 10
        #expect(shop.isDue())
        shop.state.memoryBytesAtSnapshot = 1 << 20
        for sessionBytes in [0, 10 << 20] {
            shop.state.memoryBytes = sessionBytes
            #expect(!shop.isDue())
        }
    }

    @Test("no snapshot begins while a long log is replayed, because it would free nothing")
    func replay() {
        var shop = Shop(orders: 1_000_000)
        shop.run(400_000)
        shop.state.memoryBytes = shop.state.memoryBytesAtSnapshot
        shop.log.contentBytes = shop.state.snapshotBytes
        shop.log.appliedEntries = 1
        #expect(!shop.isDue())
        shop.log.appliedEntries = shop.log.entries
        #expect(shop.isDue())
    }
}
