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
            options.faultLength = .seconds(12)
        } body: { cluster in
            func pay(_ invoice: String) async throws -> String {
                try await cluster.ask(cluster.leader(), invoice, timeout: .seconds(60))
            }
            let invoices = (1...30).map { "invoice-\($0)" }
            for invoice in invoices { _ = try await pay(invoice) }
            cluster.injectFaults(for: .seconds(30))
            while cluster.isInjectingFaults { try await Task.sleep(for: .milliseconds(100)) }
            let bank = FakeBank(folder: "\(cluster.directory)/bank")
            for invoice in invoices {
                while try await pay(invoice) != "closed" { try await Task.sleep(for: .milliseconds(100)) }
                if try bank.receipts(of: invoice).count > 1 { throw ChargedTwice(invoice: invoice) }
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
    private static let runsAtOnce = 5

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
