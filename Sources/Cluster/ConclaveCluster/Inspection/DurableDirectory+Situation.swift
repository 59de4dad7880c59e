import ConclaveClusterState
public import RaftCore

#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

extension DurableDirectory {
    /// One actor.
    public struct Actor: Hashable, Sendable {
        /// The server that runs it. Nil if no active server hosts the kind.
        ///
        /// For a job that does not run at the moment, it is any server that runs its kind.
        public let owner: NodeID?
        /// The stored state as JSON, in which a `Decimal` is a number. Nil if the key has none.
        public let stateJSON: String?
        /// Sends that are committed, and are neither handled nor set aside.
        public let waitingMessages: Int
        /// The names of its timers, the earliest first.
        public let timers: [String]
        /// When a turn last changed the state, handled a stored message, or sent, started or cancelled something.
        ///
        /// A migration counts too. Turns that only read or that fail do not. Nil if the key has no state, or has had no
        /// such turn since its data had format 4, which lacks these times.
        public let lastTurn: Date?
        /// Why a turn last failed, even if later turns have succeeded.
        ///
        /// Each of a kind's 256 shards keeps the errors of the 64 keys that have failed last. A key without state and
        /// without stored messages keeps none.
        public let lastError: Failure?
        /// The first 100 stored messages: those that were set aside, then timers, then sends.
        public let inbox: [StoredMessage]
        /// The oldest 100 jobs that the actor has started, and whose outcomes are not in its inbox yet.
        public let jobs: [Job]
        /// The number of all such jobs.
        public let jobCount: Int
        /// The job itself, with its starter, if the key is that of a job.
        public let job: Job?
    }

    /// The whole situation of one key: its owner, state, last turn, last error, inbox and jobs.
    ///
    /// ```swift
    /// let stored = try await cluster.durableActors.actor(job.key, of: Order.kind)
    /// if let json = stored.stateJSON { try archive.save(job.key, json: json) }
    /// ```
    ///
    /// Without the actor's type, the JSON has each `Date` as its seconds since 2001.
    ///
    /// - Throws: `ClusterError`, for example if no majority answers within `timeout`; `CancellationError`.
    public func actor(_ key: String, of kind: String, timeout: Duration = .seconds(10)) async throws -> Actor {
        let actor = try ActorKey(kind: kind, key: key)
        return Actor(try await KeySituation(actor, jobLimit: Actor.listLimit, in: self, timeout: timeout), as: nil)
    }

    /// The whole situation of one key, with the JSON of your own types, and dates in ISO 8601.
    ///
    /// The call runs the `Codable` code of the state and of the stored messages in the caller's task.
    public func actor(_ key: String, as type: (some DurableBehavior).Type, timeout: Duration = .seconds(10))
        async throws -> Actor
    {
        let actor = try ActorKey(kind: type.kind, key: key)
        return Actor(try await KeySituation(actor, jobLimit: Actor.listLimit, in: self, timeout: timeout), as: type)
    }
}

// The parts of `DurableDirectory.Actor`.
extension DurableDirectory {
    /// Why a turn has failed.
    public struct Failure: Hashable, Sendable {
        /// The first 1,000 bytes of the error. It may hold text of the handler's error, which is not escaped.
        public let description: String
        /// Nil if only a message that was set aside has the error.
        public let date: Date?
    }

    /// A send or a timer in an inbox.
    public struct StoredMessage: Hashable, Sendable {
        /// Unique in the cluster.
        public let id: UInt64
        /// The timer's name. Nil for a send.
        public let timer: String?
        /// When a timer or the next attempt is due. Nil for a send that has not failed, and once it is set aside.
        public let due: Date?
        /// Nil unless the timer repeats.
        public let interval: Duration?
        /// Why it is listed as a ``SetAsideMessage``. Nil for other messages.
        public let setAsideReason: String?
        fileprivate let bytes: [UInt8]
        fileprivate let typedJSON: String?

        /// The message as JSON.
        public var messageJSON: String { typedJSON ?? untypedJSON(bytes) }
    }

    /// A job whose outcome is not in its starter's inbox yet.
    public struct Job: Hashable, Sendable {
        /// ``DurableJob/kind``.
        public let kind: String
        /// ``JobID/key``.
        public let key: String
        /// The kind of the durable actor that has started it.
        public let starterKind: String
        /// The key of the durable actor that has started the job.
        public let starterKey: String
        /// Nil for a job that still has data format 4.
        public let startedAt: Date?
        /// The attempts that have begun.
        public let attempts: Int
        /// The attempts that have failed.
        public let failures: Int
        /// Why the latest of these has failed, or why the job cannot continue. The text is not escaped.
        public let lastError: String?
        /// The server with the current attempt. Nil if none runs.
        public let server: NodeID?
        /// When the delay after a failed attempt ends. Nil at other times.
        public let retriesAt: Date?
        /// Whether it waits for ``DurableDirectory/retryJob(_:of:timeout:)``.
        public let isPaused: Bool
        /// Whether its starter or an operator has cancelled it.
        public let isCancelled: Bool
        fileprivate let checkpoint: [UInt8]

        /// The latest checkpoint as JSON, with dates in ISO 8601. Nil before the first.
        public var progressJSON: String? { checkpoint.isEmpty ? nil : StoredCheckpoint(checkpoint).json }
    }
}

extension DurableDirectory.Actor {
    static let listLimit = 100

    init(_ found: KeySituation, as type: (any DurableBehavior.Type)?) {
        func date(_ time: Microseconds) -> Date { Date(microseconds: found.time.date(of: time)) }
        func describe(_ record: JobRecord) -> DurableDirectory.Job {
            DurableDirectory.Job(
                kind: KindName(record.job.id.kind).name,
                key: record.job.id.key.text,
                starterKind: record.job.starter.kind.text,
                starterKey: record.job.starter.key.text,
                startedAt: record.job.startedAt == 0 ? nil : date(record.job.startedAt),
                attempts: Int(record.attempts),
                failures: Int(record.failures),
                lastError: record.errorText,
                server: record.claim?.holder.server,
                retriesAt: record.dueAt.map(date),
                isPaused: record.state == .paused,
                isCancelled: record.isCancelled,
                checkpoint: record.checkpoint
            )
        }
        owner = found.owner ?? found.runners.first?.server
        stateJSON =
            found.job?.json(among: found.runners, time: found.time)
            ?? found.state.map { type?.shownState($0)?.json ?? untypedJSON($0.bytes) }
        waitingMessages = found.inbox.mail.count
        timers = found.inbox.timers.compactMap { $0.timer?.text }
        lastTurn = found.lastTurn.map(date)
        lastError = found.lastError.map { .init(description: $0.text, date: $0.time.map(date)) }
        inbox = found.items.prefix(Self.listLimit).map { item in
            DurableDirectory.StoredMessage(
                id: item.id,
                timer: item.timer?.text,
                due: item.due == 0 || !item.reason.isEmpty ? nil : date(item.due),
                interval: item.interval == 0 ? nil : .microseconds(item.interval),
                setAsideReason: item.reason.isEmpty ? nil : String(decoding: item.reason, as: UTF8.self),
                bytes: item.message,
                typedJSON: type == nil || item.mayTrap ? nil : type?.shownMessage(item.message)?.json
            )
        }
        jobs = found.jobs.map(describe)
        jobCount = found.jobCount
        job = found.anyJob.map(describe)
    }
}
