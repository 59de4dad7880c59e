import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Answers with a text that begins with the number of its turn.
private struct Printer: DurableBehavior {
    static let kind = "printer"
    enum Message: Codable { case print(bytes: Int, Reply<String>), count(Reply<Done>) }
    var turns = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        turns += 1
        switch message {
        case .print(let bytes, let reply): reply("\(turns):" + String(repeating: "x", count: bytes))
        case .count(let reply): reply()
        }
    }
}

@Suite(.admitted(.realTime)) struct KeptAnswerTests {
    /// The number of the turn that has answered.
    private func print(_ bytes: Int, id: String, _ world: DurableWorld) throws -> String {
        let printers = try world.running.map { try world.cluster($0).host(Printer.self) }
        let text = try world.simulation.run {
            try await printers[0].ask("a", requestID: id) { .print(bytes: bytes, $0) }
        }
        #expect(text.utf8.count > bytes)
        return String(text.prefix { $0 != ":" })
    }

    @Test("an answer of any size lasts as long as its id", .proves("durable-4"), arguments: [1, 3])
    func lasting(servers: Int) throws {
        let world = try DurableWorld(servers: servers)
        #expect(try [print(1, id: "short", world), print(1_000_000, id: "long", world)] == ["1", "2"])
        for id in 0..<70 { _ = try print(1, id: "\(id)", world) }
        for server in world.running {
            world.servers.kill(server)
            try world.servers.restart(server)
        }
        try world.simulation.advance(by: .seconds(20))
        #expect(try [print(1, id: "short", world), print(1_000_000, id: "long", world)] == ["1", "2"])
    }

    @Test("if memory is short, the oldest answers go, and their retries fail", .proves("durable-4"), arguments: [1, 3])
    func shortMemory(servers: Int) throws {
        let world = try DurableWorld(servers: servers) { $0.memoryLimitBytes = 64 << 20 }
        let printers = try world.cluster(world.running[0]).host(Printer.self)
        func count() throws {
            _ = try world.simulation.run { try await printers.ask("a", requestID: "done") { .count($0) } }
        }
        try count()
        // These take more than the limit for all state.
        for id in 0..<40 { _ = try print(1_000_000, id: "\(id)", world) }
        let error = #expect(throws: ClusterError.self) { try print(1_000_000, id: "0", world) }
        #expect(error?.reason == .answerLost && error?.mayHaveTakenEffect == true)
        #expect(clusterFailure { try print(1, id: "0", world) } == .requestIDReused)
        try count()
        #expect(try print(1_000_000, id: "39", world) == "41")
        #expect(try print(1, id: "next", world) == "42")
    }

    @Test("the error of an owner of the last release is no success either", .proves("durable-4"))
    func lastRelease() throws {
        var writer = FieldWriter()
        writer.put(CallOutcome.failed(ClusterError(ClusterError.Reason(description: "alreadyDone"), "done")))
        var reader = FieldReader(writer.bytes[...])
        #expect(try reader.outcome() == CallOutcome(stored: []))
    }

    @Test("an upkeep of an older table removes as many ids as the last release", .proves("durable-24"))
    func olderUpkeep() throws {
        var log = try JobMachine()
        let ids = try (100..<200).map { try ClusterName("\($0)") }
        try log.commit("a", [.save(StoredState(version: 0, bytes: [1]))])
        try log.commit("a", ids.map { .remember($0, answer: RequestLog.usualAnswer) })
        log.now += 2 * RequestRetention().keptFor
        // Each of the last 64 counts as its 3 bytes, the 6 of its answer, and 32.
        try log.apply(.upkeep(freesBytes: 10 * 41))
        #expect(try log.machine.durable.requests(of: ActorKey(kind: "k", key: "a"))?.count == 54)
    }

    /// Before the upgrade, only the last 64 ids keep their answers. After it, an upkeep removes the oldest but `Done`.
    private func record() throws -> [String] {
        var log = try JobMachine()
        try log.apply(.upkeep(version: .v5))
        func remember(_ id: Int, _ answer: [UInt8]) throws -> CommitStep {
            .remember(try ClusterName("\(id)"), answer: answer)
        }
        try log.commit("a", [remember(100, RequestLog.usualAnswer), remember(0, [1])])
        try log.commit("a", [remember(101, RequestLog.usualAnswer)] + (1..<64).map { try remember($0, [1]) })
        try log.apply(.upkeep(version: .v6))
        try log.commit("a", [remember(65, Array(repeating: 2, count: 4097)), remember(66, [1])])
        try log.apply(.upkeep(answerBytes: 1, version: .v6))
        return ([log.snapshot] + log.commands).map { Data($0).base64EncodedString() }
    }

    @Test("every release keeps the same answers", .proves("durable-4"), arguments: [true, false])
    func stored(fromSnapshot: Bool) throws {
        let text = try storedLines(of: "format-9-answers.txt", record: record)
        let lines = try text.map { [UInt8](try #require(Data(base64Encoded: $0))) }
        var log = try JobMachine()
        log.machine = ClusterMachine()
        if fromSnapshot { try log.restore(lines[0]) } else { for line in lines[1...] { try log.apply(line) } }
        #expect(log.snapshot == lines[0] && lines[0][0] == 8)
        let sizes = try [100, 0, 101, 1, 2, 65, 66].map {
            try log.machine.durable.find(ClusterName("\($0)"), of: ActorKey(kind: "k", key: "a"))?.answer.count
        }
        #expect(sizes == [0, 0, RequestLog.usualAnswer.count, 0, 1, 4097, 1])
        #expect(log.machine.durable.brokenInvariant == nil)
    }
}
