import Conclave
import ConclaveClusterState
import ConclaveRemote
import RaftCore

/// The graceful stop of a server. `run` has its order, and `StopLimit` its times.
///
/// It runs before the server's other actors end, and also if one of them has failed. Asks then fail at once.
final class GracefulStop: Sendable {
    private let parts: ClusterParts
    private let membershipActor: ActorRef<MembershipActor.Message>
    private let names: ActorRef<NameRegistrar.Message>
    private let durable: DurableActors
    private let limit: StopLimit
    private let routers: RouterFlush
    private let peers: StoppingPeers

    private var local: LocalServer { parts.local }

    init(
        _ parts: ClusterParts,
        _ membershipActor: ActorRef<MembershipActor.Message>,
        _ names: ActorRef<NameRegistrar.Message>,
        _ durable: DurableActors
    ) {
        self.parts = parts
        self.membershipActor = membershipActor
        self.names = names
        self.durable = durable
        limit = StopLimit(parts.local, parts.localStatus)
        routers = RouterFlush(parts, limit)
        peers = StoppingPeers(parts)
    }

    func run() async {
        // 1. The program ends, and can use all references meanwhile.
        await endSingletons()
        await endNamedActors()

        // 2. The references pass on what they have accepted. Turns send through routers, so those come last.
        let drainLimit = limit.begin(.references)
        try? await durable.router.ask(timeout: .never) { .drain(drainLimit, $0) }
        await flushNotices(in: .references)
        await routers.empty(in: .references)
        await routers.relayAnswers()
        enter(.done)

        // 3. The server leaves. It keeps its durable actors for peers that are known to stop, and its vote for all.
        if peers.isAnyKnown { await stayForPeers() }
        async let stayed: Void = stayForPeers()
        await leave()
        await stayed
        // A further peer may have begun to stop meanwhile.
        if peers.isAnyKnown { await stayForPeers() }
        await limit.wait(in: .membership, patience: local.times.lease) { await self.take(.passLeadership) }
    }

    /// Lets the singletons finish their mail while the actors that the program has spawned before them still run.
    func finishSingletonsMail() async {
        async let _ = passBacklogsAtHalfTime()
        await runUntilFed()
        await routers.finishBacklogs()
    }

    /// Runs the stop up to the point at which the singletons have taken the messages in their routers. Closes nothing.
    private func runUntilFed() async {
        enter(.feeding)
        limit.begin(.program)
        if !parts.localStatus.isStopped {
            await parts.jobs.drain()
            await parts.distributedCalls.drain()
        }
        membershipActor.send(.limitSingletons)
        await routers.feedLocal()
    }

    private func take(_ step: Handover.Step) async {
        try? await membershipActor.ask(timeout: .never) { .stop(step, $0) }
    }

    /// Never goes back, although a shutdown that follows `stop` calls `runUntilFed` again.
    private func enter(_ stage: StopStage) {
        parts.localStatus.shared.withLock { $0.stage = max($0.stage ?? stage, stage) }
    }

    // MARK: The program

    private func endSingletons() async {
        async let _ = passBacklogsAtHalfTime()
        await runUntilFed()
        if routers.hasWork, await endsCluster() { await feedLastInstances() }
        await limit.wait(in: .program, isHopeless: isLeaseAtRisk) { await self.take(.close) }
        if await !limit.waitForProgram({ await self.take(.endSingletons) }) { await take(.hurry) }
    }

    /// The other half is for the hooks, for the start of the successors, and for the way of the mail to them.
    private func passBacklogsAtHalfTime() async {
        guard let time = limit.halfTime, !local.runsAlone else { return }
        do { try await local.system.clock.sleep(for: .nanoseconds(time.since(local.now))) } catch { return }
        guard await peers.majorityRemains() else { return }
        parts.localStatus.shared.withLock { $0.passesBacklogs = true }
        membershipActor.send(.check)
    }

    /// If the peers are silent, the hooks need the rest of the lease.
    @Sendable private func isLeaseAtRisk() -> Bool { parts.localStatus.isLeaseAtRisk }

    /// Whether no majority remains after this server and those that stop too.
    private func endsCluster() async -> Bool {
        let isLast = Guarded(false)
        let isAnswered = await limit.wait(in: .program, isHopeless: isLeaseAtRisk) { [peers] in
            if await !peers.majorityRemains() { isLast.withLock { $0 = true } }
        }
        return isAnswered && isLast.withLock { $0 }
    }

    /// No instance follows these, so they first get what other singletons, turns and stopping peers have for them.
    private func feedLastInstances() async {
        await feedInStep(.feeding, then: .finishing)
        await feedFromTurns()
        await routers.finishBacklogs()
        await feedInStep(.finishing, then: .working)
        // Callers that continue may keep the owner busy.
        await limit.wait(in: .program, patience: local.times.recheck, isHopeless: isLeaseAtRisk) { [durable] in
            try? await durable.owner.ask(timeout: .never) { .pauseInboxes($0) }
        }
        await feedFromTurns()
    }

    private func feedInStep(_ stage: StopStage, then next: StopStage) async {
        await flushTurns(patience: local.times.shortWait)
        await routers.feedAll()
        enter(next)
        await limit.waitForProgram(isHopeless: isLeaseAtRisk) { await self.peers.wait(through: stage) }
    }

    /// The messages of peers have had turns here meanwhile.
    private func feedFromTurns() async {
        await flushNotices(in: .program, isHopeless: isLeaseAtRisk)
        await routers.feedAll()
    }

    private func endNamedActors() async {
        if parts.replica.view.content.nameCount > 0 { await flushTurns(patience: local.times.lease) }
        let stop: @Sendable () async -> Void = { [names] in try? await names.ask(timeout: .never) { .stopHolders($0) } }
        if await limit.waitForProgram(stop) { return }
        // Without a shutdown, the wait has ended with the lease, which kills the actors.
        if local.system.shutdownPlan != nil { names.send(.hurryHolders) }
        await stop()
    }

    // MARK: Durable actors

    /// Waits for the turns of the messages that this server has accepted so far, and for what they send here.
    private func flushTurns(patience: Nanoseconds) async {
        await limit.waitForProgram(isHopeless: isLeaseAtRisk) { [durable] in
            try? await durable.router.ask(timeout: .never) { .awaitCalls(patience: patience, $0) }
        }
        await flushNotices(in: .program, isHopeless: isLeaseAtRisk)
    }

    /// Waits until the messages of the committed turns have reached their names, groups and routers.
    private func flushNotices(in part: StopLimit.Part, isHopeless: @escaping @Sendable () -> Bool = { false }) async {
        let sender = durable.noticeSender
        await limit.wait(in: part, progress: { UInt64(sender.waitingCount) }, isHopeless: isHopeless) {
            await sender.mailReceived()
        }
    }

    // MARK: The membership

    private func stayForPeers() async {
        // The peers have their own limits.
        await limit.wait(in: .peers, progress: { self.local.now.count }) {
            await self.peers.wait(through: .working, expectingOthersUntil: self.limit.endOfSpread)
        }
    }

    /// Only messages that are on their way get more than a lease.
    private func leave() async {
        await limit.wait(in: .membership, patience: local.times.lease) { await self.take(.leave) }
        // No peer then has a call in flight to the durable actors here, or sends another one.
        await limit.wait(in: .membership) { [durable] in
            try? await durable.owner.ask(timeout: .never) { .announceShutdown($0) }
        }
        // Turns have run here until now.
        await flushNotices(in: .membership)
        await routers.empty(in: .membership)
        routers.close()
        await flushConnections()
    }

    // MARK: Connections

    /// The end of an association discards what waits for it.
    private func flushConnections() async {
        await withTaskGroup(of: Void.self) { group in
            for peer in parts.links.remote.traffic {
                guard peer.queuedBytes > 0 || peer.unconfirmedBytes > 0 && !peer.isSilent else { continue }
                group.addTask { await self.flush(peer) }
            }
        }
    }

    private func flush(_ peer: RemoteTraffic) async {
        let server = peer.server
        // Senders that continue must not delay the stop for ever. Their messages may share frames with those that wait
        // now, so the stop waits for twice these bytes.
        let goal = peer.bytesSent + 2 * peer.queuedBytes
        let isFlushed = await limit.wait(
            in: .membership,
            needsMajority: false,
            progress: { [self] in
                let current = traffic(to: server)
                return UInt64(clamping: current.bytesSent - current.unconfirmedBytes)
            },
            isHopeless: { [self, end = local.now + local.times.operationTimeout] in
                local.now >= end && traffic(to: server).isSilent
            },
            for: { await self.waitForArrival(of: goal, at: server) }
        )
        let left = traffic(to: server)
        guard !isFlushed || left.process != peer.process && !parts.localStatus.isClosing(server) else { return }
        let bytes = isFlushed ? peer.queuedBytes + peer.unconfirmedBytes : left.queuedBytes + left.unconfirmedBytes
        let text = "the stop no longer waits for \(bytes) bytes of messages to \(server). They may be lost"
        local.log(.warning, text, ["bytes": "\(bytes)"])
    }

    private func waitForArrival(of goal: Int, at server: NodeID) async {
        while case let current = traffic(to: server), current.queuedBytes > 0, current.bytesSent < goal {
            do { try await local.system.clock.sleep(for: .milliseconds(10)) } catch { return }
        }
        await parts.links.remote.waitForArrival(at: server)
    }

    private func traffic(to server: NodeID) -> RemoteTraffic {
        parts.links.remote.traffic.first { $0.server == server } ?? RemoteTraffic(server: server)
    }
}
