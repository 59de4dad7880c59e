import ConclaveFaultLanguage
import ConclaveHarness
import ConclaveKeyValue
import ConclaveRaft
import ConclaveRaftLog
import ConclaveSimulation
import ConclaveTestSupport
import ConclaveText
import Foundation
import RaftCore
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram
@testable import ConclaveStoreNode
@testable import ConclaveTorture

/// `Scripts/torture` tests whole runs.
@Suite("The decisions of conclave torture", .admitted(.realTime))
struct TortureTests {
    @Test("a plan follows from its seed, has all kinds, and its faults do not overlap")
    func plans() {
        for seed: UInt64 in 0..<70 {
            let kinds = TortureKind.allCases.count
            let options = TortureOptions(seconds: kinds + Int(seed), nodes: 3 + Int(seed % 7))
            let faults = TorturePlan(options, seed: seed).episodes
            #expect(faults == TorturePlan(options, seed: seed).episodes)
            #expect(faults != TorturePlan(options, seed: seed + 1).episodes)
            #expect(Set(faults.prefix(kinds).map(\.kind)).count == kinds)
            for (fault, next) in zip(faults, faults.dropFirst().map(\.start) + [.seconds(options.seconds)]) {
                let isMinority = 2 * fault.faults.count < options.nodes
                #expect(fault.start + fault.duration < next)
                #expect(isMinority || ![.pause, .thin, .disk].contains(fault.kind))
                #expect(TortureKind(fault.faults[0]) == fault.kind)
            }
        }
    }

    @Test("a written plan can name each fault that a seed chooses", arguments: 3...9)
    func writtenPlans(nodes: Int) throws {
        let faults = TorturePlan(TortureOptions(seconds: 1000, nodes: nodes), seed: 1).episodes.flatMap(\.faults)
        let text = faults.map { "1 s \($0.unambiguousText)\n" }.joined()
        let plan = try PlanLine.plan(try TextLines.split(text.utf8, .faults), forProcesses: nodes, lasting: .seconds(1))
        #expect(plan.map(\.fault) == faults)
    }

    @Test("seeds also reuse ids, and a written plan does so only on request")
    func replacementStyles() throws {
        let firsts = (UInt64(0)..<3).map { TortureOptions().replacementStyles(seed: $0)[0] }
        #expect(firsts == ReplacementStyle.allCases)
        var options = TortureOptions(seed: 1, planFile: "plan")
        #expect(options.replacementStyles(seed: 1) == [.newID])
        options.replacements = [.newAddress, .sameID]
        #expect(options.replacementStyles(seed: 1) == [.newAddress, .sameID])
        let words = options.command(seed: 1).split(separator: " ").dropFirst().map(String.init)
        #expect(try ParsedArguments(words) == .tool(.torture(options)))
        #expect(throws: UsageError.self) { try ParsedArguments(["torture", "--replacements", "other"]) }
    }

    @Test("a crash counts even if a kill has ended its backtrace")
    func hiddenCrash() throws {
        let temporary = try TemporaryDirectory.created()
        let directory = temporary.path
        let server = try TortureServer(number: 1, in: directory)
        try Data("started\n".utf8).write(to: URL(filePath: server.logFile))
        #expect(server.loggedCrash == nil)
        try Data("started\n\n*** Signal 11: Backtracing from 0x55d0...".utf8).write(to: URL(filePath: server.logFile))
        #expect(server.loggedCrash == .signal(11))
    }

    @Test("the printed command has the same options", arguments: [[], [.kill, .oneWay], TortureKind.allCases])
    func command(faults: [TortureKind]) throws {
        let options = TortureOptions(seconds: 9, nodes: 4, clients: 2, seed: 8, faults: faults)
        let words = options.command(seed: 8).split(separator: " ").dropFirst().map(String.init)
        #expect(try ParsedArguments(words) == .tool(.torture(options)))
    }

    @Test("faults that overlap each have an episode, and end together")
    func overlappingFaults() {
        var availability = Availability()
        availability.faultBegan(.kill, at: .seconds(1))
        availability.faultBegan(.pause, at: .seconds(2))
        availability.faultEnded(at: .seconds(4))
        availability.writeAcknowledged(at: .seconds(5))
        #expect(availability.episodes.map(\.end) == [.seconds(4), .seconds(4)])
        #expect(availability.episodes.map(\.longestGap) == [.seconds(4), .seconds(3)])
    }

    @Test("a fault excuses a gap only while it is active")
    func gaps() {
        var availability = Availability()
        availability.writeAcknowledged(at: .seconds(0))
        availability.faultBegan(.kill, at: .seconds(1))
        availability.faultEnded(at: .seconds(6))
        availability.writeAcknowledged(at: .seconds(8))
        availability.recovered()
        #expect(availability.longestGapWithoutFault == .seconds(2))
        #expect(availability.finding(allowedGap: .seconds(3)).verdict == .passed)
        #expect(availability.plot.hasSuffix("█·······█\n           KKKKKK  \n"))
        availability.advance(to: .seconds(20))
        #expect(availability.episodes[0].longestGap == .seconds(7))
        #expect(availability.finding(allowedGap: .seconds(3)).verdict == .unavailable)
    }

    @Test("a run without an acknowledged write does not pass")
    func noWrites() {
        var availability = Availability()
        availability.advance(to: .seconds(2))
        #expect(availability.finding(allowedGap: .seconds(3)).verdict == .undecided)
    }

    @Test("a server notices each damage to its log", arguments: LogDamage.allCases)
    func damage(_ damage: LogDamage) throws {
        let disk = MemoryDisk()
        #expect(try !damage.inflict(on: disk))
        do {
            let (log, _) = try WriteAheadLog.openServer(NodeID(1), of: .unnamed, on: disk)
            for index: UInt64 in 1...5 {
                let entry = LogEntry(term: Term(1), index: LogIndex(index), kind: .command, payload: [1, 2, 3])
                try log.append(hardState: RaftHardState(term: Term(1), vote: nil), entries: [entry])
                try log.sync()
            }
        }
        #expect(try damage.inflict(on: disk))
        let (_, recovered) = try WriteAheadLog.openServer(NodeID(1), of: .unnamed, on: disk)
        #expect(recovered.entries.count == 5)
        #expect(recovered.damaged.count == (damage == .flippedBit ? 1 : 0))
        #expect(!recovered.notes.isEmpty)
    }

    @Test("keys rotate before unknown outcomes make them hard to check")
    func rotation() {
        var workload = Workload(clients: 16, servers: 5, seed: 1)
        var judgement = Judgement()
        var writes: [String: Int] = [:]
        for time: UInt64 in 0..<500 {
            let call = workload.begin(client: 1, at: time)
            if call.command[0] != "GET" { writes[call.command[1], default: 0] += 1 }
            if let key = workload.end(call, reply: nil, at: time).complete { judgement.add(key.judge().judgement) }
        }
        #expect(writes.values.max() == KeyHistory<ListModel>.maximumUnsettledWrites)
        #expect(workload.remainingKeys.count <= 3)
        for key in workload.remainingKeys { judgement.add(key.judge().judgement) }
        #expect(judgement.unknown == 500)
        #expect(judgement.finding.verdict == .undecided)
    }

    @Test("the final read finds a lost write, and a refused write that took effect")
    func finalReads() throws {
        // The reply to one APPEND, whether its element is there in the end, and whether that is correct.
        let cases: [(RESPReply?, Bool, Bool)] = [
            (.integer(4), true, true), (.integer(4), false, false), (nil, true, true), (nil, false, true),
            (.error("TIMEOUT", ""), true, true), (.error("NOLEADER", ""), true, false),
            (.error("NOLEADER", ""), false, true),
        ]
        for (reply, isThere, isCorrect) in cases {
            let temporary = try TemporaryDirectory.created()
            let path = temporary["history"]
            let archive = try HistoryArchive(path: path)
            var workload = Workload(clients: 1, servers: 3, seed: 1)
            var call = workload.begin(client: 1, at: 1)
            while call.command[0] != "APPEND" { call = workload.begin(client: 1, at: 1) }
            _ = workload.end(call, reply: reply, at: 2)
            for key in workload.remainingKeys { archive.add(key) }
            let entry = try #require(archive.entries.first { $0.expectation.key == call.command[1] })
            let value: RESPReply = isThere ? .bulk(text: call.command[2]) : .null
            #expect(try archive.checkFinalValue(value, of: entry, at: 3) == isCorrect)
            let isViolation = try runCheck(CheckOptions(file: path)) { _ in } == .violation
            #expect(isViolation != isCorrect)
        }
    }
}
