package import Conclave
import ConclaveClusterState
import ConclaveRaft
import ConclaveRemote
import RaftCore

// What a simulation reads from a server between two of its steps. No other thread may run actors meanwhile.
extension ActorCluster {
    /// What the durable actors and jobs wait for, according to this server's replica.
    package struct Agenda {
        /// Whether an attempt runs on this server, and its result can be committed.
        package var runsAttempt = false
        /// Whether this server and all members are active and connected, and nothing is overdue.
        package var isSettled = false
        /// The time until the next thing is due that is not due yet.
        package var next: Duration?
    }

    /// The interval at which the server looks for what is due.
    package var tick: Duration { .nanoseconds(local.times.tick) }

    /// Whether the actor is a part of the server, and not of the user's program.
    package func isOwn(_ actor: ActorHandle) -> Bool {
        if actor.behaviorType == JobRunner.self || actor == ActorHandle(actors.supervisor) { return true }
        if actor == ActorHandle(replica.raft.node) || actor == remote.topActor { return true }
        guard let parent = actor.parent, parent.behaviorType != SingletonHost.self else { return false }
        return isOwn(parent)
    }

    package var agenda: Agenda {
        guard let machine = replica.raft.simulatedReplica?.machine else { return Agenda() }
        let table = machine.durable
        let ownership = machine.state.ownership
        var times = table.shards.values.flatMap { $0.inboxes.values.compactMap(\.nextDue) }
        times += table.jobs.kinds.keys.compactMap { table.jobs.claimsAt($0, for: local.own, ownership) }
        // A cluster without durable actors and jobs proposes no command for them.
        if table.map.version.hasUpkeep { times += [table.reviewsJobsAt(ownership), table.upkeepAt].compactMap { $0 } }
        let now = replica.view.logTime
        let areConnected = ownership.memberships.allSatisfy {
            $0.phase == .active && localStatus.reaches($0.server, process: $0.process)
        }
        let isMember = localStatus.hasMajority && ownership.membership(of: local.own) != nil
        return Agenda(
            runsAttempt: isMember && table.jobs.kinds.values.contains { $0.claims[local.own] != nil },
            isSettled: isMember && areConnected && times.allSatisfy { $0 > now },
            next: times.filter { $0 > now }.min().map { .microseconds($0 - now) }
        )
    }

    /// Describes a wrong count in this server's replica. Nil if all are right, or if the server has failed.
    package var brokenTableInvariant: String? { replica.raft.simulatedReplica?.machine.durable.brokenInvariant }

    /// The messages that are set aside in this server's replica, sorted by their actors.
    package var setAside: [(kind: String, key: String, reason: String)] {
        let shards = replica.raft.simulatedReplica?.machine.durable.shards ?? [:]
        let items = shards.flatMap { shard, content in
            content.inboxes.flatMap { key, inbox in
                inbox.unresolved.map { (shard.kind.text, key.text, String(decoding: $0.reason, as: UTF8.self)) }
            }
        }
        return items.sorted(by: <).map { (kind: $0.0, key: $0.1, reason: $0.2) }
    }

    /// A sentence about each job that is paused in this server's replica, sorted.
    package var pausedJobs: [String] {
        let shards = replica.raft.simulatedReplica?.machine.durable.jobs.records ?? [:]
        let paused = shards.values.flatMap(\.values).filter { $0.state == .paused }
        let sentences = paused.map { record in
            let starter = "\(record.job.starter.kind.text)/\(record.job.starter.key.text)"
            let reason = record.end == nil ? String(decoding: record.lastError, as: UTF8.self) : "it makes no message"
            return "the job \(KindName(record.job.id.kind).name) of \(starter) is paused: \(reason)"
        }
        return sentences.sorted()
    }

    /// The state of a durable actor in this server's replica, which may be out of date. Nil if the server has failed.
    package func replicatedState(of type: (some DurableBehavior).Type, key: String) throws -> ReplicatedState? {
        guard let table = replica.raft.simulatedReplica?.machine.durable else { return nil }
        let actor = try ActorKey(kind: type.kind, key: key)
        return ReplicatedState(actor: actor, stored: table.state(of: actor))
    }
}

/// All that determines the value of a durable actor for one type.
package struct ReplicatedState: Equatable, Sendable {
    fileprivate let actor: ActorKey
    fileprivate let stored: StoredState?

    /// A value is shareable if it comes from stored bytes, and has decoded no instance of a class.
    package func decode<Actor: DurableBehavior>(as type: Actor.Type) throws -> (value: Actor, isShareable: Bool) {
        guard let stored else { return (Actor(), false) }
        let opened = try OpenedState<Actor>(stored, of: actor, willSave: false)
        return (opened.value, !opened.mayHoldObjects)
    }
}

extension DurableDirectory {
    /// A number that changes whenever an owner of this key fails.
    package func lastFailure(of key: String, kind: String) async throws -> UInt64 {
        let shard = try ActorKey(kind: kind, key: key).shard
        return try await read(.seconds(10)) { $0.map[shard].suspectThrough }
    }
}
