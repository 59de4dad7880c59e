import Conclave
import ConclaveClusterState
import RaftCore

/// Decides where and when a server's calls go, and keeps each until it has an outcome. A pure value.
///
/// Pass any number of events, then call `dispatch` until it returns true, and then perform the effects.
///
/// An ask is *abandoned* once its caller has stopped waiting, and is then neither sent nor resent. Only the actor may
/// read a reply. So before `add`, `dispatch` or `tick`, it checks the affected calls and passes the abandoned ones.
struct RouterCore {
    enum Effect {
        /// Free the call's capacity, and answer its caller. Each call ends exactly once. These effects come first.
        case end(PendingCall, CallOutcome)
        case send([RoutedCall], to: ServerProcess)
        /// Call `flush` after the events that wait. Their calls then share one frame to each server.
        case requestFlush
        /// Call `connected` if this process can be reached.
        case connect(ServerProcess)
        /// Tell a server that stops that nothing is in flight to it.
        case settle(ServerProcess)
        /// Let a caller of `sendWhenRoom` continue.
        case accept(CapacityTicket)
        case reportDiscarded(count: Int, inFlightCount: Int, reason: String)
    }

    /// A link lasts as long as its connection, so that no call follows a lost one unnoticed.
    private struct Link {
        let server: ServerProcess
        var calls: [RoutedCall] = []
        /// The server stops.
        var isClosed: Bool
        var needsSettled = false
    }

    /// Only `Effect.end`.
    private var endings: [Effect] = []
    private var effects: [Effect] = []
    private let own: ServerProcess
    private let times: LeaseTimes
    private(set) var shards = ShardMap()
    private var ownership = Ownership()
    private var keys: KeyQueues
    /// The calls that have left `keys`, between two rounds of `dispatch`.
    private var dequeued: [PendingCall] = []
    /// The calls that have passed `keys`. Each is in flight, or waits in its route.
    private(set) var pendingCalls: [UInt64: PendingCall] = [:]
    private var routes: [RouteID: ShardRoute] = [:]
    /// The routes of single keys. Each ends at a tick at which it has no calls.
    private var keyRoutes: Set<RouteID> = []
    /// Invariant: has each route whose waiting calls are free to leave.
    private var changed: [RouteID] = []
    private var links: [Link] = []
    /// Each server's last process that has announced its stop. It gets no further call, even on a new connection.
    private var stopping: [NodeID: ServerProcess] = [:]
    /// The owners without a link that calls have needed since the last `dispatch`.
    private var unlinked: [ServerProcess] = []
    /// Set once this server stops.
    private var drainLimit: DrainLimit?

    init(own: ServerProcess, _ times: LeaseTimes, _ options: DurableOptions) {
        self.own = own
        self.times = times
        keys = KeyQueues(options)
    }

    /// The kinds that have calls and no host. Empty while this server is no active member.
    var unhostedKinds: Set<ClusterName> {
        guard !pendingCalls.isEmpty, ownership.membership(of: own)?.phase == .active else { return [] }
        return Set(routes.compactMap { $1.hasWaitingCalls && shards[$0.shard].owner == 0 ? $0.shard.kind : nil })
    }

    /// Exchanges the pending effects with an empty buffer, so that both keep their memory.
    /// The endings come first: `CallAdmission.free` reads no further.
    mutating func takeEffects(into effects: inout [Effect]) {
        precondition(effects.isEmpty, "the actor has not performed all effects")
        precondition(dequeued.isEmpty, "`dispatch` needs another round")
        swap(&endings, &effects)
        guard !self.effects.isEmpty else { return }
        effects.append(contentsOf: self.effects)
        self.effects.clear()
    }

    // MARK: Calls that may be abandoned

    /// The waiting calls that `add` would send before this one.
    func calls(aheadOf pending: PendingCall) -> [PendingCall] {
        guard !changed.isEmpty, keys.isOpen(pending.slot) else { return [] }
        return readyCalls(on: hasKeyRoute(pending) ? pending.keyRoute : pending.route)
    }

    /// The calls that the next round of `dispatch` moves.
    var callsToDispatch: [PendingCall] {
        guard !changed.isEmpty else { return dequeued }
        return Set(changed.lazy.filter { routes[$0]?.hasWaitingCalls == true }).flatMap(readyCalls)
    }

    /// Includes each ask that is not in flight.
    var callsToExpire: FlattenSequence<[ArraySlice<PendingCall>]> {
        (keys.waitingAsks + [pendingCalls.values.filter { !$0.isInFlight }[...]]).joined()
    }

    /// The route's waiting calls, if they can leave now.
    private func readyCalls(on id: RouteID) -> [PendingCall] {
        guard let route = routes[id], route.hasWaitingCalls else { return [] }
        let shard = shards[id.shard]
        guard route.isOpen(epoch: shard.epoch), destination(owner: shard.owner) != nil else { return [] }
        return route.waiting.compactMap { pendingCalls[$0] }
    }

    // MARK: Events

    /// - Parameter abandoned: among this call and `calls(aheadOf:)`.
    mutating func add(_ pending: consuming PendingCall, abandoned: Set<UInt64>) {
        if keys.admit(pending) { route(pending, abandoned) }
    }

    /// Ends a call instead of adding it.
    mutating func reject(_ pending: PendingCall, with error: ClusterError) {
        endings.append(.end(pending, .failed(error)))
    }

    mutating func recordOutcome(
        _ number: UInt64,
        _ outcome: CallOutcome,
        from sender: ServerProcess,
        at now: Nanoseconds
    ) {
        drainLimit?.recordProgress(at: now)
        guard var pending = pendingCalls.removeValue(forKey: number) else { return }
        let id = pending.route
        guard pending.isInFlight, let route = routes.index(forKey: id), routes.values[route].isAimed(at: sender) else {
            return pendingCalls[number] = pending
        }
        let wasRefused = if case .moved = outcome { true } else { false }
        if routes.values[route].recordOutcome(number, wasRefused: wasRefused) { changed.append(id) }
        guard wasRefused else { return finish(pending, outcome) }
        pending.isInFlight = false
        pendingCalls[number] = pending
    }

    mutating func connected(to server: ServerProcess) {
        precondition(link(to: server) == nil, "a server has two links")
        links.append(Link(server: server, isClosed: stopping[server.server] == server))
        changed = busyRoutes
    }

    mutating func disconnected(from server: ServerProcess) {
        links.removeAll { $0.server == server }
        giveUp(busyRoutes.filter { routes[$0]?.isAimed(at: server) == true })
    }

    mutating func recordShutdown(of server: ServerProcess) {
        stopping[server.server] = server
        guard let index = link(to: server) else { return }
        links[index].isClosed = true
        links[index].needsSettled = true
    }

    /// Takes the replica's placement. Call this at each tick too, and when a connection opens.
    mutating func follow(_ shards: ShardMap, _ ownership: Ownership, at now: Nanoseconds) {
        self.shards = shards
        self.ownership = ownership
        changed = busyRoutes
        var overdue: [RouteID] = []
        for id in changed {
            let isOverdue = routes[id]?.isOverdue(
                epoch: shards[id.shard].epoch,
                ownership,
                at: now,
                timeout: times.lease
            )
            if isOverdue == true { overdue.append(id) }
        }
        guard !overdue.isEmpty else { return }
        let keptRoutes = keepAcceptedCalls(of: Set(overdue), at: now)
        giveUp(overdue.filter { !keptRoutes.contains($0) })
    }

    /// - Parameter abandoned: among `callsToExpire`.
    mutating func tick(abandoned: Set<UInt64>) {
        assert(isConsistent, "the routes do not match the calls")
        if !abandoned.isEmpty {
            for id in busyRoutes {
                for number in routes[id]?.removeWaiting(where: abandoned.contains) ?? [] { finish(number, .timedOut) }
            }
            let queued = keys.removeWaiting(onlyAsks: true) { abandoned.contains($0.call.number) }
            for pending in queued { endings.append(.end(pending, .timedOut)) }
        }
        removeIdleKeyRoutes()
    }

    /// Refuses the asks that are due, and still wait for their key's window.
    mutating func refuseLateCalls(at now: Nanoseconds) {
        guard keys.waitingCount > 0 else { return }
        for pending in keys.removeWaiting(onlyAsks: true, where: { $0.call.dueAt <= now }) {
            endings.append(.end(pending, .timedOut))
        }
    }

    /// Lets the calls leave that the events have freed. Returns false if another round must follow before any event.
    ///
    /// - Parameter abandoned: among `callsToDispatch`.
    mutating func dispatch(abandoned: Set<UInt64>) -> Bool {
        for id in changed where routes[id]?.hasWaitingCalls == true { _ = dispatch(id, with: nil, abandoned) }
        changed.removeAll(keepingCapacity: true)
        for pending in dequeued { route(pending, abandoned) }
        dequeued = keys.takeDispatched()
        guard dequeued.isEmpty else { return false }
        precondition(pendingCalls.isEmpty == keys.isEmpty, "the windows do not match the calls")
        for index in links.indices {
            let server = links[index].server
            if !links[index].calls.isEmpty { effects.append(server == own ? takeCalls(index) : .requestFlush) }
            guard links[index].needsSettled,
                !routes.values.contains(where: { $0.hasCallsInFlight && $0.isAimed(at: server) })
            else { continue }
            links[index].needsSettled = false
            effects.append(.settle(server))
        }
        while let server = unlinked.popLast() { effects.append(.connect(server)) }
        return true
    }

    mutating func flush() {
        for index in links.indices where !links[index].calls.isEmpty { effects.append(takeCalls(index)) }
    }

    // MARK: Stopping

    mutating func beginDrain(_ limit: DrainLimit) { drainLimit = limit }

    /// Call this at each tick while a stop waits for the calls.
    mutating func checkDrain(at now: Nanoseconds, hasMajority: Bool, hasFailed: Bool) {
        guard let reason = drainLimit?.reasonToGiveUp(at: now, hasMajority: hasMajority, hasFailed: hasFailed) else {
            return
        }
        failAll(because: reason)
    }

    mutating func failAll(because reason: String) {
        let count = pendingCalls.count + keys.waitingCount
        guard count > 0 else { return }
        let inFlightCount = pendingCalls.values.count { $0.isInFlight }
        effects.append(.reportDiscarded(count: count, inFlightCount: inFlightCount, reason: reason))
        giveUp(busyRoutes)
        for id in busyRoutes { _ = routes[id]?.removeWaiting { _ in true } }
        for number in pendingCalls.keys.sorted() { finish(number, .failed(.stopped)) }
        for pending in keys.removeWaiting(onlyAsks: false, where: { _ in true }) {
            endings.append(.end(pending, .failed(.stopped)))
        }
    }

    // MARK: Routes

    /// Whether the routes count exactly the calls in flight and list exactly the others, and `changed` lacks none.
    var isConsistent: Bool {
        let calls = Dictionary(grouping: pendingCalls.values, by: \.route)
        guard routes.values.count(where: { $0.hasCallsInFlight || $0.hasWaitingCalls }) == calls.count else {
            return false
        }
        return calls.allSatisfy { id, calls in
            let waiting = calls.filter { !$0.isInFlight }.map(\.call.number).sorted()
            guard readyCalls(on: id).isEmpty || changed.contains(id) else { return false }
            return routes[id]?.waiting.sorted() == waiting && routes[id]?.inFlightCount == calls.count - waiting.count
        }
    }

    private var busyRoutes: [RouteID] { Set(pendingCalls.values.map(\.route)).sorted() }

    private func link(to server: ServerProcess) -> Int? { links.indices.first { links[$0].server == server } }

    private func hasKeyRoute(_ pending: PendingCall) -> Bool {
        !keyRoutes.isEmpty && keyRoutes.contains(pending.keyRoute)
    }

    private mutating func takeCalls(_ index: Int) -> Effect {
        .send(exchange(&links[index].calls, with: []), to: links[index].server)
    }

    private mutating func route(_ pending: consuming PendingCall, _ abandoned: Set<UInt64>) {
        // The sender of a call that exceeds a whole window waits for the outcome. That limits large calls to many keys.
        if case .sendWhenRoom(let ticket?) = pending.claim, pending.call.weight <= keys.window {
            pending.claim = .sendWhenRoom(nil)
            effects.append(.accept(ticket))
        }
        guard !abandoned.contains(pending.call.number) else { return finish(pending, .timedOut) }
        pending.hasKeyRoute = hasKeyRoute(pending)
        pending.isInFlight = dispatch(pending.route, with: pending.call, abandoned)
        let number = pending.call.number
        let replaced = pendingCalls.updateValue(pending, forKey: number)
        precondition(replaced == nil, "two calls have the same number")
    }

    /// Sends the waiting calls of a route, and then `new`. Returns false if they all must wait.
    private mutating func dispatch(_ id: RouteID, with new: Call?, _ abandoned: Set<UInt64>) -> Bool {
        let shard = shards[id.shard]
        guard let (owner, index) = destination(owner: shard.owner),
            let waiting = routes[id, default: ShardRoute()]
                .dispatch(newCount: new == nil ? 0 : 1, epoch: shard.epoch, owner: owner)
        else {
            requestMissingLink(owner: shard.owner)
            if let new { routes[id, default: ShardRoute()].hold(new.number) }
            return false
        }
        if links[index].calls.isEmpty { links[index].calls.reserveCapacity(Packet.usualCount) }
        for number in waiting {
            guard !abandoned.contains(number) else {
                _ = routes[id]?.recordOutcome(number, wasRefused: false)
                finish(number, .timedOut)
                continue
            }
            pendingCalls[number]?.isInFlight = true
            if let call = pendingCalls[number]?.call { links[index].calls.append((call, shard.epoch)) }
        }
        if let new { links[index].calls.append((new, shard.epoch)) }
        return true
    }

    /// The member with this epoch and the index of its link, if that link is open.
    private func destination(owner epoch: UInt64) -> (owner: MembershipEntry, link: Int)? {
        guard let owner = ownership.membership(epoch: epoch), let index = link(to: owner.holder) else { return nil }
        return links[index].isClosed ? nil : (owner, index)
    }

    private mutating func requestMissingLink(owner epoch: UInt64) {
        guard let server = ownership.membership(epoch: epoch)?.holder, link(to: server) == nil else { return }
        if stopping[server.server] != server, !unlinked.contains(server) { unlinked.append(server) }
    }

    /// Gives a route of its own to each key that has an accepted call in flight, and returns these routes. Such a call
    /// waits for its former owner as long as the connection lasts, but at most 15 leases.
    private mutating func keepAcceptedCalls(of overdue: Set<RouteID>, at now: Nanoseconds) -> Set<RouteID> {
        var keptRoutes: Set<RouteID> = []
        for pending in pendingCalls.values where pending.isInFlight && pending.sender != .unconfirmed {
            guard overdue.contains(pending.route), let movedAt = routes[pending.route]?.movedAt else { continue }
            if now < movedAt + times.longWait { keptRoutes.insert(pending.keyRoute) }
        }
        guard !keptRoutes.isSubset(of: keyRoutes) else { return keptRoutes }
        let leaving = pendingCalls.filter { !$1.hasKeyRoute && keptRoutes.contains($1.keyRoute) }
        for (number, pending) in leaving {
            if keyRoutes.insert(pending.keyRoute).inserted {
                routes[pending.keyRoute] = routes[pending.route]?.branch()
            }
            routes[pending.keyRoute]?.adopt(number, isInFlight: pending.isInFlight)
            pendingCalls[number]?.hasKeyRoute = true
        }
        for id in overdue where id.key == nil { _ = routes[id]?.removeWaiting { leaving[$0] != nil } }
        return keptRoutes
    }

    private mutating func removeIdleKeyRoutes() {
        for id in keyRoutes where routes[id]?.hasCallsInFlight != true && routes[id]?.hasWaitingCalls != true {
            routes[id] = nil
            keyRoutes.remove(id)
        }
    }

    /// Fails the calls in flight on these routes.
    private mutating func giveUp(_ ids: [RouteID]) {
        guard !ids.isEmpty else { return }
        let givenUp = Set(ids)
        let lost = pendingCalls.filter { $0.value.isInFlight && givenUp.contains($0.value.route) }
        for number in lost.keys.sorted() { finish(number, .failed(.outcomeUnknown)) }
        for id in ids { routes[id]?.giveUp() }
        changed += ids
    }

    private mutating func finish(_ number: UInt64, _ outcome: CallOutcome) {
        if let pending = pendingCalls.removeValue(forKey: number) { finish(pending, outcome) }
    }

    /// Ends a call that has passed `keys`.
    private mutating func finish(_ pending: PendingCall, _ outcome: CallOutcome) {
        keys.finish(pending)
        endings.append(.end(pending, outcome))
    }
}

extension CallOutcome {
    /// The ask's turn has not started in time, and never will. See `TooLate`.
    static let timedOut = failed(ClusterError(.timeout, "the ask has timed out"))
}

extension ClusterError {
    static let outcomeUnknown = ClusterError(
        .outcomeUnknown,
        "contact with the actor's server was lost, so the message may or may not have taken effect. "
            + "Use a request id to retry safely"
    )
}

extension [RouterCore.Effect] {
    /// Keeps the memory, except after a burst.
    mutating func clear() { removeAll(keepingCapacity: count <= 2048) }
}
