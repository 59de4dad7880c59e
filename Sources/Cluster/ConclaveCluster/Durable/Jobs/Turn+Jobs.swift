import ConclaveClusterState
import Synchronization

extension Turn {
    /// Starts a job once this turn is committed. Exactly one outcome comes back to this actor as a message.
    ///
    /// ```swift
    /// chargeKey = try turn.start(Charge(order: turn.key, cents: cents)).key
    /// ```
    ///
    /// The job waits until a server that has called `ActorCluster.run` for its type has a free slot. Jobs have no
    /// order. If this actor is deleted, no outcome comes: see ``delete(keepingJobs:)``.
    ///
    /// - Throws: `ClusterError`, with `limit` if the job exceeds 240 KiB.
    @discardableResult
    public mutating func start<Job: DurableJob>(_ job: Job) throws -> JobID where Job.Message == Actor.Message {
        try start(JobKind(Job.self), with: job)
    }

    /// Starts a job of this kind, as ``start(_:)`` does.
    ///
    /// - Throws: the errors of ``start(_:)``.
    @discardableResult
    public mutating func start<Input, Value>(_ kind: JobKind<Input, Value, Actor.Message>, with input: Input) throws
        -> JobID
    {
        let id = JobID(key: cluster?.jobs.nextKey() ?? TestTurnResources.nextJobKey(), kind: kind.name)
        let limit = cluster?.registry.options.jobLimitBytes ?? JobLimit.bytes
        let bytes = try encodeStored(input, as: "a job", limit: limit)
        // If this fails, it fails again at a cancellation, and the log then says why.
        let cancellation =
            kind.preparesCancellation ? try? encodeStored(kind.message(input, .cancelled)) : nil
        let trace = cluster?.registry.options.instrument?.boundedTrace ?? ""
        let job = StoredJob(try id.stored, bytes: bytes, trace: Array(trace.utf8), cancellation: cancellation ?? [])
        try add(.startJob(job))
        return id
    }

    /// Asks a job to end, once this turn is committed. Does nothing if the job already has its outcome.
    ///
    /// ```swift
    /// if let runningCharge { try turn.cancel(runningCharge) }
    /// ```
    ///
    /// A running attempt is cancelled. If it still returns a value, the outcome is `done`, and otherwise `cancelled`.
    public mutating func cancel(_ job: JobID) throws { try add(.cancelJob(job.stored)) }
}

extension JobID {
    var stored: ActorKey {
        get throws { try ActorKey(job: key, of: kind) }
    }
}

extension ActorKey {
    init(job key: String, of kind: String) throws(ClusterError) {
        try self.init(kind: ClusterName(ofJob: kind), key: ClusterName(key, as: "a job's key"))
    }
}
