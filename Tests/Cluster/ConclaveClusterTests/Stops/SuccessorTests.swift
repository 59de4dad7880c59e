import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

/// What a server that stops cannot finish goes to the servers that stay. All times are virtual.
@Suite(.admitted(.computing)) struct SuccessorTests {
    private typealias World = StopWorld

    /// Stashes 7, and hangs on 1003, but only on server 1.
    private struct Picky: AsyncBehavior {
        let isFirst: Bool
        let handled: SharedValue<[Int]>

        func receive(_ number: Int, _ context: borrowing Context<Int>) async throws {
            if isFirst, number == 7 { return try context.stash(number) }
            if isFirst, number == 1003 { try await context.sleep(for: .seconds(1000)) }
            handled.value.append(number)
        }
    }

    /// Asks the other desk for each order.
    private struct Desk: AsyncBehavior {
        enum Message: Codable {
            case order
            case check(Reply<Done>)
            case checked(Bool)
        }

        let other: ActorRef<Message>
        let awaits: Bool
        let tally: World.Tally

        func receive(_ message: Message, _ context: borrowing Context<Message>) async throws {
            switch message {
            case .order:
                try await context.sleep(for: .milliseconds(2))
                if awaits {
                    tally.add((try? await other.ask { .check($0) }) == nil ? "errors" : "answers")
                } else {
                    context.ask(other, { .check($0) }) { .checked((try? $0.get()) != nil) }
                }
            case .check(let reply): reply()
            case .checked(let isAnswered): tally.add(isAnswered ? "answers" : "errors")
            }
        }
    }

    private let handled = SharedValue<[Int]>([])

    @Test(
        "the successor gets the rest of a backlog, in the order of each sender",
        .proves("unique-22"),
        arguments: [nil, 200] as [Int?]
    )
    func backlog(capacity: Int?) throws {
        let world = try World(3) { [handled] cluster, tally in
            let worker = try cluster.singleton("w", options: World.options(capacity: capacity)) { _ in
                World.Worker(tally: tally, pace: .milliseconds(200), each: { handled.value.append($0) })
            }
            return World.Program(workers: [worker])
        }
        let send: @Sendable (Range<Int>, [UInt64]) -> Void = { numbers, ids in
            for id in ids { for number in numbers { world[id].workers[0].send(Int(id) * 1000 + number) } }
        }
        send(0..<80, [1, 2, 3])
        let time = try world.end(.shutdown) {
            // Also just before and after the move.
            for number in 80..<120 {
                await world.simulation.sleep(for: .milliseconds(number == 80 ? 14_900 : 20))
                send(number..<number + 1, [2, 3])
            }
        }
        try world.simulation.advance(by: .seconds(60))
        for (id, count) in [(1, 80), (2, 120), (3, 120)] {
            #expect(handled.value.filter { $0 / 1000 == id } == (0..<count).map { id * 1000 + $0 })
        }
        #expect(time < .seconds(26) && world.tally["dropped"] == 0)
    }

    @Test(
        "so does the stash, and the mail behind a handler that hangs",
        .proves("unique-22"),
        arguments: [false, true]
    )
    func unhandled(hangs: Bool) throws {
        let world = try World(3) { [handled] cluster, _ in
            let isFirst = cluster.id == NodeID(1)
            return World.Program(workers: [
                try cluster.singleton("w") { _ in Picky(isFirst: isFirst, handled: handled) }
            ])
        }
        for number in [6, 7, 8] + (hangs ? [1003] : []) + [9] { world[2].workers[0].send(number) }
        try world.simulation.advance(by: .seconds(1))
        try world.end(.stop)
        try world.simulation.advance(by: .seconds(2))
        #expect(handled.value == (hangs ? [6, 8, 7, 9] : [6, 8, 9, 7]))
    }

    private struct Clerk: AsyncBehavior {
        func receive(_ reply: Reply<Done>, _ context: borrowing Context<Reply<Done>>) async throws {
            try await context.sleep(for: .milliseconds(200))
            reply()
        }
    }

    @Test("the asks in a backlog get the successor's answers", .proves("unique-22"), arguments: [1, 2] as [UInt64])
    func asks(asker: UInt64) throws {
        let world = try World(3) { cluster, _ in
            _ = try cluster.singleton("clerk") { _ in Clerk() }
            return World.Program()
        }
        let clerk = try world.cluster(asker).singleton("clerk", of: Reply<Done>.self)
        try world.simulation.run {
            await withDiscardingTaskGroup { group in
                for _ in 0..<100 {
                    group.addTask {
                        if (try? await clerk.ask(timeout: .seconds(60)) { $0 }) != nil { world.tally.add("answers") }
                    }
                }
                await world.simulation.sleep(for: .milliseconds(100))
                await world.servers.cluster(on: NodeID(1))?.system.shutdown()
            }
        }
        #expect(world.tally["answers"] == 100)
    }

    @Test("if all servers shut down, the last instance keeps all its time", .proves("unique-13"))
    func withoutSuccessor() throws {
        let world = try World(3, pace: .milliseconds(100))
        world[2].send(200)
        try world.end(.shutdown, [1, 2, 3])
        #expect(world.tally["handled"] == 200)
    }

    @Test(
        "two singletons that ask each other stop without timeouts",
        .proves("unique-23"),
        arguments: [false, true],
        [false, true]
    )
    func askEachOther(oneAwaits: Bool, hasProducer: Bool) throws {
        let world = try World(3) { cluster, tally in
            for (name, other) in [("sales", "stock"), ("stock", "sales")] {
                _ = try cluster.singleton(name) { _ in
                    let other = try cluster.singleton(other, of: Desk.Message.self)
                    return Desk(other: other, awaits: oneAwaits && name == "stock", tally: tally)
                }
            }
            return World.Program()
        }
        func desks(on id: UInt64) throws -> [ActorRef<Desk.Message>] {
            try ["sales", "stock"].map { try world.cluster(id).singleton($0, of: Desk.Message.self) }
        }
        let local = try desks(on: 1)
        let remote = try desks(on: 2)
        for desk in remote { for _ in 0..<100 { desk.send(.order) } }
        let time = try world.end(.stop) {
            for _ in 0..<(hasProducer ? 40 : 0) {
                await world.simulation.sleep(for: .milliseconds(10))
                for desk in local where (try? await desk.sendWhenRoom(.order)) != nil { world.tally.add("orders") }
            }
        }
        try world.simulation.advance(by: .seconds(10))
        #expect(time < .seconds(3) && world.tally["errors"] == 0)
        #expect(world.tally["answers"] == 200 + world.tally["orders"])
    }

    @Test("a worker that stops leaves its group on all servers at once", .proves("name-2"))
    func group() throws {
        let world = try World(3) { cluster, tally in
            let worker = try cluster.system.spawn { World.Worker(tally: tally, pace: .seconds(3)) }
            try cluster.group("workers", of: Int.self).join(worker)
            return World.Program(workers: [worker])
        }
        let group = try world.cluster(2).group("workers", of: Int.self)
        #expect(group.count == 3)
        world[1].send(1)
        world[1].workers[0].stop()
        try world.simulation.advance(by: .milliseconds(100))
        #expect(group.count == 2 && world.tally["handled"] == 0)
    }
}
