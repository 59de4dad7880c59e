import ConclaveRaft
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// What the log decides, whatever an owner believes, and how it stores that since `machineVersion` 1.
@Suite(.admitted(.computing)) struct DurableLogRuleTests {
    private struct Log {
        var machine = ClusterMachine()
        var commands: [[UInt8]] = []
        let isUpgraded: Bool

        init(isUpgraded: Bool = true) throws {
            self.isUpgraded = isUpgraded
            machine = ClusterMachine(ActorClusterOptions(directory: "", isNewCluster: true).with(inboxLimit: 2))
            _ = try apply(ClusterCommand.join(NodeID(1), process: 7, leaseNanoseconds: 1_000_000_000).encoded, at: 0)
            let fields = isUpgraded ? KindFields(version: 3, digests: [5]) : nil
            _ = try apply(DurableCommand.host(ClusterName("k"), memberEpoch: 1, fields).encoded, at: 0)
        }

        mutating func apply(_ command: [UInt8], at time: Microseconds) throws -> ClusterAnswer {
            var command = command
            command.withUnsafeMutableBytes { DurableCommand.stamp($0) { time.count } }
            commands.append(command)
            return try machine.apply(command[...], wantsResponse: true)
        }

        @discardableResult
        mutating func commit(_ key: String, at time: Microseconds, _ steps: CommitStep...) throws -> CommitResult? {
            var commits = FieldWriter()
            let actor = try DurableLogRuleTests.actor(key)
            commits.put(Commit(actor: actor, epoch: machine.durable.map[actor.shard].epoch, steps: steps))
            var batch = CommitBatch(
                memberEpoch: 1,
                lane: 0,
                sequence: UInt64(commands.count),
                commits: commits.bytes[...]
            )
            batch.version = isUpgraded ? .v1 : .v0
            guard case .committed(let results) = try apply(DurableCommand.commit(batch).encoded, at: time) else {
                return nil
            }
            return CommitResult(rawValue: results[0])
        }

        func inbox(_ key: String) throws -> Inbox {
            try #require(machine.durable.inbox(of: DurableLogRuleTests.actor(key)))
        }

        var snapshot: [UInt8] {
            var bytes: [UInt8] = []
            try? machine.writeSnapshot { bytes += $0 }
            return bytes
        }
    }

    private static func actor(_ key: String) throws -> ActorKey { try ActorKey(kind: "k", key: key) }

    private static func restored(_ bytes: [UInt8]) throws -> Log {
        var log = try Log()
        try log.machine.restoreSnapshot { try bytes.withUnsafeBytes($0) }
        return log
    }

    @Test("the log refuses a timer that is early, or overtakes a send", .proves("durable-7"), arguments: [true, false])
    func timerOrder(isUpgraded: Bool) throws {
        var log = try Log(isUpgraded: isUpgraded)
        try log.commit("a", at: 100, .startTimer(ClusterName("t"), delay: 50, interval: 0, [1]))
        let timer = try #require(log.inbox("a").timers.first).id
        guard isUpgraded else { return #expect(try log.commit("a", at: 149, .consume(timer)) == .applied) }
        #expect(try log.commit("a", at: 149, .consume(timer)) == .outOfOrder)
        #expect(try log.commit("a", at: 149, .postpone(timer, failures: 1, pause: 0)) == .outOfOrder)
        try log.commit("b", at: 149, .send(Self.actor("a"), [2]))
        let send = try #require(log.inbox("a").mail.first?.id)
        #expect(try log.commit("a", at: 200, .consume(timer)) == .outOfOrder)
        #expect(try log.commit("a", at: 200, .consume(send), .consume(timer)) == .applied)
    }

    @Test("the log refuses a call from its deadline on", .proves("durable-5"))
    func deadline() throws {
        var log = try Log()
        let step = CommitStep.remember(try ClusterName("x"), answer: [], deadline: 100)
        #expect(try [log.commit("a", at: 100, step), log.commit("a", at: 99, step)] == [.tooLate, .applied])
    }

    @Test("a cycle that keeps growing fails when its extra room is used up")
    func growingCycle() throws {
        var log = try Log()
        let toA = try CommitStep.send(Self.actor("a"), [1])
        let toB = try CommitStep.send(Self.actor("b"), [1])
        try log.commit("c", at: 1, toA, toA, toB, toB)
        func turn(_ key: String, _ send: CommitStep) throws -> CommitResult? {
            try log.commit(key, at: 2, .consume(log.inbox(key).mail.first?.id ?? 0), send, send, .mayWait)
        }
        #expect(try [turn("a", toB), turn("b", toA), turn("b", toA)] == [.noCapacity, .appliedInCycle, .cycleFull])
    }

    /// Uses each new step and record.
    private static func sample() throws -> Log {
        var log = try Log()
        let toA = try CommitStep.send(actor("a"), [1])
        let toB = try CommitStep.send(actor("b"), [2])
        let digest = MessageDigest(caseName: 8, arguments: 9)
        try log.commit("c", at: 1, toA, toA, toB, toB, .remember(ClusterName("x"), answer: [], digest: digest))
        let first = try #require(log.inbox("a").mail.first?.id)
        try log.commit(
            "a",
            at: Microseconds(count: 1 << 30),
            .setAside(first, reason: [33]),
            .remember(ClusterName("y"), answer: [1], digest: digest)
        )
        _ = try log.apply(ClusterCommand.suspend(epoch: 1).encoded, at: 0)
        try log.commit("a", at: Microseconds(count: 1 << 30), .attempt(first + 1))
        try log.commit("a", at: Microseconds(count: 1 << 30), .consume(first + 1), toB, .mayWait)
        return log
    }

    // Never change these bytes: logs and snapshots hold them.
    @Test("commands of version 1 and snapshots of format 3 open, and are written alike")
    func storedFormat() throws {
        func bytes(_ hex: String) -> [UInt8] {
            let digits = hex.compactMap(\.hexDigitValue)
            return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
        }
        let commands = """
            00010100000000000000070000000000000000ca9a3b00000000,
            01200000000000000000016b0103010500000000000000,
            01210100000000000000010002016b0163ef010504016b0161010104016b0161010104016b0162010204016b016201020b01
            7800080900,
            01210000004000000000010003016b0161e7010209810201210b01790101080900,
            00020100000000000000,
            01210000004000000000010005016b0161eb03010a8202,
            01210000004000000000010006016b0161eb030303820204016b016201020c
            """
        let shards = (261...516).flatMap { (epoch: Int) -> [UInt8] in
            let numbers = [epoch, epoch - 1].flatMap { [UInt8($0 & 127 | 128), UInt8($0 >> 7)] }
            return [0] + numbers + bytes("01 0100000000000000 01 0100000000000000 0700000000000000")
        }
        let rest = """
            030106010400000000000009016b0301050000000000000005016b0162830201020000000000830200010005016b01628402
            01020000000000840200010005016b016182020101000000000085040001010100000000000000070000000000000005016b
            016181020101000000000081020121010007016b01618202016b016206016b0161017980808080040101080908016bee0101
            000000000101000000000000000101000000000000000700000000000000010000000000000000ca9a3b0000000000000000
            000000000300
            """
        let log = try Self.sample()
        let stored = bytes("03 9e1f0000 01 8504 02 016b 0101") + shards + bytes(rest)
        #expect(log.commands == commands.split(separator: ",").map { bytes(String($0)) })
        #expect(log.snapshot == stored)
        let opened = try Self.restored(stored)
        #expect(opened.snapshot == stored)
        #expect(try opened.inbox("a").waitsFor == Self.actor("b"))
    }

    @Test("damaged commands of version 1 and snapshots of format 3 are refused or harmless")
    func garbage() throws {
        var random = TestRandom.seeded()
        func damaged(_ bytes: [UInt8]) -> [UInt8] {
            var bytes = bytes
            bytes[bytes.count - 1 - random.below(min(bytes.count, 250))] = UInt8(
                random.below(random.below(2) == 0 ? 14 : 256)
            )
            return bytes
        }
        let sample = try Self.sample()
        for round in 0..<100 {
            var log = try Log()
            let place = 2 + round % (sample.commands.count - 2)
            for command in sample.commands[2..<place] { _ = try log.machine.apply(command[...], wantsResponse: true) }
            let command = damaged(sample.commands[place])
            let isApplied = (try? log.machine.apply(command[...], wantsResponse: true)) != nil
            #expect(isApplied == ClusterMachine.canApply(command[...]))
            #expect(try Self.restored(log.snapshot).snapshot == log.snapshot)
            _ = try? Self.restored(damaged(sample.snapshot))
        }
    }
}
