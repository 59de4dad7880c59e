import Conclave

/// One attempt on this server. Its runner and its worker share it.
final class RunningAttempt: Sendable {
    let job: ActorKey
    /// The job's failures before this attempt.
    let failures: Int
    private let ended = Guarded<Result<[UInt8], any Error>?>(nil)

    init(of job: ActorKey, failures: Int) {
        self.job = job
        self.failures = failures
    }

    /// The encoded message for the starter, or the work's error. Nil unless the work has returned.
    var result: Result<[UInt8], any Error>? { ended.withLock { $0 } }

    /// The report of a value or a trap, which counts even after a cancellation. Nil for any other end.
    func finalReport(after reason: ExitReason) -> JobReport? {
        switch (result, reason) {
        case (.success(let message)?, _): .done(message)
        case (nil, .failed(is ActorTrap)): .trapped
        default: nil
        }
    }

    fileprivate func end(_ result: Result<[UInt8], any Error>) { ended.withLock { $0 = result } }
}

/// Runs one attempt, and stops. An actor, so that trap isolation applies to the work, and a stop cancels it.
struct JobWorker<Job: DurableJob>: AsyncBehavior {
    struct Begin: RoutineMessage, Sendable {}

    let order: JobOrder<Job>
    let attempt: JobAttempt
    let work: JobWork<Job>
    let running: RunningAttempt
    let parts: ClusterParts

    func receive(_ message: consuming Begin, _ context: borrowing Context<Begin>) async {
        do {
            if let instrument = parts.durable.instrument {
                let observed = DurableWork(kind: Job.kind, key: attempt.key, trace: order.trace)
                running.end(.success(try await instrument.observeAttempt(observed, run)))
            } else {
                running.end(.success(try await run()))
            }
        } catch {
            running.end(.failure(error))
        }
        context.stop()
    }

    private func run() async throws -> [UInt8] {
        let message = order.job.message(for: .done(try await work.run(order.job, attempt)))
        do {
            return try encodeStored(message, as: "the message for a job's value", limit: parts.jobLimitBytes)
        } catch {
            throw JobFailure("the work is done, but \(error)")
        }
    }
}
