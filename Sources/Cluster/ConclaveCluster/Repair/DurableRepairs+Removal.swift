import Conclave
import ConclaveClusterState

// Deleting a key, and removing a kind.
extension DurableRepairs {
    /// How often a deletion without a revision makes its plan, if the key's timers or jobs keep changing.
    private static let deletionAttempts = 8

    /// Deletes a key: its state, its timers, its jobs and their outcomes. An attempt that runs is cancelled.
    ///
    /// ```swift
    /// try await cluster.durableRepairs.delete("17", of: "order", requestID: "ticket-83")
    /// ```
    ///
    /// Other messages that wait or were set aside stay, and may store the key again. The plan lists them, and
    /// ``dropMessages(_:of:through:requestID:timeout:)`` removes them. With a revision, the state must still have it.
    /// It needs no type.
    ///
    /// - Throws: see ``DurableRepairs``.
    @discardableResult
    public func delete(
        _ key: String,
        of kind: String,
        revision: String? = nil,
        requestID: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Receipt {
        let actor = try ActorKey(kind: ClusterName(ofActors: kind), key: ClusterName(key, as: "a key"))
        let request = try Repair.Request(requestID, for: ["delete", kind, key])
        for _ in 1..<Self.deletionAttempts where revision == nil && requiredPlanID == nil {
            do { return try await delete(actor, revision: nil, request, timeout) } catch let error as ClusterError {
                guard error.reason == .conflict else { throw error }
            }
        }
        return try await delete(actor, revision: revision, request, timeout)
    }

    /// Removes all states, messages, timers and request ids of a kind, and its name.
    ///
    /// It is refused while a server hosts the kind, or while its actors have jobs. Without ``isForced``, it is also
    /// refused if messages of other turns wait or were set aside.
    @discardableResult
    public func removeKind(_ kind: String, requestID: String, timeout: Duration = .seconds(10)) async throws -> Receipt
    {
        try await remove(ClusterName(ofActors: kind), requestID: requestID, timeout)
    }

    /// Ends all jobs of a kind. It is refused while a server runs the kind.
    ///
    /// Each starter gets the outcome `cancelled`, unless ``DurableJob/preparesCancellation`` was false. It then gets
    /// none.
    @discardableResult
    public func removeJobKind(_ kind: String, requestID: String, timeout: Duration = .seconds(10)) async throws
        -> Receipt
    {
        try await remove(ClusterName(ofJob: kind), requestID: requestID, timeout)
    }

    private func delete(_ actor: ActorKey, revision: String?, _ request: Repair.Request, _ timeout: Duration)
        async throws -> Receipt
    {
        let found = try await read(unlessDone: request, timeout) {
            ($0.state(of: actor), $0.belongings(of: actor), $0.inbox(of: actor) ?? Inbox())
        }
        guard let (old, belongings, inbox) = found else { return Receipt(wasRepeated: true) }
        guard old != nil || belongings.timers.contains(where: { !$0.isSetAside }) else { throw Self.noState(actor) }
        guard revision == nil || revision == old?.bytes.revisionText else { throw Self.changed }
        var plan = Plan()
        plan.add(.removeKey, actor.key)
        for item in belongings.timers { plan.add(.removeTimer, item, of: actor.key) }
        for job in belongings.jobs { plan.add(.removeJob, job) }
        for item in belongings.outcomes { plan.add(.removeMessage, item, of: actor.key) }
        for item in inbox.allItems where item.timer == nil && item.job == nil {
            plan.add(.keepMessage, item, of: actor.key)
        }
        for job in belongings.keptJobs { plan.add(.keepJob, job) }
        let basis = belongings.basis.value
        plan.identify(request, basis, old?.bytes.revision ?? 0, 1)
        let receipt = Receipt(count: 1, plan: plan)
        guard try mayCommit(plan) else { return receipt }
        log(request, "deletes \(actor), with \(Self.fieldNames(of: old?.bytes))", plan, of: actor)
        let takesAnyState = revision == nil && requiredPlanID == nil
        let change = Repair.Change.delete(actor, revision: old?.bytes.revision ?? 0, isForced: takesAnyState)
        let repair = Repair(request: request, change: change, planned: Repair.Guard(basis: basis))
        return try await commit(repair, as: receipt, timeout)
    }

    private func remove(_ kind: ClusterName, requestID: String, _ timeout: Duration) async throws -> Receipt {
        let request = try Repair.Request(requestID, for: ["remove", kind.text])
        let found = try await read(unlessDone: request, timeout) { [replica = cluster.replica] table in
            (table.obstacle(toRemoving: kind, replica.view.content.ownership), table)
        }
        guard let (obstacle, table) = found else { return Receipt(wasRepeated: true) }
        if let obstacle { return try obstacle.receipt(for: .removeKind(kind)) }
        var plan = Plan()
        var count = 0
        var sends = 0
        for content in (0..<ShardID.count).compactMap({ table.shards[ShardID(kind: kind, index: $0)] }) {
            for key in content.states.keys.sorted() { plan.add(.removeKey, key) }
            count += content.states.count
            for (key, inbox) in content.inboxes.sorted(by: { $0.key < $1.key }) {
                let items = inbox.allItems
                for item in items { plan.add(item.timer == nil ? .removeMessage : .removeTimer, item, of: key) }
                sends += items.count { $0.timer == nil && $0.job == nil }
            }
        }
        guard sends == 0 || isForced || kind.isKindOfJob else {
            let advice = "Host the kind until they are handled, or force the removal (--force) to drop them"
            throw ClusterError(.conflict, "\(sends) messages for this kind wait or were set aside. \(advice)")
        }
        for job in table.jobs(endingWith: kind) {
            plan.add(kind.isKindOfJob && !job.stored.cancellation.isEmpty ? .cancelJob : .removeJob, job)
            if kind.isKindOfJob { count += 1 }
        }
        let basis = table.basis(ofRemoving: kind).value
        plan.identify(request, basis)
        let receipt = Receipt(count: count, plan: plan)
        guard try mayCommit(plan) else { return receipt }
        log(request, "removes the kind \(kind) with \(count) keys", plan, kind: kind)
        let repair = Repair(request: request, change: .removeKind(kind), planned: Repair.Guard(basis: basis))
        return try await commit(repair, as: receipt, timeout)
    }
}
