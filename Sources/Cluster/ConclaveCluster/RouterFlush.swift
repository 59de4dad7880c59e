import Conclave
import ConclaveClusterState

/// The waits of a graceful stop for this server's routers. Any thread may use it.
final class RouterFlush: Sendable {
    private typealias Body = @Sendable (ClusterName, any AnyRoute) async -> Void

    private let parts: ClusterParts
    private let limit: StopLimit
    /// How many messages each router had sent when the program gave up a wait for it.
    private let stalls = Guarded<[ClusterName: UInt64]>([:])
    /// A watch that has given up outlasts its wait, so that the next wait for that router does not begin anew.
    private let lostWatches = Guarded<[ClusterName: PlacementWatch]>([:])

    private var local: LocalServer { parts.local }

    init(_ parts: ClusterParts, _ limit: StopLimit) {
        self.parts = parts
        self.limit = limit
    }

    /// Whether a singleton runs here or may be about to, or a router holds a message.
    var hasWork: Bool { parts.routes.sorted.contains { isHere($0, $1) || $1.hasMail } }

    /// Lets the singletons that run here, or may be about to, take what waits in their routers.
    func feedLocal() async {
        await forEachRoute { [self] name, route in
            guard isHere(name, route) else { return }
            let isFed = await feed(name, route) { [self] in !isHere(name, route) || passesBacklog(name, route) }
            if !isFed, isHere(name, route) { recordStall(name, route) }
        }
    }

    /// Lets all singletons take what waits in their routers. They may still move to this server.
    func feedAll() async {
        await forEachRoute { [self] name, route in
            let isOutOfReach = watch(name, route)
            let isFed = await feed(name, route) { [self] in
                !isHere(name, route) && (!hasCandidate(name) || isOutOfReach())
            }
            if !isFed { recordStall(name, route) }
        }
    }

    /// Lets the singletons that run here receive what is in their mailboxes. Each handler has its own limit.
    func finishBacklogs() async {
        await forEachRoute { [self] name, route in
            guard let instance = route.localInstance, instance.finishesMail else { return }
            await limit.waitForProgram(
                isHopeless: { self.passesBacklog(name, route) },
                { await instance.mailReceived() }
            )
        }
    }

    /// Passes on what the routers hold, and ends those that cannot. `sendWhenRoom` throws from now on.
    func empty(in part: StopLimit.Part) async {
        await forEachRoute { [self] name, route in
            let isEmpty = await limit.wait(in: part, progress: { route.sentCount }, isHopeless: watch(name, route)) {
                await route.handle.mailReceived(isLast: true)
            }
            if !isEmpty { route.close() }
        }
    }

    /// Stays for the answers to the asks that a singleton has left to its successor. No event announces their end.
    func relayAnswers() async {
        await forEachRoute { [self] _, route in
            guard route.passedAskCount > 0 else { return }
            await limit.wait(
                in: .references,
                progress: { UInt64(route.passedAskCount) },
                isHopeless: { route.passedAskCount == 0 }
            ) {
                try? await self.local.system.clock.sleep(for: .never)
            }
        }
    }

    func close() {
        for (name, route) in parts.routes.sorted {
            route.close()
            guard case let count = route.discardedCount, count > 0 else { continue }
            let text = "\(count) messages for the singleton \(name) were dropped, because no other server can run it"
            local.system.logLines.publish(LogLine(.warning, text, event: "messagesDropped", ["count": "\(count)"]))
        }
    }

    private func forEachRoute(_ body: @escaping Body) async {
        await withTaskGroup(of: Void.self) { group in
            for (name, route) in parts.routes.sorted { group.addTask { await body(name, route) } }
        }
    }

    private func feed(_ name: ClusterName, _ route: any AnyRoute, isHopeless: @escaping @Sendable () -> Bool) async
        -> Bool
    {
        guard !route.hasFailed, stalls.withLock({ $0[name] }) != route.sentCount else { return false }
        return await limit.wait(
            in: .program,
            progress: { route.sentCount },
            isHopeless: { route.hasFailed || isHopeless() },
            for: { await route.handle.mailReceived() }
        )
    }

    /// So that the waits for one router do not add up.
    private func recordStall(_ name: ClusterName, _ route: any AnyRoute) {
        stalls.withLock { $0[name] = route.sentCount }
    }

    // MARK: Where a singleton is

    private func isHere(_ name: ClusterName, _ route: any AnyRoute) -> Bool {
        let ownership = parts.replica.view.ownership
        let owner = ownership.membership(epoch: ownership.singletons[name]?.owner)
        return route.isOffered && (owner == nil || owner?.holder == local.own)
    }

    private func passesBacklog(_ name: ClusterName, _ route: any AnyRoute) -> Bool {
        parts.localStatus.passesBacklog(of: name, route, in: parts.replica.view.ownership)
    }

    private func hasCandidate(_ name: ClusterName) -> Bool {
        let ownership = parts.replica.view.ownership
        return ownership.singletons[name]?.candidates.contains {
            ownership.membership(epoch: $0).map(parts.localStatus.isActive) == true
        } == true
    }

    /// Returns a closure that tells whether no server will take the singleton's messages. Call it repeatedly.
    private func watch(_ name: ClusterName, _ route: any AnyRoute) -> @Sendable () -> Bool {
        let new = PlacementWatch(local.times, sentCount: route.sentCount, at: local.now)
        let watch = Guarded(lostWatches.withLock { $0[name] } ?? new)
        return { [self] in
            let ownership = parts.replica.view.ownership
            let status = parts.localStatus
            let placement = ownership.singletons[name]
            let owner = ownership.membership(epoch: placement?.owner).flatMap { status.isActive($0) ? $0 : nil }
            let takers = owner.map { [$0] } ?? placement?.candidates.compactMap(ownership.membership(epoch:)) ?? []
            let view = PlacementWatch.View(
                isReachable: takers.contains(where: status.isOpen),
                owner: owner?.epoch,
                token: placement?.token ?? 0,
                sentCount: route.sentCount
            )
            let lost = watch.withLock { [now = local.now] in $0.isHopeless(view, at: now) ? $0 : nil }
            lostWatches.withLock { $0[name] = lost }
            return lost != nil
        }
    }
}

/// Decides whether no server will take a router's messages. A pure value.
struct PlacementWatch {
    struct View {
        /// Whether a server that this one reaches runs the singleton, or can take it over.
        var isReachable: Bool
        /// Nil unless the owner is active.
        var owner: UInt64?
        var token: UInt64
        var sentCount: UInt64
    }

    private let times: LeaseTimes
    private var reachedAt: Nanoseconds
    private var sent: (count: UInt64, at: Nanoseconds)
    /// The first token of each owner since the last message was sent.
    private var tokens: [UInt64: UInt64] = [:]

    init(_ times: LeaseTimes, sentCount: UInt64, at now: Nanoseconds) {
        self.times = times
        reachedAt = now
        sent = (sentCount, now)
    }

    mutating func isHopeless(_ view: View, at now: Nanoseconds) -> Bool {
        if view.isReachable { reachedAt = now }
        // A connection may be about to open, or a failed server about to be suspended.
        if now >= reachedAt + times.lease { return true }
        if view.sentCount != sent.count {
            sent = (view.sentCount, now)
            tokens = [:]
        }
        guard let owner = view.owner else { return false }
        if tokens[owner] == nil { tokens[owner] = view.token }
        // A singleton that fails moves in turn. So when it returns to a server, all have tried it.
        return tokens[owner] != view.token && now >= sent.at + times.shortWait
    }
}
