// One step of `Scripts/bench/cold-orders`, which explains the rows. It must also compile with the last release.

import ConclaveCluster
import Foundation

private let patience = Duration.seconds(1800)

/// What this process has used so far.
private struct Usage {
    let seconds = Double(clock()) / 1e6
    let writtenBytes: Double
    let residentBytes: Double
    let peakBytes: Double

    init() throws {
        writtenBytes = try Self.counter("write_bytes", in: "io")
        residentBytes = try 1024 * Self.counter("VmRSS", in: "status")
        peakBytes = try 1024 * Self.counter("VmHWM", in: "status")
    }

    private static func counter(_ name: String, in file: String) throws -> Double {
        let data = try FileHandle(forReadingFrom: URL(fileURLWithPath: "/proc/self/" + file)).readToEnd()
        let words = String(decoding: data ?? Data(), as: UTF8.self).split(whereSeparator: \.isWhitespace)
        guard let value = words.drop(while: { $0 != name + ":" }).dropFirst().first.flatMap({ Double($0) }) else {
            throw Failure(description: "/proc/self/\(file) has no \(name)")
        }
        return value
    }
}

private struct Failure: Error, CustomStringConvertible { let description: String }

@main
struct ColdLoad {
    private enum Step: String, CaseIterable { case fill, change, restart, migrate }

    private static let batch = 4096
    private static let callers = 256
    private static let hotOrders = 1000

    let folder: String
    let orderCount: Int
    let cluster: ActorCluster
    let orders: ActorRef<KeyedMessage<String, Order.Message>>

    /// Prints the step's figures as JSON.
    static func main() async throws {
        let words = CommandLine.arguments
        guard words.count == 5, let step = Step(rawValue: words[1]), let count = Int(words[3]), count >= hotOrders,
            let number = Int(words[4]), number >= 0
        else {
            print("usage: ColdLoad \(Step.allCases.map(\.rawValue).joined(separator: "|")) FOLDER ORDERS NUMBER")
            exit(2)
        }
        let system = ActorSystem("orders", failureOutput: .none)
        let cluster = try await ActorCluster(directory: words[2], in: system)
        let load = ColdLoad(folder: words[2], orderCount: count, cluster: cluster, orders: try cluster.host(Order.self))
        let figures =
            switch step {
            case .fill: try await load.fill(from: number)
            case .change: try await load.measureChanges(atLeast: number)
            case .restart: try await load.measureRestart()
            case .migrate: try await load.migrate()
            }
        await system.shutdown()
        print(String(decoding: try JSONEncoder().encode(figures), as: UTF8.self))
    }

    /// Ends right after a snapshot.
    private func fill(from first: Int) async throws -> [String: Double] {
        try await run(first..<orderCount) { number in
            _ = try await orders.ask("order-\(number)", timeout: patience) { .place(number, $0) }
        }
        _ = try await changeUntilSnapshot()
        return [:]
    }

    /// Measures whole intervals between snapshots, and ends in the middle of the next one.
    private func measureChanges(atLeast least: Int) async throws -> [String: Double] {
        _ = try await queryIndexes()
        var before = try Usage()
        var interval = try await changeUntilSnapshot()
        var changes = interval
        if changes < least {
            // The first interval counts the old log too, and creates segments. In a short one, that would show.
            before = try Usage()
            changes = 0
        }
        while changes < least {
            interval = try await changeUntilSnapshot()
            changes += interval
        }
        let after = try Usage()
        try await run(0..<interval / 2, change)
        let changedBytes = changes * (try JSONEncoder().encode(Order(number: orderCount)).count)
        return [
            "written": (after.writtenBytes - before.writtenBytes) / Double(changedBytes),
            "seconds": (after.seconds - before.seconds) / Double(changes), "peak": after.peakBytes,
        ]
    }

    private func measureRestart() async throws -> [String: Double] {
        let usage = try await queryIndexes()
        return ["seconds": usage.seconds, "resident": usage.residentBytes]
    }

    private func migrate() async throws -> [String: Double] {
        let migration = try await cluster.migrate(Order.self, timeout: patience)
        guard migration.migratedCount == orderCount else { throw Failure(description: "\(migration)") }
        // Otherwise the shutdown abandons the snapshot, and each restart takes it again.
        try await awaitSnapshot()
        return [:]
    }

    /// Returns the usage when a turn and a query of each index have their answers.
    private func queryIndexes() async throws -> Usage {
        let byCustomer = try cluster.index(Order.self, by: "customer", "placed")
        let byStep = try cluster.index(Order.self, by: "step", "placed")
        try await change(0)
        _ = try await byCustomer.find(Order(number: 0).customer, descending: true, limit: 20, timeout: patience)
        _ = try await byStep.find(Order.Step.delivered, descending: true, limit: 20, timeout: patience)
        let usage = try Usage()
        let counts = try await [byCustomer.count(timeout: patience), byStep.count(timeout: patience)]
        guard counts == [orderCount, orderCount] else { throw Failure(description: "the indexes have \(counts) keys") }
        return usage
    }

    @Sendable private func change(_ number: Int) async throws {
        let key = "order-\(orderCount - 1 - number * 7 % Self.hotOrders)"
        _ = try await orders.ask(key, timeout: patience) { .change($0) }
    }

    /// Returns the number of changes.
    private func changeUntilSnapshot() async throws -> Int {
        let old = try snapshots(endingWith: ".snap").max()
        var changes = 0
        while try snapshots(endingWith: ".snap").max() == old {
            guard changes < 100 * orderCount + 1_000_000 else { throw Failure(description: "no snapshot is taken") }
            try await run(changes..<changes + Self.batch, change)
            changes += Self.batch
        }
        return changes
    }

    private func run(_ numbers: Range<Int>, _ call: @escaping @Sendable (Int) async throws -> Void) async throws {
        for start in stride(from: numbers.lowerBound, to: numbers.upperBound, by: Self.batch) {
            let end = min(start + Self.batch, numbers.upperBound)
            try await withThrowingDiscardingTaskGroup { group in
                for first in start..<start + Self.callers {
                    group.addTask {
                        for number in stride(from: first, to: end, by: Self.callers) { try await call(number) }
                    }
                }
            }
            try await awaitSnapshot()
        }
    }

    /// A shop writes slowly, so each snapshot ends before much more is logged. This makes that so on any machine.
    private func awaitSnapshot() async throws {
        while try !snapshots(endingWith: ".tmp").isEmpty { try await Task.sleep(for: .milliseconds(50)) }
    }

    private func snapshots(endingWith suffix: String) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: folder)
            .filter { $0.hasPrefix("snapshot-") && $0.hasSuffix(suffix) }
    }
}
