// The feed of changes. `Scripts/bench/changes` runs it, and explains the rows.

import ConclaveCluster
import Foundation

private enum Followed: OrderKind {}

extension OrderLoad {
    private static let patience = Duration.seconds(600)
    private static let changedKeys = 100

    func compareChanges() async throws {
        // First, while the cluster follows no kind.
        if wants("feed-writes") { try await compareWritesWithReaders() }
        guard wants("feed-latest") || wants("feed-first") else { return }
        let few = try await latestChanges(Few.self, among: max(Self.changedKeys, manyKeys / 10))
        let many = try await latestChanges(Many.self, among: manyKeys)
        try await compare("feed-latest-against-a-tenth", 1, goal: 0.9, many, few)
        guard wants("feed-first") else { return }
        var pairs: [(ours: Double, other: Double)] = []
        for _ in 0..<3 { pairs.append((try await keyRate(of: firstLoad), try await keyRate(of: export))) }
        report("feed-first-load-against-export", pairs, goal: 1)
    }

    // MARK: Reading

    /// Changes 100 of the keys. Returns a call that reads those changes.
    private func latestChanges<Kind: OrderKind>(_ kind: Kind.Type, among count: Int) async throws -> Call {
        let orders = try await fill(kind, count, lines: 1)
        let position = try await catchUp(kind, after: nil).end
        for number in 0..<Self.changedKeys {
            let key = "\(number * (count / Self.changedKeys))"
            _ = try await orders.ask(key, timeout: Self.patience) { .change(movesDate: false, $0) }
        }
        return { _ in try await catchUp(kind, after: position).count == Self.changedKeys ? 1 : 0 }
    }

    /// Decodes each state up to the first current page.
    private func catchUp<Kind: OrderKind>(_: Kind.Type, after position: String?) async throws
        -> (count: Int, end: String)
    {
        var count = 0
        for try await page in cluster.changes(of: Order<Kind>.self, after: position, timeout: Self.patience) {
            for change in page.changes { count += try change.state?.lines.count ?? 0 }
            if page.isCurrent { return (count, page.end) }
        }
        preconditionFailure("a feed has ended without an error")
    }

    private func firstLoad() async throws -> Int { try await catchUp(Many.self, after: nil).count }

    private func export() async throws -> Int {
        var count = 0
        try await cluster.durableRepairs.exportStates(of: Order<Many>.kind, timeout: Self.patience) { _ in count += 1 }
        return count
    }

    private func keyRate(of read: () async throws -> Int) async throws -> Double {
        let start = ContinuousClock.now
        let count = try await read()
        precondition(count == manyKeys, "a read has \(count) of \(manyKeys) keys")
        return Double(count) / ((ContinuousClock.now - start) / .seconds(1))
    }

    // MARK: Writing

    private func compareWritesWithReaders() async throws {
        let plain = try await writes(Plain.self)
        let followed = try await writes(Followed.self)
        var before: [Double] = []
        // The first round only warms up.
        for _ in 0..<4 { before.append(try await rate(64, from: 0, plain)) }
        let position = try await catchUp(Followed.self, after: nil).end
        var pairs: [(ours: Double, other: Double)] = []
        for other in before.dropFirst() { pairs.append((try await rate(64, from: 0, plain), other)) }
        report("feed-writes-other-kind-64-callers", pairs, goal: 0.95)
        try await compare("feed-writes-reader-away", 64, goal: 0.9, followed, plain)
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask {
                for try await page in cluster.changes(of: Order<Followed>.self, after: position) {
                    for change in page.changes { _ = try change.state }
                }
            }
            group.addTask {
                for callers in [1, 64] { try await compare("feed-writes-reader", callers, goal: 0.9, followed, plain) }
            }
            try await group.next()
        }
    }

    private func writes<Kind: OrderKind>(_ kind: Kind.Type) async throws -> Call {
        let orders = try await fill(kind, hotKeys, lines: 1)
        return { try await orders.ask("\($0 % hotKeys)", timeout: Self.patience) { .change(movesDate: false, $0) } }
    }
}
