import ConclaveCluster
import Foundation
import TestSupport
import Testing

private struct Tally: DurableBehavior {
    static let kind = "tally"
    enum Message: Codable { case add(Int, Reply<Int>) }
    var total = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        guard case .add(let amount, let reply) = message else { return }
        total += amount
        reply(total)
    }
}

/// Creates actors on one real server with 64 callers, then backs it up and restarts it. Prints one line.
private func measureGrowth(actors count: Int, in root: String) async throws {
    func residentMegabytes() -> Int {
        let fields = (try? String(contentsOfFile: "/proc/self/statm", encoding: .utf8))?.split(separator: " ")
        return (fields.flatMap { Int($0[1]) } ?? 0) * 4096 / 1_000_000
    }
    let (options, clock) = (ActorClusterOptions(directory: "\(root)/\(count)", isNewCluster: true), ContinuousClock())
    var system = ActorSystem("growth")
    let cluster = try await ActorCluster(options, in: system)
    let tallies = try cluster.host(Tally.self)
    _ = try await tallies.ask("first") { .add(0, $0) }
    let creation = try await clock.measure {
        try await withThrowingDiscardingTaskGroup { group in
            for caller in 0..<64 {
                group.addTask {
                    for key in stride(from: caller, to: count, by: 64) {
                        _ = try await tallies.ask("user-\(key)") { .add(1, $0) }
                    }
                }
            }
        }
    }
    let (memory, path) = (residentMegabytes(), "\(root)/backup")
    let backup = try await clock.measure { try await cluster.saveBackup(to: path) }
    let bytes = try FileManager.default.attributesOfItem(atPath: path)[.size] ?? 0
    await system.shutdown()
    system = ActorSystem("growth")
    let restart = try await clock.measure {
        let tallies = try await ActorCluster(options, in: system).host(Tally.self)
        _ = try await tallies.ask("user-0", timeout: .seconds(60)) { .add(0, $0) }
    }
    await system.shutdown()
    print(
        "\(count) actors: created in \(creation), \(memory) MB, backup \(bytes) B in \(backup), restart \(restart)"
    )
}

@Suite struct DurableGrowthTests {
    @Test(
        "time and memory from 100,000 to a million durable actors",
        .enabled(if: TestSettings.measures, "CONCLAVE_MEASURE=1 runs it")
    )
    func growth() async throws {
        #if !DEBUG
            let root = FileManager.default.temporaryDirectory.appendingPathComponent("growth-\(UUID())").path
            try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(atPath: root) }
            for count in [100_000, 1_000_000] { try await measureGrowth(actors: count, in: root) }
        #endif
    }
}
