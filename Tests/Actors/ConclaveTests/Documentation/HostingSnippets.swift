// Examples of Sources/Manual/Actors/*.md

import Conclave
import Foundation
import Testing

enum HostingArticle {
    /// Stands for the protocol of swift-service-lifecycle.
    protocol Service: Sendable { func run() async throws }

    struct ActorService: Service {
        let system: ActorSystem

        func run() async throws {
            try await cancelWhenGracefulShutdown { try await system.run() }
        }
    }

    /// Only compiled, because it would take the signals of the tests' process.
    static func serve(_ system: ActorSystem) async {
        do {
            try await system.run(untilSignal: true)
        } catch {
            print(error)
            exit(1)
        }
    }

    static func run() async throws {
        let system = ActorSystem("bank")
        let forActors = SpawnOptions(shutdown: .timeout(.seconds(20)))
        let forPools = PoolOptions(shutdown: .timeout(.seconds(20)))
        try system.spawn(options: forActors) { BankGuides.Totals() }
        _ = try WorkerPool(in: system, options: forPools) { (job: Int) in job }
        try await ActorService(system: system).run()
    }
}

/// Stands for the function of swift-service-lifecycle, in a program that is shutting down.
private func cancelWhenGracefulShutdown(_ body: @escaping @Sendable () async throws -> Void) async throws {
    let task = Task(operation: body)
    task.cancel()
    try await task.value
}

enum ObservabilityArticle {
    /// Stands for the type of swift-log.
    nonisolated struct Logger {
        enum Level: String { case debug, info, warning, error }
        enum MetadataValue { case string(String) }
        let label: String
        let lines = Journal<String>()
        let alerts = Journal<String>()

        func log(level: Level, _ message: String, metadata: [String: MetadataValue]) { lines.note(message) }
        func critical(_ message: String) { alerts.note(message) }
    }

    static func run() async throws {
        let logger = Logger(label: "conclave")
        let system = ActorSystem("bank", failureOutput: .none)
        system.onLog { line in
            let level = Logger.Level(rawValue: line.level.rawValue) ?? .info
            logger.log(level: level, "\(line.text)", metadata: line.fields.mapValues { .string($0) })
        }
        print(await system.snapshot())
        system.onEvent { event in
            switch event {
            case .restartIntensityExceeded(let path, let child): logger.critical("\(path) gave up over \(child)")
            default: break
            }
        }
        let (_, account) = try system.spawnSupervisor("branch", intensity: RestartIntensity(0, per: .seconds(5))) {
            try $0.spawn("bob") { BankGuides.Account() }
        }
        account.kill()
        #expect(await logger.alerts.first(1).first?.hasPrefix("/branch gave up over ") == true)
        await system.shutdown()
        #expect(logger.lines.entries.contains { $0.contains("/branch") })
    }
}
