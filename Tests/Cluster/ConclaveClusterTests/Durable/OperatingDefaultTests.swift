import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveRaft

/// Real files and sockets. The lease is long and so are the timeouts, so that a busy machine changes nothing.
@Suite("Defaults for operation", .admitted(.realTime), .timeLimit(.minutes(3))) struct OperatingDefaultTests {
    private struct Patient: DurableBehavior {
        static let kind = "patient"
        enum Message: Codable { case note(String, Reply<Done>) }
        var notes: [String: String] = [:]

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
            guard case .note(let text, let reply) = message else { return }
            notes[text] = text
            reply()
        }
    }

    private final class Log: Sendable { let lines = Mutex<[String]>([]) }

    private static let secret = Secret("the secret of this test")
    private let folder = TemporaryDirectory()
    private let patience = Duration.seconds(120)
    private let log = Log()

    private var lines: [String] { log.lines.withLock { $0 } }

    private func start(_ options: ActorClusterOptions) async throws -> ActorCluster {
        var options = options
        options.lease = .seconds(20)
        let system = ActorSystem("server", workers: 2, failureOutput: .none)
        system.onLog { [log] line in
            if line.level == .warning { log.lines.withLock { $0.append("\(line.text) \(line)") } }
        }
        return try await ActorCluster(options, in: system)
    }

    private func founder(secret: Secret? = nil) -> ActorClusterOptions {
        var options = ActorClusterOptions(secret: secret, directory: "", isNewCluster: true)
        options.storage = .memory()
        return options
    }

    @Test("the default memory limit is a share of the machine, and fits a container")
    func memoryShares() throws {
        func limit(_ options: ActorClusterOptions, container: Int? = nil) throws -> Int? {
            try options.raftOptions(on: AvailableMemory(machineBytes: 16 << 30, limitBytes: container)).memoryLimitBytes
        }
        var alone = ActorClusterOptions(directory: "")
        #expect(try limit(alone) == 10_752 << 20 && limit(alone, container: 1 << 30) == 512 << 20)
        #expect(try limit(alone, container: 100 << 20) == 64 << 20)
        let peers = [NodeID(1): "a.test:1", NodeID(2): "a.test:3", NodeID(3): "b.test:1"]
        #expect(try limit(ActorClusterOptions(id: NodeID(1), peers: peers, directory: "")) == (7936 << 20) / 3 * 2)
        #expect(try alone.raftOptions().memoryLimitBytes == nil, "a simulation does not depend on the machine")
        alone.memoryLimitBytes = 20 << 30
        #expect(try limit(alone) == 20 << 30)
    }

    @Test("the budget of waiting sends fits a small container")
    func budgetShares() {
        func budgetBytes(container: Int?) -> Int {
            var options = ActorClusterOptions(directory: "")
            options.fitBudget(to: AvailableMemory(machineBytes: 16 << 30, limitBytes: container))
            return CallBudget.Limits(options.durable).totalBytes
        }
        #expect(budgetBytes(container: nil) == 512 << 20)
        #expect(budgetBytes(container: 1 << 30) == 256 << 20)
        #expect(budgetBytes(container: 256 << 20) == 64 << 20)
    }

    @Test("a server has a limit for its state by default", arguments: [false, true])
    func memoryLimit(runsAlone: Bool) async throws {
        let cluster = try await start(runsAlone ? ActorClusterOptions(directory: folder["data"]) : founder())
        #expect(cluster.status.sizes.stateLimitBytes ?? .max < AvailableMemory.current.machineBytes / 2)
        await cluster.system.shutdown()
    }

    @Test(
        "a restore refuses while a server of its backup answers, unless it is forced",
        .proves("durable-33"),
        arguments: [nil, LinkEncryption.off, .required]
    )
    func restore(encryption: LinkEncryption?) async throws {
        try FileManager.default.createDirectory(atPath: folder.path, withIntermediateDirectories: true)
        let secret = encryption == nil ? nil : Self.secret
        var options = founder(secret: secret)
        options.encryption = encryption ?? .preferred
        let original = try await start(options)
        _ = try await original.host(Patient.self).ask("1", timeout: patience) { .note("a", $0) }
        try await original.saveBackup(to: folder["backup"], timeout: patience)

        var copy = ActorClusterOptions(secret: secret, directory: folder["copy"], isNewCluster: false)
        copy.name = "copy"
        copy.restoreFrom = folder["backup"]
        var refusal = ""
        do { try await start(copy).system.shutdown() } catch { refusal = "\(error)" }
        #expect(refusal.contains(original.address) && refusal.contains("isRestoreForced"))
        #expect(throws: RaftNodeError.self) {
            try RaftStorage.memory().restore(backup: folder["backup"], cluster: "copy", id: NodeID(1))
        }
        copy.isRestoreForced = true
        #expect(try copy.restoreIfDue())
        await original.system.shutdown()

        // A server of the new cluster may wait at the old address.
        var joining = ActorClusterOptions(joiningAs: NodeID(1), secret: secret, directory: folder["joining"])
        joining.name = "next"
        joining.encryption = options.encryption
        let waiting = try await start(joining)
        let listed = Configuration(
            voters: [waiting.id],
            records: [MemberRecord(waiting.id, peerAddress: waiting.address)]
        )
        #expect(OriginalServers(among: listed, restoredAs: ClusterID(name: "next"), secret: secret) == nil)
        #expect(OriginalServers(among: listed, restoredAs: ClusterID(name: "other"), secret: secret) != nil)
        await waiting.system.shutdown()
    }

    @Test("no repair logs a value, or the key of a dictionary", .proves("durable-30"))
    func repairs() async throws {
        let cluster = try await start(ActorClusterOptions(directory: folder["data"]))
        _ = try await cluster.host(Patient.self).ask("17", timeout: patience) { .note("private-1", $0) }
        let repairs = cluster.durableRepairs
        let kind = Patient.kind
        try await repairs.send(#"{"note":{"_0":"private-2"}}"#, to: "17", of: kind, requestID: "a", timeout: patience)
        let old = try await repairs.state("17", of: kind, timeout: patience)
        let json = old.json.replacing("private-1", with: "private-3")
        try await repairs.replaceState(
            "17",
            of: kind,
            with: json,
            revision: old.revision,
            requestID: "b",
            timeout: patience
        )
        try await repairs.delete("17", of: kind, requestID: "c", timeout: patience)
        await cluster.system.shutdown()
        let logged = lines.filter { $0.contains("the repair") }
        #expect(logged.count == 3 && logged.allSatisfy { $0.contains(#""17""#) && $0.contains("note") })
        #expect(!lines.contains { $0.contains("private") }, "\(lines)")
    }

    @Test(
        "servers with a secret encrypt by default, and warn of each link that stays plain",
        .proves("cluster-8"),
        arguments: [nil, "the other server does not encrypt", "at least 16 bytes"]
    )
    func encryption(cause: String?) async throws {
        let secret = cause == "at least 16 bytes" ? Secret("short") : Self.secret
        let first = try await start(founder(secret: secret))
        var options = ActorClusterOptions(joiningAs: NodeID(2), secret: secret, directory: "")
        options.storage = .memory()
        if cause != nil { options.encryption = .off }
        let second = try await start(options)
        try await first.add(second.id, at: second.address, timeout: patience)
        var warnings: [String] { lines.filter { $0.contains("is not encrypted") } }
        while cause == nil ? first.status.members.count(where: \.isEncrypted) < 2 : warnings.count < 2 {
            _ = try await first.durableActors.kinds(timeout: patience)
        }
        for server in [first, second] { await server.system.shutdown() }
        #expect(warnings.count == (cause == nil ? 0 : 2) && warnings.allSatisfy { $0.contains(cause ?? "") })
    }
}
