import Conclave
import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import Synchronization
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveStoreNode
@testable import ConclaveTorture

@Suite("The option --encryption", .admitted(.realTime)) final class EncryptionOptionTests {
    private let temporary: TemporaryDirectory
    private var folder: URL { temporary.url }

    init() throws {
        temporary = try .created()
        try Data("fifteen letters\n".utf8).write(to: folder.appending(path: "SHORT"))
        try Data("sixteen letters.\n".utf8).write(to: folder.appending(path: "LONG"))
    }

    private func parse(_ line: String) throws(UsageError) -> CommandLineRequest {
        let words = line.split(separator: " ").map(String.init)
        return try CommandLineRequest(
            arguments: words.map { ["SHORT", "LONG"].contains($0) ? folder.appending(path: $0).path : $0 }
        )
    }

    /// The setting that reaches the Raft node of a launcher's server, or the reason why the launcher does not start.
    private func outcome(_ options: String) -> String {
        do throws(UsageError) {
            guard case .cluster(let cluster) = try parse("cluster \(options)") else { return "not a cluster" }
            let plan = ClusterPlan(cluster, clusterID: .unnamed)
            guard case .node(let node) = try CommandLineRequest(arguments: plan.arguments(for: plan.servers[0])) else {
                return "not a server"
            }
            return "runs with \(node.raftOptions(cluster: .unnamed).encryption)"
        } catch {
            return error.message
        }
    }

    @Test("the setting reaches each server, and required needs a long secret")
    func servers() {
        let cases = [
            ("--cluster-secret-file LONG", "runs with preferred"), ("--encryption off", "runs with off"),
            ("--encryption Required --cluster-secret-file LONG", "runs with required"),
            ("--encryption=preferred --cluster-secret-file LONG", "runs with preferred"),
            ("--encryption required", "needs --cluster-secret-file"),
            ("--encryption required --cluster-secret-file SHORT", "at least 16 bytes"),
            ("--encryption required --cluster-secret-file LONG --old-secret-file SHORT", "SHORT. To make a secret"),
            ("--encryption on", "choose from: off, preferred, required"),
        ]
        for (options, expected) in cases { #expect(outcome(options).contains(expected), "\(options)") }
    }

    @Test("with required, a server that joins sends no password in plain text")
    func join() throws {
        let socket = try Socket.listen(on: .loopback(port: 0))
        let member = try #require(socket.localAddress)
        let line = "node --id 4 --client-port 7004 --peer-port 7104 --join \(member) --data \(folder.path)/4"
        guard case .node(let node) = try parse(line + " --encryption required --cluster-secret-file LONG") else {
            Issue.record("not a server")
            return
        }
        let failure = #expect(throws: CommandFailure.self) { try node.findClusterID() }
        #expect(failure?.message.contains("also pass --cluster-id") == true)
    }

    @Test("the actors' links log only TLS failures, and warn of each kind once a minute")
    func embeddedLog() async {
        let system = ActorSystem("log", workers: 1)
        let levels = Mutex<[LogLine.Level]>([])
        system.onLog(from: .debug) { line in
            if line.text.contains("the link") { levels.withLock { $0.append(line.level) } }
        }
        let log = LinkLog(NodeID(1), links: "the link", in: system)
        let changed = LinkFailure.encryption(.record("bad record mac"))
        let round: [NetworkEvent] = [
            .linkFailed(NodeID(2), .encryption(.unanswered), retryIn: .zero),
            .linkFailed(NodeID(2), changed, retryIn: .zero), .peerConnectionEnded(NodeID(2), changed),
        ]
        for event in round + round + [.linkFailed(NodeID(2), .closed, retryIn: .zero)] {
            log.recordOnlyEncryption(event)
        }
        await system.shutdown()
        #expect(levels.withLock { $0 } == [.warning, .warning, .warning, .debug, .debug, .debug])
    }

    @Test("the command that repeats a torture run keeps its encryption")
    func torture() throws {
        guard case .tool(.torture(let options)) = try ParsedArguments(["torture", "--encryption", "required"]) else {
            Issue.record("not a torture run")
            return
        }
        #expect(options.command(seed: 1).hasSuffix(" --encryption required"))
    }

    @Test("each link that stays plain causes a warning, once a minute")
    func plainLinks() {
        var news = LinkLines(of: NodeID(1))
        let events = ([2, 3, 2] as [UInt64]).map { NetworkEvent.unencrypted(NodeID($0), cause: "no OpenSSL") }
        let lines = events.compactMap { news.line(for: $0, at: .seconds(5)) }
        #expect(lines == [2, 3].map { "warning: the link of server 1 to server \($0) is not encrypted: no OpenSSL" })
    }

    @Test("a failure of TLS is logged once a minute, even if the link was already lost")
    func news() {
        var news = LinkLines(of: NodeID(1))
        let failed = { NetworkEvent.linkFailed(NodeID(2), $0, retryIn: .zero) }
        let changed = LinkFailure.encryption(.record("bad record mac"))
        let round = [failed(changed), .peerConnectionEnded(NodeID(2), changed)]
        let events = [.linked(NodeID(2), hasConflictingTiming: false), failed(.closed)] + round + round
        let lines = events.compactMap { news.line(for: $0, at: .seconds(5)) }
        #expect(lines.map { $0.contains("bad record mac") } == [false, true, true])
    }
}
