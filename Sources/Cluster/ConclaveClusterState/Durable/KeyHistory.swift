/// What operators can learn about the past of keys. A pure value, as a part of `DurableTable`.
///
/// The time of a key's last turn is in its `StoredState`. Nothing is recorded before table
/// version 2, and no command's result depends on any of it.
///
/// A failed turn commits the text of its error, so a failed call to a key with state costs a write. Each shard keeps
/// the last error of at most 64 keys.
package struct KeyHistory: Sendable {
    package struct Failure: Sendable {
        let key: ClusterName
        package let time: Microseconds
        package let reason: [UInt8]

        fileprivate var memoryBytes: Int {
            MemoryCost.element(Self.self) + key.heapBytes + MemoryCost.array(reason.count)
        }
    }

    static let errorsOfShard = 64

    /// The log time since which turns are recorded, or 0. A state without a time has had no turn since then.
    package var beganAt: Microseconds = 0
    /// The latest last. Invariant: none is empty, and each key has a state or an inbox.
    fileprivate var errors: [ShardID: [Failure]] = [:]

    var hasErrors: Bool { !errors.isEmpty }

    /// A recount of its part of `DurableTable.sizeBytes`.
    var errorBytes: Int { errors.values.joined().reduce(0) { $0 + $1.memoryBytes } }

    package func lastError(of actor: ActorKey) -> Failure? { errors[actor.shard]?.first { $0.key == actor.key } }

    /// Passes each record of a snapshot to `emit`.
    func write(_ emit: ((inout FieldWriter) -> Void) throws -> Void) rethrows {
        if beganAt > 0 {
            try emit {
                $0.put(code: TableRecordCode.historyStart)
                $0.put(short: beganAt)
            }
        }
        for (shard, failures) in errors.sorted(by: { $0.key < $1.key }) {
            for failure in failures {
                try emit {
                    $0.put(code: TableRecordCode.lastError)
                    $0.put(ActorKey(failure.key, in: shard))
                    $0.put(short: failure.time)
                    $0.put(blob: failure.reason)
                }
            }
        }
    }
}

extension DurableTable {
    /// Records the time of a turn that has not saved its state. A turn that only reads, or that fails, does not count.
    mutating func recordTurn(_ commit: Commit, at now: Microseconds) {
        guard map.version.keepsKeyHistory else { return }
        var hasTurn = false
        for index in commit.steps.indices {
            switch commit.steps[index] {
            case .save: return
            case .remember, .postpone, .setAside, .flag, .attempt, .mayWait, .trace, .recordError: break
            default: hasTurn = true
            }
        }
        guard hasTurn else { return }
        if feeds.stamp(of: commit.actor.kind) == nil {
            shards[commit.actor.shard]?.states[commit.actor.key]?.turnAt = now
        } else if let state = state(of: commit.actor) {
            // The time is also the key's place in its feed.
            setState(state, of: commit.actor)
        }
    }

    mutating func recordError(_ reason: [UInt8], of actor: ActorKey, at now: Microseconds) {
        guard map.version.keepsKeyHistory, state(of: actor) != nil || inbox(of: actor) != nil else { return }
        forgetError(of: actor)
        if let failures = history.errors[actor.shard], failures.count >= KeyHistory.errorsOfShard {
            forgetError(of: ActorKey(failures[0].key, in: actor.shard))
        }
        let failure = KeyHistory.Failure(key: actor.key, time: now, reason: reason)
        history.errors[actor.shard, default: []].append(failure)
        sizeBytes += failure.memoryBytes
    }

    mutating func forgetError(of actor: ActorKey) {
        guard let index = history.errors[actor.shard]?.firstIndex(where: { $0.key == actor.key }) else { return }
        sizeBytes -= history.errors[actor.shard]?.remove(at: index).memoryBytes ?? 0
        if history.errors[actor.shard]?.isEmpty == true { history.errors[actor.shard] = nil }
    }

    /// Reads a snapshot's record about turns or errors.
    mutating func readHistory(_ code: TableRecordCode, _ from: inout FieldReader) throws(UnreadableClusterData) {
        switch code {
        case .historyStart: history.beganAt = try from.short()
        case .stateWithTime:
            let actor = try from.actor()
            var state = try from.state()
            state.turnAt = try from.short()
            store(state, of: actor)
        case .lastError:
            let actor = try from.actor()
            let time: Microseconds = try from.short()
            recordError(try from.blob(atMost: DurableLimit.reasonBytes), of: actor, at: time)
        default: throw UnreadableClusterData()
        }
    }
}
