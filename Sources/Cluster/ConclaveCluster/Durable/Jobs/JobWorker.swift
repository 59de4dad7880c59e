import Conclave
import ConclaveClusterState
import ConclaveCoding

/// The user's code for one kind of job, without its types.
struct JobCode: Sendable {
    /// A decoded job. Both functions return the message for its starter.
    struct Job {
        let run: (JobAttempt) async throws -> [UInt8]
        let end: (JobRecord.End, _ reason: [UInt8]) throws -> [UInt8]
    }

    /// Throws if this build lacks a field of the job, or would ignore one.
    let decode: @Sendable ([UInt8]) throws -> Job

    init<Input, Value, Message>(
        _ kind: JobKind<Input, Value, Message>,
        _ work: @escaping @Sendable (Input, JobAttempt) async throws -> Value,
        limitBytes: Int
    ) {
        decode = { bytes in
            let input = try WireFormat.decodeWhole(Input.self, from: bytes, context: nil, encodingContext: nil)
            return Job { attempt in
                let message = kind.message(input, .done(try await work(input, attempt)))
                do { return try encodeStored(message, as: "the message for a job's value", limit: limitBytes) } catch {
                    throw JobFailure("the work is done, but \(error)")
                }
            } end: { end, reason in
                let outcome: JobOutcome<Value> =
                    switch end {
                    case .failed: .failed(JobFailure(String(decoding: reason, as: UTF8.self)))
                    case .cancelled: .cancelled
                    case .crashed: .crashed
                    }
                return try encodeStored(kind.message(input, outcome), as: "the message for a job's outcome")
            }
        }
    }
}

/// One claim on this server. Its runner and its worker share it.
final class RunningClaim: Sendable {
    /// The job's record at the time of the claim.
    let record: JobRecord
    let token: UInt64
    let checkpoints: Checkpoints
    private let ended = Guarded<JobRunnerCore.Exit?>(nil)

    init(_ record: JobRecord, token: UInt64, clock: ActorClock) {
        self.record = record
        self.token = token
        checkpoints = Checkpoints(record.checkpoint, clock: clock)
    }

    var key: ClusterName { record.job.id.key }

    var hasResult: Bool { ended.withLock { $0 != nil } }

    func exit(after reason: ExitReason) -> JobRunnerCore.Exit {
        if let exit = ended.withLock({ $0 }) { return exit }
        return if case .failed(is ActorTrap) = reason { .trapped } else { .stopped }
    }

    fileprivate func end(_ exit: JobRunnerCore.Exit) { ended.withLock { $0 = exit } }
}

/// Runs the user's code for one claim, and stops. An actor, so that trap isolation applies, and a stop cancels it.
struct JobWorker: AsyncBehavior {
    let claim: RunningClaim
    let code: JobCode
    let instrument: (any DurableInstrument)?
    /// See `Surprise.Kind.lateAttempt`.
    let delay: Duration?
    let observer: AttemptObserver?

    func receive(_ message: consuming Begin, _ context: borrowing Context<Begin>) async {
        defer { context.stop() }
        if let delay {
            // A cancellation does not reach this task. Only the end of the system wakes it early.
            let system = context.system
            let sleep = Task(executorPreference: system.taskExecutor) { try await system.clock.sleep(for: delay) }
            guard case .success = await sleep.result else { return }
        }
        let job: JobCode.Job
        do { job = try code.decode(claim.record.job.stored.bytes) } catch { return claim.end(.unreadable(error)) }
        do {
            let message = try await run(job)
            claim.end(Task.isCancelled ? .returnedCancelled(message) : .returned(message))
        } catch { claim.end(.threw(error)) }
    }

    private func run(_ job: JobCode.Job) async throws -> [UInt8] {
        let record = claim.record
        if let end = record.end { return try job.end(end, record.lastError) }
        var attempt = JobAttempt(key: claim.key.text, number: Int(clamping: record.attempts), claim.checkpoints)
        attempt.observer = observer
        observer?.onStep(true)
        guard let instrument else { return try await job.run(attempt) }
        return try await instrument.observeAttempt(DurableWork(record.job)) { try await job.run(attempt) }
    }
}
