import Conclave
import ConclaveClusterState
import ConclaveRaft

// Connects `OwnerCore` to the replica, the log, the runners and the clocks.
extension DurableOwner {
    mutating func perform(_ effect: OwnerEffect, _ context: borrowing Context<Message>) {
        switch effect {
        case .load(let loads, let now):
            read(context) { table in .loaded(loads.map { ($0, LoadedActor($1, for: $2, at: now, from: table)) }) }
        case .readInboxes(let shards): readInboxes(of: shards, context.myself)
        case .readCapacities(let receivers): read(context) { .capacities($0.capacities(of: receivers)) }
        case .run(let batch, let needsIsolation): runners.start(batch, needsIsolation: needsIsolation, context)
        case .commit(let batch): commit(batch, context.myself)
        case .check(let check):
            let owner = context.myself
            let query = DurableQuery { owner.send(.checked(check.number, check.results(in: $0))) }
            // The replica of a server that runs alone has each command that was ever answered.
            if local.runsAlone { return replica.read(query) }
            replica.raft.read(QueryCompletion<ClusterMachine>(.durable(query)) { _ in })
        case .offer(let kind, let memberEpoch, let fields):
            let owner = context.myself
            let completion = CommandCompletion<ClusterMachine> {
                owner.send(.offered(kind, memberEpoch: memberEpoch, $0))
            }
            replica.raft.propose(DurableCommand.host(kind, memberEpoch: memberEpoch, fields).encoded, completion)
        case .upkeep(let command):
            let owner = context.myself
            replica.raft.propose(command.encoded, CommandCompletion<ClusterMachine> { owner.send(.upkept($0)) })
        case .release(let turns, let actor): releaser.release(turns, of: actor, to: &outboxes)
        case .finish(let call, let outcome): outboxes.add(outcome, of: call)
        case .passivate(let activations):
            let passivator = try? context.spawn(nil, options: SpawnOptions(restart: .temporary)) { Passivator() }
            passivator?.send(Passivator.Message(activations: activations))
        case .setAlarm(let delay): context.after(.microseconds(delay), send: .alarm)
        case .log(let level, let text, let actor?): local.log(level, about: actor, text)
        case .log(let level, let text, nil): local.log(level, text)
        }
    }

    private func read(_ context: borrowing Context<Message>, _ result: @escaping @Sendable (DurableTable) -> Message) {
        replica.read(DurableQuery { [owner = context.myself] in owner.send(result($0)) })
    }

    /// Sends one message for each shard, so that no array holds all inboxes. The due queue puts them in order.
    private func readInboxes(of shards: [ShardID], _ owner: ActorRef<Message>) {
        let query = DurableQuery { table in
            for shard in shards {
                let wakes = table.dueTimes(in: shard)
                if !wakes.isEmpty { owner.send(.wakes(wakes)) }
            }
        }
        replica.read(query)
    }

    private func commit(_ batch: CommitBatch, _ owner: ActorRef<Message>) {
        let lane = batch.lane
        let memberEpoch = batch.memberEpoch
        let sequence = batch.sequence
        let completion = CommandCompletion<ClusterMachine> { [replica] result in
            guard case .success(.committed) = result else { return owner.send(.proposed(lane, result)) }
            // With a full disk, the leader answers before this replica has the batch. The next turns load from here.
            replica.read(
                DurableQuery { table in
                    let isHere = table.lanes[memberEpoch].map { $0[lane].sequence >= sequence } ?? true
                    owner.send(.proposed(lane, isHere ? result : .failure(.timeout)))
                }
            )
        }
        replica.raft.propose(DurableCommand.commit(batch).encoded, completion)
    }
}

extension LocalReplica {
    var ownerTime: OwnerTime {
        let (logTime, timeOfDay) = view.steadyClock.now
        return OwnerTime(logTime: logTime, timeOfDay: timeOfDay, now: local.now)
    }

    /// Whether `Upkeep` may have to remove answers.
    var hasManyAnswers: Bool { raft.memoryLimit.map { view.answerBytes > $0.stateBytes / Upkeep.answerShare } ?? false }

    var ownerView: OwnerView {
        let content = view.content
        return OwnerView(
            content: content,
            members: memberStatus(content.ownership),
            hasAgreedTime: view.agreedTime != nil,
            isClockSettled: view.steadyClock.isSettled,
            stateBytes: raft.status.stateBytes,
            deletionBytes: view.sizes.deletionBytes,
            stateLimitBytes: raft.memoryLimit?.stateBytes
        )
    }
}

extension KindRegistry {
    func ownerSettings(on local: LocalServer) -> OwnerSettings {
        OwnerSettings(
            own: local.own,
            times: local.times,
            isOnlyReplica: local.runsAlone,
            retention: requestRetention,
            gateLimit: options.gateLimit,
            inboxLimit: options.inboxLimit,
            idleTicks: options.idleTicks
        )
    }
}
