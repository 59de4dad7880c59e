import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster

/// Real files. The lease is long, so that a busy machine changes nothing.
@Suite("Restoring at the start", .admitted(.realTime))
struct RestoreTests {
    private let temporary = TemporaryDirectory()
    private var root: String { temporary.path }
    private let patience = Duration.seconds(120)

    /// With another id, the restored server does not wait for the old one's lease.
    private func restoring() -> ActorClusterOptions {
        var options = ActorClusterOptions(id: NodeID(2), peers: [NodeID(2): "127.0.0.1:0"], directory: root + "/new")
        options.name = "shop-2"
        options.restoreFrom = root + "/backup"
        return options
    }

    private func add(_ number: Int, _ options: ActorClusterOptions, backup: String? = nil) async throws -> Int {
        var options = options
        options.lease = .seconds(20)
        let system = ActorSystem("shop", workers: 2, failureOutput: .none)
        let cluster = try await ActorCluster(options, in: system)
        let total = try await cluster.host(Till.self).ask("a", timeout: patience) { .add(number, $0) }
        if let backup { try await cluster.saveBackup(to: backup, timeout: patience) }
        await system.shutdown()
        return total
    }

    @Test("a backup is restored once, also after a crash, and never over newer data", .proves("durable-33"))
    func once() async throws {
        let files = FileManager.default
        try files.createDirectory(atPath: root + "/new", withIntermediateDirectories: true)
        try Data().write(to: URL(filePath: root + "/new/.gitkeep"))
        #expect(throws: ClusterError.self) { try restoring().restoreIfDue() }
        _ = try await add(
            7,
            ActorClusterOptions(directory: root + "/old", isNewCluster: true),
            backup: root + "/backup"
        )

        // A crash at the last step of the restore, and then one before its record.
        try restoring().storage.restore(backup: root + "/backup", cluster: "shop-2", id: NodeID(2))
        try Data().write(to: URL(filePath: root + "/new/INCOMPLETE"))
        #expect(try restoring().restoreIfDue())
        try Data().write(to: URL(filePath: root + "/backup.restored"))
        #expect(try await add(1, restoring()) == 8)

        try files.moveItem(atPath: root + "/backup", toPath: root + "/away")
        #expect(try await add(1, restoring()) == 9)
        try files.moveItem(atPath: root + "/away", toPath: root + "/backup")

        try files.removeItem(atPath: root + "/new")
        let error = await #expect(throws: ClusterError.self) { try await add(1, restoring()) }
        #expect(error?.description.contains("'shop-2' has run or been restored before") == true)
        var joining = ActorClusterOptions(joiningAs: NodeID(2), directory: root + "/new")
        joining.restoreFrom = root + "/backup"
        #expect(try !joining.restoreIfDue())
        var renamed = restoring()
        renamed.name = "shop-3"
        #expect(try renamed.restoreIfDue())
    }

    @Test(
        "only a forced backup replaces another cluster's, and each removes old parts",
        .proves("durable-33")
    )
    func betterBackup() async throws {
        let files = FileManager.default
        try files.createDirectory(atPath: root, withIntermediateDirectories: true)
        let backup = root + "/backup"
        try Data().write(to: URL(filePath: backup + ".partial-1f"))
        for _ in 0..<2 { _ = try await add(7, ActorClusterOptions(directory: root + "/old"), backup: backup) }
        let good = files.contents(atPath: backup)

        let system = ActorSystem("shop", workers: 2, failureOutput: .none)
        let cluster = try await ActorCluster(directory: root + "/empty", in: system)
        // Its log becomes the longer one.
        for _ in 0..<50 { _ = try await cluster.host(Till.self).ask("b", timeout: patience) { .add(1, $0) } }
        let error = await #expect(throws: RaftNodeError.self) {
            try await cluster.saveBackup(to: backup, timeout: patience)
        }
        try files.copyItem(atPath: backup, toPath: root + "/spare")
        try await cluster.saveBackup(to: root + "/spare", isForced: true, timeout: patience)
        await system.shutdown()
        #expect(error?.description.contains("another cluster") == true && files.contents(atPath: backup) == good)
        #expect(files.contents(atPath: root + "/spare") != good)
        #expect(try files.contentsOfDirectory(atPath: root).sorted() == ["backup", "empty", "old", "spare"])

        let alone = ActorClusterOptions(directory: root + "/new")
        try alone.storage.restore(backup: backup, cluster: "shop-2", id: NodeID(1))
        #expect(try await add(1, alone) == 15)
    }

    @Test("a founder that has never restored does not do so under its old name", .proves("durable-33"))
    func lostDisk() async throws {
        let files = FileManager.default
        try files.createDirectory(atPath: root, withIntermediateDirectories: true)
        var options = ActorClusterOptions(directory: root + "/old", isNewCluster: true)
        _ = try await add(7, options, backup: root + "/backup")
        options.isNewCluster = false
        options.restoreFrom = root + "/backup"
        let system = ActorSystem("shop", workers: 2, failureOutput: .none)
        _ = try await ActorCluster(options, in: system)
        await system.shutdown()
        try files.removeItem(atPath: root + "/old")
        let error = #expect(throws: ClusterError.self) { try options.restoreIfDue() }
        #expect(error?.description.contains("has run or been restored before") == true)
    }
}
