import Conclave

/// One import, from its first part to its commit. The table collects the states, and this value collects the plan.
package struct StateImport: Sendable {
    private typealias Replacement = (old: StoredState, new: StoredState)

    package private(set) var nextLine = 1

    private let repairs: DurableRepairs
    private let kind: ClusterName
    private let replaces: Bool
    private let request: Repair.Request
    private let timeout: Duration

    private var plan = DurableRepairs.Plan()
    private var old = OldValues()
    private var basis = RepairBasis()
    /// The part of `basis` that is the same in a dry run. A new state's bytes may differ, as in the order of a set.
    private var replaced = RepairBasis()
    /// A digest of all lines.
    private var content: UInt64 = 0
    private var lineOfKey: [ClusterName: UInt64] = [:]
    private var firstKey: ClusterName?
    /// The exports that begin in these lines, less those that end.
    private var openExports = 0
    /// Whether the table may hold states of this import.
    private var hasSentStates = false

    package init(_ repairs: DurableRepairs, of kind: String, replacing: Bool, requestID: String, timeout: Duration)
        throws
    {
        self.repairs = repairs
        self.kind = try DurableRepairs.kindOfActors(kind)
        self.timeout = timeout
        replaces = replacing
        request = try Repair.Request(requestID, for: ["import", kind, "\(replacing)"])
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
        guard hasSentStates else { return }
        let empty = Repair(request: request, change: .importPart(ImportPart(kind: kind, lines: 1..<1)))
        let task = Task(executorPreference: repairs.cluster.system.taskExecutor) { [repairs, timeout] in
            _ = try? await repairs.submit(empty, timeout)
        }
        await task.value
    }

    private mutating func take(_ texts: [[UInt8]], isLast: Bool) async throws -> DurableRepairs.Receipt {
        var part = ImportPart(kind: kind, lines: UInt64(nextLine)..<UInt64(nextLine + texts.count))
        part.isLast = isLast
        part.replaces = replaces
        let lines = try await decode(texts)
        nextLine += texts.count
        for text in texts where !text.isEmpty { content = (content &+ text.revision).mixed }
        try note(lines, of: part)
        let rows = lines.compactMap { line in line.entry.map { (entry: $0, revision: line.revision) } }
        let files = [content, firstKey?.bytes.revision ?? 0]
        let found = try await repairs.read(timeout) { [kind, request] table in
            (
                states: rows.map { table.state(of: ActorKey(kind: kind, key: $0.entry.key)) },
                isKindEmpty: table.states(of: kind).allSatisfy(\.isEmpty),
                earlier: files.compactMap { table.repairs.earlierResult(of: request, file: $0) },
                checksPlans: table.map.version.checksPlans
            )
        }
        guard found.earlier.isEmpty else {
            // Only the whole file tells a repetition from another import.
            guard !isLast || found.earlier.contains(.repeated) else { throw RepairAnswer.idTaken }
            return DurableRepairs.Receipt(wasRepeated: isLast)
        }
        let replacements = zip(rows, found.states).map { row, old in old.map { Replacement($0, row.entry.state) } }
        if !replaces, let index = found.states.firstIndex(where: { $0 != nil }) {
            return try RepairAnswer(result: .exists, number: rows[index].entry.line).receipt(for: .importPart(part))
        }
        for (row, (state, fields)) in zip(rows, zip(found.states, try await differences(replacements))) {
            guard state?.version != row.entry.state.version || !fields.isEmpty else {
                // The table of release 0.4.0 knows a repetition by its first key.
                if !found.checksPlans, row.entry.key == firstKey { send(row.entry, replacing: state, in: &part) }
                continue
            }
            if replaces, !found.isKindEmpty { try require(row.revision, of: state, line: row.entry.line) }
            plan.add(state == nil ? .addKey : .changeKey, row.entry.key)
            plan.add(fields, of: row.entry.key)
            replaced.add(.state, row.entry.key, state?.bytes.revision ?? 0)
            if let state { old.add(state.bytes, of: row.entry.key) }
            send(row.entry, replacing: state, in: &part)
        }
        return try await submit(part, checksPlans: found.checksPlans)
    }

    private mutating func send(_ entry: ImportPart.Entry, replacing state: StoredState?, in part: inout ImportPart) {
        basis.add(entry, replacing: state)
        part.entries.append(entry)
    }

    private mutating func submit(_ part: ImportPart, checksPlans: Bool) async throws -> DurableRepairs.Receipt {
        var repair = Repair(request: request, change: .importPart(part), mayGrow: true)
        var receipt = DurableRepairs.Receipt(count: lineOfKey.count)
        guard part.isLast else {
            guard !repairs.isDryRun else { return receipt }
            hasSentStates = true
            let answer = try await repairs.submit(repair, timeout)
            // An earlier call with this id may have just committed. The last part finds that out.
            if answer.result != .idTaken { _ = try answer.receipt(for: repair.change) }
            return receipt
        }
        plan.identify(request, content, replaced.value)
        receipt.plan = plan
        guard try repairs.mayCommit(plan) else { return receipt }
        if checksPlans { repair.planned = Repair.Guard(basis: basis.value, content: content) }
        let action = "imports \(nextLine - 1) lines into \(kind), and replaces \(old.count) states"
        repairs.log(request, action, plan, kind: kind, old: old.json)
        return try await repairs.commit(repair, as: receipt, timeout)
    }

    // MARK: Checks

    /// Refuses what the file alone shows to be wrong.
    private mutating func note(_ lines: [StateLine], of part: ImportPart) throws {
        for line in lines {
            if let mark = line.mark { openExports += mark == .begins ? 1 : -1 }
            guard let entry = line.entry else { continue }
            if firstKey == nil { firstKey = entry.key }
            guard let other = lineOfKey.updateValue(entry.line, forKey: entry.key) else { continue }
            _ = try RepairAnswer(result: .duplicate, number: entry.line, otherLine: other).receipt(
                for: .importPart(part)
            )
        }
        if lineOfKey.count > RepairLimit.importKeys {
            _ = try RepairAnswer(result: .tooLarge).receipt(for: .importPart(part))
        }
        guard !part.isLast || openExports <= 0 || repairs.acceptsPartialExport else {
            let advice = "Export again, or accept a part of it (--partial)"
            throw ClusterError(
                .invalid,
                "line \(nextLine - 1): the export is truncated, and lacks its last line. \(advice)"
            )
        }
    }

    private func require(_ revision: String?, of state: StoredState?, line: UInt64) throws(ClusterError) {
        guard let revision, revision != state?.bytes.revisionText, !repairs.isForced else { return }
        let problem = "this key \(state == nil ? "was deleted" : "has changed") since the export"
        let advice =
            "Import only the lines that you have edited, export again, or force the import (--force) to undo that"
        throw ClusterError(.conflict, "line \(line): \(problem). \(advice)")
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
        let digest = replacements.reduce(kind.bytes.revision) { $0.mixed &+ ($1?.old.bytes.revision ?? 0) }
        do { return try await repairs.cluster.isolated(digest, timeout: timeout) { compare(type) } } catch is CoderTrap
        {
            return compare(nil)
        }
    }
}
