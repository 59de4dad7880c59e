import ConclaveRaft
import ConclaveRaftLog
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
