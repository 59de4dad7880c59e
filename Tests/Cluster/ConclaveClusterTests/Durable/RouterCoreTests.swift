import Conclave
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Marks a call as an ask. A core must not touch it.
private struct UnusedReply: CallerReply {
    var isAwaited: Bool { preconditionFailure("the core has read a reply") }
    var times: (remaining: Duration, timeout: Duration) { preconditionFailure("the core has read a reply") }
    func succeed(_ bytes: [UInt8]) { Issue.record("the core has replied") }
    func fail(_ error: any Error) { Issue.record("the core has replied") }
}

private final class Reservation: Sendable {}

/// A router and its budget, with three owners that answer when the test tells them to.
private struct RouterWorld {
    static let servers = (1...3).map { ServerProcess(server: NodeID($0), process: $0) }
    static let times = LeaseTimes(lease: 2000)

    /// What the random events must reach.
    enum Situation: CaseIterable {
        case settled, givenUpAtSuspension, keptAtSuspension, givenUpLate, drainWaits, drainGivesUp, cancelled
    }

    var processes = Self.servers
    var core: RouterCore
    var budget: CallBudget
    var now: Nanoseconds = 0
    var shards = ShardMap()
    var ownership = Ownership()
    var linked: Set<ServerProcess> = []
    var unreachable: Set<ServerProcess> = []
    var atOwner: [ServerProcess: [RoutedCall]] = [:]
    var open: Set<UInt64> = []
    var applied: Set<UInt64> = []
    /// The calls whose callers were told that they had no effect.
    var withoutEffect: Set<UInt64> = []
    var releasedCount = 0
    var reached: Set<Situation> = []
    /// The servers that have announced their stop, and wait for `settle`.
    private var draining: Set<ServerProcess> = []
    /// The processes that have announced their stop, and no longer wait.
    private var settled: Set<ServerProcess> = []
    /// By a shard's former epoch: its owner, and when the router learned of the move.
    private var moves: [UInt64: (owner: UInt64, time: Nanoseconds)] = [:]
    private var asks: Set<UInt64> = []
    /// The asks that were cancelled while they waited, and those of them that a tick has seen.
    private var cancelled: Set<UInt64> = []
    private var expired: Set<UInt64> = []
    private var drainBeganAt: Nanoseconds?
    private var discardedCount = 0
    private var lastApplied: [ActorKey: UInt64] = [:]
    private var counter: UInt64 = 0

    init(_ change: (inout DurableOptions) -> Void = { _ in }) throws {
        var options = DurableOptions()
        change(&options)
        core = RouterCore(own: Self.servers[0], Self.times, options)
        budget = CallBudget(.init(options))
        for _ in 0..<2 { _ = budget.addShare() }
        ownership.memberships = Self.servers.map {
            MembershipEntry(server: $0.server, process: $0.process, epoch: $0.process, leaseNanoseconds: 2000)
        }
        try place(on: [1])
        follow()
    }

    var inFlightCount: Int { atOwner.values.joined().count }

    mutating func place(on hosts: [UInt64]) throws {
        let epochs = ownership.memberships.filter { hosts.contains($0.server.rawValue) }.map(\.epoch)
        shards.kinds[try ClusterName("k"), default: .init()].hosts = epochs
        shards.follow(ownership, counter: &counter)
    }

    /// Checks that the router gives up exactly the calls that have waited long enough for a former owner.
    mutating func follow() {
        let inFlight = core.pendingCalls.filter(\.value.isInFlight)
        for id in inFlight.values.map(\.call.actor.shard) where core.shards[id].epoch != shards[id].epoch {
            moves[core.shards[id].epoch] = (core.shards[id].owner, now)
        }
        let acceptedKeys = Set(inFlight.values.filter { $0.sender != .unconfirmed }.map(\.call.actor))
        core.follow(shards, ownership, at: now)
        for (call, epoch) in atOwner.values.joined() where inFlight[call.number] != nil {
            let isKept = core.pendingCalls[call.number] != nil
            guard let move = moves[epoch] else {
                #expect(isKept, "a call waits for its current owner")
                continue
            }
            let isSuspended = ownership.membership(epoch: move.owner)?.phase == .suspended
            let patience = acceptedKeys.contains(call.actor) ? Self.times.longWait : isSuspended ? 0 : Self.times.lease
            #expect(isKept == (now < move.time + patience))
            if isSuspended { reached.insert(isKept ? .keptAtSuspension : .givenUpAtSuspension) }
            if !isSuspended, !isKept { reached.insert(.givenUpLate) }
        }
    }

    mutating func setPhase(_ phase: MembershipEntry.Phase, of server: ServerProcess) {
        guard let index = ownership.memberships.firstIndex(where: { $0.holder == server }) else { return }
        ownership.memberships[index].phase = phase
        shards.follow(ownership, counter: &counter)
    }

    /// A member stops gracefully.
    mutating func drain(_ server: ServerProcess) {
        guard ownership.membership(of: server.server)?.phase == .active else { return }
        setPhase(.retiring, of: server)
        core.recordShutdown(of: server)
        if linked.contains(server) { draining.insert(server) } else { settled.insert(server) }
    }

    /// A server that has stopped returns as a new process.
    mutating func rejoin(_ index: Int) throws {
        var server = processes[index]
        guard ownership.membership(of: server.server)?.phase != .active else { return }
        ownership.memberships.removeAll { $0.holder == server }
        if draining.contains(server) || settled.contains(server) {
            disconnect(server)
            server = ServerProcess(server: server.server, process: server.process + 3)
            processes[index] = server
        }
        counter += 1
        ownership.memberships.append(
            MembershipEntry(server: server.server, process: server.process, epoch: counter, leaseNanoseconds: 2000)
        )
        try place(on: [1, 2, 3])
    }

    /// The router's own server stops. It keeps all its calls, or ends and reports all.
    mutating func drainRouter(hasMajority: Bool, hasFailed: Bool) {
        endBatch()
        let count = open.count
        let beganAt = drainBeganAt ?? now
        drainBeganAt = beganAt
        discardedCount = 0
        core.beginDrain(DrainLimit(deadline: nil, needsMajorityAt: beganAt + Self.times.lease, at: now))
        core.checkDrain(at: now, hasMajority: hasMajority, hasFailed: hasFailed)
        endBatch()
        let givesUp = hasFailed || !hasMajority && now >= beganAt + Self.times.lease
        #expect(open.count == (givesUp ? 0 : count))
        #expect(discardedCount == count - open.count)
        if count > 0 { reached.insert(givesUp ? .drainGivesUp : .drainWaits) }
    }

    mutating func cancelWaitingAsks() {
        endBatch()
        cancelled.formUnion(asks.intersection(open).filter { core.pendingCalls[$0]?.isInFlight != true })
        if !cancelled.isEmpty { reached.insert(.cancelled) }
    }

    mutating func tick() {
        core.tick(abandoned: abandoned(among: core.callsToExpire))
        expired = cancelled
    }

    private func abandoned(among calls: some Sequence<PendingCall>) -> Set<UInt64> {
        Set(calls.map(\.call).filter { $0.expiresAt <= now || cancelled.contains($0.number) }.map(\.number))
    }

    @discardableResult
    mutating func call(
        _ key: String,
        message: [UInt8] = [],
        isAsk: Bool = false,
        by sender: PendingCall.Sender = .unconfirmed,
        share: Int = 0
    ) throws -> Bool {
        counter += 1
        let actor = try ActorKey(kind: "k", key: key)
        let call = Call(
            for: actor,
            request: nil,
            message: message,
            expiresAt: isAsk ? now + 1000 : .max,
            from: Self.servers[0],
            number: counter
        )
        var pending = PendingCall(call: call, replies: isAsk ? [UnusedReply()] : [], type: Int.self, share: share)
        let ticket = CapacityTicket(.sendWhenRoom(TicketWait()))
        if sender == .sendWhenRoom { pending.claim = .sendWhenRoom(ticket) }
        if sender == .offer { pending.claim = .offer(reservation: Reservation()) }
        if sender == .offer, !budget.reserve(bytes: call.sizeBytes, .offer, for: actor, in: share) { return false }
        guard let slot = budget.take(pending.charge) else {
            #expect(sender == .unconfirmed)
            return false
        }
        open.insert(counter)
        if isAsk { asks.insert(counter) }
        pending.slot = slot
        core.add(pending, abandoned: abandoned(among: core.calls(aheadOf: pending)))
        return true
    }

    mutating func answer(_ count: Int, at server: ServerProcess) {
        let calls = atOwner[server, default: []].prefix(count)
        atOwner[server]?.removeFirst(calls.count)
        for (call, epoch) in calls {
            let isOwner = shards[call.actor.shard].epoch == epoch
            if isOwner {
                #expect(lastApplied[call.actor] ?? 0 < call.number, "a key gets its calls once and in order")
                lastApplied[call.actor] = call.number
                applied.insert(call.number)
            }
            core.recordOutcome(call.number, isOwner ? .done([]) : .moved, from: server, at: now)
        }
    }

    mutating func answerAll() {
        endBatch()
        while inFlightCount > 0 {
            for server in processes { answer(.max, at: server) }
            endBatch()
        }
    }

    mutating func disconnect(_ server: ServerProcess) {
        guard linked.remove(server) != nil else { return }
        atOwner[server] = nil
        if draining.remove(server) != nil { settled.insert(server) }
        core.disconnected(from: server)
    }

    mutating func endBatch(flushes: Bool = true) {
        let linkCount = linked.count
        while !core.dispatch(abandoned: abandoned(among: core.callsToDispatch)) {}
        if flushes { core.flush() }
        var effects: [RouterCore.Effect] = []
        core.takeEffects(into: &effects)
        for effect in effects {
            switch effect {
            case .end(let pending, let outcome): end(pending, outcome)
            case .send(let calls, let server):
                #expect(linked.contains(server))
                #expect(cancelled.isDisjoint(with: calls.map(\.call.number)), "a cancelled ask is not sent")
                atOwner[server, default: []] += calls
            case .connect(let server):
                guard processes.contains(server), !unreachable.contains(server) else { continue }
                if linked.insert(server).inserted { core.connected(to: server) }
            case .accept: releasedCount += 1
            case .settle(let server):
                #expect(draining.remove(server) != nil)
                settled.insert(server)
                reached.insert(.settled)
            case .reportDiscarded(let count, _, _): discardedCount += count
            case .requestFlush: break
            }
        }
        let busy = Set(atOwner.filter { $1.contains { open.contains($0.call.number) } }.keys)
        #expect(settled.isDisjoint(with: busy), "a member that may stop has no calls, and gets none")
        #expect(!flushes || draining.isSubset(of: busy), "a member waits only for its calls")
        #expect(open.isDisjoint(with: expired), "a tick ends the cancelled asks")
        #expect(core.isConsistent)
        if linked.count > linkCount { endBatch(flushes: flushes) }
    }

    private mutating func end(_ pending: PendingCall, _ outcome: CallOutcome) {
        let number = pending.call.number
        #expect(open.remove(number) != nil, "a call ends once")
        budget.free(pending.charge)
        if pending.sender == .offer {
            budget.release(bytes: pending.call.sizeBytes, .offer, for: pending.call.actor, in: pending.share)
        }
        switch outcome {
        case .done: #expect(applied.contains(number))
        case .failed(let error): if error.reason != .outcomeUnknown { withoutEffect.insert(number) }
        case .moved, .thrown: Issue.record("a call ends with \(outcome)")
        }
    }
}

@Suite(.admitted(.realTime)) struct RouterCoreTests {
    @Test("under random events, calls end once and in order, and the budget returns to zero", .proves("durable-12"))
    func randomEvents() throws {
        let seeds = testSeeds(count: 40)
        var missed = Set(RouterWorld.Situation.allCases)
        for seed in seeds {
            var random = TestRandom(seed: seed)
            var world = try RouterWorld {
                $0.routerLimit = [4, 20, 100][random.below(3)]
                $0.keyLimitBytes = 20_000
            }
            for _ in 0..<600 { try step(&world, &random) }
            world.endBatch()
            world.unreachable = []
            for index in world.processes.indices { try world.rejoin(index) }
            try world.place(on: [1, 2, 3])
            world.follow()
            world.answerAll()
            missed.subtract(world.reached)
            #expect(world.open == [], "\(repeatCommand(seed: seed))")
            #expect(world.budget.isEmpty, "\(repeatCommand(seed: seed))")
            #expect(world.applied.isDisjoint(with: world.withoutEffect), "\(repeatCommand(seed: seed))")
        }
        if seeds.count >= 40 { #expect(missed == []) }
    }

    private func step(_ world: inout RouterWorld, _ random: inout TestRandom) throws {
        let index = random.below(3)
        let server = world.processes[index]
        switch random.below(212) {
        case 0..<80:
            let share = random.below(2)
            guard !world.budget.isFull(share) else { return }
            try world.call(
                "\(random.below(1 + random.below(30)))",
                message: Array(repeating: 0, count: random.below(4) == 0 ? 9000 : 10),
                isAsk: random.below(3) == 0,
                by: [.unconfirmed, .unconfirmed, .offer, .sendWhenRoom][random.below(4)],
                share: share
            )
        case 80..<120: world.answer(random.below(8), at: server)
        case 120..<160: world.endBatch(flushes: random.below(2) == 0)
        case 160..<175: world.follow()
        case 175..<188:
            world.now += [100, 100, 2000, 20_000][random.below(4)]
            world.tick()
        case 188..<193: try world.place(on: (1...3).filter { _ in random.below(3) > 0 })
        case 193..<196: world.disconnect(server)
        case 196..<198: world.unreachable.formSymmetricDifference([server])
        case 198..<200: world.drain(server)
        case 200..<202: world.setPhase(.suspended, of: server)
        case 202..<207: try world.rejoin(index)
        case 207..<211: world.cancelWaitingAsks()
        default: world.drainRouter(hasMajority: random.below(3) > 0, hasFailed: random.below(8) == 0)
        }
    }

    @Test("a process that stops gets no call on a new connection", .proves("durable-12"))
    func reconnectionDuringStop() throws {
        var world = try RouterWorld()
        let stopping = world.processes[1]
        try world.place(on: [2])
        world.follow()
        try world.call("a")
        world.answerAll()
        world.drain(stopping)
        world.endBatch()
        world.disconnect(stopping)
        try world.call("a", by: .sendWhenRoom)
        world.endBatch()
        #expect(world.linked == [])
        try world.place(on: [3])
        world.follow()
        world.answerAll()
        #expect(world.applied.count == 2)
    }

    @Test("large messages for one key are refused at the server's limit of bytes")
    func keyBytes() throws {
        var world = try RouterWorld()
        let message = [UInt8](repeating: 0, count: 1 << 20)
        #expect(try (0..<400).count { _ in try world.call("a", message: message) } == 384)
    }

    @Test("sends count from their call, and a full server leaves each share its part", .proves("durable-34"))
    func reservedSends() throws {
        var world = try RouterWorld()
        let actors = try (0..<200).map { try ActorKey(kind: "k", key: "\($0)") }
        let counts = actors.map { actor in
            (0..<400).count { _ in world.budget.reserve(bytes: 1 << 20, .unconfirmed, for: actor, in: 0) }
        }
        #expect(counts.prefix(2) == [384, 3])
        #expect(counts.reduce(0, +) == 512)
        #expect(!world.budget.isFull(0))
        let others = (0..<10).count { _ in world.budget.reserve(bytes: 1 << 20, .unconfirmed, for: nil, in: 1) }
        #expect(others == 3)
        world.budget.release(bytes: others << 20, .unconfirmed, for: nil, in: 1)
        for (actor, count) in zip(actors, counts) where count > 0 {
            world.budget.release(bytes: count << 20, .unconfirmed, for: actor, in: 0)
        }
        #expect(world.budget.isEmpty)
    }

    @Test("each key's record counts in the budget of sends", .proves("durable-34"))
    func sendsToManyKeys() throws {
        var world = try RouterWorld { $0.keyLimitBytes = 1 << 20 }
        let accepted = try (0..<20_000).count {
            world.budget.reserve(
                bytes: Call.overheadBytes,
                .unconfirmed,
                for: try ActorKey(kind: "k", key: "\($0)"),
                in: 0
            )
        }
        // The messages alone would fill the budget only at twice this count.
        #expect((4000..<(4 << 20) / Call.overheadBytes * 2 / 3).contains(accepted))
    }

    @Test("sends and offers share one budget, of which offers leave most to sends", .proves("durable-34"))
    func oneBudget() throws {
        var world = try RouterWorld()
        let actor = try ActorKey(kind: "k", key: "a")
        func accepted(_ sender: PendingCall.Sender) -> Int {
            (0..<600).count { _ in world.budget.reserve(bytes: 1 << 20, sender, for: actor, in: 0) }
        }
        #expect(accepted(.offer) == 128)
        #expect(accepted(.unconfirmed) == 256)
    }

    @Test("the reserve holds 40 hung keys, and a full server pauses only their kind")
    func reserve() throws {
        var world = try RouterWorld()
        let message = [UInt8](repeating: 0, count: 1 << 20)
        for key in 0..<43 { for _ in 0..<140 { try world.call("\(key)", message: message) } }
        #expect(try (0..<5000).allSatisfy { _ in try world.call("healthy", share: 1) })
        #expect(!world.budget.isFull(0))
        for key in 43..<60 { #expect(try world.call("\(key)", message: message)) }
        #expect(world.budget.isFull(0))
        #expect(!world.budget.isFull(1))
    }

    @Test("1,000 hung keys leave another key its part of the calls in flight", .proves("durable-10"))
    func hungKeys() throws {
        var world = try RouterWorld()
        for key in 0..<1000 { for _ in 0..<20 { try world.call("hung \(key)") } }
        world.endBatch()
        let hungCount = world.inFlightCount
        #expect(!world.budget.isFull(0))
        for _ in 0..<100 { try world.call("other") }
        world.endBatch()
        #expect(world.inFlightCount - hungCount == 11)
    }

    @Test("sendWhenRoom waits once large calls to different keys take 40 MB")
    func largeCalls() throws {
        var world = try RouterWorld()
        let message = [UInt8](repeating: 0, count: 1 << 20)
        for key in 0..<100 { try world.call("\(key)", message: message, by: .sendWhenRoom) }
        world.endBatch()
        #expect(world.releasedCount == 39)
    }

    @Test("offers that have reached no front do not pause one, and take no slot")
    func reservations() throws {
        var world = try RouterWorld { $0.routerLimit = 4 }
        let actors = try (0..<8).map { try ActorKey(kind: "k", key: "\($0)") }
        let reserved = actors.filter { world.budget.reserve(bytes: 300, .offer, for: $0, in: 0) }
        #expect(reserved == actors)
        for actor in actors {
            try world.call(actor.key.text)
            #expect(!world.budget.isFull(0))
            #expect(world.core.pendingCalls.values.map(\.slot) == [0])
            world.answerAll()
        }
        for actor in actors { world.budget.release(bytes: 300, .offer, for: actor, in: 0) }
        #expect(world.budget.isEmpty)
    }

    @Test("a front pauses while too many keys have calls")
    func manyKeys() throws {
        var world = try RouterWorld { $0.routerLimit = 100 }
        for key in 0..<100 { try world.call("\(key)") }
        world.endBatch()
        #expect(world.budget.isFull(0))
        #expect(!world.budget.isFull(1))
        world.answer(1, at: RouterWorld.servers[0])
        world.endBatch()
        #expect(!world.budget.isFull(0))
    }
}
