import ConclaveRaft
import ConclaveRaftLog
import ConclaveSeededRandom
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram
@testable import ConclaveStoreNode

/// What `conclave node` does about a directory without data (rule P28).
@Suite("A server without data", .admitted(.realTime)) struct NodeDataTests {
    private func options(_ words: String) throws -> NodeOptions {
        let arguments = "node --id 1 --client-port 2 --data d \(words)".split(separator: " ").map(String.init)
        guard case .node(let options) = try CommandLineRequest(arguments: arguments) else {
            preconditionFailure("no options of a node")
        }
        return options
    }

    private func openLog(_ options: NodeOptions, on disk: MemoryDisk) throws -> (WriteAheadLog, Recovered) {
        do { return try options.raftOptions(cluster: .unnamed).server.openLog(on: disk) } catch {
            throw options.failure(of: error)
        }
    }

    /// Opens the log and closes it again.
    private func open(_ words: String, _ disk: MemoryDisk) throws -> Recovered {
        let (log, recovered) = try openLog(options(words), on: disk)
        log.close()
        return recovered
    }

    @Test("P28: the only founder starts without data only if the cluster is new")
    func onlyFounder() throws {
        let disk = MemoryDisk()
        let peers = "--peers 1=127.0.0.1:1"
        let refusal = #expect(throws: CommandFailure.self) { try open(peers, disk) }
        #expect(refusal?.code == .dataError && refusal?.message.contains("pass --new-cluster") == true)
        #expect(try open("\(peers) --new-cluster", disk).isUnused)
        #expect(try open("\(peers),2=127.0.0.1:3", disk).isUnused)
        let (log, _) = try openLog(options("\(peers) --new-cluster"), on: disk)
        try log.append(hardState: RaftHardState(term: Term(1)))
        try log.sync()
        log.close()
        #expect(try !open(peers, disk).isUnused)
    }

    @Test(
        "a given cluster id replaces that of an unused log, and of no other",
        arguments: [false, true],
        [false, true]
    )
    func givenID(hasVoted: Bool, usesFile: Bool) throws {
        let temporary = try TemporaryDirectory.created()
        let disk = try PosixDisk(directory: temporary.path, createIfMissing: false)
        let (log, _) = try WriteAheadLog.openServer(NodeID(1), of: .unnamed, on: disk)
        if hasVoted { try log.append(hardState: RaftHardState(term: Term(1), vote: NodeID(2))) }
        try log.sync()
        log.markEndAndClose()
        let restored = ClusterID(high: 1, low: 2)
        var options = try options("--peers 1=127.0.0.1:1,2=127.0.0.1:3 \(usesFile ? "" : "--cluster-id \(restored)")")
        options.dataDirectory = temporary.path
        if usesFile { disk.close(try disk.create(JoinFile(cluster: restored).name)) }
        let found = try options.findClusterID()
        (try? WriteAheadLog.openServer(NodeID(1), of: found, on: disk))?.0.close()
        #expect(try WriteAheadLog.identity(on: disk)?.cluster == (hasVoted ? .unnamed : restored))
    }

    @Test("a power cut while an unused log is removed does not keep out the new id")
    func interruptedRemoval() throws {
        func create(_ cluster: ClusterID, on disk: MemoryDisk) throws -> LogIdentity {
            let identity = LogIdentity(cluster: cluster, node: NodeID(1), incarnation: 1)
            let options = RaftStorage.memory().logOptions
            try WriteAheadLog.open(disk: disk, identity: identity, ifMissing: .create, options: options).log
                .markEndAndClose()
            return identity
        }
        for operation in 1...200 {
            var isDone = false
            for seed in UInt64(0)..<8 {
                let disk = MemoryDisk()
                let old = try create(.unnamed, on: disk)
                disk.cutPower(atOperation: disk.operationCount + operation)
                isDone = (try? WriteAheadLog.removeIfUnused(old, on: disk)) != nil
                var random = SplitMix64(seed: seed)
                disk.crash { _ in Bool.random(using: &random) }
                if let left = try WriteAheadLog.identity(on: disk) { try WriteAheadLog.removeIfUnused(left, on: disk) }
                _ = try create(ClusterID(high: 1, low: 2), on: disk)
            }
            if isDone { return #expect(operation > 3) }
        }
        Issue.record("the removal never ended")
    }

    @Test("P28: --adopt-term gives no term to a server without data, which would then vote")
    func adoptedTerm() throws {
        let disk = MemoryDisk()
        let peers = "--peers 1=127.0.0.1:1,2=127.0.0.1:3"
        let refusal = #expect(throws: CommandFailure.self) { try open("\(peers) --adopt-term 9", disk) }
        #expect(refusal?.message.contains("--adopt-term is for a server with data") == true)
        let (log, recovered) = try openLog(options(peers), on: disk)
        #expect(recovered.isUnused)
        try log.append(hardState: RaftHardState(term: Term(1), vote: NodeID(2)))
        try log.sync()
        log.close()
        #expect(try open("\(peers) --adopt-term 9", disk).hardState == RaftHardState(term: Term(9)))
        #expect(try open(peers, disk).hardState == RaftHardState(term: Term(9)))
    }
}
