// What an operator's repairs do.
//
// An owner keeps states in memory, and has turns in flight that build on them. So a repair gives each shard that it
// changes a new epoch, as a move does. Those turns are then refused, and run again with the new state.
extension DurableTable {
    mutating func apply(_ repair: Repair, at now: Microseconds, _ ownership: Ownership, _ output: inout Output)
        -> RepairAnswer
    {
        var firstKey: ClusterName?
        if case .importPart(let part) = repair.change, part.lines.lowerBound == 1 { firstKey = part.entries.first?.key }
        let file = repair.planned?.content ?? firstKey?.bytes.revision
        if let result = repairs.earlierResult(of: repair.request, file: file) {
            return RepairAnswer(result: result)
        }
        let answer: RepairAnswer
        switch repair.change {
        case .replace(let actor, let new, let revision):
            guard state(of: actor)?.bytes.revision == revision else { return RepairAnswer(result: .changed) }
            apply(.save(new), to: actor, trace: [], at: now, ownership, &output)
            renewEpoch(of: actor.shard)
            answer = RepairAnswer(result: .done, number: 1)
        case .delete(let actor, let revision, let isForced):
            answer = delete(actor, revision: revision, isForced: isForced, repair.planned, at: now, ownership, &output)
        case .replaceJob(let job, let revision): answer = replace(job, revision: revision)
        case .removeKind(let kind):
            if let planned = repair.planned, planned.basis != basis(ofRemoving: kind).value {
                return RepairAnswer(result: .changed)
            }
            while !oldJobShards.isEmpty { reviewJobs(at: now, ownership) }
            answer =
                kind.isKindOfJob ? removeJobs(of: kind, ownership, &output) : removeActors(of: kind, ownership, &output)
        case .dropMessages(let actor, let last):
            answer = dropMessages(of: actor, through: last, &output)
            if answer.number == RepairLimit.droppedMessages { return answer }
        case .importPart(let part): return add(part, of: repair.request, repair.planned, at: now, ownership, &output)
        }
        if answer.result == .done { repairs.remember(repair.request) }
        return answer
    }

    mutating func renewEpoch(of shard: ShardID) {
        guard map.kinds[shard.kind] != nil else { return }
        counter += 1
        let epoch = counter
        map.kinds[shard.kind]?.shards[shard.index].epoch = epoch
    }

    /// Without a guard, it does what `Turn.delete()` does.
    private mutating func delete(
        _ actor: ActorKey,
        revision: UInt64,
        isForced: Bool,
        _ planned: Repair.Guard?,
        at now: Microseconds,
        _ ownership: Ownership,
        _ output: inout Output
    ) -> RepairAnswer {
        let old = state(of: actor)?.bytes
        guard old != nil || inbox(of: actor)?.timerCount ?? 0 > 0 else { return RepairAnswer(result: .absent) }
        let isExpected = old?.revision == revision || planned != nil && old == nil && revision == 0
        guard isExpected || isForced else { return RepairAnswer(result: .changed) }
        if let planned {
            let belongings = belongings(of: actor)
            guard belongings.basis.value == planned.basis else { return RepairAnswer(result: .changed) }
            // An outcome would run on a blank state, and store the key again.
            for job in belongings.jobs { jobs.discardForDeletion(job.id) }
            jobs.discarded += DiscardedOutcome.counting(belongings.outcomes, of: actor)
            changeInbox(of: actor) { inbox in
                for item in belongings.outcomes { _ = inbox.finish(item.id) ?? inbox.removeSetAside(item.id) }
            }
        }
        for step in [CommitStep.cancelOwnJobs, .delete] {
            apply(step, to: actor, trace: [], at: now, ownership, &output)
        }
        if jobs.hasOutcomes { jobs.startersWithOutcomes.append(actor) }
        wake(actor, &output)
        removeIfEmpty(actor.shard)
        renewEpoch(of: actor.shard)
        return RepairAnswer(result: .done, number: 1, oldState: isExpected ? [] : old ?? [])
    }

    private mutating func dropMessages(of actor: ActorKey, through last: UInt64, _ output: inout Output) -> RepairAnswer
    {
        raise(to: .v6)
        var answer = RepairAnswer(result: .done)
        changeInbox(of: actor) { inbox in
            var id: UInt64 = 0
            while answer.number < RepairLimit.droppedMessages, let item = inbox.message(after: id), item.id <= last {
                id = item.id
                _ = item.isSetAside ? inbox.removeSetAside(id) : inbox.finish(id)
                answer.number += 1
            }
        }
        guard answer.number > 0 else { return answer }
        if jobs.hasOutcomes { jobs.startersWithOutcomes.append(actor) }
        wake(actor, &output)
        removeIfEmpty(actor.shard)
        renewEpoch(of: actor.shard)
        return answer
    }

    private mutating func replace(_ job: StoredJob, revision: UInt64) -> RepairAnswer {
        guard let record = jobs[job.id] else { return RepairAnswer(result: .absent) }
        guard record.job.stored.bytes.revision == revision else { return RepairAnswer(result: .changed) }
        guard record.claim == nil, !record.isFinished else { return RepairAnswer(result: .inUse) }
        let old = record.job
        jobs.change(job.id) {
            $0.job = StartedJob(job, starter: old.starter, number: old.number, startedAt: old.startedAt)
            $0.resume()
            if $0.isCancelled { $0.makeWaiting() }
        }
        return RepairAnswer(result: .done, number: 1)
    }

    // MARK: Kinds

    /// Why `removeKind` would be refused. It reads all jobs.
    package func obstacle(toRemoving kind: ClusterName, _ ownership: Ownership) -> RepairAnswer? {
        guard map.kinds[kind]?.hosts.isEmpty != false, runners(of: kind, ownership).isEmpty else {
            return RepairAnswer(result: .inUse)
        }
        // Their outcomes would bring the kind back.
        let count = jobRecords(startedBy: kind).count { !$0.isFinished }
        if count > 0 { return RepairAnswer(result: .hasJobs, number: UInt64(count)) }
        let isKnown = map.kinds[kind] != nil || jobs.kinds[kind] != nil || shards.keys.contains { $0.kind == kind }
        return isKnown ? nil : RepairAnswer(result: .absent)
    }

    private func jobRecords(startedBy kind: ClusterName) -> [JobRecord] {
        jobs.records.values.flatMap { $0.values.filter { $0.job.starter.kind == kind } }
    }

    private mutating func removeActors(of kind: ClusterName, _ ownership: Ownership, _ output: inout Output)
        -> RepairAnswer
    {
        if let refusal = obstacle(toRemoving: kind, ownership) { return refusal }
        for id in jobRecords(startedBy: kind).map(\.job.id).sorted() { jobs.discard(id) }
        map.kinds[kind] = nil
        return RepairAnswer(result: .done, number: removeShards(of: kind, &output))
    }

    /// A starter gets the outcome `cancelled`, if its message is stored.
    private mutating func removeJobs(of kind: ClusterName, _ ownership: Ownership, _ output: inout Output)
        -> RepairAnswer
    {
        if let refusal = obstacle(toRemoving: kind, ownership) { return refusal }
        let all = jobs.records.flatMap { $0.key.kind == kind ? Array($0.value.values) : [] }
        let unfinished = all.filter { !$0.isFinished }.map(\.job).sorted { $0.number < $1.number }
        for job in unfinished {
            if job.stored.cancellation.isEmpty {
                jobs.discard(job.id)
            } else {
                jobs.change(job.id) {
                    $0.isCancelled = true
                    $0.makeWaiting()
                }
            }
        }
        jobs.follow(ownership)
        return RepairAnswer(result: .done, number: UInt64(unfinished.count) + removeShards(of: kind, &output))
    }

    /// Returns the number of states.
    private mutating func removeShards(of kind: ClusterName, _ output: inout Output) -> UInt64 {
        var count = 0
        for index in 0..<ShardID.count {
            let shard = ShardID(kind: kind, index: index)
            let keys = shards[shard]?.states.keys.sorted() ?? []
            for key in keys {
                output.record(setState(nil, of: ActorKey(key, in: shard)))
            }
            for key in shards[shard]?.inboxes.keys.sorted() ?? [] {
                changeInbox(of: ActorKey(key, in: shard)) { $0 = Inbox() }
            }
            forgetRequests(of: shard)
            shards[shard] = nil
            count += keys.count
        }
        return UInt64(count)
    }

    // MARK: Imports

    /// A refusal discards the earlier parts too.
    private mutating func add(
        _ part: ImportPart,
        of request: Repair.Request,
        _ planned: Repair.Guard?,
        at now: Microseconds,
        _ ownership: Ownership,
        _ output: inout Output
    ) -> RepairAnswer {
        var earlier = repairs.takeImport(request)
        if part.lines.lowerBound == 1 { earlier = RepairTable.Import(request: request, kind: part.kind) }
        guard var all = earlier.take(), all.nextLine == part.lines.lowerBound, all.kind == part.kind else {
            return RepairAnswer(result: .lostImport)
        }
        for entry in part.entries {
            guard let first = all.add(entry) else { continue }
            return RepairAnswer(result: .duplicate, number: entry.line, otherLine: first.line)
        }
        guard all.entries.count <= RepairLimit.importKeys, all.contentBytes <= RepairLimit.importBytes else {
            return RepairAnswer(result: .tooLarge)
        }
        // An early refusal spares the operator the rest of the upload.
        if !part.replaces {
            let checked = part.isLast ? Array(all.entries.values) : part.entries
            let taken = checked.filter { state(of: ActorKey(kind: part.kind, key: $0.key)) != nil }
            if let line = taken.map(\.line).min() { return RepairAnswer(result: .exists, number: line) }
        }
        let answer = RepairAnswer(result: .done, number: UInt64(all.entries.count))
        guard part.isLast else {
            all.nextLine = part.lines.upperBound
            all.lastPartAt = now
            all.progress = part.progress
            if all.nextLine > 1 { repairs.keep(all) }
            return answer
        }
        if let planned, planned.basis != basis(ofImporting: all.entries.values, into: part.kind).value {
            return RepairAnswer(result: .changed)
        }
        var changedShards = Set<ShardID>()
        for entry in all.entries.values {
            let actor = ActorKey(kind: part.kind, key: entry.key)
            apply(.save(entry.state), to: actor, trace: [], at: now, ownership, &output)
            changedShards.insert(actor.shard)
        }
        for shard in changedShards.sorted() { renewEpoch(of: shard) }
        let firstKey = all.entries.values.min { $0.line < $1.line }?.key
        repairs.remember(request, file: planned?.content ?? firstKey?.bytes.revision ?? 0)
        return answer
    }
}
