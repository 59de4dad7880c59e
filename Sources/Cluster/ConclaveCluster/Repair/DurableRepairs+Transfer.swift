import Conclave
import ConclaveClusterState
import ConclaveRaft
import ConclaveText

// Exports, imports and backups, in parts that each take little time and memory.
extension DurableRepairs {
    /// A page of an export, or a part of an import, ends with the line that reaches one of these.
    package static let partLines = 500
    package static let partBytes = 256 << 10

    /// Passes each state of a kind to `write`, as one line of JSON Lines without its line feed.
    ///
    /// The states are those of one moment within the call. Turns continue meanwhile, and nothing is written to the log.
    /// Messages, timers, jobs and request ids are left out. ``ActorCluster/saveBackup(to:isForced:timeout:)`` has
    /// everything.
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
        var export = try StateExport(ExportRequest(kind: kind), self, timeout: timeout)
        while !export.isDone {
            for line in try await export.nextPage().rows { try await write(line) }
        }
    }

    /// Stores the states of an export, all in one commit or none. An error names the line and the cause.
    ///
    /// A line needs only `key` and `state`, and blank lines are skipped. In a line with `version`, fields are added and
    /// removed as in stored state. An import has at most a million keys and 1 GiB. Until its end, its states count
    /// toward the memory limit. A cluster collects four imports at a time, and discards one after ten idle minutes.
    /// An inspector's dry run in several parts counts as one of the four.
    ///
    /// The plan's warnings and ``Receipt/droppedFields`` name the fields that are dropped. The loss of a field that
    /// ``DurableBehavior/removedFields`` lacks is refused.
    ///
    /// With `replacing`, a line is refused if its key has changed or was deleted since its `revision`: see
    /// ``isForced``. A line from another cluster replaces any state, but a restored cluster counts as the same one. A
    /// key that has its line's state already is left alone.
    ///
    /// An import deletes nothing. A line with `deleted` or `unmatched` is skipped if its key has no state, and is
    /// refused otherwise.
    ///
    /// - Parameters:
    ///   - lines: without their line feeds.
    ///   - kind: ``DurableBehavior/kind``.
    ///   - replacing: whether keys that have a state may get another.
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

    /// Begins an export of one moment, or continues it with the `next` of its latest page. A page that has failed can
    /// be asked for again.
    package func exportPage(_ request: ExportRequest, after cursor: String?, timeout: Duration) async throws
        -> ExportPage
    {
        let open = cluster.repairResources.exports
        var export =
            try cursor.map { try open.export(at: $0, on: cluster.local) }
            ?? StateExport(request, self, timeout: timeout)
        guard export.request == request else {
            throw ClusterError(.invalid, "each page of an export needs the same parameters as its first")
        }
        var page = try await export.nextPage()
        if let cursor { open.remove(cursor) }
        if !export.isDone { page.next = open.keep(export, on: cluster.local) }
        return page
    }

    /// A page from a moment of its own. Any server continues after the key.
    package func exportPage(of kind: String, after key: String?, timeout: Duration) async throws -> ReportPage<String> {
        var export = try StateExport(ExportRequest(kind: kind), after: key, self, timeout: timeout)
        let rows = try await export.nextPage().rows
        if rows.isEmpty, key != nil { return ReportPage(rows: [StateLine.bareEnd]) }
        return ReportPage(rows: rows, next: export.isDone ? nil : export.last?.key.text)
    }

    // MARK: Backups

    /// Takes a snapshot with every turn that was committed before the call, and opens it for `backupPart`.
    package func beginBackup(_ finish: @escaping @Sendable (Result<(id: Int, bytes: Int), ClusterError>) -> Void) {
        cluster.replica.raft.exportSnapshot { result in
            finish(
                result.map { (id: $0.id, bytes: $0.sizeBytes) }.mapError { error in
                    guard case .refused(let refusal) = error else { return .noMajority }
                    return ClusterError(.limit, "no backup was made: \(refusal)")
                }
            )
        }
    }

    /// Does nothing if the backup is no longer open.
    package func closeBackup(_ id: Int) { cluster.replica.raft.closeExport(id) }

    /// At most 1 MiB. Nil if the backup is no longer open, or has no such offset.
    package func backupPart(_ id: Int, at offset: Int) async -> [UInt8]? {
        let result: Result<[UInt8]?, RaftError> = await withCheckedContinuation { continuation in
            cluster.replica.raft.readExport(id, at: offset, EntryCompletion { continuation.resume(returning: $0) })
        }
        return try? result.get()
    }
}
