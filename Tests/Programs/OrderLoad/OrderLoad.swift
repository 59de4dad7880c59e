// Orders in one process, beside SQLite. `Scripts/bench/orders` runs it, and explains the rows.

import ConclaveCluster
import Foundation

/// Gets a number that differs for each call, and returns a positive result.
typealias Call = @Sendable (Int) async throws -> Int

private let patience = Duration.seconds(600)

@main
struct OrderLoad {
    let folder: String
    let seconds: Double
    let manyKeys: Int
    /// Only the rows whose names begin with it run.
    let prefix: String
    let cluster: ActorCluster

    static func main() async throws {
        let words = CommandLine.arguments
        guard words.count == 5, let seconds = Double(words[2]), let keys = Int(words[3]), keys >= 1000 else {
            print("usage: OrderLoad FOLDER SECONDS KEYS PREFIX")
            exit(2)
        }
        let system = ActorSystem("orders", failureOutput: .none)
        let cluster = try await ActorCluster(directory: words[1] + "/conclave", in: system)
        let load = OrderLoad(folder: words[1], seconds: seconds, manyKeys: keys, prefix: words[4], cluster: cluster)
        print(line("row", "ours", "other", "ratio", "goal"))
        if ["change", "grouped", "count", "ask", "read"].contains(where: load.wants) {
            for lines in [1, 10, 100] { try await load.compareOrders(lines: lines) }
        }
        if load.wants("indexed") { try await load.compareWrites() }
        if load.wants("many") { try await load.compareMany() }
        if load.prefix.hasPrefix("feed") { try await load.compareChanges() }
        await system.shutdown()
    }

    var hotKeys: Int { min(256, manyKeys / 15) }

    private func compareOrders(lines: Int) async throws {
        let orders = try await fill(Plain.self, hotKeys, lines: lines)
        let database = Database("\(folder)/sqlite-\(lines)")
        try await database.fill(hotKeys, lines: lines)
        @Sendable func key(_ number: Int) -> String { "\(number % hotKeys)" }
        let change: Call = { try await orders.ask(key($0), timeout: patience) { .change(movesDate: false, $0) } }
        let count: Call = { try await orders.ask(key($0), timeout: patience) { .count($0) } }
        let ask: Call = { try await orders.ask(key($0), timeout: patience) { .read($0) }.lines.count }
        let read: Call = { try await cluster.state(of: Order<Plain>.self, key: key($0), timeout: patience).lines.count }
        let select: Call = { try await database.read(key($0)).lines.count }
        for callers in [1, 64] {
            let size = "\(lines)-lines"
            try await compare("change-\(size)", callers, goal: callers == 1 ? 0.9 : 10, change) {
                try await database.change(key($0))
            }
            if callers > 1 {
                try await compare("grouped-\(size)", callers, change) { try await database.changeInGroup(key($0)) }
            }
            try await compare("count-\(size)", callers, count, select)
            try await compare("ask-\(size)", callers, ask, select)
            try await compare("read-\(size)", callers, goal: 2, read, select)
        }
    }

    private func compareWrites() async throws {
        try cluster.index(Order<Indexed>.self, by: "customer", "placed")
        try cluster.index(Order<Indexed>.self, by: "placed")
        for lines in [1, 10] {
            let plain = try await fill(Plain.self, hotKeys, lines: lines)
            let indexed = try await fill(Indexed.self, hotKeys, lines: lines)
            for (moves, callers) in [(false, 64), (true, 64), (true, 1)] {
                try await compare("indexed-\(moves ? "moved" : "same")-\(lines)-lines", callers, goal: 0.85) {
                    try await indexed.ask("\($0 % hotKeys)", timeout: patience) { .change(movesDate: moves, $0) }
                } _: {
                    try await plain.ask("\($0 % hotKeys)", timeout: patience) { .change(movesDate: moves, $0) }
                }
            }
        }
    }

    private func compareMany() async throws {
        let database = Database(folder + "/sqlite-many")
        try await database.fill(manyKeys, lines: 1)
        await database.addIndex()
        let few = try await latest(Few.self, among: max(1000, manyKeys / 10))
        let many = try await latest(Many.self, among: manyKeys)
        for callers in [1, 64] {
            try await compare("many-latest", callers, goal: 1, many) {
                try await database.latest(of: customerName(ofOrder: $0 * 7919 % manyKeys)).count / 20
            }
            try await compare("many-read", callers, goal: 2) {
                try await cluster.state(of: Order<Many>.self, key: "\($0 * 7919 % manyKeys)", timeout: patience).lines
                    .count
            } _: {
                try await database.read("\($0 * 7919 % manyKeys)").lines.count
            }
        }
        try await compare("many-against-a-tenth", 1, goal: 0.8, many, few)
    }

    /// Adds an index to stored orders while one caller changes them. Returns its query.
    private func latest<Kind: OrderKind>(_ kind: Kind.Type, among count: Int) async throws -> Call {
        let orders = try await fill(kind, count, lines: 1)
        let start = ContinuousClock.now
        let index = try cluster.index(Order<Kind>.self, by: "customer", "placed")
        let writer = Task {
            var longest = Duration.zero
            for number in 0... {
                let began = ContinuousClock.now
                let answer = try? await orders.ask("\(number % count)", timeout: patience) {
                    .change(movesDate: true, $0)
                }
                longest = max(longest, .now - began)
                if answer == nil || Task.isCancelled { break }
            }
            return longest
        }
        let entries = try await index.count(timeout: patience)
        precondition(entries == count, "the index has \(entries) of \(count) keys")
        let time = Int((ContinuousClock.now - start) / .milliseconds(1))
        writer.cancel()
        let longest = Int(await writer.value / .milliseconds(1))
        let kinds = try await DurableInspection(of: cluster, timeout: patience).kinds
        let bytes = kinds.first { $0.name == Order<Kind>.kind }?.indexes?.first?.bytes ?? 0
        print("\(count) keys: \(bytes / count) bytes for each entry; built in \(time) ms; longest turn \(longest) ms")
        return {
            let customer = customerName(ofOrder: $0 * 7919 % count)
            return try await index.find(customer, descending: true, limit: 20, timeout: patience).entries.count / 20
        }
    }

    func fill<Kind: OrderKind>(_: Kind.Type, _ count: Int, lines: Int) async throws -> DurableRef<Order<Kind>> {
        let orders = try cluster.host(Order<Kind>.self)
        try await withThrowingDiscardingTaskGroup { group in
            for caller in 0..<512 {
                group.addTask {
                    for number in stride(from: caller, to: count, by: 512) {
                        _ = try await orders.ask("\(number)", timeout: patience) {
                            .fill(number: number, lines: lines, $0)
                        }
                    }
                }
            }
        }
        return orders
    }

    // MARK: Measuring

    func wants(_ name: String) -> Bool { name.hasPrefix(prefix) || prefix.hasPrefix(name) }

    /// Prints the medians of three pairs.
    func compare(
        _ name: String,
        _ callers: Int,
        goal: Double? = nil,
        _ ours: @escaping Call,
        _ other: @escaping Call
    )
        async throws
    {
        let row = "\(name)-\(callers)-callers"
        guard row.hasPrefix(prefix) else { return }
        var pairs: [(ours: Double, other: Double)] = []
        for pair in 0..<3 {
            let first = pair * manyKeys / 3
            pairs.append((try await rate(callers, from: first, ours), try await rate(callers, from: first, other)))
        }
        report(row, pairs, goal: goal)
    }

    func report(_ row: String, _ pairs: [(ours: Double, other: Double)], goal: Double?) {
        let rates = [pairs.map(\.ours), pairs.map(\.other)].map { "\(Int($0.sorted()[1]))" }
        let ratio = pairs.map { $0.ours / $0.other }.sorted()[1]
        let verdict = goal.map { "\($0)" + (ratio < $0 ? " missed" : "") } ?? ""
        print(Self.line(row, rates[0], rates[1], String(format: "%.2f", ratio), verdict))
        fflush(nil)
    }

    func rate(_ callers: Int, from first: Int, _ call: @escaping Call) async throws -> Double {
        let start = ContinuousClock.now
        let end = start + .seconds(seconds)
        let calls = try await withThrowingTaskGroup(of: Int.self) { group in
            for caller in 0..<callers {
                group.addTask {
                    var calls = 0
                    repeat {
                        let answer = try await call(first + caller + calls * callers)
                        precondition(answer > 0, "an answer is incomplete")
                        calls += 1
                    } while .now < end
                    return calls
                }
            }
            return try await group.reduce(0, +)
        }
        return Double(calls) / ((ContinuousClock.now - start) / .seconds(1))
    }

    private static func line(_ name: String, _ cells: String...) -> String {
        cells.reduce(name.padding(toLength: 38, withPad: " ", startingAt: 0)) {
            $0 + String(repeating: " ", count: max(1, 12 - $1.count)) + $1
        }
    }
}
