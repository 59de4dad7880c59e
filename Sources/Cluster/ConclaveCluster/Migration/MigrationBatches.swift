import Conclave
import ConclaveClusterState
import ConclaveCoding

/// Converts older states, and stores them as an import with a `Repair.Guard`, which fails if one of them has changed.
///
/// Each commit has at most 4,096 states and about 4 MiB.
struct MigrationBatches: Sendable {
    typealias Outcome = Result<Converted, ClusterError>

    struct Converted {
        let state: StoredState
        // Only a plan asks for these fields.
        var lost: [String] = []
        var changed: [String] = []
    }

    struct Batch {
        var storedCount = 0
        var skipped: [(key: ClusterName, error: ClusterError)] = []
        /// Nil if no older state follows.
        var last: ClusterName?
    }

    private typealias Change = (actor: ActorKey, old: StoredState, new: StoredState)

    private final class Outcomes: Sendable {
        let values = Guarded<[Outcome]>([])

        var all: [Outcome] { values.withLock { $0 } }
    }

    /// One call of the program's code converts at most this much.
    private static let sliceCount = 256
    private static let sliceBytes = 512 << 10

    let repairs: DurableRepairs
    let kind: ClusterName
    let type: any DurableBehavior.Type
    let timeout: Duration

    private var access: ReadAccess { repairs.cluster.access }

    /// The maximum size of the old states, and of the new ones. It is large, because each commit displaces the id of an
    /// earlier repair.
    private var limitBytes: Int {
        max(1, min(DurableLimit.turnBytes, (access.replica.raft.memoryLimit?.stateBytes ?? .max) / 32))
    }

    /// Migrates the next states. While the cluster commits turns, it then rests as long as it has converted.
    ///
    /// - Parameter willStore: is called before each commit, with its number of states.
    func run(after: ActorKey?, _ conditions: MigrationConditions, willStore: (Int) -> Void) async throws -> Batch {
        let version = UInt64(clamping: type.version)
        var states = OlderStates(
            of: kind,
            below: version,
            after: after,
            in: repairs.cluster.durableActors,
            timeout: timeout
        )
        var batch = Batch()
        var changes: [Change] = []
        var count = 0
        var bytes = 0
        let began = access.local.now
        var work: Duration { .nanoseconds(access.local.now.since(began)) }
        repeat {
            let slice = try await states.peek(
                count: min(Self.sliceCount, access.registry.options.migrationBatchCount - count),
                bytes: min(Self.sliceBytes, limitBytes - bytes)
            )
            for (old, outcome) in zip(slice, try await convert(slice)) {
                switch outcome {
                case .success(let new):
                    changes.append((old.actor, old.state, new.state))
                    bytes += old.actor.key.count + max(old.state.bytes.count, new.state.bytes.count)
                case .failure(let error): batch.skipped.append((old.actor.key, error))
                }
                count += 1
                batch.last = old.actor.key
                if bytes >= limitBytes { break }
            }
            // Only a full batch leaves a part of a slice.
            if bytes < limitBytes { states.removeFirst(slice.count) }
        } while !states.isEmpty && count < access.registry.options.migrationBatchCount && bytes < limitBytes
            && work < .seconds(1)
        if states.isEmpty { batch.last = nil }
        let rest = work
        let time = try await repairs.read(timeout) { $0.time.now }
        batch.storedCount = try await store(changes, willStore)
        if time != conditions.time, batch.last != nil {
            try await access.local.system.clock.sleep(for: min(rest, .seconds(1)))
        }
        return batch
    }

    // MARK: Converting

    /// Runs the program's code in isolation. A trap fails its own state, which is not decoded again.
    func convert(_ states: [OlderStates.Found], namesFields: Bool = false) async throws -> [Outcome] {
        let done = Outcomes()
        while case let rest = states.dropFirst(done.all.count), !rest.isEmpty {
            let trapped = access.coders.trappedStates.withLock { $0[kind] ?? [] }
            guard trapped.count < StateConverter.trapLimit else {
                let problem = "decoding has trapped for \(trapped.count) states of \(kind)"
                throw ClusterError(.limit, "\(problem). Correct init(from:) or the states, and restart the server")
            }
            do {
                try await access.coders.run(for: .migrations, timeout: timeout) { [type, replica = access.replica] in
                    for (actor, state) in rest {
                        let outcome: Outcome =
                            trapped.contains(state)
                            ? .failure(ClusterError(.incompatible, "converting the state of \(actor) has trapped"))
                            : type.migrated(state, of: actor, in: replica, namesFields: namesFields)
                        done.values.withLock { $0.append(outcome) }
                    }
                }
            } catch is CoderTrap {
                guard let culprit = states.dropFirst(done.all.count).first?.state else { break }
                access.coders.trappedStates.withLock {
                    if $0[kind]?.contains(culprit) != true { $0[kind, default: []].append(culprit) }
                }
            }
        }
        return done.all
    }

    // MARK: Storing

    /// Leaves out the states that have changed since they were read. Returns the number of the others.
    private func store(_ changes: [Change], _ willStore: (Int) -> Void) async throws -> Int {
        var rest = changes[...]
        var size = rest.count
        var storedCount = 0
        while case let part = rest.prefix(size), !part.isEmpty {
            let (unchanged, counter) = try await repairs.read(timeout) { table in
                (part.filter { table.state(of: $0.actor) == $0.old }, table.counter)
            }
            if !unchanged.isEmpty {
                willStore(unchanged.count)
                let repair = try repair(unchanged, counter: counter)
                let answer = try await submit(repair)
                // The next reading finds the state that has changed. A smaller commit meets fewer turns.
                guard answer.result != .changed else {
                    size = max(1, size / 2)
                    continue
                }
                storedCount += try answer.receipt(for: repair.change).count
            }
            rest.removeFirst(part.count)
        }
        return storedCount
    }

    /// - Parameter counter: the table's. It tells this repair from an earlier one for equal states.
    private func repair(_ changes: [Change], counter: UInt64) throws -> Repair {
        var part = ImportPart(kind: kind, lines: 1..<UInt64(changes.count + 1), isLast: true, replaces: true)
        var basis = RepairBasis()
        var growth = 0
        for (line, change) in zip(part.lines, changes) {
            let entry = ImportPart.Entry(key: change.actor.key, line: line, state: change.new)
            part.entries.append(entry)
            basis.add(entry, replacing: change.old)
            growth += change.new.bytes.count - change.old.bytes.count
        }
        let request = try Repair.Request("conclave.migration/\(counter)/\(basis.value)/\(kind.bytes.revision)", for: [])
        let planned = Repair.Guard(basis: basis.value)
        return Repair(request: request, change: .importPart(part), mayGrow: growth > 0, planned: planned)
    }

    private func submit(_ repair: Repair) async throws -> RepairAnswer {
        do { return try await repairs.submit(repair, timeout) } catch let error as ClusterError {
            try Task.checkCancellation()
            guard error.reason == .outcomeUnknown else { throw error }
            throw ClusterError(.outcomeUnknown, "the last batch may or may not have been stored. Migrate again")
        }
    }
}

extension DurableBehavior {
    /// What a turn would store if it changed nothing. Runs the program's code.
    fileprivate static func migrated(
        _ stored: StoredState,
        of actor: ActorKey,
        in replica: LocalReplica,
        namesFields: Bool
    )
        -> MigrationBatches.Outcome
    {
        do {
            let audit = namesFields ? FieldAudit() : nil
            let new = try OpenedState<Self>(stored, of: actor, in: replica, audit: audit).rewritten()
            guard let audit else { return .success(.init(state: new)) }
            return .success(.init(state: new, lost: audit.lost, changed: audit.changed(in: new.bytes)))
        } catch {
            return .failure(error as? ClusterError ?? ClusterError(.incompatible, "\(error)"))
        }
    }
}
