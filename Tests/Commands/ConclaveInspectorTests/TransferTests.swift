import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite("Exports and imports", .admitted(.computing))
struct TransferTests {
    private let lines = (1...DurableRepairs.partLines + 20).map { RepairWorld.line($0, total: $0) }

    @Test(
        "an export and an import give equal states, with or without the type",
        .proves("durable-31"),
        arguments: [1, 3]
    )
    func roundTrip(server: UInt64) throws {
        let first = try RepairWorld()
        let odd = "\u{1B}\r\n\"é\u{202E}\u{10FE80}"
        try first.repair { [lines] in try await $0.importStates(lines, of: "till", requestID: "i") }
        try first.send(.stamp(amount: Decimal(1999) / 100), to: odd)
        let exported = try first.export(on: server)
        #expect(exported.count == lines.count + 1 && exported.allSatisfy { $0.contains("stored") == (server == 3) })
        #expect(!exported.joined().unicodeScalars.contains { $0.value < 0x20 || $0 == "\u{202E}" })
        let keys = [odd] + (1...lines.count).map(\.description)
        let expected = try first.tills(keys)
        let second = try RepairWorld()
        #expect(
            try second.repair { try await $0.importStates(exported, of: "till", requestID: "i") }.count == keys.count
        )
        #expect(try second.tills(keys) == expected && expected.last??.total == lines.count)
    }

    @Test("a refused import names the line and the cause, and changes nothing", .proves("durable-31"))
    func refusals() throws {
        let world = try RepairWorld()
        try world.add(7)
        let stored = try #require(try world.export(on: 3).first)
        let mistakes = [
            (RepairWorld.line(3), "line 3 has the same key"), (RepairWorld.line("a"), "this key has a state"),
            (RepairWorld.line(""), "a key has 1 to 255 bytes"), ("[", "ends too early"),
            (#"{"key":"x","state":{}}"#, "is missing"), (#"{"key":1,"state":{}}"#, "no string 'key'"),
            (#"{"key":"x","version":1,"state":{}}"#, "has version 1"), (#"{"id":"x"}"#, "no field 'id'"),
            (stored.replacing(#""total":7"#, with: #""total":8"#), "differs from 'stored'"),
            (RepairWorld.line("x").replacing(#""amount":0"#, with: #""amount":"N/A""#), "'amount' is no Decimal"),
            (stored.replacing("till", with: "cart"), "of the kind"),
        ]
        for (index, (mistake, cause)) in mistakes.enumerated() {
            // The first ones come in a later part.
            let file = Array(lines.prefix(index < 3 ? lines.count : 2)) + ["", mistake]
            let text = try world.refusal { try await $0.importStates(file, of: "till", requestID: "i") }
            #expect(text.contains("line \(file.count): ") && text.contains(cause), "\(text)")
        }
        let directory = try world.cluster().durableActors
        #expect(try world.simulation.run { try await directory.read(.seconds(5)) { $0.repairs.sizeBytes } } == 0)
        #expect(try world.export().count == 1)
        let older = [#"{"key":"a","version":0,"state":{"total":50}}"#]
        try world.repair { try await $0.importStates(older, of: "till", replacing: true, requestID: "i") }
        #expect(try world.add(1) == 51 && world.hasLogged("replaces 1 states") && !world.hasLogged(#""total":"#))
    }

    @Test("another file with the id of an import is refused, and the same one is not")
    func sameID() throws {
        let world = try RepairWorld()
        let halves = [[RepairWorld.line("a")], [RepairWorld.line("b")]]
        for isRepeated in [false, true] {
            let receipt = try world.repair { try await $0.importStates(halves[0], of: "till", requestID: "i") }
            #expect(receipt.wasRepeated == isRepeated)
        }
        let text = try world.refusal { try await $0.importStates(halves[1], of: "till", requestID: "i") }
        #expect(text.contains("another repair has used this request id"), "\(text)")
    }

    @Test("an unfinished import survives a snapshot, shows nothing, and expires")
    func unfinished() throws {
        var table = DurableTable()
        func apply(_ command: DurableCommand, at time: Microseconds = 1) throws -> ClusterAnswer {
            var output = DurableTable.Output()
            return try table.apply(DurableCommand.decode(command.encoded[...]).0, at: time.count, Ownership(), &output)
        }
        func add(_ id: String, line: UInt64, isLast: Bool = false) throws -> RepairAnswer.Result? {
            var part = ImportPart(kind: try ClusterName("k"), lines: line..<line + 1)
            part.entries = [
                .init(key: try ClusterName(id + "\(line)"), line: line, state: .init(version: 0, bytes: [1]))
            ]
            part.isLast = isLast
            let repair = Repair(request: try .init(id, for: []), change: .importPart(part))
            #expect(ClusterMachine.requiredVersion(of: DurableCommand.repair(repair).encoded[...]) == 2)
            guard case .committed(let bytes) = try apply(.repair(repair)) else { return nil }
            return try RepairAnswer(decoding: bytes).result
        }
        for id in ["a", "b", "c", "d", "e"] { #expect(try add(id, line: 1) == .done) }
        #expect(try add("e", line: 2, isLast: true) == .done)
        var splitter = SnapshotSplitter(table.settings)
        try table.write { try $0.withUnsafeBytes { try splitter.take($0) } }
        try ClusterState().write { try $0.withUnsafeBytes { try splitter.take($0) } }
        table = try splitter.finish().1
        #expect(try ["a", "b", "e"].map { try add($0, line: 2, isLast: true) } == [.lostImport, .done, .repeated])
        #expect(try add("c", line: 3) == .lostImport && table.shards.values.flatMap(\.states).count == 4)
        _ = try apply(.upkeep(), at: #require(table.upkeepAt))
        #expect(table.repairs.sizeBytes == 0)
    }

    @Test("a server that is killed during a change leaves it made once or not at all", .proves("durable-32"))
    func kills() throws {
        var outcomes: Set<Bool> = []
        // The quick size has each kind of change once, and each delay.
        for seed: UInt64 in testSize(quick: [0, 7, 14, 21, 4, 23], full: Array(0..<120)) {
            outcomes.insert(try KilledRepair(seed: seed, lines: Array(lines.prefix(501))).run())
        }
        #expect(outcomes == [false, true], "the test needs both outcomes")
    }
}

/// Makes one kind of change on server 1, cuts the power of a server meanwhile, and repeats the change on server 2.
private struct KilledRepair {
    typealias Change = @Sendable (DurableRepairs) async throws -> DurableRepairs.Receipt

    let seed: UInt64
    let lines: [String]

    /// Returns whether the first attempt has made the change.
    func run() throws -> Bool {
        let world = try RepairWorld(seed: seed)
        try world.add(7)
        let (change, before, after) = try prepare(world)
        let cluster = try world.cluster()
        try world.simulation.run {
            _ = Task(executorPreference: cluster.system.taskExecutor) { _ = try? await change(cluster.durableRepairs) }
        }
        try world.simulation.advance(by: .microseconds(100 * (1 << (seed / 6 % 4 * 3)) + 37 * seed))
        let victims = seed % 5 == 4 ? world.servers.servers : [NodeID(1)]
        for server in victims { world.servers.cutPower(server) }
        for server in victims { try world.servers.restart(server) }
        try world.simulation.advance(by: .seconds(8))
        let first = try summary(world)
        #expect([before, after].contains(first), "seed \(seed)")
        let receipt = try world.repair(on: 2, change)
        try world.simulation.advance(by: .seconds(2))
        #expect(try summary(world) == after, "seed \(seed)")
        #expect(seed % 6 == 0 || receipt.wasRepeated == (first == after), "seed \(seed)")
        world.servers.compareReplicas()
        return first == after
    }

    /// The number of tills, and the total and the bills of the first.
    private func summary(_ world: RepairWorld) throws -> [Int?] {
        let directory = try world.cluster(2).durableActors
        let keys = try world.simulation.run { try await directory.keys(of: "till") }
        return try [keys.count, world.till()?.total, world.till()?.bills.count]
    }

    private func prepare(_ world: RepairWorld) throws -> (Change, before: [Int?], after: [Int?]) {
        let before: [Int?] = [1, 7, 0]
        switch seed % 6 {
        case 0:
            return (
                { try await $0.send(#"{"add":{"_0":1}}"#, to: "a", of: "till", requestID: "r") }, before, [1, 8, 0]
            )
        case 1:
            let old = try world.repair { try await $0.state("a", of: "till") }
            let json = old.json.replacing(#""total":7"#, with: #""total":9"#)
            let change: Change = {
                try await $0.replaceState("a", of: "till", with: json, revision: old.revision, requestID: "r")
            }
            return (change, before, [1, 9, 0])
        case 2: return ({ try await $0.delete("a", of: "till", requestID: "r") }, before, [0, nil, nil])
        case 3:
            return ({ [lines] in try await $0.importStates(lines, of: "till", requestID: "r") }, before, [502, 7, 0])
        case 4:
            try world.retire()
            return ({ try await $0.removeKind("till", requestID: "r") }, before, [0, nil, nil])
        default:
            try world.send(.bill(cents: 500))
            try world.simulation.advance(by: .seconds(2))
            let directory = try world.cluster().durableActors
            let key = try #require(try world.simulation.run { try await directory.keys(of: "conclave.job/bill") }.first)
            let revision = try world.repair { try await $0.job(key, of: "bill") }.revision
            let change: Change = {
                try await $0.replaceJob(key, of: "bill", with: #"{"euros":5}"#, revision: revision, requestID: "r")
            }
            return (change, before, [1, 7, 1])
        }
    }
}
