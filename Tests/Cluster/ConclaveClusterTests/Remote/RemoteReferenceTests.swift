import ConclaveActorSimulation
import ConclaveRaft
import ConclaveRemote
import ConclaveTestSupport
import Foundation
import Testing

@Suite(.admitted(.computing)) struct RemoteReferenceTests {
    typealias Message = RemoteDesk.Message

    @Test("a task and an actor ask a remote actor", .proves("remote-2"))
    func asks() throws {
        try RemoteWorld.run { world in
            let desk = try world.desk()
            let answer = try await desk.ask { .echo(7, $0) }
            #expect(answer == 7)
            _ = try await desk.ask { .ping($0) }
            try world.script { context in context.ask(desk, { .echo(8, $0) }, { .log("\($0)") }) }
            await world.pass()
            #expect(world.log.lines == ["success(8)"])
        }
    }

    @Test(
        "an ask fails with the same error whether its actor is local or remote",
        .proves("remote-2"),
        arguments: [UInt64(1), 2]
    )
    func askErrors(home: UInt64) throws {
        try RemoteWorld.run { world in
            let desk = try world.desk(on: home, .transient)
            let jam = home == 1 ? "paper jam" : "RemoteJam: paper jam"
            let dropped = await remoteFailure { try await desk.ask { .drop($0) } }
            #expect(dropped.hasPrefix(AskError.unanswered.description + " (asked "))
            let refused = await remoteFailure { try await desk.ask { .refuse($0) } }
            #expect(refused == jam)
            let crashed = await remoteFailure { try await desk.ask { .crash($0) } }
            #expect(crashed == "the actor was restarted before it replied: failed(\(jam))")
            let late = await remoteFailure { try await desk.ask { .hold($0) } }
            #expect(late.hasPrefix(AskError.timeout.description + " (asked "))
            desk.send(.quit)
            for _ in 0..<2 {
                let ended = await remoteFailure { try await desk.ask { .echo(1, $0) } }
                #expect(ended.hasPrefix(AskError.noProcess.description + " (asked "))
            }
            #expect(world.deadLetters.count == 2)
        }
    }

    @Test("a remote reply knows its remaining time, and that its ask was cancelled", .proves("remote-4"))
    func cancellation() throws {
        try RemoteWorld.run { world in
            let desk = try world.desk()
            try await withThrowingTaskGroup(of: Int.self) { group in
                group.addTask { try await desk.ask(timeout: .seconds(60)) { .hold($0) } }
                await world.pass()
                let held = try await desk.ask { .held($0) }
                #expect(held == [59])
                group.cancelAll()
            }
            await world.pass(.seconds(1))
            let held = try await desk.ask { .held($0) }
            #expect(held == [-1])
            #expect(world.traffic(at: 1).openReplies == 0)
        }
    }

    @Test("an ask stays open while any server has a copy of its reply", .proves("remote-4"))
    func lastCopy() throws {
        try RemoteWorld.run(servers: 3) { world in
            let second = try world.desk()
            let third = try world.desk(on: 3)
            third.send(.nap(seconds: 1))
            let answer = try await second.ask { reply in
                third.send(.echo(3, reply))
                return .drop(reply)
            }
            #expect(answer == 3)
        }
    }

    @Test("references and replies travel on to a third server and back home", .proves("remote-5"))
    func travels() throws {
        try RemoteWorld.run(servers: 3) { world in
            let home = try world.desk(on: 1)
            let second = try world.desk()
            let third = try world.desk(on: 3)
            for actor in [home, second, third] {
                let back = try await second.ask { .mirror(actor, $0) }
                #expect(back == actor)
            }
            let answer = try await second.ask { .tell(third, [.tell(home, [.note(1), .echo(5, $0)])]) }
            #expect(answer == 5)
            #expect(world.log.lines == ["1"])
        }
    }

    @Test("a reference or reply is Codable only if what it carries is", .proves("remote-1"))
    func conformance() {
        // The compiler chooses between the two.
        func travels<Value>(_: Value.Type) -> Bool { false }
        func travels<Value: Codable>(_: Value.Type) -> Bool { true }
        let answers = [
            travels(ActorRef<Message>.self), travels(Reply<Done>.self), travels(ActorRef<RemoteScript.Message>.self),
            travels(Reply<Void>.self),
        ]
        #expect(answers == [true, true, false, false])
    }

    @Test("other coders reject references and replies", .proves("remote-1"))
    func otherCoders() throws {
        try RemoteWorld.run { world in
            let desk = try world.desk()
            #expect(throws: EncodingError.self) { try JSONEncoder().encode([desk]) }
            #expect(throws: DecodingError.self) { try JSONDecoder().decode([Reply<Int>].self, from: Data("[0]".utf8)) }
        }
    }

    @Test("stop, kill and a failure reach monitors and terminated with their reason", .proves("remote-6"))
    func reasons() throws {
        try RemoteWorld.run { world in
            let ends: [(String, (ActorRef<Message>) -> Void)] = [
                ("shutdown", { $0.stop() }), ("killed", { $0.kill() }), ("normal", { $0.send(.quit) }),
                ("failed(RemoteJam: paper jam)", { $0.send(.crash(nil)) }),
            ]
            for (expected, end) in ends {
                let desk = try world.desk()
                try world.script { context in
                    context.monitor(desk) { .log("\($0)") }
                    context.demonitor(context.monitor(desk) { _ in .log("cancelled") })
                }
                await world.pass()
                end(desk)
                let reason = try await desk.terminated()
                let late = try await desk.terminated()
                #expect("\(reason), \(late)" == "\(expected), noProcess")
                await world.pass()
            }
            #expect(world.log.lines == ends.map(\.0))
        }
    }

    @Test("stop lets a remote actor receive what was sent before", .proves("remote-6"))
    func stopBehindMail() throws {
        try RemoteWorld.run { world in
            let desk = try world.desk()
            desk.send(.nap(seconds: 1))
            desk.send(.blob(RemoteDesk.pattern(200_000)))
            desk.stop()
            _ = try await desk.terminated()
            #expect(world.log.lines == ["blob"])
        }
    }

    @Test("a link ends a remote actor and is ended by one, also at a restart", .proves("remote-6"))
    func links() throws {
        try RemoteWorld.run { world in
            let victim = try world.desk()
            let restarting = try world.desk(on: 2, .permanent)
            let unlinked = try world.desk()
            let owner = try world.script { context in
                context.trapExits { .log("\($0.isFrom(restarting)) \($0.reason)") }
                for desk in [victim, restarting, unlinked] { context.link(desk) }
                context.unlink(unlinked)
                restarting.send(.crash(nil))
            }
            await world.pass()
            #expect(world.log.lines == ["true failed(RemoteJam: paper jam)"])
            owner.kill()
            let reason = try await victim.terminated()
            #expect("\(reason)" == "killed")
            for survivor in [restarting, unlinked] { _ = try await survivor.ask { .ping($0) } }
            try world.script { context in
                context.trapExits { .log("\($0.reason)") }
                context.link(victim)
            }
            await world.pass()
            #expect(world.log.lines.last == "noProcess")
        }
    }

    private struct Twin: Behavior {
        enum Message: Codable, Sendable { case link(ActorRef<Message>), exited(Bool) }

        let log: RemoteLog

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .link(let other):
                context.trapExits { .exited($0.isFrom(other)) }
                context.link(other)
            case .exited(let isTwin): log.add("\(isTwin)")
            }
        }
    }

    @Test("two actors that link to each other have one link", .proves("remote-6"), arguments: [0, 50])
    func mutualLinks(delay: Int) throws {
        try RemoteWorld.run { world in
            let first = try world.system(1).spawn { Twin(log: world.log) }
            let second = try world.system(2).spawn(options: .permanent) { Twin(log: world.log) }
            for round in 1...2 {
                first.send(.link(world.view(second)))
                await world.pass(.milliseconds(delay))
                second.send(.link(world.view(first, of: 1, from: 2)))
                await world.pass()
                second.kill()
                await world.pass()
                #expect(world.log.lines == Array(repeating: "true", count: round))
            }
        }
    }

    @Test("groups, topics and the registry take remote actors, and drop them at their end", .proves("remote-6"))
    func listings() throws {
        try RemoteWorld.run { world in
            let desk = try world.desk()
            let group = Group<Message>()
            let topic = Topic<Int>()
            let registry = world.system(1).registry
            group.join(desk)
            topic.subscribe(desk) { .note($0) }
            try registry.register("desk", desk)
            group.broadcast(.note(1))
            topic.publish(2)
            registry.lookup("desk", of: Message.self)?.send(.quit)
            _ = try await desk.terminated()
            group.join(desk)
            #expect(world.log.lines == ["1", "2"])
            let counts: [Int] = [group.count, topic.subscriberCount, registry.names.count]
            #expect(counts == [0, 0, 0])
        }
    }

    private struct Open: OpenBehavior {
        mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
    }

    @Test("code for a remote actor is a dead letter", .proves("remote-6"))
    func code() throws {
        try RemoteWorld.run { world in
            world.view(try world.system(2).spawn("open") { Open() }).run { (_: inout Open, _) in }
            #expect(world.deadLetters.map(\.recipient) == ["/n2/open"])
        }
    }

    @Test("a service is found by its number, at home and from a peer")
    func services() throws {
        try RemoteWorld.run { world in
            let desk = try world.desk(on: 1)
            world.node(1).serve(desk, as: 4)
            #expect(world.node(1).service(4, at: NodeID(1), of: Message.self) == desk)
            _ = try await world.node(2).service(4, at: NodeID(1), of: Message.self).ask { .ping($0) }
            let missing = try await world.node(2).service(5, at: NodeID(1), of: Message.self).terminated()
            #expect("\(missing)" == "noProcess")
        }
    }

    @Test("exports, proxies, replies and links are freed when their actors end", .proves("remote-17"))
    func memoryStaysLevel() throws {
        try RemoteWorld.run { world in
            let usage = { [1, 2].flatMap { [world.system($0).liveCellCount, world.system($0).liveTimerCount] } }
            let round = {
                let near = try world.desk(on: 1)
                let far = try world.desk()
                let script = try world.script { $0.link(far) }
                _ = try await far.ask { .mirror(near, $0) }
                _ = try? await far.ask(timeout: .milliseconds(10)) { .hold($0) }
                near.stop()
                script.stop()
                await world.pass(.seconds(1))
            }
            try await round()
            let before = usage()
            for _ in 0..<20 { try await round() }
            #expect(usage() == before)
            for id: UInt64 in [1, 2] {
                let traffic = world.traffic(at: id)
                let counts: [Int] = [world.node(id).exportCount, traffic.proxies, traffic.openReplies]
                #expect(counts == [0, 0, 0])
            }
        }
    }
}
