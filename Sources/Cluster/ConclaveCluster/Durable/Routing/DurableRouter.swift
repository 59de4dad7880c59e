import Conclave
import ConclaveFaultSites
import ConclaveRemote
import RaftCore

/// Sends this server's calls to their owners, and keeps each until it has an outcome.
struct DurableRouter: Behavior {
    enum Message: Sendable {
        /// A front, which ends with this actor.
        case adopt(ActorHandle)
        case frontEnded(ActorHandle)
        case send(PendingCall)
        case outcomes([(number: UInt64, outcome: CallOutcome)], from: ServerProcess)
        case shutdownNotice(ServerProcess)
        /// An owner repeats this at each tick.
        case slowKeys([ActorKey])
        case lost(ServerProcess)
        /// The placement or a connection may have changed.
        case check
        case tick
        /// From this actor. The calls that wait before it then share one frame to each server.
        case flush
        /// Stops the fronts, and replies when all calls have their outcomes.
        case drain(Reply<Void>)
    }

    private struct Link {
        let packetService: ActorRef<[UInt8]>
        var queue: PacketQueue
        var calls: [RoutedCall] = []
        /// The server stops.
        var isClosed = false
        var owesSettled = false
    }

    private let parts: ClusterParts
    private let owner: ActorRef<DurableOwner.Message>
    private let room: RouterRoom
    private var pendingFlush = PendingFlush()
    private var fronts: [ActorHandle] = []
    private var keys: KeyQueues
    /// The calls that have passed `keys`.
    private var pendingCalls: [UInt64: PendingCall] = [:]
    private var side: SideRoom
    /// The replica view's content at the last `check` or `tick`.
    private var content = ReplicaView.Content()
    private var routes: [RouteID: ShardRoute] = [:]
    /// The routes of single keys. Each ends at a tick at which it has no calls.
    private var keyRoutes: Set<RouteID> = []
    /// The routes whose waiting calls may be free to leave.
    private var changed: [RouteID] = []
    private var links: [Link] = []
    private var drained: Reply<Void>?
    /// Set once this server stops.
    private var drainLimit: DrainLimit?
    private var isFollowing = false
    private var ticker: Ticker<Message>
    private var unhosted: UnhostedKinds

    init(_ parts: ClusterParts, owner: ActorRef<DurableOwner.Message>, _ room: RouterRoom) {
        self.parts = parts
        ticker = Ticker(parts, sending: .tick)
        self.owner = owner
        self.room = room
        keys = KeyQueues(parts.durable)
        side = SideRoom(parts.durable)
        unhosted = UnhostedKinds(parts)
    }

    func started(_ context: borrowing Context<Message>) {
        context.runAfterReadyActors()
        owner.send(.router(context.myself))
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .adopt(let front): adopt(front, context)
        case .frontEnded(let front): fronts.removeAll { $0 == front }
        case .send(let pending): if !isLost(pending) { admit(pending, context) }
        case .outcomes(let outcomes, let sender):
            for (number, outcome) in outcomes where !isLost(number, outcome, from: sender, context) {
                noteOutcome(number, outcome, from: sender)
            }
            drainLimit?.noteOutcome(at: Nanoseconds(context.now))
        case .shutdownNotice(let server):
            if let index = link(to: server, context) {
                links[index].isClosed = true
                links[index].owesSettled = true
            }
        case .slowKeys(let actors): moveAside(side.noteSlow(actors, at: Nanoseconds(context.now)))
        case .lost(let server):
            links.removeAll { $0.queue.receiver == server }
            giveUp(busyRoutes.filter { routes[$0]?.isAimed(at: server) == true })
        case .check: follow(context)
        case .tick:
            ticker.ticked()
            let now = Nanoseconds(context.now)
            for id in busyRoutes { removeAbandoned(id, at: now) }
            for pending in keys.removeWaiting(onlyAsks: true, where: { [parts] in parts.abandons($0, at: now) }) {
                end(pending, .timedOut)
            }
            side.forgetSlowKeys(reportedBefore: now - min(now, parts.times.lease))
            removeIdleKeyRoutes()
            checkDrain(at: now)
            follow(context)
            unhosted.follow(unhostedKinds)
        case .flush:
            pendingFlush.arrived()
            let time = content.shards.version.sendsTimesOfCalls ? parts.packetTime(isWriting: true) : nil
            for index in links.indices where !links[index].calls.isEmpty && links[index].queue.receiver != parts.own {
                links[index].queue.add(.calls(exchange(&links[index].calls, with: [])), parts, at: time)
            }
        case .drain(let reply):
            drained = reply
            beginDrain(at: Nanoseconds(context.now))
            for front in fronts { front.untyped.stopAfterMail() }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        for id in changed where routes[id]?.hasWaitingCalls == true { _ = dispatch(id, with: nil, context) }
        changed.removeAll(keepingCapacity: true)
        while case let dispatched = keys.takeDispatched(), !dispatched.isEmpty {
            for pending in dispatched { route(pending, context) }
        }
        for index in links.indices { flush(index, context) }
        side.takeFreed { [room] in room.free($0) }
        if pendingCalls.isEmpty, fronts.isEmpty { drained.take()?() }
        let isIdle = ticker.maySleep && pendingCalls.isEmpty && !side.hasSlowKeys && unhosted.isEmpty
        ticker.batchEnded(idleTime: isIdle ? .max : 0, context)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        ticker.stop(context)
        for front in fronts { front.untyped.stopAfterMail() }
        failAll(because: "the server has stopped")
    }

    private var busyRoutes: [RouteID] { Set(pendingCalls.values.map(\.route)).sorted() }

    /// The kinds that have calls and no host. Empty while the replica may be out of date.
    private var unhostedKinds: Set<ClusterName> {
        guard !pendingCalls.isEmpty, parts.hasMajority, content.ownership.membership(of: parts.own)?.phase == .active
        else { return [] }
        return Set(
            routes.compactMap { $1.hasWaitingCalls && content.shards[$0.shard].owner == 0 ? $0.shard.kind : nil }
        )
    }

    private mutating func adopt(_ front: ActorHandle, _ context: borrowing Context<Message>) {
        let myself = context.myself
        fronts.append(front)
        front.watch { _ in myself.send(.frontEnded(front)) }
        guard !exchange(&isFollowing, with: true) else { return }
        parts.replicaView.changes.subscribe(myself) { .check }
        parts.remoteEvents.subscribe(myself) { _ in .check }
        ticker.start(context)
        follow(context)
    }

    private mutating func follow(_ context: borrowing Context<Message>) {
        let now = Nanoseconds(context.now)
        let lease = parts.times.lease
        changed = busyRoutes
        content = parts.replicaView.content
        var overdue: [RouteID] = []
        for id in changed {
            let epoch = content.shards[id.shard].epoch
            guard routes[id]?.isOverdue(epoch: epoch, content.ownership, at: now, patience: lease) == true else {
                continue
            }
            overdue.append(id)
        }
        guard !overdue.isEmpty else { return }
        let patient = keepAcceptedCalls(of: Set(overdue), at: now)
        giveUp(overdue.filter { !patient.contains($0) })
    }

    /// Gives a route of its own to each key that has an accepted call in flight, and returns these routes. Such a call
    /// waits for its former owner as long as the connection lasts, but at most 15 leases.
    private mutating func keepAcceptedCalls(of overdue: Set<RouteID>, at now: Nanoseconds) -> Set<RouteID> {
        var patient: Set<RouteID> = []
        for pending in pendingCalls.values where pending.isInFlight && pending.sender != .unconfirmed {
            guard overdue.contains(pending.route), let movedAt = routes[pending.route]?.movedAt else { continue }
            if now < movedAt + parts.times.longWait { patient.insert(pending.keyRoute) }
        }
        guard !patient.isSubset(of: keyRoutes) else { return patient }
        let leaving = pendingCalls.filter { !$1.hasKeyRoute && patient.contains($1.keyRoute) }
        for (number, pending) in leaving {
            if keyRoutes.insert(pending.keyRoute).inserted {
                routes[pending.keyRoute] = routes[pending.route]?.branch()
            }
            routes[pending.keyRoute]?.adopt(number, isInFlight: pending.isInFlight)
            pendingCalls[number]?.hasKeyRoute = true
        }
        for id in overdue where id.key == nil { _ = routes[id]?.removeWaiting { leaving[$0] != nil } }
        return patient
    }

    private mutating func removeIdleKeyRoutes() {
        for id in keyRoutes where routes[id]?.hasCallsInFlight != true && routes[id]?.hasWaitingCalls != true {
            routes[id] = nil
            keyRoutes.remove(id)
        }
    }

    // MARK: Calls

    private mutating func admit(_ pending: consuming PendingCall, _ context: borrowing Context<Message>) {
        switch keys.admit(pending) {
        case .dispatched:
            if side.isSlow(pending.call.actor) { side.moveAside(&pending) }
            route(pending, context)
        case .waits: enqueue(pending)
        case .refused: refuse(pending)
        }
    }

    /// Lets a call wait behind its key's window.
    private mutating func enqueue(_ pending: consuming PendingCall) {
        guard !side.refuses(pending) else { return refuse(pending) }
        side.moveAside(&pending)
        keys.append(pending)
    }

    private mutating func refuse(_ pending: PendingCall) {
        let text = "too many messages wait for \(pending.call.actor) on \(parts.id). This one has had no effect"
        end(pending, .failed(ClusterError(.limit, text + ". Try again later, or use sendWhenRoom")))
    }

    /// Frees the room of the calls for keys that have become slow.
    private mutating func moveAside(_ slowKeys: [ActorKey]) {
        guard !slowKeys.isEmpty else { return }
        let holding = pendingCalls.compactMap { $1.holdsRoom && side.isSlow($1.call.actor) ? $0 : nil }
        for number in holding.sorted() {
            if let index = pendingCalls.index(forKey: number) { side.moveAside(&pendingCalls.values[index]) }
        }
        for actor in slowKeys { for pending in keys.takeWaiting(of: actor) { enqueue(pending) } }
    }

    private mutating func route(_ pending: consuming PendingCall, _ context: borrowing Context<Message>) {
        if pending.sender == .sendWhenRoom { pending.ticket = nil }
        guard !parts.abandons(pending, at: Nanoseconds(context.now)) else { return finish(pending, .timedOut) }
        pending.hasKeyRoute = !keyRoutes.isEmpty && keyRoutes.contains(pending.keyRoute)
        pending.isInFlight = dispatch(pending.route, with: pending.call, context)
        let number = pending.call.number
        pendingCalls[number] = pending
    }

    /// Sends the waiting calls of a route, and then `new`. Returns false if they all must wait.
    private mutating func dispatch(_ id: RouteID, with new: Call?, _ context: borrowing Context<Message>) -> Bool {
        let shard = content.shards[id.shard]
        guard let owner = content.ownership.membership(epoch: shard.owner), let index = link(to: owner.holder, context),
            !links[index].isClosed,
            let waiting = routes[id, default: ShardRoute()]
                .dispatch(newCount: new == nil ? 0 : 1, epoch: shard.epoch, owner: owner)
        else {
            if let new { routes[id, default: ShardRoute()].hold(new.number) }
            return false
        }
        if links[index].calls.isEmpty { links[index].calls.reserveCapacity(Packet.usualCount) }
        for number in waiting {
            guard pendingCalls[number].map({ parts.abandons($0, at: Nanoseconds(context.now)) }) == false else {
                _ = routes[id]?.noteOutcome(number, wasRefused: false)
                finish(number, .timedOut)
                continue
            }
            pendingCalls[number]?.isInFlight = true
            if let call = pendingCalls[number]?.call { links[index].calls.append((call, shard.epoch)) }
        }
        if let new { links[index].calls.append((new, shard.epoch)) }
        return true
    }

    /// A link lasts as long as its connection, so that no call follows a lost one unnoticed.
    private mutating func link(to server: ServerProcess, _ context: borrowing Context<Message>) -> Int? {
        if let index = links.indices.first(where: { links[$0].queue.receiver == server }) { return index }
        let process =
            server.server == parts.id
            ? parts.process : parts.remote.traffic.first { $0.server == server.server }?.process
        guard process == server.process else { return nil }
        let packetService = parts.packetService(at: server.server)
        context.monitor(packetService) { _ in .lost(server) }
        links.append(Link(packetService: packetService, queue: PacketQueue(to: server)))
        return links.count - 1
    }

    private mutating func flush(_ index: Int, _ context: borrowing Context<Message>) {
        let server = links[index].queue.receiver
        if !links[index].calls.isEmpty {
            if server == parts.own {
                owner.send(.calls(exchange(&links[index].calls, with: [])))
            } else {
                pendingFlush.request(.flush, context)
            }
        }
        if links[index].owesSettled,
            !routes.values.contains(where: { $0.hasCallsInFlight && $0.isAimed(at: server) })
        {
            links[index].owesSettled = false
            links[index].queue.add(.settled, parts)
        }
        guard !links[index].queue.isEmpty else { return }
        let packetService = links[index].packetService
        links[index].queue.flush(to: packetService)
    }

    private mutating func noteOutcome(_ number: UInt64, _ outcome: CallOutcome, from sender: ServerProcess) {
        guard var pending = pendingCalls.removeValue(forKey: number) else { return }
        let id = pending.route
        guard pending.isInFlight, let route = routes.index(forKey: id), routes.values[route].isAimed(at: sender) else {
            return pendingCalls[number] = pending
        }
        let wasRefused = if case .moved = outcome { true } else { false }
        if routes.values[route].noteOutcome(number, wasRefused: wasRefused) { changed.append(id) }
        guard wasRefused else { return finish(pending, outcome) }
        pending.isInFlight = false
        pendingCalls[number] = pending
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

    private mutating func removeAbandoned(_ id: RouteID, at now: Nanoseconds) {
        let abandoned = routes[id]?.removeWaiting { [pendingCalls, parts] in
            pendingCalls[$0].map { parts.abandons($0, at: now) } == true
        }
        for number in abandoned ?? [] { finish(number, .timedOut) }
    }

    private mutating func finish(_ number: UInt64, _ outcome: CallOutcome) {
        if let pending = pendingCalls.removeValue(forKey: number) { finish(pending, outcome) }
    }

    /// For a call that has passed `keys`.
    private mutating func finish(_ pending: PendingCall, _ outcome: CallOutcome) {
        keys.finish(pending.call)
        end(pending, outcome)
    }

    private mutating func end(_ pending: PendingCall, _ outcome: CallOutcome) {
        side.remove(pending)
        pending.finish(outcome, parts)
    }

    // MARK: Surprises

    /// Fails an ask that has not left yet, if an exploration wants that.
    private mutating func isLost(_ pending: PendingCall) -> Bool {
        guard let surprises = parts.durable.surprises, pending.isAwaitedAsk,
            surprises(Surprise(.lostCall, pending.call.actor)) != nil
        else { return false }
        end(pending, .failed(.outcomeUnknown))
        return true
    }

    /// Keeps the answer of a committed ask from its caller, if an exploration wants that.
    private mutating func isLost(
        _ number: UInt64,
        _ outcome: CallOutcome,
        from sender: ServerProcess,
        _ context: borrowing Context<Message>
    ) -> Bool {
        guard let surprises = parts.durable.surprises, case .done = outcome, let pending = pendingCalls[number],
            pending.isAwaitedAsk
        else { return false }
        if surprises(Surprise(.lostAnswer, pending.call.actor)) != nil {
            noteOutcome(number, .failed(.outcomeUnknown), from: sender)
            return true
        }
        let wait = pending.replies.reduce(Duration.zero) { max($0, $1.remainingTime) } + .milliseconds(1)
        guard surprises(Surprise(.lateAnswer, pending.call.actor, aftermath: wait)) != nil else { return false }
        context.after(wait, send: .outcomes([(number, outcome)], from: sender))
        return true
    }

    // MARK: Stopping

    private mutating func beginDrain(at now: Nanoseconds) {
        if drainLimit == nil { drainLimit = DrainLimit(parts.system.shutdownPlan, lease: parts.times.lease, at: now) }
    }

    /// A shutdown stops the fronts before it reaches the cluster. A paused front then waits for this actor.
    private mutating func checkDrain(at now: Nanoseconds) {
        if parts.system.shutdownPlan != nil { beginDrain(at: now) }
        guard drainLimit != nil, drained != nil || room.hasPausedFronts,
            let reason = drainLimit?.reasonToGiveUp(at: now, hasMajority: parts.hasMajority, hasFailed: parts.isStopped)
        else { return }
        failAll(because: reason)
    }

    private mutating func failAll(because reason: String) {
        let count = pendingCalls.count + keys.waitingCount
        let unknown = pendingCalls.values.count { $0.isInFlight }
        guard count > 0 else { return }
        let text = "\(count) messages for durable actors are discarded, because \(reason). "
        parts.log(.warning, text + "\(unknown) of them may have taken effect", ["count": "\(count)"], printed: true)
        giveUp(busyRoutes)
        for id in busyRoutes { _ = routes[id]?.removeWaiting { _ in true } }
        for number in pendingCalls.keys.sorted() { finish(number, .failed(.stopped)) }
        for pending in keys.removeWaiting(onlyAsks: false, where: { _ in true }) { end(pending, .failed(.stopped)) }
    }
}

extension ClusterParts {
    /// Whether the call must not be sent, or not again.
    fileprivate func abandons(_ pending: PendingCall, at now: @autoclosure () -> Nanoseconds) -> Bool {
        !pending.replies.isEmpty && pending.isAbandoned(at: now()) && !PlantedBug.lateCall.fires
    }
}

extension CallOutcome {
    /// The ask has timed out before its turn could start. The caller gets `AskError.timeout`.
    static let timedOut = failed(ClusterError(.timeout, "the ask has timed out"))
}

extension ClusterError {
    static let outcomeUnknown = ClusterError(
        .outcomeUnknown,
        "contact with the actor's server was lost, so the message may or may not have taken effect. "
            + "Use a request id to retry safely"
    )
}
