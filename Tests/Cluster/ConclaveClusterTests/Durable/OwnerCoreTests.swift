import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

@Suite struct OwnerCoreTests {
    @Test(
        "under random events, each call ends once and nothing is left",
        .proves("durable-1", "durable-2", "durable-3")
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
        if seeds.count >= 20 { #expect(results.isSuperset(of: [.applied, .stale, .noRoom, .noSpace])) }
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

    private func causeEvent(in rig: OwnerRig) {
        let key = rig.random.below(rig.keys.count)
        let send = OwnerRig.Action.send(to: rig.random.below(rig.keys.count))
        switch rig.random.below(40) {
        case 0: rig.move(key, away: rig.random.below(4) == 0)
        case 1: rig.core.connectionLost(to: NodeID(2))
        case 2: rig.hungKey = rig.hungKey == nil ? key : nil
        case 3..<12: rig.tick(count: rig.random.below(4) == 0 ? 30 : 1)
        case 12..<20:
            guard rig.table.room(of: rig.keys[key]).free > 0 else { return }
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
