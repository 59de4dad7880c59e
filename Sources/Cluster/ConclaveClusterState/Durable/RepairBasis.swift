/// A digest of all that a repair will change, in any order. Part of the stored format.
///
/// The server that makes the plan computes it, and the table computes it again before the change.
package struct RepairBasis: Codable, Sendable {
    package enum Part: UInt64 { case state = 1, message, timer, job, newState }

    package private(set) var value: UInt64 = 0

    package init() {}

    package mutating func add(_ part: Part, _ name: ClusterName, _ number: UInt64 = 0) {
        value &+= ((name.bytes.revision &+ part.rawValue).mixed &+ number).mixed
    }

    package mutating func add(_ entry: ImportPart.Entry, replacing old: StoredState?) {
        add(.newState, entry.key, entry.state.bytes.revision)
        if let old { add(.state, entry.key, old.bytes.revision) }
    }
}

/// What a key has besides its state, divided by what an operator's deletion does with it.
package struct KeyBelongings: Sendable {
    package let timers: [InboxItem]
    /// The messages with the outcomes of its jobs.
    package let outcomes: [InboxItem]
    package let jobs: [StartedJob]
    /// The jobs that have outlived an earlier deletion.
    package let keptJobs: [StartedJob]

    /// A timer counts by its name, because one that repeats gets a new id each time.
    package var basis: RepairBasis {
        var basis = RepairBasis()
        for name in timers.compactMap(\.timer) { basis.add(.timer, name) }
        for item in outcomes { if let kind = item.job { basis.add(.message, kind, item.id) } }
        for job in jobs { basis.add(.job, job.id.key, job.number) }
        return basis
    }
}

extension DurableTable {
    package func belongings(of actor: ActorKey) -> KeyBelongings {
        let inbox = inbox(of: actor) ?? Inbox()
        let records = jobs.started(by: actor, after: 0, limit: .max).records
        return KeyBelongings(
            timers: Array(inbox.timers) + inbox.setAsideTimers,
            outcomes: inbox.outcomes,
            jobs: records.filter { $0.bond == .attached }.map(\.job),
            keptJobs: records.filter { $0.bond != .attached }.map(\.job)
        )
    }

    /// The jobs that end when a kind of actor or of job is removed, the oldest first. It reads all jobs.
    package func jobs(endingWith kind: ClusterName) -> [StartedJob] {
        let records = jobs.records.values.flatMap { shard in
            shard.values.filter { $0.job.starter.kind == kind || $0.job.id.kind == kind && !$0.isFinished }
        }
        return records.map(\.job).sorted { $0.number < $1.number }
    }

    package func basis(ofRemoving kind: ClusterName) -> RepairBasis {
        var basis = RepairBasis()
        for (shard, content) in shards where shard.kind == kind {
            for (key, state) in content.states { basis.add(.state, key, state.bytes.revision) }
            for (key, inbox) in content.inboxes { for item in inbox.allItems { basis.add(.message, key, item.id) } }
        }
        for job in jobs(endingWith: kind) { basis.add(.job, job.id.key, job.number) }
        return basis
    }

    func basis(ofImporting entries: some Sequence<ImportPart.Entry>, into kind: ClusterName) -> RepairBasis {
        var basis = RepairBasis()
        for entry in entries { basis.add(entry, replacing: state(of: ActorKey(kind: kind, key: entry.key))) }
        return basis
    }
}
