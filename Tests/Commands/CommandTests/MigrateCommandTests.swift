import ConclaveCluster
import ConclaveInspector
import ConclaveProgram
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher

private struct OldVoucher: DurableBehavior {
    static let kind = "voucher"
    var cents = 0, code = ""

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct NewVoucher: DurableBehavior, Sendable {
    static let kind = "voucher"
    static let version = 1
    static let removedFields: Set<String> = ["code"]
    var cents = 0

    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

@Suite("conclave inspect migrate", .admitted(.realTime))
struct MigrateCommandTests {
    private let temporary = TemporaryDirectory()
    private var directory: String { temporary.path }
    private let patience = Duration.seconds(120)

    private func start(isNew: Bool) async throws -> ActorCluster {
        var options = ActorClusterOptions(directory: directory, isNewCluster: isNew)
        options.lease = .seconds(20)
        return try await ActorCluster(options, in: .pauseless("migrated"))
    }

    /// Returns the new build, with three vouchers that the old build has stored.
    private func upgrade() async throws -> ActorCluster {
        let old = try await start(isNew: true)
        try old.host(OldVoucher.self)
        let lines = (1...3).map { #"{"key":"\#($0)","state":{"cents":\#($0),"code":"a"}}"# }
        _ = try await old.durableRepairs.importStates(lines, of: "voucher", requestID: "fill", timeout: patience)
        await old.system.shutdown()
        let new = try await start(isNew: false)
        try new.host(NewVoucher.self)
        return new
    }

    private func migrate(_ words: String..., at inspector: Inspector) async throws -> String {
        try await inspect(["migrate", "voucher"] + words, at: inspector)
    }

    @Test("a dry run names a plan, the run converts, and a repetition changes nothing", .proves("migration-2"))
    func planRunRepeat() async throws {
        let cluster = try await upgrade()
        let system = cluster.system
        let inspector = try Inspector.start(
            on: .loopback(port: 0),
            in: system,
            cluster: cluster,
            password: Secret("secret"),
            allowsChanges: true
        )

        let dryRun = try await migrate("--dry-run", at: inspector)
        let plan = try #require(dryRun.firstMatch(of: /plan (\S+): migrate 3 states to version 1\n/), "\(dryRun)").1
        #expect(dryRun.hasPrefix(RepairRun.dryRunResult + "\nversion 0: 3 states\n"))
        let refusal = await #expect(throws: CommandFailure.self) { try await migrate("--plan", "0", at: inspector) }
        #expect(refusal?.code == .errorReply)
        #expect(try await migrate("--dry-run", at: inspector).contains("plan \(plan): migrate 3 states"))

        let result = try await migrate("--plan", String(plan), at: inspector)
        #expect(result == "migrated 3 of 3 states of \"voucher\" to version 1; no older state is left\n")
        let vouchers = try await cluster.state(of: NewVoucher.self, keys: ["1", "2", "3"], timeout: patience)
        #expect(vouchers.map(\.cents) == [1, 2, 3])

        #expect(try await migrate("--dry-run", at: inspector).hasSuffix(": no change\n"))
        let json = try await migrate("--json", at: inspector)
        let repetition = try JSONDecoder().decode(MigrationProgress.self, from: Data(json.utf8))
        #expect(repetition.phase == .done && repetition.migration.migratedCount == 0)
        await system.shutdown()
    }
}
