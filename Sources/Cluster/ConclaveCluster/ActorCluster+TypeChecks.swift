import Conclave
import ConclaveClusterState
import ConclaveCoding
import ConclaveRaft

extension ActorCluster {
    /// In the background, a check pauses this many times as long as it has worked, and 1 to 5 s.
    ///
    /// It pauses after each batch of about 4,096 keys.
    private static let pauseFactor = 19

    /// Throws if this build would refuse or lose stored data. Call it before ``host(_:)``.
    ///
    /// ```swift
    /// try await cluster.requireCompatibleTypes([Order.self, Stock.self])
    /// let orders = try cluster.host(Order.self)
    /// ```
    ///
    /// A build that fails here has stored nothing, so you can roll it back. An older build that keeps the fields that
    /// it does not know passes. Otherwise like ``checkTypes(_:)``.
    ///
    /// - Throws: also `ClusterError` with `incompatible`, and the text of each of ``TypeReport/problems``.
    public func requireCompatibleTypes(_ types: [any DurableBehavior.Type]) async throws {
        let problems = try await checkTypes(types).problems
        guard problems.isEmpty else {
            let lines = ["this build does not fit the stored data:"] + problems.map(\.description)
            throw ClusterError(.incompatible, lines.joined(separator: "\n"))
        }
    }

    /// Compares types with the stored states, sends and timers of their kinds. It changes nothing.
    ///
    /// The call waits for a majority, without a time limit. It reads the bytes of all values, and decodes only those of
    /// a new form: see <doc:TypeChecks>. The log and the inspector show its findings. Without this call,
    /// ``host(_:)`` makes a smaller check in the background.
    ///
    /// - Throws: `ClusterError` if this server stops, or if your `Codable` code hangs; `CancellationError`.
    public func checkTypes(_ types: [any DurableBehavior.Type]) async throws -> TypeReport {
        if !types.isEmpty { harness?.log(#"{"event":"needs-majority"}"#) }
        var findings: [TypeReport.Finding] = []
        for type in types {
            let kind = try type.checkedKind()
            findings += try await check(type, kind: kind, isAwaited: true)
            // The check has read from a majority, so the replica is current.
            if let finding = checkDefaults(of: type, kind: kind) { findings.append(finding) }
        }
        return TypeReport(findings)
    }

    /// For `host`. It decodes only states that conflict with the value of `init()`.
    ///
    /// The program has not asked for this check. Decoding installs signal handlers, or lets a trap end the process.
    func checkInBackground<Actor: DurableBehavior>(_ type: Actor.Type, kind: ClusterName) {
        guard !typeChecks.isComplete(type, kind: kind), let outline = Outline(of: Actor()) else { return }
        let initial = replica.initialValue(of: type)
        let version = UInt64(clamping: Actor.version)
        replica.view.hostWaits.add(kind, local.own) { [weak self] table in
            if let self, initial.differs(from: table.map.kinds[kind]?.fields[version] ?? []) {
                // The applier must not run the program's code.
                Task(executorPreference: system.taskExecutor) { _ = self.checkDefaults(of: Actor.self, kind: kind) }
            }
            // A small kind without a conflict needs no task and no read.
            let shards = ShardReader.batch(of: kind, from: 0, keys: 256) { KeyedParts($0, in: table) }
            if shards.count == ShardID.count, outline.conflicts(in: shards, of: Actor.self).isEmpty { return }
            self?.beginCheck(of: Actor.self, kind: kind, outline: outline)
        }
    }

    /// The findings whose values are still stored, by kind. If one is gone, its kind is checked again.
    func currentTypeFindings(timeout: Duration) async throws -> [ClusterName: [TypeReport.Finding]] {
        let entries = typeChecks.entries
        guard !entries.isEmpty else { return [:] }
        let areCurrent = try await durableActors.read(timeout) { table in entries.map { $0.isCurrent(in: table) } }
        var findings: [ClusterName: [TypeReport.Finding]] = [:]
        for (entry, isCurrent) in zip(entries, areCurrent) {
            let kind = entry.value.actor.kind
            if isCurrent {
                findings[kind, default: []].append(entry.finding)
            } else if let type = typeChecks.type(of: kind) {
                typeChecks.remove(entry)
                beginCheck(of: type, kind: kind)
            }
        }
        return findings.mapValues { TypeReport($0).findings }
    }

    /// Compares `init()` with the recorded values, and logs a difference.
    private func checkDefaults(of type: (some DurableBehavior).Type, kind: ClusterName) -> TypeReport.Finding? {
        let fields = replica.changedDefaults(of: type, since: replica.view.content.shards.kinds[kind]?.fields ?? [:])
        guard let finding = TypeReport.Finding(changedDefaults: fields, of: type.kind) else { return nil }
        if registry.stateTypes.withLock({ $0[kind] ?? type }) == type { log(finding) }
        return finding
    }

    private func beginCheck(of type: any DurableBehavior.Type, kind: ClusterName, outline: Outline? = nil) {
        typeChecks.begin(type, kind: kind) {
            Task(executorPreference: system.taskExecutor) { [self] in
                do { _ = try await check(type, kind: kind, isAwaited: false, outline: outline) } catch {
                    guard !Task.isCancelled, let reason = (error as? ClusterError)?.reason, reason != .stopped else {
                        return
                    }
                    local.log(.warning, "\(kind) was not compared with its stored data: \(error)")
                }
            }
        }
        guard typeChecks.isFirstToWatch() else { return }
        ActorHandle(actors.supervisor).watch { [typeChecks] _ in typeChecks.cancelAll() }
    }

    /// - Parameter outline: limits the check to the states that conflict with it.
    private func check(
        _ type: any DurableBehavior.Type,
        kind: ClusterName,
        isAwaited: Bool,
        outline: Outline? = nil
    ) async throws -> [TypeReport.Finding] {
        let sample = SampleCheck(type, sortsKeys: !registry.options.hasThreads)
        var reader = ShardReader(kind, onlyStates: false, in: durableActors, timeout: .nanoseconds(local.times.lease))
        // A simulation has few keys, and should still put turns and faults between batches.
        reader.batchKeys = registry.options.hasThreads ? 4096 : 256
        while true {
            let began: ActorClock.Instant
            let isComplete: Bool
            do {
                // While a batch is kept, turns must copy its shards. So it ends before the rest.
                var shards = try await nextBatch(of: &reader)
                began = system.clock.now
                if let outline { shards = outline.conflicts(in: shards, of: type) }
                let mayContinue = try await examine(shards, with: sample)
                isComplete = reader.isAtEnd || !mayContinue
            }
            try Task.checkCancellation()
            publish(sample.entries, of: type, kind: kind, isComplete: isComplete, isAwaited: isAwaited)
            if isComplete { return sample.entries.map(\.finding) }
            let rest = min(began.duration(to: system.clock.now) * Self.pauseFactor, .seconds(5))
            if !isAwaited { try await system.clock.sleep(for: max(rest, .seconds(1))) }
        }
    }

    /// Waits for a majority.
    private func nextBatch(of reader: inout ShardReader) async throws -> [KeyedParts] {
        while !localStatus.isStopped {
            do {
                return try await reader.nextBatch().filter { $0.count > 0 }
            } catch is ClusterError {
                try await system.clock.sleep(for: .nanoseconds(local.times.tick))
            }
        }
        throw ClusterError.stopped
    }

    /// Returns false after a trap.
    private func examine(_ shards: [KeyedParts], with sample: SampleCheck) async throws -> Bool {
        guard !shards.isEmpty else { return true }
        do {
            try await coders.run(for: .typeChecks, timeout: .seconds(300)) { sample.examine(shards) }
            return true
        } catch is CoderTrap {
            guard sample.recordTrap() else { throw ClusterError(.invalid, "the type traps for the value of init()") }
            return false
        }
    }

    /// The findings of another type than this server's own say nothing about this server.
    private func publish(
        _ entries: [FindingList.Entry],
        of type: any DurableBehavior.Type,
        kind: ClusterName,
        isComplete: Bool,
        isAwaited: Bool
    ) {
        if let registered = registry.stateTypes.withLock({ $0[kind] }), registered != type { return }
        let new = typeChecks.update(entries, of: type, kind: kind, isComplete: isComplete, isAwaited: isAwaited)
        for finding in new { log(finding) }
    }

    private func log(_ finding: TypeReport.Finding) {
        let fields = ["kind": finding.kind, "key": finding.key, "effect": finding.effect.description]
        let preface = finding.isProblem ? "this build does not fit the stored data: " : ""
        let isWarning = finding.effect == .unchecked || finding.effect == .altered
        let level: LogLine.Level = finding.isProblem ? .error : isWarning ? .warning : .info
        local.log(level, preface + finding.description, fields)
    }
}

extension FindingList.Entry {
    /// Turns keep unknown fields, so such a finding lasts as long as its key has this version.
    fileprivate func isCurrent(in table: DurableTable) -> Bool {
        if let state = value.state {
            let latest = table.state(of: value.actor)
            return finding.effect == .kept ? latest?.version == state.version : latest == state
        }
        guard let inbox = table.inbox(of: value.actor) else { return false }
        return [inbox.mail, inbox.timers].joined().contains { $0.message == value.bytes }
    }
}
