import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

extension TestRandom {
    fileprivate mutating func number(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &self) }
}

/// A machine whose kind `k` gets commands directly.
private struct FeedLog {
    let kind: ClusterName
    var machine: ClusterMachine
    var now: Microseconds = 1_000_000
    private(set) var commands: [[UInt8]] = []

    init(_ limits: FeedLimits = FeedLimits()) throws {
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.durable.feedLimits = limits
        kind = try ClusterName("k")
        machine = ClusterMachine(options)
        try apply(ClusterCommand.join(NodeID(1), process: 1, leaseNanoseconds: 1_000_000_000).encoded)
        try apply(.host(kind, memberEpoch: 1, KindFields(version: 0, digests: [1])))
    }

    var table: DurableTable { machine.durable }

    var feed: Feed { get throws { try #require(table.feeds.kinds[kind]) } }

    var states: [ClusterName: StoredState] { table.states(of: kind).reduce([:]) { $0.merging($1) { $1 } } }

    var snapshot: [UInt8] {
        var bytes: [UInt8] = []
        try? machine.writeSnapshot { bytes += $0 }
        return bytes
    }

    mutating func restore(_ bytes: [UInt8]) throws { try machine.restoreSnapshot { try bytes.withUnsafeBytes($0) } }

    /// The snapshot, and the commands that lead to it.
    var lines: [String] { ([snapshot] + commands).map { Data($0).base64EncodedString() } }

    mutating func load(_ texts: ArraySlice<String>, fromSnapshot: Bool) throws {
        let lines = try texts.map { [UInt8](try #require(Data(base64Encoded: $0))) }
        machine = ClusterMachine()
        if fromSnapshot { try restore(lines[0]) } else { for line in lines[1...] { try apply(line) } }
        #expect(snapshot == lines[0])
    }

    @discardableResult
    mutating func apply(_ command: [UInt8]) throws -> ClusterAnswer {
        commands.append(command)
        defer { machine.batchEnded() }
        return try machine.apply(command[...], wantsResponse: true)
    }

    @discardableResult
    mutating func apply(_ command: DurableCommand) throws -> ClusterAnswer {
        var bytes = command.encoded
        bytes.withUnsafeMutableBytes { DurableCommand.stamp($0) { now.count } }
        return try apply(bytes)
    }

    mutating func follow() throws { try apply(.follow(kind, id: 7)) }

    /// One command for all keys.
    mutating func commit(_ step: CommitStep, to keys: [String]) throws {
        var commits = FieldWriter()
        for actor in try keys.map({ try ActorKey(kind: "k", key: $0) }) {
            commits.put(Commit(actor: actor, epoch: table.map[actor.shard].epoch, steps: [step]))
        }
        var batch = CommitBatch(memberEpoch: 1, lane: 0, sequence: UInt64(commands.count), commits: commits.bytes[...])
        batch.version = table.map.version
        try apply(.commit(batch))
    }

    mutating func save(_ byte: UInt8, to keys: [String]) throws {
        try commit(.save(StoredState(version: 0, bytes: [byte])), to: keys)
    }

    mutating func repair(_ change: Repair.Change) throws {
        let request = try Repair.Request(id: ClusterName("\(commands.count)"), digest: 0)
        try apply(.repair(Repair(request: request, change: change)))
    }

    func source(after position: ChangePosition?) throws -> ChangeRound.Source {
        ChangeRound.Source(try feed, of: kind, after: position, in: table)
    }
}

@Suite(.admitted(.realTime)) struct FeedTableTests {
    private static func change(_ log: inout FeedLog, _ random: inout TestRandom) throws {
        let keys = Set((0..<random.number(1...4)).map { _ in "\(random.number(1...12))" }).sorted()
        let byte = UInt8(random.number(0...255))
        // Most commands share their time with others.
        if random.number(1...4) == 1 { log.now += Microseconds(count: UInt64(random.number(1...5))) }
        switch random.number(1...12) {
        case 1...5: try log.save(byte, to: keys)
        case 6...8: try log.commit(.delete, to: keys)
        case 9: try log.commit(.cancelTimer(log.kind), to: keys)
        case 10: try log.repair(.delete(ActorKey(kind: "k", key: keys[0]), revision: 0, isForced: true))
        case 11:
            let state = StoredState(version: 1, bytes: [byte])
            let entries = try zip(keys, 1...4).map {
                try ImportPart.Entry(key: ClusterName($0), line: $1, state: state)
            }
            let part = ImportPart(kind: log.kind, lines: 1..<5, entries: entries, isLast: true, replaces: true)
            try log.repair(.importPart(part))
        default: try log.restore(log.snapshot)
        }
    }

    @Test("a reader that stops after any page reaches the states of one moment", .proves("feed-1", "feed-3"))
    func randomHistories() async throws {
        for seed in testSeeds(count: 4) {
            var random = TestRandom(seed: seed)
            var limits = FeedLimits()
            limits.pageChanges = random.number(1...4)
            limits.recentChanges = random.number(1...12)
            if seed % 2 == 1 { limits.deletionBytes = 3 * 130 }
            var log = try FeedLog(limits)
            // These states have no time.
            try log.save(0, to: ["1", "2", "3", "4", "5"])
            try log.follow()
            var copy: [ClusterName: StoredState] = [:]
            var position: ChangePosition?
            for number in 0..<75 {
                // The last pages suffice for all keys.
                let isBusy = number < 60
                let feed = try log.feed
                if position?.since ?? .max < feed.droppedThrough || isBusy && random.number(1...12) == 1 {
                    position = nil
                    copy = [:]
                }
                var round = try await ChangeRound(log.source(after: position), after: position)
                let page = round.takePage(limits)
                #expect(page == page.sorted(), "seed \(seed)")
                for change in page { copy[change.place.value] = change.state }
                if round.count > 0, let last = page.last {
                    position = (position ?? ChangePosition(since: feed.changedAt)).advanced(to: last.place)
                } else {
                    position = ChangePosition(since: feed.changedAt)
                    try #require(copy == log.states, "seed \(seed)")
                }
                if isBusy, random.number(1...5) <= limits.pageChanges { try Self.change(&log, &random) }
                try #require(log.table.brokenInvariant == nil, "seed \(seed): \(log.table.brokenInvariant ?? "")")
            }
            #expect(position?.cursor == nil && copy == log.states, "seed \(seed)")
            var replay = try FeedLog(limits)
            for command in log.commands.dropFirst(2) { try replay.apply(command) }
            #expect(replay.snapshot == log.snapshot, "seed \(seed)")
        }
    }

    @Test("recent changes need no scan of the kind, and older ones get one")
    func recent() async throws {
        var limits = FeedLimits()
        limits.recentChanges = 2
        var log = try FeedLog(limits)
        try log.follow()
        let position = ChangePosition(since: try log.feed.changedAt)
        for byte: UInt8 in 0..<9 { try log.save(byte, to: ["a", "b"]) }
        guard case .recent(let changes) = try log.source(after: position) else { throw UnreadableClusterData() }
        #expect(changes.map(\.state?.bytes) == [[8], [8]])
        try log.save(9, to: ["c"])
        #expect(try await ChangeRound(log.source(after: position), after: position).count == 3)
    }

    @Test("the record of a deletion counts as memory for 40 days", .proves("feed-3"))
    func expiry() throws {
        var log = try FeedLog()
        try log.follow()
        let empty = log.machine.memoryBytes
        try log.save(1, to: ["a"])
        try log.commit(.delete, to: ["a", "never stored"])
        let stamp = try log.feed.changedAt
        #expect(log.machine.memoryBytes == empty && log.table.feeds.sizeBytes == 129)
        log.now = stamp + Microseconds(count: 40 * 86_400_000_000 - 1)
        try log.apply(.upkeep())
        #expect(try log.feed.droppedThrough == 0)
        log.now = try #require(log.table.upkeepAt)
        try log.apply(.upkeep())
        #expect(try log.feed.droppedThrough == stamp && log.table.feeds.sizeBytes == 0)
        #expect(log.table.upkeepAt == nil)
    }

    @Test("short memory drops the records of deletions down to a reserve", .proves("feed-3"))
    func shortMemory() throws {
        var limits = FeedLimits()
        limits.deletionBytes = 32 * 129
        var log = try FeedLog(limits)
        try log.follow()
        try log.save(1, to: ["a", "b", "c"])
        for key in ["a", "b", "c"] { try log.commit(.delete, to: [key]) }
        #expect(log.table.freesMemoryAt == 0)
        try log.apply(.upkeep(freesBytes: 1000))
        #expect(try log.feed.deletionBytes == 129 && log.feed.droppedThrough == log.feed.changedAt - 1)
        #expect(log.table.freesMemoryAt == nil)
    }

    @Test("removing a kind deletes each key in its feed")
    func removedKind() async throws {
        var log = try FeedLog()
        try log.save(1, to: ["a", "b"])
        try log.follow()
        let position = ChangePosition(since: try log.feed.changedAt)
        try log.apply(ClusterCommand.leave(epoch: 1).encoded)
        try log.repair(.removeKind(log.kind))
        var round = try await ChangeRound(log.source(after: position), after: position)
        #expect(round.takePage(FeedLimits()).map { $0.state == nil } == [true, true])
    }

    @Test("the first reader raises an older format, and a cluster follows 256 kinds")
    func version() throws {
        var log = try FeedLog()
        try log.apply(.upkeep(version: .v3))
        try log.save(1, to: ["a"])
        try log.commit(.delete, to: ["a"])
        #expect(log.snapshot[0] == 5 && log.commands.allSatisfy { $0[0] <= 3 })
        try log.follow()
        #expect(log.snapshot[0] == 6 && ClusterMachine.requiredVersion(of: log.commands[5][...]) == 4)
        for number in 1..<256 { try log.apply(.follow(ClusterName("\(number)"), id: 1)) }
        #expect(try log.apply(.follow(ClusterName("one more"), id: 1)) == .full)
        #expect(try log.apply(.follow(log.kind, id: 8)) == .done && log.feed.id == 7)
    }

    /// The first line is a position, the second a snapshot, and the others are the commands that lead to it.
    @Test("a feed and a position of data format 7 stay readable", .proves("feed-2"), arguments: [true, false])
    func storedFormat(fromSnapshot: Bool) async throws {
        var log = try FeedLog()
        let origin = ChangePosition.origin(ofFeed: 7, kind: log.kind, restoreTime: nil)
        let texts = try storedLines(of: "format-7-feeds.txt") {
            try log.save(1, to: ["timeless"])
            try log.follow()
            try log.save(2, to: ["expired", "deleted", "returned"])
            try log.commit(.delete, to: ["expired"])
            log.now += FeedLimits.deletionTime + 10
            try log.save(3, to: ["a", "b"])
            let place = try Timed(time: log.feed.changedAt, value: ClusterName("a"))
            try log.commit(.delete, to: ["deleted", "returned"])
            try log.save(4, to: ["returned"])
            let position = ChangePosition(since: 0).advanced(to: place).text(origin: origin)
            return [position] + log.lines
        }
        try log.load(texts[1...], fromSnapshot: fromSnapshot)
        #expect(try log.feed.droppedThrough == 1_000_002)
        let stored = try ChangePosition.read(texts[0])
        var round = try await ChangeRound(log.source(after: stored.position), after: stored.position)
        let page = round.takePage(FeedLimits())
        #expect(stored.origin == origin && page.map(\.place.value.text) == ["b", "deleted", "returned"])
        #expect(page.map(\.state?.bytes) == [[3], nil, [4]])
    }

    @Test("a position with the longest key is short, and each damage is refused", .proves("feed-2"))
    func positions() throws {
        let key = try ClusterName(String(repeating: "k", count: 255))
        let position = ChangePosition(since: DurableLimit.time, cursor: Timed(time: DurableLimit.time, value: key))
        #expect(try ChangePosition.read(position.text(origin: 1)).position == position)
        let text = ChangePosition(since: 77).text(origin: 1)
        let damaged = ["", "é", text + "0", " " + text, String(text.dropLast(2)), "02" + String(text.dropFirst(2))]
        for text in damaged + [text.replacing("4d", with: "4c"), String(repeating: "01", count: 5000)] {
            #expect(throws: ClusterError.self) { try ChangePosition.read(text) }
        }
    }

    @Test("the table finds each count that differs from its contents")
    func wrongCounts() throws {
        var log = try FeedLog()
        let actor = try ActorKey(kind: "k", key: "a")
        try log.follow()
        try log.save(1, to: ["a"])
        try log.commit(.send(actor, [1]), to: ["a"])
        func broken(_ change: (inout DurableTable) -> Void) -> String {
            var table = log.table
            change(&table)
            return table.brokenInvariant ?? "none"
        }
        #expect(broken { _ in } == "none")
        #expect(broken { $0.sizeBytes += 1 }.hasPrefix("the table's sizeBytes"))
        let ofShard = broken { $0.shards[actor.shard]?.mailCount = 0 }
        #expect(ofShard.hasSuffix("mailCount is 0, but a recount gives 1"))
        #expect(broken { $0.store(nil, of: actor) }.hasPrefix("the recent changes"))
        let lostInbox = broken { table in
            table.shards[actor.shard]?.inboxes = [:]
            table.shards[actor.shard]?.mailCount = 0
        }
        #expect(lostInbox.hasPrefix("the table's mailCount"))
    }

    @Test("a join or a repair ends a gap, which snapshots keep and hashes ignore", .proves("feed-7"))
    func gaps() throws {
        var log = try FeedLog()
        try log.follow()
        try log.apply(ClusterCommand.join(NodeID(2), process: 2, leaseNanoseconds: 1_000_000_000).encoded)
        try log.restore(log.snapshot)
        for _ in 0..<2 {
            log.now += 100
            try log.save(1, to: ["a"])
        }
        log.now += 100
        try log.repair(.delete(ActorKey(kind: "k", key: "a"), revision: 0, isForced: true))
        let bounds: [UInt64] = [1_000_001, 1_000_099, 1_000_201, 1_000_299]
        let record: [UInt8] =
            [9, 2, 0xFE, 1, 0, 4] + bounds.flatMap { withUnsafeBytes(of: $0.littleEndian, Array.init) }
        #expect(log.snapshot.contains(record))
        try log.restore(log.snapshot)
        let gaps = try log.feed.gaps
        let offsets = (0...300 as ClosedRange<UInt64>).filter { gaps.contains(Microseconds(count: 1_000_000 + $0)) }
        #expect(offsets == Array(1...98) + Array(201...298))
        // As the fields of an unknown kind.
        let hash = log.machine.contentHash
        try log.restore(log.snapshot.replacing([9, 2, 0xFE, 1], with: [9, 2, 0xFE, 0]))
        #expect(try log.feed.gaps == FeedGaps() && log.machine.contentHash == hash)
    }

    @Test("stored gaps stay readable, and an open one ends later", .proves("feed-7"), arguments: [true, false])
    func storedGaps(fromSnapshot: Bool) throws {
        var log = try FeedLog()
        let texts = try storedLines(of: "format-7-gaps.txt") {
            try log.follow()
            for id: UInt64 in [2, 3] {
                log.now += 100
                try log.save(1, to: ["a"])
                try log.apply(ClusterCommand.join(NodeID(id), process: id, leaseNanoseconds: 1_000_000_000).encoded)
            }
            return log.lines
        }
        try log.load(texts[...], fromSnapshot: fromSnapshot)
        #expect(try log.feed.gaps.bounds == [1_000_101, 1_000_199, 1_000_201] && log.states.count == 1)
        var gaps = try log.feed.gaps
        gaps.end(before: 1_000_300)
        #expect([1_000_150, 1_000_200, 1_000_250].map(gaps.contains) == [true, false, true])
    }

    @Test("many short gaps do not displace a long one", .proves("feed-7"))
    func gapLimit() {
        var gaps = FeedGaps()
        var last: Microseconds = 0
        for stamp in stride(from: UInt64(1000), to: 12_000, by: 10) {
            gaps.begin(after: last)
            last = Microseconds(count: stamp)
            gaps.end(before: last)
        }
        #expect(gaps.contains(500) && gaps.bounds.count == 2 * FeedGaps.limit)
    }

    @Test("a typed position keeps its form, and an untyped reader skips no change after it", .proves("feed-2"))
    func typedPositions() throws {
        let keys = try ["a", "b", String(repeating: "k", count: 255), "\u{10FFFF}"].map { try ClusterName($0) }
        let places = [0, 1, 5, DurableLimit.time].flatMap { time in keys.map { Timed(time: time, value: $0) } }
        let unread = SkippedFields.Summary(firstStamp: DurableLimit.time, digest: .max)
        for position in places.map(ChangePosition(since: 5).advanced) + [ChangePosition(since: 5)] {
            let typed = TypedPosition(position, roundEnd: DurableLimit.time, type: 7, unread: unread)
            let plain = try ChangePosition.read(typed.stored.text(origin: 1)).position
            #expect(try TypedPosition(stored: plain) == typed && TypedPosition(stored: position) == nil)
            for place in places {
                #expect(plain.hasPassed(place) == (position.hasPassed(place) && place.time != position.cursor?.time))
            }
        }
        let position = ChangePosition(since: 5).advanced(to: Timed(time: 6, value: keys[0]))
        let typed = TypedPosition(position, roundEnd: 9, type: 7, unread: .init(firstStamp: 2, digest: 3))
        let text = "0101000000000000000505" + "17ff0109" + "0700000000000000" + "01020300000000000000" + "0161"
        #expect(typed.stored.text(origin: 1).dropLast(8) == text)
    }
}
