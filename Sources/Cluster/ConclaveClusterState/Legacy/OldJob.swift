import ConclaveCoding
import RaftCore

/// Jobs as table version 1 stores them: each is a durable actor. See "Jobs of table version 1" in Internals/Formats.md.
///
/// There, the start or cancellation of a job is a send to such an actor. The first `upkeep` command takes the shards of
/// those actors away from their owners. That command and the next ones convert the actors into records, about 2,000 at
/// a time.
package enum OldJob {
    private struct Order: Decodable {
        let starterKind: String
        let starterKey: String
        let trace: String?
    }

    fileprivate struct Claim: Decodable {
        let server: UInt64
        let process: UInt64

        var holder: ServerProcess { ServerProcess(server: NodeID(server), process: process) }
    }

    fileprivate struct Status: Decodable {
        let attempts: UInt64
        let failures: UInt64
        /// In microseconds.
        let notBefore: UInt64
        let claim: Claim?
        let lost: [Claim]
        let isSuspect: Bool
        let isCancelled: Bool
        let lastError: String?
    }

    fileprivate enum End: Decodable {
        case done([UInt8])
        case failed(String)
        case cancelled
        case crashed
    }

    /// The record for the state and the inbox of such an actor. Nil if they hold no job, as after a late cancellation.
    ///
    /// - Parameter number: for the job and for its claim.
    package static func record(
        _ id: ActorKey,
        _ state: StoredState?,
        _ inbox: Inbox?,
        number: UInt64,
        at now: Microseconds
    )
        -> JobRecord?
    {
        func order(_ path: [String], in bytes: [UInt8]) -> JobRecord? {
            guard let order = read(Order.self, path, in: bytes), let job = WireFormat.field(path + ["job"], in: bytes),
                let kind = ClusterName(bytes: order.starterKind.utf8),
                let key = ClusterName(bytes: order.starterKey.utf8)
            else { return nil }
            let starter = ActorKey(kind: kind, key: key)
            let stored = StoredJob(id, bytes: job, trace: Array((order.trace ?? "").utf8))
            return JobRecord(job: StartedJob(stored, starter: starter, number: number, startedAt: now))
        }
        var record = state.flatMap { order(["order"], in: $0.bytes) }
        if let state, let status = read(Status.self, ["status"], in: state.bytes) { record?.take(status, at: now) }
        for item in inbox.map({ Array($0.setAside) + $0.mail }) ?? [] {
            if let end = read(End.self, ["deliver", "_1"], in: item.message) {
                record = order(["deliver", "_0"], in: item.message)
                record?.take(end, wasSetAside: !item.reason.isEmpty)
            } else if record == nil {
                record = order(["start", "_0"], in: item.message)
            } else if isCancellation(item.message), record?.end == nil {
                record?.cancel()
            }
        }
        return record
    }

    static func isCancellation(_ message: [UInt8]) -> Bool { WireFormat.field(["cancel"], in: message) != nil }

    private static func read<Value: Decodable>(_ type: Value.Type, _ path: [String], in bytes: [UInt8]) -> Value? {
        try? WireFormat.field(path, in: bytes)?.withUnsafeBytes { try WireFormat.decode(type, from: $0, context: nil) }
    }
}

extension JobRecord {
    fileprivate mutating func take(_ status: OldJob.Status, at now: Microseconds) {
        attempts = min(status.attempts, DurableLimit.number)
        failures = min(status.failures, DurableLimit.number)
        lastError = status.lastError?.shortened ?? []
        needsIsolation = status.isSuspect
        // There, the third attempt always ran apart from other suspects.
        losses = status.lost.prefix(3).enumerated().map {
            JobLoss(process: $1.holder, company: $0 == 2 ? .noSuspect : .others)
        }
        if let claim = status.claim {
            state = .running(JobClaim(holder: claim.holder, token: job.number, grantedAt: now, takesSlot: true))
        } else if status.notBefore > now.count {
            state = .delayed(until: min(Microseconds(count: status.notBefore), DurableLimit.time))
        }
        if status.isCancelled { cancel() }
    }

    fileprivate mutating func take(_ end: OldJob.End, wasSetAside: Bool) {
        switch end {
        case .done(let message): return state = .finished(message)
        case .failed(let reason):
            lastError = reason.shortened
            endWithoutValue(.failed)
        case .cancelled: endWithoutValue(.cancelled)
        case .crashed: endWithoutValue(.crashed)
        }
        guard wasSetAside else { return }
        state = .paused
        needsIsolation = true
    }
}
