// Examples of Sources/Manual/Testing/TestingOnProcesses.md

import ConclaveHarness
import ConclaveTestSupport
import Foundation
import Testing

@testable import HarnessedServer

struct ChargedTwice: Error { let invoice: String }

/// The guide's test. A run takes about 40 s, and mostly waits.
private struct InvoiceGuide {
    let program = "HarnessedServer"
    let arguments: [String]

    func eachInvoiceIsChargedOnce() async throws {
        try await ProcessCluster.run(program, servers: 3) { options in
            options.arguments = { _ in arguments }
            options.faultLength = .seconds(15)
        } body: { cluster in
            let bank = FakeBank(folder: "\(cluster.directory)/bank")
            @Sendable func pay(_ invoice: String) async throws {
                while true {
                    let leader = try await cluster.leader()
                    if (try? await cluster.request(leader, invoice)) != nil { break }
                    // A request can fail at once while a fault lasts, so pause before the next.
                    try await Task.sleep(for: .milliseconds(100))
                }
                if try bank.receipts(of: invoice).count > 1 { throw ChargedTwice(invoice: invoice) }
            }
            cluster.injectFaults(for: .seconds(30))
            try await withThrowingDiscardingTaskGroup { customers in
                for _ in 1...5 {
                    customers.addTask { while cluster.isInjectingFaults { try await pay(UUID().uuidString) } }
                }
            }
        }
    }

    func findsSecondCharge() async throws -> Bool {
        do { try await eachInvoiceIsChargedOnce() } catch let error as ProcessClusterError {
            guard error.cause is ChargedTwice else { throw error }
            let directory = try #require(error.timeline.firstMatch(of: /files in (.*)/)?.1)
            try FileManager.default.removeItem(atPath: String(directory))
            return true
        }
        return false
    }
}

@Suite(
    "The guide's test of durable actors on processes",
    .admitted(.realTime),
    .enabled(if: TestSettings.measures, "CONCLAVE_MEASURE=1 runs it"),
    .timeLimit(.minutes(20))
)
struct InvoiceGuideMeasurements {
    /// In a debug build, a cluster needs about a sixth of a processor. With much less, it elects no leader.
    private static let runsAtOnce = 3

    private func alarms(inRuns runs: Int, arguments: [String]) async throws -> Int {
        let guide = InvoiceGuide(arguments: arguments)
        let count = try await withThrowingTaskGroup(of: Bool.self) { group in
            var count = 0
            for run in 0..<runs {
                if run >= Self.runsAtOnce, try await group.next() == true { count += 1 }
                group.addTask { try await guide.findsSecondCharge() }
            }
            for try await isAlarm in group where isAlarm { count += 1 }
            return count
        }
        print("\(arguments.joined(separator: " ")): \(count) of \(runs) runs have found a second charge")
        return count
    }

    @Test("a job without an idempotency key is caught in 9 of 10 runs")
    func bug() async throws { #expect(try await alarms(inRuns: 10, arguments: ["invoices", "--bug"]) >= 9) }

    @Test("a job with its key raises no alarm in 30 runs")
    func noBug() async throws { #expect(try await alarms(inRuns: 30, arguments: ["invoices"]) == 0) }
}
