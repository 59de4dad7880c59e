import ConclaveText

extension ActorCluster {
    /// Brings all stored states of a kind to the type's ``DurableBehavior/version``, while turns continue.
    ///
    /// ```swift
    /// try await cluster.migrate(Order.self)
    /// ```
    ///
    /// **This ends rollbacks:** a build with a lower version refuses each migrated state.
    ///
    /// It decodes and stores each older state as a turn would, but runs no handler, and never undoes a turn. It returns
    /// only if no older state is left. After an error or a crash, call it again, on any server: it converts what
    /// remains. <doc:TypeChecks> has all rules.
    ///
    /// - Parameters:
    ///   - type: a server must host its version.
    ///   - isDryRun: whether to return only the plan.
    ///   - isForced: whether to migrate although a server may host a lower version.
    ///   - timeout: limits each step, and the wait until all hosts have this version.
    ///   - progress: is called with the plan, and after each further step.
    /// - Returns: the plan and what was done.
    /// - Throws: `ClusterError`, with `incompatible` if it has skipped states that it cannot convert, with `conflict`
    ///   if a server hosts a lower version, or with a reason of ``DurableRepairs``; `CancellationError`.
    @discardableResult
    nonisolated(nonsending) public func migrate<Actor: DurableBehavior>(
        _ type: Actor.Type,
        isDryRun: Bool = false,
        isForced: Bool = false,
        timeout: Duration = .seconds(10),
        progress: (DurableMigration) -> Void = { _ in }
    ) async throws -> DurableMigration {
        _ = try reference(to: type)
        var repairs = durableRepairs
        repairs.isDryRun = isDryRun
        repairs.isForced = isForced
        let migration = try StateMigration(repairs, of: Actor.kind, requestID: "migration", timeout)
        var latest = try await migration.plan()
        progress(latest.migration)
        while !isDryRun, latest.phase != .done {
            do {
                latest = try await migration.step(after: latest)
            } catch let error as ClusterError where latest.phase != .planned {
                var failure = error
                failure.mayFollowCommits = true
                throw failure
            }
            progress(latest.migration)
        }
        return latest.migration
    }
}

/// The plan and the progress of ``ActorCluster/migrate(_:isDryRun:isForced:timeout:progress:)``.
public struct DurableMigration: Hashable, Codable, Sendable, CustomStringConvertible {
    // The names of the properties are those of the inspector's JSON, and must stay.

    /// ``DurableBehavior/kind``.
    public let kind: String
    /// The version that the states get.
    public let version: Int
    /// How many states had each lower version when the plan was made.
    public let olderStates: [Int: Int]
    /// What the operator should know before the migration.
    public internal(set) var warnings: [String] = []
    /// The states that this migration has stored. Turns and other migrations may have converted more.
    public internal(set) var migratedCount = 0
    /// The states that it could not convert. They are unchanged.
    public internal(set) var skippedCount = 0
    /// The reason for each of the first 100 skipped keys.
    public internal(set) var skipped: [String: String] = [:]

    /// One line with the counts.
    public var description: String {
        let text = "migrated \(migratedCount) of \(olderCount.asStates) of \(kind.jsonQuoted) to version \(version)"
        return skippedCount == 0 ? text : text + ", and skipped \(skippedCount)"
    }

    /// An inspector's client may have written the counts.
    var olderCount: Int { olderStates.values.reduce(0, &+) }
}

/// All that a migration keeps between two steps, so that any server can take the next one.
package struct MigrationProgress: Codable, Equatable, Sendable {
    // The names of the properties and cases are those of the inspector's JSON, and must stay.

    package enum Phase: String, Codable, Sendable { case planned, converting, checking, done }

    /// Names the kind, and the version and fields of its type.
    package let plan: String
    package internal(set) var phase = Phase.planned
    package internal(set) var migration: DurableMigration
    /// The last key of the previous batch.
    var after: String?
    /// How often the migration has begun again, because older states were stored meanwhile.
    var restarts = 0

    /// Safe for a terminal.
    package var planLines: [String] {
        let versions = migration.olderStates.sorted { $0.key < $1.key }.map { "version \($0): \($1.asStates)" }
        let action = "migrate \(migration.olderCount.asStates) to version \(migration.version)"
        let summary = "plan \(plan): " + (migration.olderStates.isEmpty ? "no change" : action)
        return (versions + [summary] + migration.warnings.map { "warning: " + $0 }).map(\.printable)
    }
}

extension Int {
    var asStates: String { self == 1 ? "1 state" : "\(self) states" }
}
