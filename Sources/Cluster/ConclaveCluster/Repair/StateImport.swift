import Conclave
import ConclaveClusterState

/// One import, from its first part to its commit. The table collects the states, and this value collects the plan.
package struct StateImport: Sendable {
    private typealias Replacement = (old: StoredState, new: StoredState)
    private typealias Row = (entry: ImportPart.Entry, revision: String?, cluster: String?)

    package private(set) var nextLine = 1

    private let repairs: DurableRepairs
    private let kind: ClusterName
    private let replaces: Bool
    private let request: Repair.Request
    /// Under it, the table keeps the progress of a dry run or of a repetition. Neither sends states.
    private let notes: Repair.Request
    private let timeout: Duration

    private var progress = ImportProgress()
    /// The line of each key in the parts that this value has taken in a row. Among other parts, the table finds a key
    /// that changes twice.
    private var lineOfKey: [ClusterName: UInt64] = [:]
    /// Whether another server may take the next part.
    private var isShared = false
    /// The requests under which the table may hold parts of this import.
    private var unfinished: [Repair.Request] = []

    package init(_ repairs: DurableRepairs, of kind: String, replacing: Bool, requestID: String, timeout: Duration)
        throws
    {
        self.repairs = repairs
        self.kind = try ClusterName(ofActors: kind)
        self.timeout = timeout
        replaces = replacing
        request = try Repair.Request(requestID, for: ["import", kind, "\(replacing)"])
        let digest = request.digest &+ (repairs.isDryRun ? 1 : 0)
        notes = Repair.Request(id: try ClusterName("conclave.progress/" + requestID), digest: digest)
    }

    /// Call this before each part, if other servers may take other parts. `line` is the part's first line.
    ///
    /// It reads the table before the part is decoded, so that an unreadable line can free the earlier parts.
    package mutating func resume(at line: Int) async throws {
        isShared = true
        let requests = repairs.isDryRun ? [notes] : [request, notes]
        let (found, isDone) = try await repairs.read(timeout) { [request] table in
            let imports = requests.compactMap { table.repairs.unfinished($0) }
            let found = imports.map { (request: $0.request, nextLine: $0.nextLine, progress: $0.progress) }
            return (found, table.repairs.earlier(request.id) != nil)
        }
        unfinished = found.map(\.request)
        let previous = found.first { $0.nextLine == UInt64(line) }
        if let stored = previous.flatMap({ ImportProgress.decode($0.progress) }) {
            if stored.content != progress.content { lineOfKey = [:] }
            progress = stored
        } else if line != nextLine {
            guard previous != nil || isDone || line == 1 else {
                await abandon()
                throw RepairAnswer.lostImport
            }
            progress = ImportProgress(firstLine: line)
            lineOfKey = [:]
        }
        nextLine = line
    }

    /// Only the last part's receipt has the plan. After an error, this value must not be used again.
    package mutating func add(_ lines: [[UInt8]], isLast: Bool) async throws -> DurableRepairs.Receipt {
        do { return try await take(lines, isLast: isLast) } catch {
            await abandon()
            // Only the last part changes a key.
            guard !isLast, (error as? ClusterError)?.reason == .outcomeUnknown else { throw error }
            throw ClusterError(.timeout, "the cluster is full or busy, and has not taken a part of the import in time")
        }
    }

    /// Frees the memory of the earlier parts, also in a cancelled task. Without a majority, they expire instead.
    package func abandon() async {
        for request in unfinished {
            let empty = Repair(request: request, change: .importPart(ImportPart(kind: kind, lines: 1..<1)))
            let task = Task(executorPreference: repairs.cluster.system.taskExecutor) { [repairs, timeout] in
                _ = try? await repairs.submit(empty, timeout)
            }
            await task.value
        }
    }

    private mutating func take(_ texts: [[UInt8]], isLast: Bool) async throws -> DurableRepairs.Receipt {
        var part = ImportPart(kind: kind, lines: UInt64(nextLine)..<UInt64(nextLine + texts.count))
        part.isLast = isLast
        part.replaces = replaces
        let lines = try await decode(texts)
        nextLine += texts.count
        for text in texts where !text.isEmpty { progress.content = (progress.content &+ text.revision).mixed }
        try record(lines, of: part)
        let rows = lines.compactMap { line -> Row? in line.entry.map { ($0, line.revision, line.cluster) } }
        let found = try await repairs.read(timeout) { [kind, request] table in
            (
                states: rows.map { table.state(of: ActorKey(kind: kind, key: $0.entry.key)) },
                origin: table.origin,
                earlier: table.repairs.earlier(request.id)
            )
        }
        if let earlier = found.earlier {
            let keys = isLast ? Array(lineOfKey.keys) : rows.map(\.entry.key)
            if keys.contains(where: { $0.bytes.revision == earlier.file }) { progress.hasEarlierKey = true }
            guard isLast else { return try await pass(nil) }
            // Only the whole file tells a repetition from another import.
            let isSame = earlier.request == request && earlier.file == progress.content
            guard isSame || progress.repeatsUnguarded(earlier.request, as: request) else { throw RepairAnswer.idTaken }
            await abandon()
            return DurableRepairs.Receipt(wasRepeated: true)
        }
        try await requireAbsence(of: lines)
        let replacements = zip(rows, found.states).map { row, old in old.map { Replacement($0, row.entry.state) } }
        if !replaces, let index = found.states.firstIndex(where: { $0 != nil }) {
            return try RepairAnswer(result: .exists, number: rows[index].entry.line).receipt(for: .importPart(part))
        }
        var replaced: [(old: StoredState, new: ImportPart.Entry)] = []
        for (row, (state, fields)) in zip(rows, zip(found.states, try await differences(replacements))) {
            guard state?.version != row.entry.state.version || !fields.isEmpty else { continue }
            try plan(row, replacing: state, fields, origin: found.origin)
            part.entries.append(row.entry)
            if let state { replaced.append((state, row.entry)) }
        }
        try await planLosses(of: replaced, digest: digest(of: replacements))
        guard isLast else { return try await pass(repairs.isDryRun ? nil : part) }
        return try await commit(part)
    }

    // MARK: Planning

    private mutating func plan(_ row: Row, replacing state: StoredState?, _ fields: [JSONDifference], origin: String?)
        throws(ClusterError)
    {
        var source = FieldQuota.Source.edit
        if let cluster = row.cluster, cluster != origin {
            let warning = "the export is from another cluster, so it replaces states without a check for later changes"
            if state != nil { progress.plan.warn(warning) }
        } else if replaces, let revision = row.revision, revision != state?.bytes.revisionText {
            guard repairs.isForced else { throw Self.outdated(row.entry.line, isDeleted: state == nil) }
            source = revision == row.entry.state.bytes.revisionText ? .undoneTurn : .editOrUndoneTurn
        }
        let key = row.entry.key
        progress.plan.add(state == nil ? .addKey : .changeKey, key)
        progress.plan.add(fields, of: key, from: source, &progress.quota)
        progress.replaced.add(.state, key, state?.bytes.revision ?? 0)
        progress.basis.add(row.entry, replacing: state)
    }

    // MARK: Committing

    /// Passes a part that is not the last to the table. Without a part, it passes only the progress.
    private mutating func pass(_ states: ImportPart?) async throws -> DurableRepairs.Receipt {
        let receipt = DurableRepairs.Receipt(count: progress.keyCount)
        var part = states ?? ImportPart(kind: kind, lines: 1..<UInt64(nextLine))
        if isShared { part.progress = progress.encoded }
        guard states != nil || !part.progress.isEmpty else { return receipt }
        let repair = Repair(request: states == nil ? notes : request, change: .importPart(part), mayGrow: states != nil)
        if !unfinished.contains(repair.request) { unfinished.append(repair.request) }
        let answer = try await repairs.submit(repair, timeout)
        // An earlier call with this id may have just committed. The last part finds that out.
        if answer.result != .idTaken { _ = try answer.receipt(for: repair.change) }
        return receipt
    }

    private mutating func commit(_ part: ImportPart) async throws -> DurableRepairs.Receipt {
        if progress.firstLine > 1 {
            let table = try await repairs.read(timeout) { $0 }
            progress.planUnknownLines(of: request, kind: kind, in: table)
        }
        if progress.keyCount == 0, !progress.plan.warnings.contains(Self.skipsRemovals) {
            progress.plan.warn("the file has no keys. Check that its export has succeeded")
        }
        var plan = progress.plan
        plan.identify(request, progress.content, progress.replaced.value)
        let dropped = progress.droppedFields?.sorted() ?? []
        let receipt = DurableRepairs.Receipt(count: progress.keyCount, droppedFields: dropped, plan: plan)
        guard try repairs.mayCommit(plan) else {
            await abandon()
            return receipt
        }
        var repair = Repair(request: request, change: .importPart(part), mayGrow: true)
        if progress.firstLine == 1 {
            repair.planned = Repair.Guard(basis: progress.basis.value, content: progress.content)
        } else if plan.counts.isEmpty {
            await abandon()
            let empty = ImportPart(kind: kind, lines: 1..<1, isLast: true)
            repair = Repair(request: progress.requestWithoutChanges(for: request), change: .importPart(empty))
        }
        let action = "imports \(nextLine - 1) lines into \(kind), and replaces \(plan.count(.changeKey)) states"
        repairs.log(request, action, plan, kind: kind)
        return try await repairs.commit(repair, as: receipt, timeout)
    }

    // MARK: Checks

    /// Refuses what the file alone shows to be wrong.
    private mutating func record(_ lines: [StateLine], of part: ImportPart) throws {
        for line in lines {
            if let mark = line.mark { progress.openExports += mark == .begins ? 1 : -1 }
            if let entry = line.entry {
                progress.keyCount += 1
                progress.add(dropped: line.droppedFields, line: entry.line)
            }
            let named = line.entry.map { ($0.key, $0.line) } ?? line.removed.map { ($0.key, $0.line) }
            guard let (key, number) = named, let other = lineOfKey.updateValue(number, forKey: key) else { continue }
            _ = try RepairAnswer(result: .duplicate, number: number, otherLine: other).receipt(for: .importPart(part))
        }
        if max(progress.keyCount, lineOfKey.count) > RepairLimit.importKeys {
            _ = try RepairAnswer(result: .tooLarge).receipt(for: .importPart(part))
        }
        guard !part.isLast || progress.openExports <= 0 || repairs.acceptsPartialExport else {
            let advice = "Export again, or accept a part of it (--partial)"
            throw ClusterError(
                .invalid,
                "line \(nextLine - 1): the export is truncated, and lacks its last line. \(advice)"
            )
        }
    }

    /// An import deletes nothing. So a line that removes a key is right only if the key has no state.
    private mutating func requireAbsence(of lines: [StateLine]) async throws {
        let removed = lines.compactMap(\.removed)
        guard !removed.isEmpty else { return }
        let present = try await repairs.read(timeout) { [kind, request] table in
            let earlier = table.repairs.unfinished(request)
            return removed.first {
                table.state(of: ActorKey(kind: kind, key: $0.key)) != nil || earlier?.entries[$0.key] != nil
            }
        }
        if let present {
            let problem = "the key \(present.key) is \(present.removal.rawValue) in the export, but has a state here"
            let advice = "An import deletes nothing. Delete the key first, or remove the line to keep it"
            throw ClusterError(.conflict, "line \(present.line): \(problem). \(advice)")
        }
        progress.plan.warn(Self.skipsRemovals)
    }

    private static let skipsRemovals = "the lines of deleted or unmatched keys are skipped: those have no state here"

    private static func outdated(_ line: UInt64, isDeleted: Bool) -> ClusterError {
        let problem = "this key \(isDeleted ? "was deleted" : "has changed") since the export"
        let advice =
            "Import only the lines that you have edited, export again, or force the import (--force) to undo that"
        return ClusterError(.conflict, "line \(line): \(problem). \(advice)")
    }

    // MARK: The program's code

    private func decode(_ texts: [[UInt8]]) async throws -> [StateLine] {
        let first = UInt64(nextLine)
        let type = repairs.type(of: kind)
        let current = Guarded<UInt64?>(nil)
        do {
            return try await repairs.cluster.isolated((kind.bytes + texts.joined()).revision, timeout: timeout) {
                [kind, replaces] in
                try zip(first..., texts).compactMap { number, bytes in
                    current.withLock { $0 = number }
                    do {
                        return try StateLine.entry(bytes, line: number, of: kind, type: type, replaces: replaces)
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

    /// Refuses or reports the fields of replaced states that this build does not know.
    ///
    /// - Parameter digest: the one that `differences` uses, so that a state that has trapped is not decoded again.
    private mutating func planLosses(of replaced: [(old: StoredState, new: ImportPart.Entry)], digest: UInt64)
        async throws
    {
        guard !replaced.isEmpty, let type = repairs.type(of: kind) else { return }
        let digestOfNew = replaced.reduce(digest) { $0.mixed &+ $1.new.state.bytes.revision }
        let find = { [repairs, timeout] (mayOpen: Bool) async throws -> [[String]] in
            try await repairs.cluster.isolated(mayOpen ? digest : digestOfNew, timeout: timeout) {
                try replaced.map { try type.fields(of: $0.old, lostIn: $0.new.state, mayOpen: mayOpen) }
            }
        }
        let losses: [[String]]
        do { losses = try await find(true) } catch is CoderTrap { losses = try await find(false) }
        for (change, fields) in zip(replaced, losses) {
            try type.requireListed(fields, lostBy: "line \(change.new.line): the stored state")
            progress.add(dropped: fields, line: change.new.line)
        }
    }

    private func digest(of replacements: [Replacement?]) -> UInt64 {
        replacements.reduce(kind.bytes.revision) { $0.mixed &+ ($1?.old.bytes.revision ?? 0) }
    }

    private func differences(_ replacements: [Replacement?]) async throws -> [[JSONDifference]] {
        @Sendable func compare(_ type: (any DurableBehavior.Type)?) -> [[JSONDifference]] {
            replacements.map { pair in
                guard let (old, new) = pair, old.bytes != new.bytes else { return [] }
                let before = type?.json(of: old, mustBeExact: true)
                let after = type?.json(of: new, mustBeExact: true)
                if let before, let after { return JSONDifference.all(from: before, to: after) }
                let hints = type?.hints(of: [old, new]) ?? TypeHints()
                let fields = JSONDifference.all(from: hints.json(old.bytes), to: hints.json(new.bytes))
                // Stored forms may look the same and differ in more than order, as an integer and a Decimal do.
                guard fields.isEmpty, old.bytes.sorted() != new.bytes.sorted() else { return fields }
                return [JSONDifference(path: "(encoding)", old: old.bytes.revisionText, new: new.bytes.revisionText)]
            }
        }
        guard replaces, let type = repairs.type(of: kind) else { return compare(nil) }
        let digest = self.digest(of: replacements)
        do { return try await repairs.cluster.isolated(digest, timeout: timeout) { compare(type) } } catch is CoderTrap
        {
            return compare(nil)
        }
    }
}
