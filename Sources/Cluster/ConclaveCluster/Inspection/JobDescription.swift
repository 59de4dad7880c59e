import ConclaveClusterState
import ConclaveCoding
import ConclaveText
import RaftCore

// How jobs look to operators. A job has the shape of a durable actor.

extension JobRecord {
    /// The stored state as JSON. Programs read these names.
    ///
    /// It has `jobJSON`, if given, in place of the stored form of the job.
    func json(job jobJSON: String? = nil, among runners: [ServerProcess], time: LogTime) -> String {
        func object(_ fields: KeyValuePairs<String, String?>) -> String {
            "{" + fields.compactMap { name, value in value.map { "\"\(name)\":\($0)" } }.joined(separator: ",") + "}"
        }
        func text(_ bytes: [UInt8]) -> String? {
            bytes.isEmpty ? nil : String(decoding: bytes, as: UTF8.self).jsonQuoted
        }
        func process(_ holder: ServerProcess) -> String {
            object(["server": "\(holder.server.rawValue)", "process": "\(holder.process)", "epoch": "0"])
        }
        let startedAt = time.date(of: job.startedAt)
        let dueAt: Microseconds? = if case .delayed(let due) = state { time.date(of: due) } else { nil }
        let order = object([
            "job": jobJSON ?? untypedJSON(job.stored.bytes), "starterKind": text(job.starter.kind.bytes),
            "starterKey": text(job.starter.key.bytes), "trace": text(job.stored.trace),
        ])
        let status = object([
            "attempts": "\(attempts)", "failures": "\(failures)", "notBefore": "\(dueAt ?? startedAt)",
            "claim": claim.map { process($0.holder) },
            "lost": "[" + losses.map { process($0.process) }.joined(separator: ",") + "]",
            "isSuspect": "\(needsIsolation)", "isCancelled": "\(isCancelled)", "lastError": text(lastError),
            "state": phase(among: runners).rawValue.jsonQuoted, "startedAt": isoText(startedAt).jsonQuoted,
            "dueAt": dueAt.map { isoText($0).jsonQuoted },
            "lastEnding": history.lastEnding?.text.jsonQuoted,
            "lastServer": lastServer.map { "\($0.rawValue)" },
            "checkpoint": checkpoint.isEmpty ? nil : StoredCheckpoint(checkpoint).json,
        ])
        return object(["order": order, "status": status])
    }

    func phase(among runners: [ServerProcess]) -> JobFailureReport.State {
        switch state {
        case .waiting: JobsOfKind.isUnreadable(unreadableFor, for: runners) ? .unreadable : .waiting
        case .delayed: .delayed
        case .running: .running
        case .paused: .paused
        case .finished: .finished
        }
    }
}

extension DurableTable {
    /// The server that owns the actor or runs the job.
    func server(of actor: ActorKey, _ ownership: Ownership) -> NodeID? {
        jobs[actor]?.claim?.holder.server ?? ownership.membership(epoch: map[actor.shard].owner)?.server
    }
}
