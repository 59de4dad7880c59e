import ConclaveHTTP
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveInspector

extension DurableRepairs {
    func with<Value>(_ option: WritableKeyPath<Self, Value>, _ value: Value) -> Self {
        var copy = self
        copy[keyPath: option] = value
        return copy
    }
}

@Suite("The plans of repairs", .admitted(.computing))
struct RepairPlanTests {
    /// It sends to tills, also when no server hosts them.
    private struct Payer: DurableBehavior {
        static let kind = "payer"
        mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) throws {
            try turn.send(.stamp(amount: 5), to: Till.self, key: "a")
        }
    }

    private let world: RepairWorld

    init() throws { world = try RepairWorld() }

    private func replacing(_ lines: [String], id: String = "i", isForced: Bool = false) throws -> String {
        try world.refusal {
            try await $0.with(\.isForced, isForced).importStates(lines, of: "till", replacing: true, requestID: id).plan
        }
    }

    @Test("a dry run changes nothing, and the result and the log repeat its plan", .proves("durable-30"))
    func dryRun() throws {
        try world.add(7)
        let old = try world.repair { try await $0.state("a", of: "till") }
        func post(_ query: String, total: Int = 8) throws -> RepairReport? {
            let target = "/api/replace?kind=till&key=a&revision=\(old.revision)&request=r&" + query
            let response = try world.viewer().send(
                target,
                method: "POST",
                body: old.json.replacing(":7", with: ":\(total)")
            )
            return try? JSONDecoder().decode(RepairReport.self, from: Data((response.body ?? "").utf8))
        }
        let dry = try #require(try post("dry-run=1"))
        let plan = try #require(dry.plan)
        #expect(plan.lines == [#""a": change field total 7 -> 8"#, "plan \(plan.id): change 1 field"])
        #expect(try post("plan=\(plan.id)", total: 9) == nil)
        #expect(try !dry.done && world.add(0) == 7 && !world.hasLogged("the repair"))
        #expect(try post("plan=\(plan.id)")?.plan == plan && world.add(0) == 8 && world.hasLogged(plan.id))
    }

    @Test("an import undoes no turn and no deletion since its export, unless it is forced", .proves("durable-30"))
    func laterTurns() throws {
        for (key, total) in ["a": 1, "b": 2, "c": 3].sorted(by: <) { try world.add(total, to: key) }
        let edited = try world.export().map { $0.replacing(#""total":1"#, with: #""total":9"#) }
        try world.add(50, to: "b")
        #expect(try replacing(edited).contains("has changed since the export") && world.add(0, to: "b") == 52)
        try world.repair { try await $0.delete("b", of: "till", requestID: "d") }
        #expect(try replacing(edited).contains("was deleted since the export") && world.add(0) == 1)
        #expect(try replacing(edited, isForced: true).hasSuffix("add 1 key, change 1 field, change 1 key"))
        #expect(try world.tills(["a", "b", "c"]).map { $0?.total } == [9, 2, 3])
    }

    @Test("a turn between two parts of an import makes the table refuse it")
    func turnDuringImport() throws {
        try world.add(1)
        let viewer = try world.viewer()
        let target = "/api/import?kind=till&replace=1&request=i&"
        #expect(
            try viewer.send(target + "more=1", method: "POST", body: RepairWorld.line("a", total: 9)).status == "200 OK"
        )
        try world.add(1)
        let last = try viewer.send(target + "line=2", method: "POST", body: RepairWorld.line("b"))
        #expect(try last.body?.contains("has changed since") == true && world.add(0) == 2 && world.till("b") == nil)
    }

    @Test("a truncated export is refused, and its parts are freed at once")
    func truncated() throws {
        _ = try replacing((0..<DurableRepairs.partLines + 2).map { RepairWorld.line($0) })
        let cut = try world.export().dropLast().map { $0.replacing(#""total":1"#, with: #""total":2"#) }
        #expect(try replacing(cut, id: "j").contains("line 501: the export is truncated"))
        #expect(try world.repair { try await $0.read(.seconds(5)) { $0.repairs.sizeBytes } } == 0)
        let receipt = try world.repair {
            try await $0.with(\.acceptsPartialExport, true).importStates(
                cut,
                of: "till",
                replacing: true,
                requestID: "j"
            )
        }
        #expect(receipt.plan.counts == ["change key": 501, "change field": 501] && receipt.plan.steps.count == 200)
    }

    @Test("an import that exceeds the memory limit leaves the memory free", .proves("durable-31"))
    func refusedImport() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 1) {
            $0.memoryLimitBytes = 64 << 20
        } setUp: {
            try $0.host(Bulky.self)
        }
        while servers.program(on: NodeID(1)) == nil { try simulation.advance(by: .milliseconds(1)) }
        let repairs = try #require(servers.cluster(on: NodeID(1))).durableRepairs
        let lines = (0..<1000).map { #"{"key":"\#($0)","version":0,"state":{"size":200000}}"# }
        let error = #expect(throws: ClusterError.self) {
            try simulation.run {
                var upload = try StateImport(
                    repairs,
                    of: Bulky.kind,
                    replacing: false,
                    requestID: "i",
                    timeout: .seconds(5)
                )
                for line in lines { _ = try await upload.add([Array(line.utf8)], isLast: false) }
            }
        }
        #expect(error?.reason == .limit)
        #expect(
            try simulation.run { try await repairs.importStates(lines.prefix(2), of: Bulky.kind, requestID: "j") }.count
                == 2
        )
    }

    @Test("another message or file with a used request id is refused")
    func usedID() throws {
        func send(_ number: Int) throws -> String {
            try world.refusal {
                try await $0.send(#"{"add":{"_0":\#(number)}}"#, to: "a", of: "till", requestID: "t").wasRepeated
            }
        }
        #expect(try [send(5), send(5)] == ["no error, but false", "no error, but true"])
        #expect(try send(500).contains("has used this request id") && world.add(0) == 5)
        _ = try replacing([RepairWorld.line("x"), RepairWorld.line("y")])
        #expect(try replacing([RepairWorld.line("x"), RepairWorld.line("z")]).contains("has used this request id"))
    }

    @Test("a removal drops waiting messages only by force, and counts them")
    func removal() throws {
        try world.add(1)
        try world.send(.remind)
        try world.retire()
        let payers = try world.cluster().host(Payer.self)
        for _ in 0..<3 { payers.send(Done(), to: "p") }
        try world.simulation.advance(by: .seconds(3))
        #expect(try world.refusal { try await $0.removeKind("till", requestID: "r") }.hasPrefix("conflict: 3 messages"))
        let receipt = try world.repair { try await $0.with(\.isForced, true).removeKind("till", requestID: "r") }
        #expect(receipt.plan.counts == ["remove key": 1, "remove message": 3, "remove timer": 1])
    }

    @Test("the job of a deleted key does not store the key again", arguments: [false, true])
    func deletion(jobRuns: Bool) throws {
        let cluster = try world.cluster(3)
        if jobRuns {
            try cluster.run(OldBill.self) { [notes = world.notes, clock = cluster.system.clock] job, _ in
                try? await clock.sleep(for: .seconds(30))
                notes.lines.withLock { $0.append("the attempt has ended") }
                return job.cents
            }
        }
        try world.add(7)
        try world.send(.bill(cents: 5))
        try world.simulation.advance(by: .seconds(5))
        let receipt = try world.repair { try await $0.delete("a", of: "till", requestID: "d") }
        try world.simulation.advance(by: .seconds(5))
        #expect(try receipt.plan.counts == ["remove key": 1, "remove job": 1] && world.till() == nil)
        #expect(world.hasLogged("the attempt has ended") == jobRuns)
        world.servers.compareReplicas()
    }
}

/// Small as JSON, and large when it is stored.
private struct Bulky: DurableBehavior {
    static let kind = "bulky"
    static let version = 1

    private enum CodingKeys: CodingKey { case size, padding }

    var size = 0

    init() {}

    init(from decoder: any Decoder) throws {
        size = try decoder.container(keyedBy: CodingKeys.self).decode(Int.self, forKey: .size)
    }

    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(size, forKey: .size)
        try fields.encode(String(repeating: "x", count: size), forKey: .padding)
    }

    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}
