import Conclave
import ConclaveClusterState
import ConclaveFaultSites
import ConclaveRaft
import RaftCore

extension MessageBug {
    /// Call this at each start of a server.
    package func start(on cluster: ActorCluster) throws {
        guard bug == .earlyEviction else { return }
        _ = try cluster.system.spawn { [replica = cluster.replica] in EarlyEvictor(replica: replica) }
    }

    func wrap(_ owner: DurableOwner) -> OwnerWithBug { OwnerWithBug(owner, bug) }

    func wrap(_ router: ActorRef<DurableRouter.Message>) -> ActorRef<DurableRouter.Message> {
        guard bug == .lateCall else { return router }
        return router.mapping(DurableRouter.Message.self) { message in
            guard case .send(let pending) = message else { return message }
            return .send(pending.withoutTimeout)
        }
    }
}

/// On the leader, proposes an eviction as soon as a membership is suspended.
private struct EarlyEvictor: Behavior {
    let replica: LocalReplica

    func started(_ context: borrowing Context<Void>) { replica.view.changes.subscribe(context.myself) { _ in () } }

    func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {
        guard replica.raft.status.current.role == .leader else { return }
        for membership in replica.view.ownership.memberships where membership.phase == .suspended {
            let command = ClusterCommand.evict(epoch: membership.epoch)
            // If this one fails, the `MembershipActor` evicts in time.
            replica.raft.propose(command.encoded, CommandCompletion<ClusterMachine> { _ in })
        }
    }
}

extension PendingCall {
    fileprivate var withoutTimeout: PendingCall {
        var changed = self
        changed.replies = replies.map { AlwaysAwaitedReply(reply: $0) }
        changed.call = Call(
            for: call.actor,
            request: call.request,
            message: call.message,
            expiresAt: .max,
            from: call.origin,
            number: call.number,
            trace: call.trace
        )
        return changed
    }
}

private struct AlwaysAwaitedReply: CallerReply {
    let reply: any CallerReply

    var isAwaited: Bool { true }
    var times: (remaining: Duration, timeout: Duration) { reply.times }

    func succeed(_ bytes: [UInt8]) { reply.succeed(bytes) }

    func fail(_ error: any Error) { reply.fail(error) }
}
