import ConclaveCluster
import ConclaveTestSupport
import Testing

/// Repairs of recorded data on a server that hosts no kind, so that only the repair upgrades the table.
@Suite(.admitted(.realTime)) struct OldTableRepairTests {
    private static let patience = Duration.seconds(120)

    @Test("a dry run on an older table shows the jobs that a deletion removes", arguments: ["0.3.0", "0.4.0"])
    func deletion(release: String) async throws {
        let folder = try TemporaryDirectory.created()
        defer { withExtendedLifetime(folder) {} }
        try unpackRecording("\(release)/jobs-backup", into: folder.path)
        var options = ActorClusterOptions(directory: folder.path + "/data")
        options.restoreFrom = folder.path + "/backup"
        // The addresses in this backup are not those of a server of this test.
        options.isRestoreForced = true
        let system = ActorSystem("repairs", failureOutput: .none)
        do {
            let repairs = try await ActorCluster(options, in: system).durableRepairs
            var dryRun = repairs
            dryRun.isDryRun = true
            let plan = try await dryRun.delete("present", of: "present", requestID: "d", timeout: Self.patience).plan
            let done = try await repairs.delete("present", of: "present", requestID: "d", timeout: Self.patience).plan
            #expect(plan == done && plan.counts["remove job", default: 0] > 10)
        } catch {
            Issue.record(error)
        }
        await system.shutdown()
    }
}
