import ConclaveRaft
import ConclaveRaftLog
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveCoding

@Suite(.admitted(.computing)) struct DurableTableTests {
    private static func joined(_ parts: [UInt8]...) -> [UInt8] { parts.flatMap { $0 } }
    private static func number(_ value: UInt8) -> [UInt8] { [value, 0, 0, 0, 0, 0, 0, 0] }

    private static let join = ClusterCommand.join(NodeID(1), process: 7, leaseNanoseconds: 1_000_000_000).encoded
    private static let time = PacketTime(now: 5, agreed: 5)
    /// The kind "k" has the actors "d" and "f", in the shards 102 and 93.
    private static let d: [UInt8] = [1, 0x6B, 1, 0x64]
    private static let f: [UInt8] = [1, 0x6B, 1, 0x66]

    /// Never change these bytes: logs hold them.
    private static let storedCommands: [[UInt8]] = [
        joined([0, 32], number(0), [1, 0x6B, 1]),
        joined(
            [0, 33],
            number(100),
            [1, 0, 1],
            d,
            [103, 8],
            [1, 3, 1, 42],
            [4],
            f,
            [1, 5],
            [4],
            f,
            [1, 6],
            [4],
            f,
            [1, 7],
            [5, 1, 0x74, 10, 20, 1, 8],
            [5, 1, 0x75, 1, 0, 1, 9],
            [6, 1, 0x75],
            [7, 1, 0x72, 2, 1, 0]
        ),
        joined(
            [0, 34],
            number(110),
            [1, 1, 2],
            f,
            [94, 5],
            [3, 0x81, 2],
            [9, 0x82, 2, 1, 0x21],
            [8, 0x83, 2, 1, 5],
            [10, 0x83, 2],
            [2]
        ),
        joined([0, 35], number(0), f, [1]),
        joined([0, 36], number(0), f, [1]),
    ]

    /// The part before the snapshot of format 1. Never change these bytes.
    private static var storedTable: [UInt8] {
        let shards = (1...256).flatMap { (epoch: Int) -> [UInt8] in
            epoch < 128 ? [1, UInt8(epoch), 0, 0] : [1, UInt8(epoch & 127 | 128), UInt8(epoch >> 7), 0, 0]
        }
        let records = joined(
            [1, 0x86, 2],
            [2, 1, 0x6B, 1, 1],
            shards,
            [3, 1, 1, 1, 0, 2, 1, 0, 0, 0, 0, 0],
            [5],
            f,
            [0x83, 2, 1, 7, 0, 115, 0, 1, 1, 0x86, 2, 0],
            [5],
            f,
            [0x82, 2, 1, 6, 0, 0, 0, 0, 0, 0x82, 2, 1, 0x21],
            [4],
            d,
            [3, 1, 42],
            [5],
            d,
            [0x84, 2, 1, 8, 1, 0x74, 110, 20, 0, 0, 0x84, 2, 0],
            [6],
            d,
            [1, 0x72, 100, 2, 1, 0]
        )
        return joined([2, UInt8(records.count & 255), UInt8(records.count >> 8), 0, 0], records, [0, 0, 0, 0])
    }

    private func machine(after commands: [[UInt8]]) throws -> ClusterMachine {
        var machine = ClusterMachine()
        for command in [Self.join] + commands { _ = try machine.apply(command[...], wantsResponse: true) }
        return machine
    }

    private func snapshot(_ machine: ClusterMachine) throws -> [UInt8] {
        var bytes: [UInt8] = []
        try machine.writeSnapshot { bytes += $0 }
        return bytes
    }

    private func restored(_ bytes: [UInt8], pieceBytes: Int = 1 << 16) throws -> ClusterMachine {
        var machine = ClusterMachine()
        try machine.restoreSnapshot { take in
            for start in stride(from: 0, to: bytes.count, by: pieceBytes) {
                try bytes[start...].prefix(pieceBytes).withUnsafeBytes(take)
            }
        }
        return machine
    }

    private func commit(_ steps: [(String, CommitStep)], to table: inout DurableTable, at now: Microseconds = 0) throws
    {
        var commits = FieldWriter()
        for (key, step) in steps {
            let actor = try ActorKey(kind: "k", key: key)
            commits.put(Commit(actor: actor, epoch: table.map[actor.shard].epoch, steps: [step]))
        }
        let sequence = (table.lanes[1]?[0].sequence ?? 0) + 1
        let batch = CommitBatch(memberEpoch: 1, lane: 0, sequence: sequence, commits: commits.bytes[...])
        var output = DurableTable.Output()
        _ = try table.apply(.commit(batch), at: now.count, Ownership(), &output)
    }

    private func call(_ message: [UInt8], from sender: ServerProcess) throws -> RoutedCall {
        let actor = try ActorKey(kind: "k", key: "d")
        let request = try Call.Request(id: ClusterName("r"), askedAt: 0)
        return (Call(for: actor, request: request, message: message, expiresAt: 9, from: sender, number: 1), 1)
    }

    @Test("the durable commands and the snapshot of format 2 open, and are written alike")
    func storedFormat() throws {
        for command in Self.storedCommands {
            let (decoded, time) = try DurableCommand.decode(command[...])
            var encoded = decoded.encoded
            encoded.withUnsafeMutableBytes { DurableCommand.stamp($0) { time } }
            #expect(encoded == command)
            guard case .commit(let batch) = decoded else { continue }
            var commits = FieldWriter()
            try batch.forEachCommit { commits.put($0) }
            #expect(commits.bytes[...] == batch.commits)
        }
        let machine = try machine(after: Self.storedCommands)
        let stored = try Self.storedTable + snapshot(self.machine(after: []))
        #expect(try snapshot(machine) == stored)
        let opened = try restored(stored, pieceBytes: 1)
        #expect(try snapshot(opened) == stored)
        #expect(opened.memoryBytes == machine.memoryBytes)
    }

    @Test("a commit announces the ids and inboxes that it copies", arguments: [false, true])
    func copiedArrays(sends: Bool) throws {
        var table = try machine(after: Self.storedCommands).durable
        let busy = try ActorKey(kind: "k", key: "busy")
        func step(_ id: Int) throws -> CommitStep {
            sends ? .send(busy, [1]) : .remember(try ClusterName("\(id)"), answer: [1])
        }
        try commit((0..<1000).map { ("busy", try step($0)) }, to: &table)
        var commits = FieldWriter()
        commits.put(try Commit(actor: busy, epoch: 1, steps: [step(-1)]))
        let batch = CommitBatch(memberEpoch: 1, lane: 0, sequence: 99, commits: commits.bytes[...])
        table.setShared(true)
        let announced = try table.copiedBytes(by: batch)
        try commit([("busy", step(-2)), ("busy", step(-3))], to: &table)
        let droppedAnswerBytes = sends ? 0 : 2 * RequestLog.memoryBytes(answer: [1])
        #expect(announced > 20_000 && table.replacedBytes == announced + droppedAnswerBytes)
        #expect(try table.copiedBytes(by: batch) == 0)
    }

    @Test("a state or a message counts once when only a copy keeps it", arguments: [false, true])
    func replacedValues(isTimer: Bool) throws {
        var table = try machine(after: Self.storedCommands).durable
        let bytes = [UInt8](repeating: 1, count: 100_000)
        let timer = CommitStep.startTimer(try ClusterName("t"), delay: 9, interval: 0, bytes)
        let write = isTimer ? timer : .save(StoredState(version: 1, bytes: bytes))
        func replaced(after steps: (String, CommitStep)...) throws -> Int {
            try commit(steps, to: &table)
            return table.replacedBytes / bytes.count
        }
        #expect(try replaced(after: ("a", write), ("a", write), ("b", write), ("c", write)) == 0)
        table.setShared(true)
        #expect(try replaced(after: ("new", write), ("new", write), ("a", .cancelTimer(ClusterName("u")))) == 0)
        #expect(try replaced(after: ("a", write), ("a", write), ("b", .delete)) == 2)
        table.setShared(true)
        #expect(try replaced(after: ("a", write)) == 3)
        table.setShared(false)
        #expect(try replaced(after: ("c", write)) == 3)
    }

    @Test("a repeated batch is applied once, and gets its first results", .proves("durable-3"))
    func repeatedBatch() throws {
        var machine = try machine(after: Array(Self.storedCommands.prefix(2)))
        let before = try snapshot(machine)
        #expect(try machine.apply(Self.storedCommands[1][...], wantsResponse: true) == .committed([0]))
        #expect(try snapshot(machine) == before)
    }

    @Test("damaged commands, snapshots and packets are refused or harmless")
    func garbage() throws {
        var random = TestRandom.seeded()
        func damaged(_ bytes: [UInt8]) -> [UInt8] {
            var bytes = random.below(4) == 0 ? Array(bytes.prefix(1 + random.below(bytes.count))) : bytes
            let place = bytes.count - 1 - random.below(min(bytes.count, 200))
            bytes[place] = UInt8(random.below(2) == 0 ? random.below(12) : random.below(256))
            return bytes
        }
        let start = try machine(after: Array(Self.storedCommands.prefix(2)))
        let stored = try snapshot(start)
        let sender = ServerProcess(server: NodeID(1), process: 1)
        let call = try call([1, 2], from: sender)
        let outcomes: [(number: UInt64, outcome: CallOutcome)] = [
            (1, .done([.value([1]), .none])), (2, .failed(.stopped)),
        ]
        let packets = [Packet.calls([call]), .outcomes(outcomes)].flatMap {
            $0.encoded(from: sender, to: 1, at: Self.time)
        }
        let value = try encodeDurable(["a": [1.5, .nan], "b": []])
        for round in 0..<500 {
            var machine = start
            var command = damaged(Self.storedCommands[1 + round % 4])
            let isApplied = (try? machine.apply(command[...], wantsResponse: true)) != nil
            #expect(isApplied == ClusterMachine.canApply(command[...]))
            command = damaged(packets[round % packets.count])
            _ = try? Packet.decode(command, for: 1, at: Self.time)
            _ = try? WireFormat.json(damaged(value)) { $0 }
            guard round % 5 == 0 else { continue }
            _ = try? restored(damaged(stored))
            #expect(try restored(snapshot(machine)).memoryBytes == machine.memoryBytes)
        }
    }

    @Test("the latest ended memberships keep their lanes, also in a snapshot")
    func endedLanes() throws {
        var table = DurableTable()
        table.map.version = .v2
        for epoch in (1...20 as ClosedRange<UInt64>).reversed() {
            table.lanes[epoch] = Array(repeating: DurableTable.Lane(), count: DurableLimit.lanes)
            table.follow(Ownership())
        }
        var splitter = SnapshotSplitter(table.settings)
        try table.write { try $0.withUnsafeBytes { try splitter.take($0) } }
        try ClusterState().write { try $0.withUnsafeBytes { try splitter.take($0) } }
        let (_, read) = try splitter.finish()
        #expect(read.endedHosts == (1...18).reversed())
        #expect(read.lanes.keys.sorted() == Array(1...18))
    }

    @Test("request ids stay for ten minutes or 64 requests, also after a deletion", .proves("durable-4"))
    func requestRetention() throws {
        var table = try machine(after: [Self.storedCommands[0]]).durable
        let retention = table.settings.requests.retention
        func remember(_ id: Int) throws -> CommitStep { .remember(try ClusterName("\(id)"), answer: [1]) }
        let kept = try ActorKey(kind: "k", key: "kept")
        let deleted = try ActorKey(kind: "k", key: "deleted")
        try commit([("kept", .save(StoredState(version: 0, bytes: []))), ("deleted", remember(0))], to: &table)
        try commit((0..<100).map { ("kept", try remember($0)) }, to: &table, at: 1)
        try commit([("kept", remember(100))], to: &table, at: retention - 1)
        #expect(table.requests(of: kept)?.count == 101)
        #expect(table.requests(of: deleted) != nil)
        // The actor gets no further request.
        try commit([("other", remember(101))], to: &table, at: retention + 1)
        #expect(table.requests(of: kept)?.count == 64)
        #expect(table.requests(of: deleted) == nil)
    }

    @Test("the answer that request ids share is that of a turn which replies Done")
    func usualAnswer() { #expect(RequestLog.usualAnswer == CallOutcome.done(Answer.onlyDone).stored(in: .latest)) }

    @Test("a request log finds its ids and answers while it grows and shrinks")
    func requestLog() throws {
        var random = TestRandom.seeded()
        var log = RequestLog()
        var model = ArraySlice<Int>()
        func name(_ id: Int) throws -> ClusterName { try ClusterName(String(repeating: "x", count: id % 30) + "\(id)") }
        func answer(_ id: Int) -> [UInt8] { id % 3 == 0 ? RequestLog.usualAnswer : [UInt8(id % 256)] }
        var lost: Set<Int> = []
        for id in 0..<2000 {
            try log.remember(RequestLog.Entry(id: name(id), time: Microseconds(count: UInt64(id))), answer: answer(id))
            model.append(id)
            if random.below(100) == 0 {
                let time = id - random.below(min(id + 1, 600))
                log.removeSurplus(before: Microseconds(count: UInt64(time)))
                while model.count > 64, model[model.startIndex] < time { model.removeFirst() }
            }
            if random.below(4) == 0, let oldest = model.first(where: { $0 % 3 != 0 && !lost.contains($0) }) {
                log.removeFirstAnswer()
                lost.insert(oldest)
            }
            let probe = max(0, id + 1 - random.below(300))
            let expected: [UInt8]? = model.indices.contains(probe) ? (lost.contains(probe) ? [] : answer(probe)) : nil
            let found = try log.find(name(probe))?.answer
            try #require(found == expected)
        }
        var times: [Int] = []
        log.forEach { entry, _ in times.append(Int(entry.time.count)) }
        #expect(times == Array(model) && log.brokenInvariant == nil)
    }

    @Test("short and long names keep their bytes, and sort like them")
    func names() throws {
        var random = TestRandom.seeded()
        func bytes() -> [UInt8] { (0...random.below(20)).map { _ in random.below(12) == 0 ? 255 : 0 } }
        for _ in 0..<2000 {
            let a = bytes()
            let b = bytes()
            let first = try #require(ClusterName(bytes: a))
            let second = try #require(ClusterName(bytes: b))
            let found = [first.bytes == a, first == second, first < second]
            try #require(found == [true, a == b, a.lexicographicallyPrecedes(b)])
        }
    }

    @Test("calls that exceed one packet are split, and keep their order")
    func largePackets() throws {
        let sender = ServerProcess(server: NodeID(1), process: 1)
        let sizes = [40_000, 10, 20_000, 20_001, 30]
        let calls = try sizes.map { try call(Array(repeating: 1, count: $0), from: sender) }
        let found = try Packet.calls(calls).encoded(from: sender, to: 1, at: Self.time).map { bytes -> [Int] in
            guard case .calls(let calls)? = try Packet.decode(bytes, for: 1, at: Self.time)?.0 else { return [] }
            return calls.map(\.call.message.count)
        }
        #expect(found == [[40_000], [10, 20_000], [20_001, 30]])
    }

    @Test("a packet travels as plain bytes, as all releases expect", arguments: [0, 1, 300, 70_000])
    func packetBytes(count: Int) throws {
        let bytes = [UInt8](repeating: 200, count: count)
        var packet: [UInt8] = []
        var plain: [UInt8] = []
        try WireFormat.encode(EncodedPacket(bytes), into: &packet, limit: .max, context: nil)
        try WireFormat.encode(bytes, into: &plain, limit: .max, context: nil)
        #expect(packet == plain)
        let read = try plain.withUnsafeBytes { try WireFormat.decode(EncodedPacket.self, from: $0, context: nil) }
        #expect(read.bytes == bytes)
    }

    @Test("a small state has a short log, and a large one has few snapshots")
    func shortLog() throws {
        let policy = try ActorClusterOptions(directory: "", isNewCluster: true).raftOptions().consensus.snapshotPolicy
        let limits = [0, 10 << 20, 1 << 30].map { policy.baseLimits(forStateBytes: $0).bytes >> 20 }
        #expect(limits == [8, 40, 128])
        #expect(policy.logBytes == nil && policy.entries == nil)
    }

    @Test("a snapshot has small chunks, and sizes grow in proportion to the actors")
    func growth() throws {
        let sizes = try [2000, 20_000].map { count in
            var table = try machine(after: [Self.storedCommands[0]]).durable
            var chunks = [Int]()
            let save = CommitStep.save(StoredState(version: 0, bytes: [1, 2, 3]))
            try commit((0..<count).map { ("\(100_000 + $0)", save) }, to: &table)
            table.lanes = [:]
            table.write { chunks.append($0.count) }
            #expect(chunks.allSatisfy { $0 < 66_000 })
            #expect(table.shards.values.allSatisfy { $0.states.count < count / 100 })
            return (snapshot: chunks.reduce(0, +), memory: table.sizeBytes)
        }
        #expect(sizes[1].memory == 10 * sizes[0].memory)
        #expect(sizes[1].snapshot <= 10 * sizes[0].snapshot)
    }

    @Test("a due queue returns each actor once, at its earliest time")
    func dueQueue() throws {
        var random = TestRandom.seeded()
        var dueQueue = DueQueue()
        var earliest = [ActorKey: Microseconds]()
        for round in 0..<1000 {
            let actor = try ActorKey(kind: "k", key: "\(random.below(20))")
            let time = Microseconds(count: UInt64(1000 - round + random.below(100)))
            dueQueue.add(actor, at: time)
            earliest[actor] = min(time, earliest[actor] ?? .max)
        }
        var taken: [ActorKey] = []
        while let actor = dueQueue.takeDue(at: 2000) { taken.append(actor) }
        let expected = earliest.map { ($0.value, $0.key) }.sorted(by: <).map(\.1)
        #expect(taken == expected)
    }
}
