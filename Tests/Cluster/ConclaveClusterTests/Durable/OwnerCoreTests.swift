import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveRaft

@Suite(.admitted(.computing)) struct OwnerCoreTests {
    @Test(
        "under random events, each call ends once and nothing is left",
        .proves("durable-1", "durable-2", "durable-3", "durable-27")
    )
    func randomEvents() throws {
        var results: Set<CommitResult> = []
        let seeds = testSeeds(count: 20)
        for seed in seeds {
            let rig = try OwnerRig(seed: seed)
            rig.hasFaults = true
            for _ in 0..<200 {
                causeEvent(in: rig)
                for _ in 0..<rig.random.below(16) { try rig.step() }
            }
            try drain(rig)
            check(rig, "\(repeatCommand(seed: seed))")
            results.formUnion(rig.results)
        }
        if seeds.count >= 20 {
            #expect(results.isSuperset(of: [.applied, .stale, .noCapacity, .noSpace, .overtakesSend]))
        }
    }

    @Test("the calls of lost connections do not pile up behind a hung key", .proves("durable-10"))
    func lostConnections() throws {
        let rig = try OwnerRig(seed: 1)
        rig.hungKey = 0
        var kept = [rig.call(0, .write, from: 2)]
        try rig.settle()
        for _ in 0..<5 {
            for _ in 0..<20 { rig.call(0, .write, from: 2) }
            kept.append(rig.call(0, .write, from: 3))
            rig.core.connectionLost(to: NodeID(2))
            try rig.settle()
            #expect(rig.core.callCount == kept.count)
        }
        try drain(rig)
        #expect(rig.history(of: 0) == kept)
        check(rig, "after the hang")
    }

    @Test(
        "a call follows a send that the owner's replica lacks",
        .proves("durable-27"),
        arguments: [OwnerRig.Action.read, .write, .fail],
        [false, true]
    )
    func laggingReplica(action: OwnerRig.Action, trustsReplica: Bool) throws {
        let rig = try OwnerRig(seed: 1, trustsReplica: trustsReplica)
        // The first round loads the actor, and the second finds it in memory.
        for _ in 0..<2 {
            rig.send(0, .write)
            rig.call(0, action)
            try rig.settle()
        }
        #expect(rig.outcomes.count == 2)
        #expect(rig.overtakers == (trustsReplica ? rig.calls : []))
    }

    @Test(
        "a stream of sends starves no call, and repeats each at most twice",
        .proves("durable-27"),
        arguments: [0, 600]
    )
    func streamOfSends(backlog: Int) throws {
        for seed in testSeeds(count: 2) {
            let rig = try OwnerRig(seed: seed, inboxLimit: 10_000)
            for _ in 0..<backlog { rig.send(0, .write) }
            for step in 0..<5000 where rig.outcomes.count < 12 {
                rig.send(0, .write)
                if step % 10 == 0, rig.calls.count < 12 { rig.call(0, [.read, .write, .fail][step % 3]) }
                try rig.step()
            }
            #expect(rig.outcomes.count == 12 && rig.overtakers.isEmpty, "\(repeatCommand(seed: seed))")
            #expect(rig.calls.allSatisfy { rig.runCounts[$0, default: 0] <= 3 })
        }
    }

    @Test(
        "a send that fails or waits for a full inbox holds up no call",
        .proves("durable-27"),
        arguments: [OwnerRig.Action.fail, .send(to: 1)]
    )
    func stuckInbox(action: OwnerRig.Action) throws {
        let rig = try OwnerRig(seed: 1)
        rig.hungKey = 1
        for _ in 0..<3 { rig.send(1, .write) }
        rig.send(0, action)
        rig.send(0, .write)
        let call = rig.call(0, .write)
        try rig.settle()
        #expect(rig.history(of: 0) == [call] && rig.outcomes.count == 1)
    }

    @Test("a copy of the core does not share its request ids with the original")
    func copiedCore() throws {
        let rig = try OwnerRig(seed: 1)
        rig.call(0, .write, requestID: try ClusterName("first"))
        try rig.settle()
        rig.call(0, .write, requestID: try ClusterName("second"))
        for var core in [rig.core, rig.core] {
            var effects: [OwnerEffect] = []
            core.advance(at: rig.time)
            core.takeEffects(into: &effects)
            let runsWithoutLoad = if case .run? = effects.first { true } else { false }
            #expect(runsWithoutLoad)
        }
    }

    @Test("a server offers no kind until the table is upgraded", arguments: [StoredVersion.v0, .v1, .v2, .v3, .v4])
    func olderTable(version: StoredVersion) throws {
        let rig = try OwnerRig(seed: 1)
        var view = rig.core.owned.view
        view.content.shards = ShardMap()
        view.content.shards.version = version
        var core = OwnerCore(rig.core.settings)
        core.host(rig.keys[0].kind, try #require(rig.core.kinds[rig.keys[0].kind]))
        var seen: [String] = []
        func follow(tick: UInt64) {
            let now = tick * core.settings.times.tick
            var effects: [OwnerEffect] = []
            core.follow(view, at: OwnerTime(now: now))
            core.takeEffects(into: &effects)
            for effect in effects {
                switch effect {
                case .upkeep:
                    core.upkept(.failure(.notAdmitted(VersionGap(member: NodeID(2), needed: 5, found: nil))), at: now)
                case .log(.warning, _, _): seen.append("warning")
                default: seen.append("\(effect)".hasPrefix("offer") ? "offer" : "\(effect)")
                }
            }
        }
        for tick: UInt64 in 1...100 { follow(tick: tick) }
        #expect(seen == ["warning"])
        view.content.shards.version = .automatic
        follow(tick: 101)
        #expect(seen == ["warning", "offer"])
    }

    private func causeEvent(in rig: OwnerRig) {
        let key = rig.random.below(rig.keys.count)
        let send = OwnerRig.Action.send(to: rig.random.below(rig.keys.count))
        switch rig.random.below(40) {
        case 0: rig.move(key, away: rig.random.below(4) == 0)
        case 1: rig.core.connectionLost(to: NodeID(2))
        case 2: rig.hungKey = rig.hungKey == nil ? key : nil
        case 3..<12: rig.tick(count: rig.random.below(4) == 0 ? 30 : 1)
        case 12..<20:
            guard rig.table.capacity(of: rig.keys[key]).free > 0 else { return }
            rig.send(key, rig.random.below(20) == 0 ? .fail : [.write, send][rig.random.below(2)])
        default:
            let action = [.read, .read, .write, .fail, send][rig.random.below(5)]
            let timeout: Nanoseconds? = rig.random.below(3) == 0 ? 500_000_000 : nil
            rig.call(key, action, from: UInt64(1 + rig.random.below(2)), timeout: timeout)
        }
    }

    private func drain(_ rig: OwnerRig) throws {
        rig.hasFaults = false
        rig.hungKey = nil
        for (key, actor) in rig.keys.enumerated() where rig.table.map[actor.shard].owner != 1 {
            rig.move(key, away: false)
        }
        for _ in 0..<100 {
            rig.tick(count: 100)
            try rig.settle()
        }
    }

    private func check(_ rig: OwnerRig, _ comment: Comment) {
        #expect(rig.outcomes.keys.sorted() == rig.calls, comment)
        #expect(rig.overtakers == [], comment)
        let core = rig.core
        let isEmpty = core.isIdle && core.gates.isEmpty && core.commits.slots.isEmpty && core.owned.dueQueue.next == nil
        #expect(isEmpty && core.waits.callCount == 0, comment)
        let histories = rig.keys.indices.map(rig.history)
        let applied = Set(histories.joined())
        #expect(applied.count == histories.joined().count, comment)
        for (actor, history) in zip(rig.keys, histories) {
            #expect(rig.table.inbox(of: actor)?.mail.first == nil, comment)
            let calls = history.filter { rig.outcomes[$0] != nil }
            #expect(calls == calls.sorted(), comment)
        }
        for (number, outcome) in rig.outcomes where rig.messages[number].action != .read {
            let isDone = if case .done = outcome { true } else { false }
            #expect(applied.contains(number) == isDone, comment)
        }
        for (sender, send) in rig.sends { #expect(applied.contains(sender) == applied.contains(send), comment) }
    }
}
