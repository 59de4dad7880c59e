import Conclave
import ConclaveClusterState
import ConclaveText

/// The steps of a migration. Each takes little time and memory, and may be repeated.
package struct StateMigration: Sendable {
    private static let skippedLimit = 100
    private static let restartLimit = 2
    /// The plan tries the conversion on this many states.
    private static let sampleCount = 32

    private let repairs: DurableRepairs
    private let batches: MigrationBatches
    private let kind: ClusterName
    private let version: UInt64
    private let request: Repair.Request
    private let planID: String
    private let timeout: Duration

    private var local: LocalServer { repairs.cluster.local }
    private var replica: LocalReplica { repairs.cluster.replica }

    /// - Parameter requestID: names the migration in the log.
    package init(_ repairs: DurableRepairs, of kind: String, requestID: String, _ timeout: Duration) throws {
        self.repairs = repairs
        self.kind = try ClusterName(ofActors: kind)
        self.timeout = timeout
        let type = try repairs.requiredType(of: self.kind)
        version = UInt64(clamping: type.version)
        request = try Repair.Request(requestID, for: ["migrate", kind, "\(version)"])
        planID = String(declaredFields(of: type).reduce(request.digest) { $0.mixed &+ $1 }.mixed, radix: 16)
        batches = MigrationBatches(repairs: repairs, kind: self.kind, type: type, timeout: timeout)
    }

    // MARK: The plan

    /// Changes nothing.
    package func plan() async throws -> MigrationProgress {
        try require(plan: repairs.requiredPlanID)
        let migration = DurableMigration(kind: kind.text, version: Int(version), olderStates: try await olderCounts())
        var progress = MigrationProgress(plan: planID, migration: migration)
        if !migration.olderStates.isEmpty {
            progress.migration.warnings = try await warnings()
        } else if !repairs.isDryRun {
            progress.phase = .done
        }
        return progress
    }

    private func require(plan: String?) throws(ClusterError) {
        guard let plan, plan != planID else { return }
        throw ClusterError(.conflict, "that plan is for another kind, or another build of it. Make a new one")
    }

    /// By version, at one moment. It decodes nothing.
    private func olderCounts() async throws -> [Int: Int] {
        var shards = try await repairs.read(timeout) { [kind] in $0.states(of: kind) }
        var counts: [Int: Int] = [:]
        while let states = shards.popLast() {
            for state in states.values where state.version < version { counts[Int(state.version), default: 0] += 1 }
        }
        return counts
    }

    private func warnings() async throws -> [String] {
        var warnings = [
            "this ends rollbacks: a build with a version below \(version) refuses each migrated state. Back up first",
            "the migration counts as the last turn of each key that it changes",
        ]
        let conditions = try await conditions()
        if repairs.isDryRun, let obstacle = conditions.obstacle(isForced: repairs.isForced) {
            warnings.append("the migration would be refused now: \(obstacle)")
        } else if repairs.isForced || !conditions.record.hasCapacityForHosts, let doubt = conditions.doubt {
            warnings.append(doubt)
        }
        if replica.memberStatus(replica.view.content.ownership).isAnyAbsent {
            warnings.append("a server is not active. It must not return with a lower version")
        }
        var states = OlderStates(of: kind, below: version, in: repairs.cluster.durableActors, timeout: timeout)
        let sample = try await states.peek(count: Self.sampleCount, bytes: DurableLimit.stateBytes)
        var lost: Set<String> = []
        var changed: Set<String> = []
        var failures: [ClusterError] = []
        for outcome in try await batches.convert(sample, namesFields: true) {
            switch outcome {
            case .success(let new):
                lost.formUnion(new.lost)
                changed.formUnion(new.changed)
            case .failure(let error): failures.append(error)
            }
        }
        let subject = "in a sample of \(sample.count.asStates)"
        for (fields, effect) in [(changed, "change or lose their stored values"), (lost, "are removed")]
        where !fields.isEmpty {
            let names = fields.sorted().prefix(20).joined(separator: ", ")
            warnings.append("\(subject), these fields \(effect): \(names)".shortenedText)
        }
        if let first = failures.first {
            warnings.append("\(subject), \(failures.count) cannot be converted. The first: \(first)".shortenedText)
        }
        return warnings
    }

    // MARK: The steps

    package func step(after previous: MigrationProgress) async throws -> MigrationProgress {
        guard !repairs.isDryRun else { return try await plan() }
        try require(plan: previous.plan)
        try require(plan: repairs.requiredPlanID)
        var progress = previous
        do {
            switch progress.phase {
            case .planned:
                _ = try await readiness()
                let text = "the repair \(request.id) migrates \(kind). " + progress.planLines.joined(separator: "; ")
                local.system.logLines.publishWhole(local.logLine(.warning, text, logFields))
                progress.phase = .converting
            case .converting: try await convert(&progress, readiness())
            case .checking, .done: try await check(&progress)
            }
        } catch {
            if previous.phase != .planned { log(.warning, "has ended early: \("\(error)".printable)") }
            throw error
        }
        return progress
    }

    private func conditions() async throws -> MigrationConditions {
        try await repairs.read(timeout) { [kind, version, replica] in
            MigrationConditions(of: kind, version: version, in: $0, replica.view.content.ownership)
        }
    }

    /// Waits, because a program may migrate right after `host`.
    private func readiness() async throws -> MigrationConditions {
        let began = local.now
        while true {
            let conditions = try await conditions()
            guard let obstacle = conditions.obstacle(isForced: repairs.isForced) else { return conditions }
            if Duration.nanoseconds(local.now.since(began)) >= timeout { throw obstacle }
            try await local.system.clock.sleep(for: .nanoseconds(local.times.tick))
        }
    }

    private func convert(_ progress: inout MigrationProgress, _ conditions: MigrationConditions) async throws {
        let after = try progress.after.map { ActorKey(kind: kind, key: try ClusterName($0, as: "a key")) }
        let batch = try await batches.run(after: after, conditions) { count in
            log(.info, "stores \(count.asStates) of \(kind) with version \(version)")
        }
        progress.migration.migratedCount &+= batch.storedCount
        progress.migration.skippedCount &+= batch.skipped.count
        for (key, error) in batch.skipped where progress.migration.skipped.count < Self.skippedLimit {
            progress.migration.skipped[key.text] = "\(error)".shortenedText
            log(.warning, "skips \(key): \("\(error)".shortenedText)")
        }
        progress.after = batch.last?.text
        if batch.last == nil { progress.phase = .checking }
    }

    private func check(_ progress: inout MigrationProgress) async throws {
        let count = try await olderCounts().values.reduce(0, +)
        guard count > 0 else {
            progress.phase = .done
            return log(.info, "has \(progress.migration)")
        }
        let problem = "\(count.asStates) of \(kind) could not be brought to version \(version)"
        if count <= progress.migration.skippedCount {
            let first = progress.migration.skipped.min { $0.key < $1.key }
            let example = first.map { ". The reason for \($0.key.jsonQuoted): \($0.value)" } ?? ""
            throw ClusterError(.incompatible, "\(problem). Correct the data or the type, and migrate again\(example)")
        }
        guard progress.restarts < Self.restartLimit else {
            throw ClusterError(.conflict, "\(problem), because an older build keeps storing some. Upgrade all servers")
        }
        progress.restarts += 1
        progress.phase = .converting
        progress.migration.skippedCount = 0
        progress.migration.skipped = [:]
    }

    private var logFields: [String: String] { ["kind": kind.text, "request": request.id.text] }

    private func log(_ level: LogLine.Level, _ text: String) {
        local.log(level, "the repair \(request.id) \(text)", logFields)
    }
}

extension String {
    fileprivate var shortenedText: String { printable(limitBytes: DurableLimit.reasonBytes) }
}
