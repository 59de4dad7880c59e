import Conclave
import ConclaveRaft
import ConclaveText

// Exports, imports and backups, in parts that each take little time and memory.
extension DurableRepairs {
    /// A page of an export, or a part of an import, ends with the line that reaches one of these.
    package static let partLines = 500
    package static let partBytes = 256 << 10

    /// Passes each state of a kind to `write`, as one line of JSON Lines without its line feed.
    ///
    /// Turns continue meanwhile. A key that exists all the time appears once, with a state that it had during the call.
    /// Messages, timers, jobs and request ids are left out; ``ActorCluster/saveBackup(to:timeout:)`` has everything.
    ///
    /// A line is `{"key":"17","version":0,"revision":"9f…","cluster":"65…","state":{…}}`. If this server has no type
    /// whose JSON gives exactly the same state again, `state` is the stored form, and the line also has `kind`, and the
    /// stored bytes as `stored`. The first and the last of several lines have `"export":"begins"` and
    /// `"export":"ends"`.
    nonisolated(nonsending) public func exportStates(
        of kind: String,
        timeout: Duration = .seconds(10),
        to write: (String) async throws -> Void
    ) async throws {
        var cursor: String?
        repeat {
            let page = try await exportPage(of: kind, after: cursor, timeout: timeout)
            for line in page.rows { try await write(line) }
            cursor = page.next
        } while cursor != nil
    }

    /// Stores the states of an export, all in one commit or none. An error names the line and the cause.
    ///
    /// A line needs only `key` and `state`, and blank lines are skipped. In a line with `version`, fields are added and
    /// removed as in stored state. An import has at most a million keys and 1 GiB. Until its end, its states count
    /// toward the memory limit. A cluster collects four imports at a time, and discards one after ten idle minutes.
    /// An inspector's dry run in several parts counts as one of the four.
    ///
    /// With `replacing`, a line is refused if its key has changed or was deleted since its `revision`: see
    /// ``isForced``. A line from another cluster replaces any state, but a restored cluster counts as the same one. A
    /// key that has its line's state already is left alone.
    ///
    /// - Parameters:
    ///   - lines: without their line feeds.
    ///   - kind: ``DurableBehavior/kind``.
    ///   - replacing: whether keys that have a state may get another. The log has the first 100 old states.
    ///   - requestID: see ``DurableRepairs``.
    ///   - timeout: for each step.
    @discardableResult
    nonisolated(nonsending) public func importStates(
        _ lines: some Sequence<String>,
        of kind: String,
        replacing: Bool = false,
        requestID: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Receipt {
        var upload = try StateImport(self, of: kind, replacing: replacing, requestID: requestID, timeout: timeout)
        var part: [[UInt8]] = []
        var bytes = 0
        for line in lines {
            part.append(Array(line.utf8))
            bytes += line.utf8.count
            guard part.count == Self.partLines || bytes >= Self.partBytes else { continue }
            _ = try await upload.add(part, isLast: false)
            part = []
            bytes = 0
        }
        return try await upload.add(part, isLast: true)
    }

    /// The keys are in the order of their shards, so a page sorts only a few of them. `after` is a key.
    package func exportPage(of kind: String, after: String?, timeout: Duration) async throws -> ReportPage<String> {
        let kind = try Self.kindOfActors(kind)
        let after = try after.map { ActorKey(kind: kind, key: try ClusterName($0, as: "a key")) }
        let (shards, origin, isKnown) = try await read(timeout) { table in
            let isKnown = table.map.kinds[kind] != nil || table.shards.keys.contains { $0.kind == kind }
            return (table.states(of: kind), table.origin, isKnown)
        }
        let type = type(of: kind)
        guard isKnown || type != nil else { throw ClusterError(.notFound, "the cluster has no kind \(kind)") }
        let (page, isFull) = Self.page(of: shards, kind: kind, after: after)
        if page.isEmpty, after != nil { return ReportPage(rows: [StateLine.bareEnd]) }
        @Sendable func texts(_ type: (any DurableBehavior.Type)?) -> [String] {
            page.enumerated().map { index, row in
                let begins = after == nil && index == 0
                let ends = !isFull && index == page.count - 1
                return StateLine.text(
                    of: row.state,
                    row.actor,
                    type: type,
                    cluster: origin,
                    mark: begins == ends ? nil : begins ? .begins : .ends
                )
            }
        }
        let digest = page.flatMap { $0.actor.key.bytes + $0.state.bytes }.revision
        let lines: [String]
        do {
            lines = try await cluster.isolated(digest, limit: RepairResources.coderLimit / 2, timeout: timeout) {
                texts(type)
            }
        } catch let error where error is CoderTrap || (error as? ClusterError)?.reason == .limit {
            lines = texts(nil)
        }
        return ReportPage(rows: lines, next: isFull ? page.last?.actor.key.text : nil)
    }

    private static func page(of shards: [[ClusterName: StoredState]], kind: ClusterName, after: ActorKey?)
        -> ([(actor: ActorKey, state: StoredState)], isFull: Bool)
    {
        var page: [(actor: ActorKey, state: StoredState)] = []
        var bytes = 0
        for index in (after?.shard.index ?? 0)..<ShardID.count {
            let shard = ShardID(kind: kind, index: index)
            let last = after?.shard == shard ? after?.key : nil
            var lowest = Lowest<(key: ClusterName, value: StoredState)>(limit: partLines + 1) { $0.key < $1.key }
            for entry in shards[index] where last.map({ $0 < entry.key }) != false { lowest.add(entry) }
            for (key, state) in lowest.sorted {
                if page.count == partLines || bytes >= partBytes { return (page, true) }
                page.append((ActorKey(key, in: shard), state))
                bytes += state.bytes.count
            }
        }
        return (page, false)
    }

    // MARK: Backups

    /// Takes a snapshot with every turn that was committed before the call, and opens it for `backupPart`.
    package func beginBackup(_ finish: @escaping @Sendable (Result<(id: Int, bytes: Int), ClusterError>) -> Void) {
        cluster.parts.server.exportSnapshot { result in
            finish(
                result.map { (id: $0.id, bytes: $0.sizeBytes) }.mapError { error in
                    guard case .refused(let refusal) = error else { return .noMajority }
                    return ClusterError(.limit, "no backup was made: \(refusal)")
                }
            )
        }
    }

    /// At most 1 MiB. Nil if the backup is no longer open, or has no such offset.
    package func backupPart(_ id: Int, at offset: Int) async -> [UInt8]? {
        let result: Result<[UInt8]?, RaftError> = await withCheckedContinuation { continuation in
            cluster.parts.server.readExport(id, at: offset, EntryCompletion { continuation.resume(returning: $0) })
        }
        return try? result.get()
    }
}
