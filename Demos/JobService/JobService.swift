// A service that runs jobs for many customers: a rate limit for each customer, retries, and a graceful shutdown.

import Conclave

struct Job: Hashable, Sendable {
    let customer: String
    let number: Int
}

/// The customer has submitted too many jobs.
struct RateLimited: Error { let retryAfter: Duration }

struct JobService: Sendable {
    private let pool: WorkerPool<Job, String>
    let customers: ActorRef<KeyedMessage<String, Customer.Message>>

    /// - Parameter perform: runs a job. Up to four run at once. A job that throws is retried up to twice.
    init(in system: ActorSystem, perform: @escaping @Sendable (Job) async throws -> String) throws {
        let options = PoolOptions(retries: 2)
        pool = try WorkerPool(workers: 4, in: system, name: "pool", options: options, perform: perform)
        // After a period without jobs, a customer's actor has nothing to remember.
        customers = try system.spawn("customers") { KeyedActors(idleTime: Customer.period) { _ in Customer() } }
    }

    /// Runs a job and returns its result.
    /// - Throws: `RateLimited`, `PoolError` or `AskError`.
    func run(_ job: Job) async throws -> String {
        try await customers.ask(job.customer, timeout: .seconds(60)) { .admit($0) }
        return try await pool.submit(job, timeout: .seconds(60))
    }

    /// Refuses new jobs and finishes the accepted ones.
    func drain() async throws { try await pool.drain() }
}

/// Admits at most `limit` jobs in any `period`.
struct Customer: Behavior {
    enum Message { case admit(Reply<Void>) }
    static let limit = 3
    static let period = Duration.seconds(60)

    /// When the admitted jobs stop counting, the earliest first.
    private var expiries: [ActorClock.Instant] = []

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .admit(let reply):
            let now = context.now
            expiries.removeAll { $0 <= now }
            guard expiries.count < Self.limit else {
                return reply(throwing: RateLimited(retryAfter: now.duration(to: expiries[0])))
            }
            expiries.append(now.advanced(by: Self.period))
            reply()
        }
    }
}
