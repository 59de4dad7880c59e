import Conclave
package import ConclaveClusterState

// Retrying or discarding a message, and retrying or cancelling a job. A repetition is harmless without a request id.
//
// Each returns nil if the message or the job is gone. `RefusedChange.isProven` tells whether an error has changed
// nothing.
extension DurableRepairs {
    /// The message with an id never changes, so its id is its revision.
    package func resolve(_ message: DurableDirectory.SetAsideMessage, discards: Bool, timeout: Duration) async throws
        -> Plan?
    {
        let actor = try ActorKey(kind: message.kind, key: message.key)
        let inbox = try await read(timeout) { $0.inbox(of: actor) }
        guard let inbox, let item = inbox.unresolved.first(where: { $0.id == message.id }) else { return nil }
        let startsTimer = item.timer.map { inbox.timer(named: $0) == nil } == true
        let action: Plan.Action =
            discards ? (item.timer == nil ? .removeMessage : .removeTimer) : (startsTimer ? .startTimer : .retryMessage)
        let request = try Repair.Request("\(discards ? "discard" : "retry")-\(item.id)", for: [action.rawValue])
        var plan = Plan()
        plan.add(action, item, of: actor.key)
        plan.identify(request, item.id, item.message.revision)
        guard try mayCommit(plan) else { return plan }
        let summary = "\(discards ? "discards" : "retries") message \(item.id) of \(actor)"
        log(request, summary, plan, of: actor)
        return try await commit(plan, request) {
            try await cluster.resolve(message, discards: discards, timeout: timeout)
        }
    }

    /// The plan is empty if the job has finished, if a retry finds it running, or if it is cancelled a second time.
    package func intervene(_ intervention: JobIntervention, inJob key: String, of kind: String, timeout: Duration)
        async throws -> Plan?
    {
        let id = try ActorKey(job: key, of: kind)
        let (record, isOld) = try await read(timeout) {
            ($0.jobs[id], $0.state(of: id) != nil || $0.inbox(of: id) != nil)
        }
        guard record != nil || isOld else { return nil }
        let cancels = intervention == .cancel
        let action: Plan.Action = cancels ? .cancelJob : .runJob
        let request = try Repair.Request(cancels ? "cancel-job" : "retry-job", for: [action.rawValue, kind, key])
        var plan = Plan()
        if let record {
            let isSettled = record.isFinished || (cancels ? record.isCancelled : record.claim != nil)
            if !isSettled { plan.add(action, record.job) }
        } else {
            // It still has data format 4. The command converts it.
            plan.add(action, id.key)
        }
        plan.identify(request, record?.job.stored.bytes.revision ?? 0, UInt64(plan.steps.count))
        guard try mayCommit(plan), !plan.steps.isEmpty else { return plan }
        log(request, "\(cancels ? "cancels" : "retries") the job \(id)", plan, of: id)
        return try await commit(plan, request) {
            try await cluster.durableActors.intervene(intervention, inJob: key, of: kind, timeout: timeout)
        }
    }

    private func commit(_ plan: Plan, _ request: Repair.Request, _ change: () async throws -> Bool) async throws
        -> Plan?
    {
        do {
            if try await change() { return plan }
            _ = logged(ClusterError(.notFound, "the message or the job is gone"), request)
            return nil
        } catch {
            _ = logged(RefusedChange.isProven(by: error) ? error : ClusterError(.outcomeUnknown, "\(error)"), request)
            throw error
        }
    }
}
