import ConclaveCluster
import ConclaveClusterState
import ConclaveHTTP

/// A request that retries or discards a message, or retries or cancels a job.
struct Intervention: Equatable, Sendable {
    enum Change: Equatable, Sendable {
        case message(UInt64, discards: Bool)
        case job(JobIntervention, key: String, kind: String)
    }

    let change: Change
    let isDryRun: Bool
    let plan: String?

    /// Nil for other paths.
    init?(_ request: HTTPRequest, allowsChanges: Bool) throws(HTTPRefusal) {
        let isJob = ["/api/retry-job", "/api/cancel-job"].contains(request.path)
        guard isJob || ["/api/retry", "/api/discard"].contains(request.path) else { return nil }
        try request.require(.post)
        guard allowsChanges else { throw .readOnly }
        let query = try HTTPQuery(request.query, allowed: (isJob ? ["kind", "key"] : ["id"]) + ["dry-run", "plan"])
        if isJob {
            let key = try query.required("key")
            change = .job(
                request.path == "/api/retry-job" ? .retry : .cancel,
                key: key,
                kind: try query.required("kind")
            )
        } else {
            guard let id = try query.number("id", in: 1...Int.max) else {
                throw .badRequest("The parameter 'id' is missing.")
            }
            change = .message(UInt64(id), discards: request.path == "/api/discard")
        }
        isDryRun = try query.number("dry-run", in: 0...1) == 1
        plan = query["plan"]
    }

    func report(from cluster: ActorCluster, timeout: Duration) async throws -> InterventionReport {
        var repairs = cluster.durableRepairs
        repairs.isDryRun = isDryRun
        repairs.requiredPlanID = plan
        switch change {
        case .message(let id, let discards):
            let absent = HTTPRefusal.notFound("Message \(id) is not set aside. It may have been retried or discarded.")
            let found = try await cluster.durableActors.setAsideMessages(after: id - 1, limit: 1, timeout: timeout)
            guard let message = found.first, message.id == id else { throw absent }
            return try await report(orElse: absent) {
                try await repairs.resolve(message, discards: discards, timeout: timeout)
            }
        case .job(let intervention, let key, let kind):
            return try await report(orElse: .notFound("This job does not exist. It may have ended.")) {
                try await repairs.intervene(intervention, inJob: key, of: kind, timeout: timeout)
            }
        }
    }

    func report(orElse absent: HTTPRefusal, _ body: () async throws -> DurableRepairs.Plan?) async throws
        -> InterventionReport
    {
        let made: DurableRepairs.Plan?
        do { made = try await body() } catch let error as ClusterError where error.reason == .conflict {
            throw HTTPRefusal("409 Conflict", .sentence(error.description))
        } catch let error where !isDryRun && !RefusedChange.isProven(by: error) {
            throw HTTPRefusal("504 Gateway Timeout", "The change may or may not have been made. It is safe to repeat.")
        }
        guard let made else { throw absent }
        return InterventionReport(done: !isDryRun, plan: made)
    }
}
