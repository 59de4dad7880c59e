import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct Crate: DurableBehavior {
    static let kind = "crate"
    enum Message: Codable { case set(Crate, Reply<Done>) }
    enum Step: Codable { case new, failed(code: Int) }
    struct Address: Codable { var city = "Oslo" }

    var name = "", count = 0, price = Decimal(0), isPaid = false, step = Step.new, address = Address()
    var sent: Date?, numbers = [Int]()

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .set(let new, let reply) = message else { return }
        self = new
        reply()
    }

    func stored() throws -> StoredState {
        let opened = try OpenedState<Crate>(nil, of: ActorKey(kind: Self.kind, key: "a"))
        opened.value = self
        opened.value.isPaid = true
        return try #require(try opened.save())
    }
}

/// Its states lack the fields of `Crate`, so an index must decode them.
private struct OldCrate: Codable { var count: Int }

extension PackedSet {
    fileprivate var all: [SortKey] {
        var keys: [SortKey] = []
        forEach(in: SortRange()) { bytes in
            keys.append(SortKey(bytes: Array(bytes)))
            return true
        }
        return keys
    }
}

@Suite(.admitted(.realTime)) struct IndexLoadTests {
    @Test("the sorter's set has all keys in order, and little spare room", arguments: [0, 1, 300, 1500])
    func sorter(count: Int) {
        var random = TestRandom.seeded()
        let filler = [UInt8](repeating: 7, count: 4000)
        let keys = (0..<count).map { number in
            let common = filler.prefix(random.below(random.below(20) == 0 ? 4000 : 300))
            return SortKey(bytes: common + random.bytes(2).map { $0 / 2 } + Array("\(number)".utf8))
        }
        let sorter = EntrySorter()
        for key in keys { sorter.add(key) }
        while sorter.merge(limit: 100) {}
        var set = sorter.takeSet()
        #expect(set.all == keys.sorted { $0.bytes.lexicographicallyPrecedes($1.bytes) })
        #expect(set.count == count && set.memoryBytes <= sorter.addedBytes * 11 / 10 + 200)
        for key in keys { set.remove(key) }
        #expect(set.count == 0 && set.memoryBytes == 0)
    }

    @Test("the only entry of a state equals the one that its lists of values give")
    func onlyEntry() throws {
        let key = try ClusterName("a key of more than 15 bytes")
        let full = Crate(name: "é", count: -10, price: 1.5, step: .failed(code: 100), sent: .distantPast)
        let lists = [["name", "count", "price", "isPaid"], ["sent", "step", "step.failed.code", "address.city"]]
        var entry = SortKey()
        for paths in lists {
            let definition = try IndexDefinition(Crate.self, fields: paths)
            _ = definition.converter.convert((key, try full.stored()), in: nil)
            let fields = definition.converter.fields
            for state in try [Crate().stored(), full.stored()] {
                #expect(definition.makeOnlyEntry(of: (key, state), fields: fields, in: &entry))
                #expect([entry] == IndexEntry.all(for: key, values: fields.map { Array($0.keys(in: state.bytes)) }))
            }
        }
    }

    @Test("changes between any two steps of a load leave exactly the entries of the table", .proves("read-2"))
    func changesDuringLoad() throws {
        var random = TestRandom.seeded()
        let definition = try IndexDefinition(Crate.self, fields: ["count", "numbers"])
        var states: [StoredState?] = [nil]
        for count in 0..<2 {
            states += try [[], [1], [1, 2]].map { try Crate(count: count, numbers: $0).stored() }
            let bytes = try encodeDurable(OldCrate(count: count), as: "a state", limit: .max)
            states.append(StoredState(version: 0, bytes: bytes))
        }
        let shards = 0..<3
        let actors = try (0..<1000).map { try ActorKey(kind: Crate.kind, key: "\($0)") }
            .filter { shards.contains($0.shard.index) }
        func listing(of found: KeyedState) -> IndexDefinition.Listing {
            definition.plainListing(of: found)
                ?? definition.listing(of: found, converted: definition.converter.convert(found, in: nil))
        }
        for _ in 0..<testSize(quick: 30, full: 300) {
            var table = DurableTable()
            var index = StateIndex(definition)
            func change() {
                for _ in 0..<random.below(8) {
                    let state = states[random.below(states.count)]
                    index.apply(table.setState(state, of: actors[random.below(actors.count)]))
                }
            }
            for actor in actors { table.setState(states[1 + random.below(states.count - 1)], of: actor) }
            index.start(with: table)
            change()
            let hasBegun = index.beginLoad()
            #expect(hasBegun)
            let sorter = EntrySorter()
            for shard in shards {
                let taken = index.beginLoading(shard)
                change()
                let rest = taken.filter { definition.plainListing(of: ($0.key, $0.value)) == nil }
                for (key, state) in taken where rest[key] == nil {
                    for entry in try listing(of: (key, state)).entries.get() { sorter.add(entry) }
                }
                index.endLoading(taken, except: rest, hasRepeatedKeys: true)
                change()
                for (key, state) in rest { index.enter(listing(of: (key, state)), of: (key, state), in: shard) }
            }
            while sorter.merge(limit: 100) {}
            index.install(sorter.takeSet())
            repeat { change() } while index.catchUp(limit: 2)
            while let (shard, pending) = index.nextPendingShard() {
                for (key, state) in pending { index.enter(listing(of: (key, state)), of: (key, state), in: shard) }
            }
            let expected = try actors.flatMap { actor in
                try table.state(of: actor).map { try listing(of: (actor.key, $0)).entries.get() } ?? []
            }
            #expect(index.isReady && index.entries.all == expected.sorted())
            for actor in actors { index.apply(table.setState(nil, of: actor)) }
            #expect(index.memoryBytes == 0)
        }
    }

    @Test("a load ends when a snapshot replaces the table, or beyond the memory limit", .proves("read-4"))
    func endedLoad() throws {
        var table = DurableTable()
        let actor = try ActorKey(kind: Crate.kind, key: "a")
        table.setState(try Crate().stored(), of: actor)
        let reads = ReplicaReads()
        _ = try reads.declare(IndexDefinition(Crate.self, fields: ["count"]), limitBytes: 4000) { _ in }
        reads.open(table)
        #expect(reads.beginLoad(of: 0) && !reads.beginLoad(of: 0))
        reads.reset()
        reads.lend(table, after: [])
        #expect(reads.continueLoad(of: 0) { _ in true } == nil)
        #expect(reads.beginLoad(of: 0))
        _ = reads.continueLoad(of: 0) { $0.recordSorter(bytes: 4000) }
        #expect(reads.continueLoad(of: 0) { $0.memoryBytes } == 4000)
        _ = reads.continueLoad(of: 0) { $0.recordSorter(bytes: 4001) }
        #expect(reads.continueLoad(of: 0) { _ in true } == nil)
        #expect(reads.reports(of: actor.kind).first?.problem?.contains("memoryLimitBytes") == true)
    }

    @Test("an index that is built while turns run finds each key under its latest values", .proves("read-2"))
    func buildBesideTurns() async throws {
        let temporary = TemporaryDirectory()
        let folder = temporary.path
        let patience = Duration.seconds(300)
        let system = ActorSystem("index", workers: 2, failureOutput: .none)
        let cluster = try await ActorCluster(directory: folder, in: system)
        let crates = try cluster.host(Crate.self)
        let keys = 64
        // The entries fill several runs of the sorter.
        let name = String(repeating: "a", count: 200)
        func store(rounds: ClosedRange<Int>) async throws {
            try await withThrowingDiscardingTaskGroup { group in
                for key in 0..<keys {
                    group.addTask {
                        for round in rounds {
                            let crate = Crate(name: name, count: round, numbers: Array(round..<round + 10))
                            _ = try await crates.ask("\(key)", timeout: patience) { .set(crate, $0) }
                        }
                    }
                }
            }
        }
        try await store(rounds: 0...0)
        let single = try cluster.index(Crate.self, by: "count")
        let multiple = try cluster.index(Crate.self, by: "name", "numbers")
        try await store(rounds: 1...4)
        #expect(
            try await [single.count(timeout: patience), single.count(4, timeout: patience)] == [keys, keys] as [Int]
        )
        #expect(try await multiple.count(name, below: 4, timeout: patience) == 0)
        #expect(try await multiple.count(name, from: 4, timeout: patience) == keys)
        let reports = cluster.replica.view.reads.reports(of: try ClusterName(Crate.kind))
        #expect(reports.map(\.entries) == [keys, 10 * keys])
        await system.shutdown()
    }
}
