import ConclaveRaft
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.realTime)) struct RestoredTokenTests {
    /// Starts a server, and returns the tokens of a few names. Real sockets and files: the lease and the timeouts are
    /// long, so that a busy machine changes nothing.
    private func tokens(_ options: ActorClusterOptions, backupFirst path: String? = nil) async throws -> [UInt64] {
        var options = options
        var tokens = [UInt64]()
        let patience = Duration.seconds(120)
        options.lease = .seconds(10)
        let system = ActorSystem("tokens", workers: 2)
        let cluster = try await ActorCluster(options, in: system)
        if let path { try await cluster.saveBackup(to: path, timeout: patience) }
        for number in 0..<3 {
            let actor = try system.spawn { LedgerCounter() }
            tokens.append(try await cluster.register(actor, as: "\(options.name)-\(number)", timeout: patience))
        }
        await system.shutdown()
        return tokens
    }

    @Test("tokens rise after a restore, a second restore of the same backup, and a recovery", .proves("unique-9"))
    func rising() async throws {
        let temporary = try TemporaryDirectory.created()
        let root = temporary.path
        let first = ActorClusterOptions(directory: root + "/1", isNewCluster: true)
        let backup = root + "/backup"
        var all = try await tokens(first, backupFirst: backup)
        for id: UInt64 in 2...4 {
            // With another id, the server does not wait for the old one's lease.
            var options = ActorClusterOptions(id: NodeID(id), peers: [NodeID(id): "127.0.0.1:0"], directory: "")
            options.name = "cluster-\(id)"
            options.storage = .memory()
            if id < 4 {
                try options.storage.restore(backup: backup, cluster: options.name, id: options.id)
            } else {
                try options.storage.recover(from: first.storage, cluster: options.name, id: options.id)
            }
            all += try await tokens(options)
        }
        #expect(all == Set(all).sorted())
    }

    @Test("a restore raises the counter once, also with a slow clock, and keeps its bytes")
    func storedForm() throws {
        let time: [UInt8] = [0, 1, 0, 0, 0, 0, 0, 0]
        let command = [1, 20] + time
        let snapshot = Array([[1], time, [20], time, [0]].joined())
        #expect(ClusterCommand.restored(at: 256).encoded == command)
        var state = ClusterState()
        var written = [UInt8]()
        #expect(state.apply(try ClusterCommand(decoding: command[...])) == .done)
        state.write { written += $0 }
        #expect(written == snapshot)
        state = try ClusterState(decoding: snapshot)
        #expect(state.apply(.restored(at: 256)) == .stale)
        #expect(state.counter == 256)
        #expect(state.apply(.restored(at: 255)) == .done)
        #expect(state.counter == 256 + 1 << 32)
        let tooLate = ClusterCommand.restored(at: .max).encoded
        #expect(throws: UnreadableClusterData.self) { try ClusterCommand(decoding: tooLate[...]) }
    }
}
