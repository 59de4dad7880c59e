import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Data format 5 has last turns, last errors, repairs and unfinished imports.
@Suite(.admitted(.realTime)) struct StoredRepairTests {
    /// The first line is a snapshot, and the others are the commands that lead to it. All are in Base64.
    private let file = repositoryRoot.appending(path: "Tests/Releases/format-5/repairs.txt")

    private func importing(_ key: String, as id: String, line: UInt64, isLast: Bool) throws -> DurableCommand {
        let entry = ImportPart.Entry(key: try ClusterName(key), line: line, state: StoredState(version: 0, bytes: [4]))
        var part = ImportPart(kind: try ClusterName("k"), lines: line..<line + 1, entries: [entry])
        part.isLast = isLast
        return .repair(Repair(request: try .init(id, for: []), change: .importPart(part)))
    }

    private func record() throws {
        var log = try JobMachine()
        let first = log.commands.count
        let actors = try ["a", "b"].map { try ActorKey(kind: "k", key: $0) }
        for actor in actors { try log.commit(actor.key.text, [.save(StoredState(version: 0, bytes: [1]))]) }
        try log.commit("a", [.recordError([2])])
        log.now += 500
        let changes: [Repair.Change] = [
            .replace(actors[0], StoredState(version: 0, bytes: [3]), revision: [UInt8]([1]).revision),
            .delete(actors[1], revision: [UInt8]([1]).revision, isForced: false),
        ]
        for (index, change) in changes.enumerated() {
            try log.apply(.repair(Repair(request: .init("\(index)", for: []), change: change)))
        }
        try log.apply(importing("c", as: "whole", line: 1, isLast: true))
        try log.apply(importing("d", as: "half", line: 1, isLast: false))
        let lines = ([log.snapshot] + log.commands[first...]).map { Data($0).base64EncodedString() + "\n" }
        try lines.joined().write(to: file, atomically: true, encoding: .utf8)
    }

    @Test("a guard keeps its stored form, and the table refuses another basis")
    func guards() throws {
        var log = try JobMachine()
        try log.commit("a", [.save(StoredState(version: 0, bytes: [1]))])
        guard case .repair(var repair) = try importing("a", as: "i", line: 1, isLast: true),
            case .importPart(var part) = repair.change
        else { throw UnreadableClusterData() }
        part.replaces = true
        repair = Repair(request: repair.request, change: .importPart(part))
        let basis: UInt64 = 197_354_082_402_594_550
        for (planned, result) in [(basis + 1, RepairAnswer.Result.changed), (basis, .done)] {
            repair.planned = Repair.Guard(basis: planned, content: 7)
            #expect(
                try log.apply(.repair(repair))
                    == .committed(RepairAnswer(result: result, number: result == .done ? 1 : 0).encoded)
            )
        }
        #expect(
            Data(DurableCommand.repair(repair).encoded).base64EncodedString()
                == "AyoAAAAAAAAAAAFpJSMihOSc8ssG9m6UCH4kvQIHAAAAAAAAAAUBawEBAQEBYQEAAQQ="
        )
    }

    @Test("an import's progress keeps its stored form, and survives a snapshot")
    func progress() throws {
        var part = ImportPart(kind: try ClusterName("k"), lines: 1..<2)
        part.progress = [9, 8]
        let request = try Repair.Request("i", for: [])
        let command = DurableCommand.repair(Repair(request: request, change: .importPart(part)))
        #expect(command.encoded.first == 3 && command.encoded.suffix(10) == [7, 2, 9, 8, 1, 107, 1, 1, 0, 0])
        var log = try JobMachine()
        try log.apply(command)
        try log.restore(log.snapshot)
        #expect(log.machine.durable.repairs.unfinished(request)?.progress == [9, 8])
    }

    @Test("the stored snapshot and the stored log give the same states, errors and repairs", arguments: [true, false])
    func opens(fromSnapshot: Bool) throws {
        if !FileManager.default.fileExists(atPath: file.path) {
            try record()
            Issue.record("the file was missing, and has been recorded")
        }
        let text = try String(contentsOf: file, encoding: .utf8)
        let lines = try text.split(separator: "\n").map { [UInt8](try #require(Data(base64Encoded: String($0)))) }
        var log = try JobMachine()
        if fromSnapshot { try log.restore(lines[0]) } else { for command in lines[1...] { try log.apply(command) } }

        log.now += 1000
        func result(of command: DurableCommand) throws -> RepairAnswer.Result? {
            guard case .committed(let bytes) = try log.apply(command) else { return nil }
            return try RepairAnswer(decoding: bytes).result
        }
        #expect(try result(of: importing("c", as: "whole", line: 1, isLast: true)) == .repeated)
        #expect(try result(of: importing("e", as: "half", line: 2, isLast: true)) == .done)
        let table = log.machine.durable
        let actors = try ["a", "b", "c", "d", "e"].map { try ActorKey(kind: "k", key: $0) }
        #expect(actors.map { table.state(of: $0)?.bytes } == [[3], nil, [4], [4], [4]])
        #expect(table.state(of: actors[0])?.turnAt == 1_000_500)
        #expect(table.history.lastError(of: actors[0])?.reason == [2])
    }
}
