import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct OldBill: DurableBehavior {
    static let kind = "bill"
    enum Message: Codable { case set(OldBill, Reply<Done>) }
    struct Line: Codable { var weight = 0.0, note = "" }
    var name = "", total = 0, lines = [Line]()

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .set(let new, let reply) = message else { return }
        self = new
        reply()
    }
}

/// It renames `name`, converts `total` from cents, and adds `rank`.
private struct NewBill: DurableBehavior {
    static let kind = "bill"
    private enum OldKeys: CodingKey { case name, total }
    var customer = "", total = 0.0, rank = 3, lines = [OldBill.Line]()

    init() {}

    init(from decoder: any Decoder) throws {
        let old = try decoder.container(keyedBy: OldKeys.self)
        let new = try decoder.container(keyedBy: CodingKeys.self)
        customer = try old.decode(String.self, forKey: .name)
        total = Double(try old.decode(UInt.self, forKey: .total)) / 100
        rank = try new.decodeIfPresent(Int.self, forKey: .rank) ?? 3
        lines = try new.decode([OldBill.Line].self, forKey: .lines)
    }

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

/// It changes the meaning of `name`.
private struct LoudBill: DurableBehavior {
    static let kind = "bill"
    static let version = 1
    var name = ""

    init() {}

    init(from decoder: any Decoder) throws {
        name = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .name).uppercased()
        precondition(name != "TRAP", "the test's decoder traps")
    }

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

/// Like `LoudBill`, but it has not raised its version.
private struct CarelessBill: DurableBehavior {
    static let kind = "bill"
    var name = ""

    init() {}

    init(from decoder: any Decoder) throws {
        name = try decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .name).uppercased()
    }

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct TaggedBill: DurableBehavior {
    static let kind = "bill"
    static let version = 1
    static let removedFields: Set<String> = ["name", "total", "lines"]
    var id = UUID()

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

extension DurableIndex.Page {
    fileprivate var keys: [String] { entries.map(\.key) }
}

private func refusal(_ call: () async throws -> Any) async -> ClusterError? {
    do { _ = try await call() } catch { return error as? ClusterError }
    return nil
}

@Suite(.admitted(.realTime)) struct IndexTests {
    @Test("each server reads and finds what a turn has just committed", .proves("read-1", "read-2"), arguments: [1, 3])
    func freshness(servers: Int) throws {
        let world = try DurableWorld(servers: servers)
        for number in 1...6 {
            let cluster = try world.cluster(world.running[number % servers])
            try world.ask("a", .append(number))
            try world.ask("b", number.isMultiple(of: 2) ? .append(number) : .delete)
            let other = number.isMultiple(of: 2) ? [number] : []
            try world.simulation.run {
                #expect(try await cluster.index(Journal.self, by: "entries").count(from: 1) == 1 + other.count)
                let states = try await cluster.state(of: Journal.self, keys: ["b", "a"])
                #expect(states.map(\.entries) == [other, Array(1...number)])
            }
        }
    }

    @Test("reads and queries wait for earlier sends", .proves("read-1", "read-2"), arguments: [1, 3])
    func sends(servers: Int) throws {
        let world = try DurableWorld(servers: servers) { $0.durable.delayTurns { $1 == "slow" ? .seconds(1) : nil } }
        let cluster = try world.cluster(world.running[servers - 1])
        let index = try cluster.index(Journal.self, by: "entries")
        try world.ask("a", .send([.append(1)], to: "slow"))
        try world.simulation.run { () async throws in
            #expect(try await index.count(1, awaitingSends: false) == 0)
            let late = await refusal { try await index.count(1, timeout: .milliseconds(100)) }
            #expect(late?.reason == .timeout && late?.description.contains(#""slow""#) == true)
            let early = await refusal {
                try await cluster.state(of: Journal.self, key: "slow", timeout: .milliseconds(200))
            }
            #expect(early?.reason == .timeout)
            #expect(try await cluster.state(of: Journal.self, key: "slow").entries == [1])
        }
        try world.ask("a", .send([.append(2)], to: "slow"))
        try world.simulation.run { () async throws in
            #expect(try await index.find(2, timeout: .seconds(3)).keys == ["slow"])
        }
        try world.ask("a", .send([.failUnlessItHas(9)], to: "failing"))
        try world.simulation.run { () async throws in
            let error = await refusal { try await index.count(2, timeout: .seconds(3)) }
            #expect(error?.description.contains(#""failing""#) == true)
            #expect(try await index.count(2, timeout: .seconds(20)) == 1, "the send is set aside by then")
        }
    }

    @Test("pages from changing servers have each unchanged key once", .proves("read-3"), arguments: [false, true])
    func pages(descending: Bool) throws {
        let world = try DurableWorld()
        for number in 0..<10 { try world.ask("\(number)", .append(number / 2), .append(number / 2 + 1)) }
        var keys: [String] = []
        var end: String?
        repeat {
            let index = try world.cluster(world.running[keys.count % 3]).index(Journal.self, by: "entries")
            let page = try world.simulation.run { [end] in
                try await index.find(above: 1, through: 4, descending: descending, limit: 2, after: end)
            }
            keys += page.keys
            end = page.end
            try world.ask(try #require(keys.last), .delete)
        } while end != nil
        #expect((descending ? keys.reversed() : keys) == (2..<10).map(String.init))
    }

    @Test("a page's last key is not repeated after it gains or loses another entry", arguments: [false, true])
    func pageEnd(descending: Bool) throws {
        let world = try DurableWorld(servers: 1)
        let index = try world.cluster(NodeID(1)).index(Journal.self, by: "entries")
        try world.ask(descending ? "a" : "c", .append(2))
        try world.ask("b", .append(2))
        if descending { try world.ask("b", .append(1)) }
        let first = try world.simulation.run { try await index.find(2, descending: descending, limit: 1) }
        if descending { try world.ask("b", .delete) }
        try world.ask("b", .append(descending ? 2 : 1))
        let second = try world.simulation.run { try await index.find(2, descending: descending, after: first.end) }
        #expect(first.keys + second.keys == ["b", descending ? "a" : "c"])
    }

    @Test("a server without a majority refuses, and rebuilds its index from a snapshot", .proves("read-2"))
    func snapshot() throws {
        let world = try DurableWorld { $0.lease = .seconds(20) }
        let leader = try #require(try world.cluster(NodeID(1)).status.leader)
        let lagging = try world.cluster(world.others(than: leader)[0])
        let index = try lagging.index(Journal.self, by: "entries")
        let old = try world.key(on: leader)
        let new = try world.key(on: leader, prefix: "new")
        try world.ask(old, .append(1))
        #expect(try world.simulation.run { try await index.find(1).keys } == [old])
        world.servers.partition([lagging.id])
        try world.ask(old, .delete, through: leader)
        try world.ask(new, .append(1), through: leader)
        for number in 0..<300 { try world.ask(new, .pad(bytes: number), through: leader) }
        #expect(throws: ClusterError.self) { try world.simulation.run { try await index.count(timeout: .seconds(1)) } }
        world.servers.heal()
        #expect(try world.simulation.run { try await (index.find(1).keys, index.count()) } == ([new], 1))
        #expect(lagging.replica.view.content.restores > 0)
    }

    @Test("an index follows corrections, imports and deletions", .proves("read-2"), arguments: [1, 3])
    func repairs(servers: Int) throws {
        let world = try DurableWorld(servers: servers)
        let index = try world.cluster(world.running[servers - 1]).index(Journal.self, by: "entries")
        let repairs = try world.cluster(NodeID(1)).durableRepairs
        try world.ask("a", .append(1))
        try world.simulation.run {
            #expect(try await index.count(1) == 1)
            let revision = try await repairs.state("a", of: "journal").revision
            _ = try await repairs.replaceState(
                "a",
                of: "journal",
                with: #"{"entries":[]}"#,
                revision: revision,
                requestID: "1"
            )
            #expect(try await index.find(nil).keys == ["a"])
            _ = try await repairs.importStates([#"{"key":"b","state":{"entries":[1]}}"#], of: "journal", requestID: "2")
            #expect(try await index.find(1).keys == ["b"])
            _ = try await repairs.delete("a", of: "journal", requestID: "3")
            #expect(try await index.count() == 1)
        }
    }

    @Test("states of another build are found by their decoded values, or fail the query", .proves("read-4"))
    func otherBuilds() throws {
        let world = try DurableWorld()
        let bills = try world.cluster(NodeID(1)).host(OldBill.self)
        let new = try world.cluster(NodeID(2))
        let loud = try world.cluster(NodeID(3))
        try world.simulation.run {
            _ = try await bills.ask("1") { .set(OldBill(name: "ann", total: 1999), $0) }
            let index = try new.index(NewBill.self, by: "customer", "rank", "total")
            let byWeight = try new.index(NewBill.self, by: "lines.weight")
            #expect(try await index.find("ann", 3, 19.99).keys == ["1"])
            #expect(try await loud.index(LoudBill.self, by: "name").find("ANN").keys == ["1"])
            #expect(try await byWeight.count(2) == 0)
            _ = try await bills.ask("2") { .set(OldBill(name: "ann", total: 5, lines: [.init(weight: 2)]), $0) }
            #expect(try await byWeight.find(2).keys == ["2"])
            #expect(try await index.find("ann", 3, below: 20).keys == ["2", "1"])
            _ = try await bills.ask("1") { .set(OldBill(name: "ann", total: -1), $0) }
            let error = await refusal { try await index.count("bob") }
            #expect(error?.reason == .incompatible && error?.description.contains(#""bill" "1""#) == true)
            #expect(try await byWeight.find(2).keys == ["2"])
            let refused = await refusal { try await byWeight.find(nil) }
            #expect(refused?.reason == .incompatible)
            _ = try await bills.ask("1") { .set(OldBill(name: "bob"), $0) }
            #expect(try await [index.count("ann"), index.count("bob"), index.count()] == [1, 1, 2] as [Int])
        }
    }

    @Test("a page fails if decoding changes an indexed value without a higher version", .proves("read-4"))
    func conversionWithoutVersion() throws {
        let world = try DurableWorld()
        let bills = try world.cluster(NodeID(1)).host(OldBill.self)
        let index = try world.cluster(NodeID(2)).index(CarelessBill.self, by: "name")
        try world.simulation.run {
            for name in ["ANN", "bob"] { _ = try await bills.ask(name) { .set(OldBill(name: name), $0) } }
            #expect(try await index.find("ANN").keys == ["ANN"])
            let error = await refusal { try await index.find() }
            #expect(error?.reason == .incompatible && error?.description.contains(#"key "bob". If a newer"#) == true)
            #expect(error?.description.contains("raise `version`") == true)
        }
    }

    @Test("a default that varies, or too many traps, fail the query", .proves("read-4"))
    func unusableStates() throws {
        let world = try DurableWorld()
        let bills = try world.cluster(NodeID(1)).host(OldBill.self)
        let tagged = try world.cluster(NodeID(2))
        let loud = try world.cluster(NodeID(3))
        let kind = try ClusterName("bill")
        let trapped = (0..<StateConverter.trapLimit).map { StoredState(version: 0, bytes: [UInt8($0)]) }
        loud.coders.trappedStates.withLock { $0[kind] = trapped }
        try world.simulation.run {
            _ = try await bills.ask("1") { .set(OldBill(name: "ann"), $0) }
            let varying = await refusal { try await tagged.index(TaggedBill.self, by: "id").count() }
            #expect(varying?.description.contains("constant default") == true)
            let trapping = await refusal { try await loud.index(LoudBill.self, by: "name").count() }
            #expect(trapping?.reason == .limit)
        }
    }

    @Test("a page continues behind a key with more entries than it may skip under the lock")
    func manyEntries() throws {
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(NodeID(1))
        let bills = try cluster.host(OldBill.self)
        let lines = (0..<ReadLimit.skippedEntries + 9).map { OldBill.Line(weight: Double($0)) }
        let keys = try world.simulation.run {
            _ = try await bills.ask("1") { .set(OldBill(lines: lines), $0) }
            _ = try await bills.ask("2") { .set(OldBill(lines: [.init(weight: 1e6)]), $0) }
            return try await cluster.index(OldBill.self, by: "lines.weight").find().keys
        }
        #expect(keys == ["1", "2"])
    }

    @Test("wrong fields and arguments are refused, and long text is listed", .proves("read-4"))
    func mistakes() throws {
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(NodeID(1))
        try world.simulation.run {
            for (field, hint) in [
                ("nmae", "lines, name, total"), ("lines.wait", "no field 'wait'"), ("lines", "'lines'"),
            ] {
                let refused = await refusal { try cluster.index(OldBill.self, by: field) }
                #expect(
                    refused?.description.contains(hint) == true
                )
            }
            let index = try cluster.index(OldBill.self, by: "name")
            let long = String(repeating: "a", count: 255)
            let errors = await [
                refusal { try cluster.index(OldBill.self, by: "name", "name", "name", "name", "name") },
                refusal { try await index.find(1) }, refusal { try await index.find("a", from: "b") },
                refusal { try await index.find(after: "") }, refusal { try await index.find(limit: 1001) },
                refusal { try await index.count(long + "a") },
                refusal { try await cluster.state(of: OldBill.self, keys: (0...1000).map(String.init)) },
                refusal { try cluster.index(NewBill.self, by: "rank") },
            ]
            #expect(
                errors.map { $0?.reason } == [
                    .invalid, .invalid, .invalid, .invalid, .limit, .limit, .limit, .nameTaken,
                ]
            )
            _ = try await cluster.host(OldBill.self).ask(long) { .set(OldBill(name: long + long), $0) }
            #expect(try await (index.count(long), index.find(above: long).keys) == (0, [long]))
        }
    }

    @Test("a server that runs alone is never stale, also after a restart and a restore", .proves("read-1", "read-2"))
    func alone() async throws {
        let temporary = TemporaryDirectory()
        let folder = temporary.path
        let patience = Duration.seconds(300)
        for (name, start) in [("first", 0), ("first", 10), ("restored", 10)] {
            var options = ActorClusterOptions(directory: folder + "/" + name)
            options.name = name
            if name == "restored" { options.restoreFrom = folder + "/backup" }
            let system = ActorSystem("index", workers: 2, failureOutput: .none)
            let cluster = try await ActorCluster(options, in: system)
            let bills = try cluster.host(OldBill.self)
            let index = try cluster.index(OldBill.self, by: "name", "lines.weight")
            try await withThrowingDiscardingTaskGroup { group in
                for key in ["a", "b", "c", "d"] {
                    group.addTask {
                        #expect(try await index.count(key, start, timeout: patience) == min(start, 1))
                        for total in start + 1...start + 10 {
                            let bill = OldBill(name: key, total: total, lines: [.init(weight: Double(total))])
                            _ = try await bills.ask(key, timeout: patience) { .set(bill, $0) }
                            #expect(
                                try await cluster.state(of: OldBill.self, key: key, timeout: patience).total == total
                            )
                            #expect(try await index.find(key, total, timeout: patience).keys == [key])
                        }
                    }
                }
            }
            if start == 0 { try await cluster.saveBackup(to: folder + "/backup", timeout: patience) }
            await system.shutdown()
            let refused = await refusal { try await index.count() }
            #expect(refused?.reason == .stopped)
        }
    }

    #if os(Linux)
        @Test("a decoder that traps during the build ends neither the process nor the index")
        func trap() async {
            await #expect(processExitsWith: .success) {
                let temporary = TemporaryDirectory()
                let folder = temporary.path
                let options = ActorClusterOptions(directory: folder)
                let patience = Duration.seconds(300)
                let old = try await ActorCluster(options, in: ActorSystem("old", workers: 2))
                for name in ["ann", "trap"] {
                    _ = try await old.host(OldBill.self).ask(name, timeout: patience) { .set(OldBill(name: name), $0) }
                }
                await old.system.shutdown()
                let new = try await ActorCluster(options, in: ActorSystem("new", workers: 2))
                let index = try new.index(LoudBill.self, by: "name")
                let page = try await index.find("ANN", skippingUnreadable: true, timeout: patience)
                precondition(page.keys == ["ann"] && page.unreadable.keys.sorted() == ["trap"])
            }
        }
    #endif
}
