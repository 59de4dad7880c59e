import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Marks a call as an ask. A core must not touch it.
private struct UnusedReply: CallerReply {
    var isAwaited: Bool { preconditionFailure("the core has read a reply") }
    var remainingTime: Duration { preconditionFailure("the core has read a reply") }
    func succeed(_ bytes: [UInt8]) { Issue.record("the core has replied") }
    func fail(_ error: any Error) { Issue.record("the core has replied") }
}

private final class Ticket: Sendable {}

/// A router and its budget, with three owners that answer when the test tells them to.
private struct RouterWorld {
    static let servers = (1...3).map { ServerProcess(server: NodeID($0), process: $0) }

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
    private var lastApplied: [ActorKey: UInt64] = [:]
    private var counter: UInt64 = 0

    init(_ change: (inout DurableOptions) -> Void = { _ in }) throws {
        var options = DurableOptions()
        change(&options)
        core = RouterCore(own: Self.servers[0], LeaseTimes(lease: 2000), options)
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
        shards.kinds[try ClusterName("k"), default: .init()].hosts = hosts
        shards.follow(ownership, counter: &counter)
    }

    mutating func follow() { core.follow(shards, ownership, at: now) }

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
        pending.sender = sender
        if sender == .sendWhenRoom { pending.ticket = Ticket() }
        if sender == .offer, !budget.reserve(bytes: call.sizeBytes, for: actor) { return false }
        guard budget.take(pending.charge) else {
            #expect(sender == .unconfirmed)
            return false
        }
        open.insert(counter)
        core.add(pending) { [now] in $0.call.expiresAt <= now }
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
            core.noteOutcome(call.number, isOwner ? .done([]) : .moved, from: server, at: now)
        }
    }

    mutating func disconnect(_ server: ServerProcess) {
        guard linked.remove(server) != nil else { return }
        atOwner[server] = nil
        core.disconnected(from: server)
    }

    mutating func endBatch(flushes: Bool = true) {
        let linkCount = linked.count
        core.dispatch { [now] in $0.call.expiresAt <= now }
        if flushes { core.flush() }
        for (pending, outcome) in core.output.ended { end(pending, outcome) }
        for effect in core.output.effects {
            switch effect {
            case .send(let calls, let server):
                #expect(linked.contains(server))
                atOwner[server, default: []] += calls
            case .connect(let server):
                if !unreachable.contains(server), linked.insert(server).inserted { core.connected(to: server) }
            case .release: releasedCount += 1
            default: break
            }
        }
        core.output.clear()
        #expect(core.isConsistent)
        if linked.count > linkCount { endBatch(flushes: flushes) }
    }

    private mutating func end(_ pending: PendingCall, _ outcome: CallOutcome) {
        let number = pending.call.number
        #expect(open.remove(number) != nil, "a call ends once")
        budget.free(pending.charge)
        if pending.sender == .offer { budget.release(bytes: pending.call.sizeBytes, for: pending.call.actor) }
        switch outcome {
        case .done: #expect(applied.contains(number))
        case .failed(let error): if error.reason != .outcomeUnknown { withoutEffect.insert(number) }
        case .moved, .thrown: Issue.record("a call ends with \(outcome)")
        }
    }
}

@Suite struct RouterCoreTests {
    @Test("under random events, calls end once and in order, and the budget returns to zero", .proves("durable-12"))
    func randomEvents() throws {
        for seed in testSeeds(count: 40) {
            var random = TestRandom(seed: seed)
            var world = try RouterWorld {
                $0.routerLimit = [4, 20, 100][random.below(3)]
                $0.keyLimitBytes = 20_000
            }
            for _ in 0..<600 { try step(&world, &random) }
            world.endBatch()
            world.unreachable = []
            for server in RouterWorld.servers { world.disconnect(server) }
            try world.place(on: [1, 2, 3])
            world.follow()
            world.endBatch()
            while world.inFlightCount > 0 {
                for server in RouterWorld.servers { world.answer(.max, at: server) }
                world.endBatch()
            }
            #expect(world.open == [], "\(repeatCommand(seed: seed))")
            #expect(world.budget.isEmpty, "\(repeatCommand(seed: seed))")
            #expect(world.applied.isDisjoint(with: world.withoutEffect), "\(repeatCommand(seed: seed))")
        }
    }

    private func step(_ world: inout RouterWorld, _ random: inout TestRandom) throws {
        let server = RouterWorld.servers[random.below(3)]
        switch random.below(200) {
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
            world.core.tick { [now = world.now] in $0.call.expiresAt <= now }
        case 188..<193: try world.place(on: (1...3).filter { _ in random.below(3) > 0 })
        case 193..<196: world.disconnect(server)
        case 196..<198: world.unreachable.formSymmetricDifference([server])
        case 198: world.core.noteShutdown(of: server)
        default: if random.below(4) == 0 { world.core.failAll(because: "the test stops") }
        }
    }

    @Test("large messages for one key are refused at its limit of bytes")
    func keyBytes() throws {
        var world = try RouterWorld()
        let message = [UInt8](repeating: 0, count: 1 << 20)
        let accepted = try (0..<200).count { _ in try world.call("a", message: message) }
        world.endBatch()
        #expect(accepted - world.inFlightCount == 128)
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
