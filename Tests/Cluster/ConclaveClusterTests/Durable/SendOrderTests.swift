import ConclaveFaultSites
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// A key receives the sends that were committed before an ask began, and then the ask.
@Suite(.admitted(.computing)) struct SendOrderTests {
    /// A single server runs alone, so the log does not check its calls.
    private func makeWorld(servers: Int, options: (inout ActorClusterOptions) -> Void = { _ in }) throws -> DurableWorld
    {
        let world = try DurableWorld(servers: servers, options: options)
        guard servers == 1 else { return world }
        world.servers.kill(NodeID(1))
        world.servers.setRunsAlone(NodeID(1), true)
        try world.servers.restart(NodeID(1))
        try world.settle()
        return world
    }

    @Test(
        "an ask finds the send of the turn that has just replied",
        .proves("durable-27"),
        arguments: [(1, nil), (3, nil), (3, PlantedBug.askFirst)]
    )
    func askAfterReply(servers: Int, bug: PlantedBug?) throws {
        try PlantedBug.planting(bug) {
            let world = try makeWorld(servers: servers)
            let journals = try world.running.map { try world.journals($0) }
            let overtaken = try world.simulation.run {
                var count = 0
                for number in 0..<54 {
                    let order = "order\(number % 20)"
                    _ = try await journals[number % servers].ask("show\(number)") {
                        .init(steps: [.send([.append(number)], to: order)], reply: $0)
                    }
                    let steps: [Journal.Step] = [[], [.append(-1)], [.failUnlessItHas(number)]][number / 18]
                    let seen = try? await journals[number / 3 % servers].ask(order) { .init(steps: steps, reply: $0) }
                    if seen?.contains(number) != true { count += 1 }
                }
                return count
            }
            #expect((overtaken > 0) == (bug != nil))
        }
    }

    // A batch has at most 256 items, and ends at 4 MiB of states.
    @Test("an ask waits for more sends than fit a batch", .proves("durable-27"), arguments: [1, 3], [false, true])
    func backlog(servers: Int, isLarge: Bool) throws {
        let world = try makeWorld(servers: servers) {
            $0.durable.delayTurns { _, key in key == "b" ? .milliseconds(50) : nil }
        }
        if isLarge { try world.ask("b", .pad(bytes: 250_000)) }
        let count = isLarge ? 40 : 600
        let journals = try world.journals()
        let sends = (1...count).map { Journal.Step.send(isLarge || $0 == count ? [.append($0)] : [], to: "b") }
        _ = try world.simulation.run { try await journals.ask("a") { .init(steps: sends, reply: $0) } }
        #expect(try world.ask("b").last == count)
    }

    @Test(
        "an ask passes a failing send, but not a send behind a failing timer",
        .proves("durable-27"),
        arguments: [1, 3]
    )
    func failures(servers: Int) throws {
        let world = try makeWorld(servers: servers) { $0.durable.delayTurns { _, _ in .milliseconds(50) } }
        let timer = Journal.Step.start("t", milliseconds: 0, repeats: false, [.failUnlessItHas(0)])
        try world.ask("a", timer, .send([.append(1)], to: "a"))
        #expect(try world.ask("a", timeout: .milliseconds(900)) == [1])
        try world.ask("b", .send([.failUnlessItHas(0)], to: "b"), .send([.append(1)], to: "b"))
        #expect(try world.ask("b", timeout: .milliseconds(900)) == [])
    }

    @Test("a read waits for a failing send, or names the key and the cause", .proves("read-1"), arguments: [1, 3])
    func readOfFailingKey(servers: Int) throws {
        let world = try makeWorld(servers: servers)
        let cluster = try world.cluster(NodeID(1))
        func read(timeout: Duration) throws -> [Int] {
            try world.simulation.run { try await cluster.state(of: Journal.self, key: "b", timeout: timeout).entries }
        }
        try world.ask("a", .send([.failUnlessItHas(0), .append(1)], to: "b"))
        let error = #expect(throws: ClusterError.self) { try read(timeout: .milliseconds(500)) }
        #expect(error?.description.contains(#""b""#) == true && error?.description.contains("Refusal") == true)
        try world.ask("b", .append(0))
        #expect(try read(timeout: .seconds(5)) == [0, 1])
    }

    @Test("no ask overtakes a send that has found the cluster full", .proves("durable-27"), arguments: [1, 3])
    func fullCluster(servers: Int) throws {
        let world = try makeWorld(servers: servers) { $0.memoryLimitBytes = 64 << 20 }
        let journals = try world.journals()
        // A timer needs no further memory, and its send replaces it.
        let send = Journal.Step.send([.pad(bytes: 255_000), .append(1)], to: "b")
        try world.ask("a", .start("t", milliseconds: 60_000, repeats: false, [send]))
        let count = try (0..<200).prefix { key in
            try world.simulation.run {
                (try? await journals.ask("\(key)") { .init(steps: [.pad(bytes: 250_000)], reply: $0) }) != nil
            }
        }.count
        try #require(count < 200)
        try world.simulation.advance(by: .seconds(63))
        #expect(clusterFailure { try world.ask("b") } == .limit)
        for key in 0..<3 { try world.ask("\(key)", .delete) }
        #expect(try world.ask("b", timeout: .seconds(10)) == [1])
    }

    @Test("after a crash, an ask waits for the send that the owner has held", .proves("durable-13", "durable-27"))
    func crashedOwner() throws {
        let world = try DurableWorld()
        let leader = try #require(world.cluster(NodeID(1)).status.leader)
        let victim = world.others(than: leader)[0]
        let order = try world.key(on: victim)
        world.servers.kill(victim)
        try world.ask(world.key(on: leader), .send([.append(1)], to: order))
        try world.wait(.seconds(2)) { try world.owner(of: order) != victim }
        #expect(try world.ask(order, .append(2), timeout: .milliseconds(300)) == [1, 2])
    }

    @Test("a send that two failed owners have held holds up no caller", .proves("durable-27"))
    func twoFailedOwners() throws {
        let actor = try ActorKey(kind: "k", key: "a")
        var table = DurableTable()
        table.changeInbox(of: actor) { $0.add(InboxItem(id: 3, message: [])) }
        table.map.kinds[actor.kind, default: ShardMap.Kind()].shards[actor.shard.index].suspectThrough = 5
        var outcome = InboxItem(id: 4, message: [])
        outcome.job = actor.kind
        table.changeInbox(of: actor) { $0.add(outcome) }
        #expect(table.awaitedSends(of: actor) == 3...3, "the outcome of a job is no send")
        table.changeInbox(of: actor) {
            $0.change(3) { $0.failedOwners = [ServerProcess(server: NodeID(1), process: 1)] }
        }
        #expect(table.awaitedSends(of: actor) == nil)
    }

    @Test("the condition of a commit and its refusal keep their bytes")
    func storedForm() throws {
        var writer = FieldWriter()
        writer.put(Commit(actor: try ActorKey(kind: "k", key: "d"), epoch: 5, steps: [.delete], afterSends: 7))
        #expect(writer.bytes == [1, 0x6B, 1, 0x64, 5, 2, 19, 7, 2])
        #expect(CommitResult.overtakesSend.rawValue == 9)
    }
}
