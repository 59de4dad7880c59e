import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct Tagged: DurableBehavior {
    static let kind = "tagged"
    enum Message: Codable { case nothing }
    var rows: [Int] = []
    var columns: [Int] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {}
}

/// Sizes and their warnings, with values.
@Suite(.admitted(.computing)) struct SizeLedgerTests {
    private struct Replica {
        var table = DurableTable()
        var ledger = SizeLedger()
        var totals = SizeLedger.Totals()
        let reads = ReplicaReads()

        mutating func set(_ key: String, bytes: Int?) throws {
            let state = bytes.map { StoredState(version: 0, bytes: Array(repeating: 0, count: $0)) }
            table.setState(state, of: try ActorKey(kind: "k", key: key))
        }

        mutating func tag(_ key: String, rows: Int, columns: Int = 1) throws -> [String] {
            let value = Tagged(rows: Array(0..<rows), columns: Array(0..<columns))
            let state = StoredState(version: 0, bytes: try encodeDurable(value, as: "a state", limit: .max))
            let change = table.setState(rows == 0 ? nil : state, of: try ActorKey(kind: Tagged.kind, key: key))
            reads.lend(table, after: [change])
            return lines()
        }

        mutating func index(by fields: String..., limitBytes: Int) throws {
            totals.indexLimitBytes = limitBytes
            _ = try reads.declare(IndexDefinition(Tagged.self, fields: fields), limitBytes: limitBytes) { _ in }
            reads.open(table)
        }

        /// Ends a batch, and returns what is logged.
        mutating func lines() -> [String] {
            if let changes = table.takeSizeChanges() { ledger.follow(changes) }
            totals.indexes = reads.sizes
            return ledger.review(totals, at: 0).map(\.text)
        }
    }

    @Test("the largest key is right after any growth, shrinking and deletion", .proves("size-1"))
    func largest() throws {
        var random = TestRandom.seeded()
        var replica = Replica()
        let kind = try ClusterName("k")
        // Only two shards, so that each has more keys than it remembers.
        let keys = try (0..<4000).map { "\($0)" }.filter { try ActorKey(kind: "k", key: $0).shard.index < 2 }
        var sizes: [String: Int] = [:]
        for step in 0..<600 {
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                let removesLargest = step % 100 >= 70
                let largest = sizes.max { ($0.value, $0.key) < ($1.value, $1.key) }?.key
                let key = try #require(removesLargest ? largest ?? keys[0] : keys.randomElement(using: &random))
                sizes[key] = removesLargest ? nil : Int.random(in: 0...20, using: &random)
                try replica.set(key, bytes: sizes[key])
            }
            _ = replica.lines()
            let found = replica.ledger.largest[kind]
            try #require(found?.bytes == sizes.values.max() && found.map { sizes[$0.key.text] == $0.bytes } != false)
        }
    }

    @Test("deleting the largest state again and again reads few states for each deletion")
    func refills() throws {
        var states: [ClusterName: StoredState] = [:]
        var largest = LargestStates()
        for size in 0..<1000 {
            let key = try ClusterName("\(size)")
            states[key] = StoredState(version: 0, bytes: Array(repeating: 0, count: size))
            _ = largest.follow(key, from: nil, to: size)
        }
        var read = 0
        while let first = largest.first {
            states[first.key] = nil
            _ = largest.follow(first.key, from: first.bytes, to: nil)
            guard largest.needsRefill(above: nil) else { continue }
            read += states.count
            largest.refill(from: states)
        }
        #expect(states.isEmpty && read < 64 * 1000)
    }

    @Test("changes below a kind's largest key cause no search and no reading of a shard")
    func belowLargest() throws {
        var replica = Replica()
        let keys = try (0..<4000).map { "\($0)" }.filter { try ActorKey(kind: "k", key: $0).shard.index == 0 }
        let others = try ["a", "b", "c"].filter { try ActorKey(kind: "k", key: $0).shard.index > 0 }
        let other = try #require(others.first)
        try #require(keys.count > 5)
        try replica.set(other, bytes: 1000)
        for (size, key) in keys.enumerated() { try replica.set(key, bytes: size) }
        _ = replica.lines()
        for key in keys.dropFirst().reversed() {
            try replica.set(key, bytes: nil)
            let hasChanges = replica.table.takeSizeChanges() != nil
            #expect(!hasChanges)
        }
        try replica.set(other, bytes: nil)
        _ = replica.lines()
        #expect(replica.ledger.largest.values.map(\.key.text) == [keys[0]])
    }

    @Test("each kind has its own largest key, until it has no state", .proves("size-1"))
    func kinds() throws {
        var replica = Replica()
        func set(_ kind: String, bytes: Int?) throws -> [Int] {
            let state = bytes.map { StoredState(version: 0, bytes: Array(repeating: 0, count: $0)) }
            replica.table.setState(state, of: try ActorKey(kind: kind, key: "a"))
            _ = replica.lines()
            return replica.ledger.largest.sorted { $0.key < $1.key }.map(\.value.bytes)
        }
        #expect(try set("m", bytes: 2) == [2])
        #expect(try set("z", bytes: 3) == [2, 3])
        #expect(try set("a", bytes: 1) == [1, 2, 3])
        #expect(try set("m", bytes: nil) == [1, 3])
        #expect(try set("z", bytes: 2) == [1, 2])
        #expect(try set("m", bytes: 5) == [1, 5, 2])
    }

    @Test("many large keys share one warning, and a later one gets its own", .proves("size-2"))
    func manyKeys() throws {
        var replica = Replica()
        for number in 0..<20 { try replica.set("key\(number)", bytes: 200_000 + number) }
        let first = replica.lines()
        #expect(first.count == 1 && first[0].hasPrefix(#"the state of "k" "key19" takes 195 KiB of its limit of 256"#))
        #expect(first.allSatisfy { $0.contains(#""key15" and 15 more"#) })
        try replica.set("key3", bytes: 250_000)
        try replica.set("new\n", bytes: 196_608)
        let second = replica.lines()
        #expect(second.count == 1 && second[0].contains(#""new\n""#) && !second[0].contains("key3"))
        #expect(replica.ledger.warnings.count == 1)
        replica.ledger.replace(with: TableSizes.Changes())
        #expect(replica.ledger.warnings == [] && replica.ledger.largest.isEmpty)
    }

    @Test("an inbox warns at 7,500 items", .proves("size-2"))
    func inbox() throws {
        var replica = Replica()
        let actor = try ActorKey(kind: "k", key: "a")
        replica.table.changeInbox(of: actor) { for id in 1..<UInt64(7500) { $0.add(InboxItem(id: id, message: [])) } }
        #expect(replica.lines() == [])
        replica.table.changeInbox(of: actor) { $0.add(InboxItem(id: 7500, message: [])) }
        #expect(replica.lines().map { $0.hasPrefix(#"the inbox of "k" "a" has 7500 of at most 10000"#) } == [true])
        replica.table.changeInbox(of: actor) { $0 = Inbox() }
        #expect(replica.lines() == [] && replica.ledger.warnings == [])
    }

    @Test("kinds, names and singletons warn at three quarters", .proves("size-2"))
    func counts() {
        var replica = Replica()
        replica.totals = SizeLedger.Totals(kinds: 191, names: 749_999, singletons: 749)
        #expect(replica.lines() == [])
        replica.totals = SizeLedger.Totals(kinds: 192, names: 750_000, singletons: 750)
        #expect(replica.lines().map { $0.split(separator: " ")[3] } == ["192", "750000", "750"])
        #expect(replica.lines() == [])
    }

    @Test("each kind of job warns once of a large job, checkpoint and result", .proves("size-2"))
    func jobs() throws {
        var replica = Replica()
        let starter = try ActorKey(kind: "k", key: "a")
        let large = [UInt8](repeating: 0, count: 180 << 10)
        for (key, count) in [("1", 3), ("2", 0)] {
            let id = try ActorKey(job: key, of: "report")
            replica.table.jobs.start(StoredJob(id, bytes: large), by: starter, at: 1)
            replica.table.jobs.change(id) { $0.checkpoint = Array(large.prefix(48 << 10)) }
            replica.table.jobs.change(id) { $0.state = .finished(large) }
            replica.table.jobs.discard(id)
            #expect(replica.lines().count { $0.contains(#" "report" has taken "#) } == count)
        }
        #expect(replica.ledger.warnings == [])
    }

    @Test("a key warns before it has too many entries in an index, and after", .proves("size-2"))
    func entries() throws {
        var replica = Replica()
        try replica.index(by: "rows", "columns", limitBytes: .max)
        let near = try replica.tag("a", rows: 75, columns: 100)
        #expect(near.map { $0.hasPrefix(#"the key "a" has 7500 of at most 10000 entries in the index"#) } == [true])
        #expect(try replica.tag("a", rows: 101, columns: 100).map { $0.contains("more than 10000") } == [true])
        #expect(try replica.tag("a", rows: 0) == [] && replica.ledger.warnings == [])
    }

    @Test("each index is named before it is discarded, after that, and when it fits again", .proves("size-2"))
    func discarded() throws {
        var replica = Replica()
        try replica.index(by: "rows", limitBytes: 100_000)
        try replica.index(by: "columns", limitBytes: 100_000)
        var lines: [String] = []
        var keys = 0
        while lines.count < 4, keys < 1000 {
            lines += try replica.tag("\(keys)", rows: 15, columns: 10)
            keys += 1
        }
        try #require(lines.count == 4)
        for (line, field) in zip(lines, ["rows", "rows", "columns", "columns"]) {
            #expect(line.contains(#"the index of "tagged" by \#(field)"#) && line.contains("Raise memoryLimitBytes"))
        }
        #expect(lines.map { $0.hasPrefix("an index was discarded") } == [false, true, false, true])
        #expect(replica.ledger.warnings.count == 2)
        let changes = try (0..<keys).map { replica.table.setState(nil, of: try ActorKey(kind: "tagged", key: "\($0)")) }
        replica.reads.lend(replica.table, after: changes)
        #expect(replica.lines().map { $0.hasSuffix("fits again") } == [true, true] && replica.ledger.warnings == [])
    }
}
