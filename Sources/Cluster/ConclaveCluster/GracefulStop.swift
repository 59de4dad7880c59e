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
    /// How many messages each router had sent when a wait for it stalled.
    private let stalls = Guarded<[ClusterName: UInt64]>([:])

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
    }

    func run() async {
        // 1. The program ends, and can use all references meanwhile.
        await endJobsAndCalls()
        await forEachRoute(feedSingleton)
        // If the peers are silent, the hooks need the rest of the lease.
        await limit.wait(in: .program, isHopeless: { self.parts.localStatus.isLeaseAtRisk }) { await self.take(.close) }
        // The singletons have their own rules against a stall.
        if await !limit.wait(in: .program, progress: { self.local.now.count }, for: { await self.take(.endSingletons) })
        {
            await take(.dropMail)
        }
        try? await names.ask(timeout: .never) { .stopHolders($0) }

        // 2. The references pass on what they have accepted.
        let drainLimit = limit.begin(.references, waitsForMajority: local.system.shutdownPlan?.isAfterMail == true)
        async let calls: Void? = try? durable.router.ask(timeout: .never) { .drain(drainLimit, $0) }
        await forEachRoute(emptyRouter)
        await calls

        // 3. The server leaves. Only messages that are on their way get more than a lease.
        await limit.wait(in: .membership, patience: local.times.lease) { await self.take(.leave) }
        await limit.wait(in: .membership) { await self.closeRoutersOfPeers() }
        await flushConnections()
        await limit.wait(in: .membership, patience: local.times.lease) { await self.take(.passLeadership) }
    }

    /// Runs the stop up to the point at which a singleton has taken the messages in its router. Closes nothing.
    func runUntilFed(_ name: ClusterName, _ route: any AnyRoute) async {
        await endJobsAndCalls()
        await feedSingleton(name, route)
    }

    private func endJobsAndCalls() async {
        limit.begin(.program)
        guard !parts.localStatus.isStopped else { return }
        await parts.jobs.drain()
        await parts.distributedCalls.drain()
    }

    private func take(_ step: Handover.Step) async {
        try? await membershipActor.ask(timeout: .never) { .stop(step, $0) }
    }

    // MARK: Routers

    private func forEachRoute(_ body: @escaping @Sendable (ClusterName, any AnyRoute) async -> Void) async {
        await withTaskGroup(of: Void.self) { group in
            for (name, route) in parts.routes.sorted { group.addTask { await body(name, route) } }
        }
    }

    /// Lets a singleton that runs here, or may be about to, take what waits in its router.
    @Sendable private func feedSingleton(_ name: ClusterName, _ route: any AnyRoute) async {
        guard let patience = route.patience, stalls.withLock({ $0[name] }) != route.sentCount else { return }
        let isFed = await limit.wait(
            in: .program,
            patience: patience,
            progress: { route.sentCount },
            isHopeless: { [local, replica = parts.replica] in
                let ownership = replica.view.ownership
                return ownership.membership(epoch: ownership.singletons[name]?.owner).map { $0.holder != local.own }
                    == true
            },
            for: { await route.flush(isLast: false) }
        )
        if !isFed { stalls.withLock { $0[name] = route.sentCount } }
    }

    @Sendable private func emptyRouter(_ name: ClusterName, _ route: any AnyRoute) async {
        let reachedAt = Guarded(local.now)
        await limit.wait(
            in: .references,
            progress: { route.sentCount },
            isHopeless: { [self] in
                let ownership = parts.replica.view.ownership
                // A connection may be about to open, or a failed server about to be suspended.
                if canReach(name, ownership) { reachedAt.withLock { [now = local.now] in $0 = now } }
                return local.now >= reachedAt.withLock { $0 } + local.times.lease
            },
            for: { await route.flush(isLast: true) }
        )
        route.close()
        // A shutdown counts all dead letters itself.
        guard case let count = route.discardedCount, count > 0, local.system.shutdownPlan == nil else { return }
        let text = "\(count) messages for the singleton \(name) were dropped, because no other server can run it"
        local.system.publishAndPrint(LogLine(.warning, text, event: "messagesDropped", ["count": "\(count)"]))
    }

    /// Whether a server that this one reaches runs the singleton, or can take it over.
    private func canReach(_ name: ClusterName, _ ownership: Ownership) -> Bool {
        guard let placement = ownership.singletons[name] else { return false }
        let status = parts.localStatus
        if let owner = ownership.membership(epoch: placement.owner), status.isActive(owner) {
            return status.isOpen(owner)
        }
        return placement.candidates.contains { ownership.membership(epoch: $0).map(status.isOpen) == true }
    }

    /// Returns when no peer has a call in flight to the durable actors here, or sends another one.
    private func closeRoutersOfPeers() async {
        try? await durable.owner.ask(timeout: .never) { .announceShutdown($0) }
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
        local.log(.warning, text, ["bytes": "\(bytes)"], printed: true)
    }

    private func waitForArrival(of goal: Int, at server: NodeID) async {
        while case let current = traffic(to: server), current.queuedBytes > 0, current.bytesSent < goal {
            do { try await local.system.clock.sleep(for: .milliseconds(10)) } catch { return }
        }
        // Any answer shows that the earlier frames have arrived. After an error, the peer or the connection has ended.
        let address = RemoteAddress(server: server, process: 0, export: 0)
        _ = try? await parts.links.remote.inbox(at: server).ask(timeout: .never) { .isAlive(address, $0) }
    }

    private func traffic(to server: NodeID) -> RemoteTraffic {
        parts.links.remote.traffic.first { $0.server == server } ?? RemoteTraffic(server: server)
    }
}
