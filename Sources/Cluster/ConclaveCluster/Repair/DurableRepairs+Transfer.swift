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
    /// A line is `{"key":"17","version":0,"state":{…}}`. If this server has no type whose JSON gives exactly the same
    /// state again, `state` is the stored form, and the line also has `kind`, and the stored bytes as `stored`.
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
        var upload = Upload(kind: kind, requestID: requestID, replaces: replacing, firstLine: 1, isLast: false)
        var part: [[UInt8]] = []
        var bytes = 0
        for line in lines {
            part.append(Array(line.utf8))
            bytes += line.utf8.count
            guard part.count == Self.partLines || bytes >= Self.partBytes else { continue }
            let receipt = try await importPart(part, upload, timeout: timeout)
            if receipt.wasRepeated { return receipt }
            upload.firstLine += part.count
            part = []
            bytes = 0
        }
        upload.isLast = true
        return try await importPart(part, upload, timeout: timeout)
    }

    /// The keys are in the order of their shards, so a page sorts only a few of them. `after` is a key.
    package func exportPage(of kind: String, after: String?, timeout: Duration) async throws -> ReportPage<String> {
        let kind = try Self.kindOfActors(kind)
        let after = try after.map { ActorKey(kind: kind, key: try ClusterName($0, as: "a key")) }
        let (shards, isKnown) = try await read(timeout) { table in
            (table.states(of: kind), table.map.kinds[kind] != nil || table.shards.keys.contains { $0.kind == kind })
        }
        let type = type(of: kind)
        guard isKnown || type != nil else { throw ClusterError(.notFound, "the cluster has no kind \(kind)") }
        let (page, isFull) = Self.page(of: shards, kind: kind, after: after)
        let digest = page.flatMap { $0.actor.key.bytes + $0.state.bytes }.revision
        let lines: [String]
        do {
            lines = try await cluster.isolated(digest, limit: RepairResources.coderLimit / 2, timeout: timeout) {
                page.map { StateLine.text(of: $0.state, $0.actor, type: type) }
            }
        } catch let error where error is CoderTrap || (error as? ClusterError)?.reason == .limit {
            lines = page.map { StateLine.text(of: $0.state, $0.actor, type: nil) }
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
            var lowest = Lowest<(key: ClusterName, value: StoredState)>(limit: partLines) { $0.key < $1.key }
            for entry in shards[index] where last.map({ $0 < entry.key }) != false { lowest.add(entry) }
            for (key, state) in lowest.sorted {
                page.append((ActorKey(key, in: shard), state))
                bytes += state.bytes.count
                if page.count == partLines || bytes >= partBytes { return (page, true) }
            }
        }
        return (page, false)
    }

    /// Where some lines belong.
    package struct Upload: Equatable, Sendable {
        package let kind: String
        package let requestID: String
        package let replaces: Bool
        package var firstLine: Int
        package var isLast: Bool

        package init(kind: String, requestID: String, replaces: Bool, firstLine: Int, isLast: Bool) {
            self.kind = kind
            self.requestID = requestID
            self.replaces = replaces
            self.firstLine = firstLine
            self.isLast = isLast
        }
    }

    /// After an error, the import must begin again with line 1.
    package func importPart(_ lines: [[UInt8]], _ upload: Upload, timeout: Duration) async throws -> Receipt {
        let kind = try Self.kindOfActors(upload.kind)
        let request = try Repair.Request(upload.requestID, for: ["import", upload.kind, "\(upload.replaces)"])
        let first = UInt64(upload.firstLine)
        var part = ImportPart(kind: kind, lines: first..<first + UInt64(lines.count))
        part.isLast = upload.isLast
        part.replaces = upload.replaces
        do { part.entries = try await entries(lines, of: part, timeout) } catch {
            // Frees the memory of the earlier parts. Otherwise they expire.
            let empty = Repair(request: request, change: .importPart(ImportPart(kind: kind, lines: 1..<1)))
            if first > 1 { _ = try? await submit(empty, timeout) }
            throw error
        }
        let change = Repair.Change.importPart(part)
        // The table answers a repetition, because only it can tell one from another file.
        guard part.isLast, let old = try await oldValues(replacedBy: part, request, timeout) else {
            let answer = try await submit(Repair(request: request, change: change, mayGrow: true), timeout)
            return try answer.receipt(for: change)
        }
        let action = "imports \(part.lines.upperBound - 1) lines into \(kind), and replaces \(old.count) states"
        log(request, action, kind: kind, old: old.json)
        return try await commit(change, request, mayGrow: true, timeout)
    }

    private func entries(_ lines: [[UInt8]], of part: ImportPart, _ timeout: Duration) async throws
        -> [ImportPart.Entry]
    {
        let kind = part.kind
        let first = part.lines.lowerBound
        let type = type(of: kind)
        let current = Guarded<UInt64?>(nil)
        do {
            return try await cluster.isolated((kind.bytes + lines.joined()).revision, timeout: timeout) {
                try zip(first..., lines).compactMap { number, bytes in
                    current.withLock { $0 = number }
                    do {
                        return try StateLine.entry(bytes, line: number, of: kind, type: type, replaces: part.replaces)
                    } catch {
                        throw ClusterError((error as? ClusterError)?.reason ?? .invalid, "line \(number): \(error)")
                    }
                }
            }
        } catch is CoderTrap {
            let place = current.withLock { $0 }.map { "line \($0)" } ?? "a line from \(first) on"
            throw ClusterError(.invalid, "\(place): the program's Codable code has trapped for this state")
        }
    }

    /// Nil if this import has been made.
    private func oldValues(replacedBy part: ImportPart, _ request: Repair.Request, _ timeout: Duration) async throws
        -> OldValues?
    {
        let found = try await read(unlessDone: request, timeout) { table in
            (table.states(of: part.kind), table.repairs.imports.first { $0.request == request })
        }
        guard let (shards, earlier) = found else { return nil }
        var old = OldValues()
        guard part.replaces else { return old }
        let earlierKeys = part.lines.lowerBound > 1 ? earlier.map { Array($0.entries.keys) } ?? [] : []
        for key in earlierKeys + part.entries.map(\.key) {
            if let state = shards[ActorKey(kind: part.kind, key: key).shard.index][key] {
                old.add(state.bytes, of: key)
            }
        }
        return old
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
