// Examples of Sources/Manual/Testing/TestingOnProcesses.md

import ConclaveCluster
import ConclaveHarness
import Foundation

nonisolated struct FakeBank {
    let folder: String

    func charge(_ invoice: String, idempotencyKey: String) async throws -> String {
        // The planted bug has the effect of a job that passes a new key in each attempt.
        let idempotencyKey = CommandLine.arguments.contains("--bug") ? UUID().uuidString : idempotencyKey
        let receipt = idempotencyKey.replacing("/", with: "-")
        try FileManager.default.createDirectory(atPath: "\(folder)/\(invoice)", withIntermediateDirectories: true)
        try Data().write(to: URL(filePath: "\(folder)/\(invoice)/\(receipt)"))
        try await Task.sleep(for: .seconds(2))
        return receipt
    }

    func receipts(of invoice: String) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: "\(folder)/\(invoice)")
    }
}

nonisolated let charge = JobKind("charge", input: String.self, outcome: Invoice.Message.charged)

struct Invoice: DurableBehavior {
    static let kind = "invoice"
    enum Message: Codable { case pay(Reply<Bool>), charged(JobOutcome<String>) }
    var isStarted = false
    var isClosed = false

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .pay(let reply):
            if !isStarted { try turn.start(charge, with: turn.key) }
            isStarted = true
            reply(true)
        case .charged: isClosed = true
        }
    }
}

func serveInvoices(_ server: HarnessEnvironment) async throws {
    let system = ActorSystem("invoices")
    system.onLog { server.log($0.text) }
    let cluster = try await ActorCluster(ActorClusterOptions(server), in: system)
    try await cluster.requireCompatibleTypes([Invoice.self])
    let invoices = try cluster.host(Invoice.self)
    let bank = FakeBank(folder: "\(server.directory)/../bank")
    try cluster.run(charge, options: JobOptions(limit: 1)) { invoice, attempt in
        try await bank.charge(invoice, idempotencyKey: attempt.key)
    }
    try server.serve(in: system) { invoice in
        _ = try await invoices.ask(invoice, timeout: .seconds(50)) { .pay($0) }
        _ = try await cluster.wait(for: Invoice.self, key: invoice, timeout: .seconds(50)) { $0.isClosed }
        return "closed"
    }
    try await system.run()
}
