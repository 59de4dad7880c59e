import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct InboxCostTests {
    /// A key with this many sends and this many timers.
    private func log(backlog: Int, of actor: ActorKey) throws -> JobMachine {
        var log = try JobMachine(inboxLimit: 100_000)
        try log.apply(.upkeep(version: .v5))
        for start in stride(from: 0, to: backlog, by: 100) {
            try log.commit("s", Array(repeating: .send(actor, [1]), count: 100))
            try log.commit("r", (start..<start + 100).map { try timer("\($0)") })
        }
        return log
    }

    private func timer(_ name: String) throws -> CommitStep {
        .startTimer(try ClusterName(name), delay: 60_000_000, interval: 0, [1])
    }

    @Test(
        "a message and a timer cost about the same in a small and a large inbox",
        .enabled(if: Steps.areCounted, "this build or system cannot count steps")
    )
    func cost() throws {
        let actor = try ActorKey(kind: "k", key: "r")
        let steps = try [200, 10_000].map { backlog in
            var log = try log(backlog: backlog, of: actor)
            let applied = ClusterAnswer.committed([CommitResult.applied.rawValue])
            return try Steps.count {
                for number in 0..<50 {
                    // The owner holds a copy while the applier changes the inbox.
                    let copy = try #require(log.machine.durable.inbox(of: actor))
                    let name = "\(number * backlog / 50)"
                    let steps = [
                        .consume(try #require(copy.mail.first).id), try timer(name),
                        .cancelTimer(try ClusterName(name)),
                    ]
                    #expect(try log.commit("r", steps) == applied)
                    #expect(try log.commit("s", [.send(actor, [2])]) == applied)
                    withExtendedLifetime(copy) {}
                }
            }
        }
        #expect(steps[1] < 2 * steps[0], "\(steps)")
    }

    @Test("an inbox finds what a scan finds, with and without its index", arguments: testSeeds(count: 3))
    func model(seed: UInt64) throws {
        var random = TestRandom(seed: seed)
        var inbox = Inbox()
        var items: [UInt64: InboxItem] = [:]
        let names = try (0..<40).map { try ClusterName("\($0)") }
        for id: UInt64 in 1...600 {
            let name = names[Int.random(in: names.indices, using: &random)]
            let old = items.values.first { $0.timer == name && !$0.isSetAside }
            #expect(inbox.timer(named: name) == old)
            // It grows and shrinks in turns.
            if Int.random(in: 0..<10, using: &random) < (id / 100 % 2 == 0 ? 8 : 1) {
                var item = InboxItem(id: id, message: [1])
                if old == nil, Bool.random(using: &random) {
                    item.timer = name
                    item.due = Microseconds(count: UInt64.random(in: 1...9, using: &random))
                }
                inbox.add(item)
                items[id] = item
            } else if let id = items.keys.sorted().randomElement(using: &random) {
                if items[id]?.isSetAside == true {
                    #expect(inbox.removeSetAside(id) == items.removeValue(forKey: id))
                } else if Bool.random(using: &random) {
                    inbox.change(id) { $0.reason = [33] }
                    items[id]?.reason = [33]
                } else {
                    #expect(inbox.remove(id) == items.removeValue(forKey: id))
                }
            }
            let all = items.values.sorted { $0.id < $1.id }
            #expect(Array(inbox.mail) == all.filter { $0.timer == nil && !$0.isSetAside })
            #expect(inbox.setAsideTimers == all.filter { $0.timer != nil && $0.isSetAside })
            #expect(inbox.message(after: id / 2) == all.first { $0.timer == nil && $0.id > id / 2 })
            #expect(items.isEmpty || inbox.brokenInvariant == nil)
        }
    }
}
