import ConclaveActorSimulation
import ConclaveRaft
import ConclaveTestSupport
import Testing

@testable import ConclaveRemote

@Suite(.admitted(.computing)) struct RemoteFlowTests {
    typealias Message = RemoteDesk.Message

    private static func bounded(_ overflow: Mailbox.Overflow) -> SpawnOptions {
        var options = SpawnOptions()
        options.mailbox = .bounded(2, overflow: overflow)
        return options
    }

    private static var smallQueue: RemoteOptions {
        var options = RemoteOptions()
        options.queueLimitBytes = 100_000
        options.messageLimitBytes = 100_000
        options.openReplyLimit = 50
        return options
    }

    @Test(
        "a large message delays only its own sender's later messages",
        .proves("remote-13"),
        arguments: [UInt64(1), 2, 3]
    )
    func largeMessages(seed: UInt64) throws {
        var options = RemoteOptions()
        options.queueLimitBytes = 1 << 20
        try RemoteWorld.run(seed: seed, options: options) { world in
            let desk = try world.desk()
            try world.script { _ in
                desk.send(.note(1))
                desk.send(.blob(RemoteDesk.pattern(6 << 20)))
                desk.send(.note(3))
                desk.send(.blob(RemoteDesk.pattern(65_500)))
                desk.send(.note(4))
            }
            await world.pass(.milliseconds(2))
            desk.send(.blob(RemoteDesk.pattern(100_000)))
            desk.send(.note(2))
            await world.pass()
            #expect(world.log.lines == ["1", "blob", "2", "blob", "3", "blob", "4"])
            let fetched = try await desk.ask { .fetch(bytes: 2 << 20, $0) }
            let isWhole = fetched.count == 2 << 20 && RemoteDesk.isPattern(fetched)
            #expect(isWhole)
        }
    }

    @Test("a cancellation does not overtake its request")
    func cancelBehindLarge() throws {
        var options = RemoteOptions()
        options.heartbeat = .milliseconds(4)
        try RemoteWorld.run(options: options) { world in
            let desk = try world.desk()
            try world.script { context in
                desk.send(.blob(RemoteDesk.pattern(8 << 20)))
                context.cancel(context.ask(desk, { .hold($0) }, { _ in .log("answered") }))
            }
            await world.pass()
            let held = try await desk.ask { .held($0) }
            #expect(held == [-1])
        }
    }

    private struct Awaiting: AsyncBehavior {
        let desk: ActorRef<RemoteDesk.Message>

        mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) async throws {
            try await desk.sendWhenRoom(.blob(RemoteDesk.pattern(200_000)))
            desk.send(.note(1))
            desk.send(.blob(RemoteDesk.pattern(200_000)))
            try await desk.sendWhenRoom(.note(2))
            desk.send(.blob(RemoteDesk.pattern(200_000)))
            desk.send(.note(try await desk.ask { .tell(desk, [.note(3), .echo(4, $0)]) }))
        }
    }

    @Test("an asynchronous handler is one sender, whichever way it sends", .proves("remote-7"))
    func asynchronousSender() throws {
        try RemoteWorld.run { world in
            let desk = try world.desk()
            try world.system(1).spawn { Awaiting(desk: desk) }.send(())
            await world.pass()
            #expect(world.log.lines == ["blob", "1", "blob", "2", "blob", "3", "4"])
        }
    }

    private struct Sender: Behavior {
        let target: ActorRef<Watcher.Message>

        mutating func receive(_ message: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) {
            target.send(.blob(RemoteDesk.pattern(3 << 20)))
            message(1)
            context.stop()
        }

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Reply<Int>>) {
            target.send(.log("stopping"))
        }
    }

    private struct Watcher: Behavior {
        enum Message: Codable, Sendable { case start(ActorRef<Reply<Int>>), blob([UInt8]), log(String) }

        let log: RemoteLog

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .start(let sender):
                context.monitor(sender) { _ in .log("down") }
                context.trapExits { _ in .log("exit") }
                context.link(sender)
                context.ask(sender, { $0 }, { _ in .log("reply") })
            case .blob: log.add("blob")
            case .log(let line): log.add(line)
            }
        }
    }

    @Test("a reply, a DOWN and an exit come after everything that their actor sent", .proves("remote-7"))
    func endComesLast() throws {
        try RemoteWorld.run { world in
            let watcher = try world.system(1).spawn { Watcher(log: world.log) }
            let target = world.view(watcher, of: 1, from: 2)
            watcher.send(.start(world.view(try world.system(2).spawn { Sender(target: target) })))
            await world.pass()
            #expect(world.log.lines == ["blob", "reply", "stopping", "down", "exit"])
        }
    }

    @Test("the DOWN of an actor that ended before it was watched comes after its messages", .proves("remote-7"))
    func lateWatch() throws {
        try RemoteWorld.run { world in
            let watcher = try world.system(1).spawn { Watcher(log: world.log) }
            let target = world.view(watcher, of: 1, from: 2)
            let sender = try world.system(2).spawn { Sender(target: target) }
            let address = world.node(2).export(sender)
            _ = try await sender.ask { $0 }
            await world.pass(.microseconds(10))
            watcher.send(.start(world.node(1).resolve(address, of: Reply<Int>.self)))
            await world.pass()
            #expect(world.log.lines.filter { $0 != "reply" } == ["blob", "stopping", "down", "exit"])
        }
    }

    @Test("a slow peer acts like a full mailbox, and loses nothing that was accepted", .proves("remote-10"))
    func slowPeer() throws {
        try RemoteWorld.run(options: Self.smallQueue) { world in
            let desk = try world.desk()
            let blob = Message.blob(RemoteDesk.pattern(30_000))
            world.machine(2).pause(for: .seconds(2))
            var accepted = 0
            while accepted < 100, desk.offer(blob) == nil {
                accepted += 1
                await world.pass(.milliseconds(1))
            }
            #expect(accepted < 50)
            #expect(world.traffic(at: 1).queuedBytes < 140_000)
            desk.send(blob)
            let failure = await remoteFailure { try await desk.ask { .ping($0) } }
            #expect(failure.hasPrefix(AskError.mailboxFull.description + " (asked "))
            await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await desk.sendWhenRoom(.note(0)) }
                await world.pass()
                group.cancelAll()
            }
            try await desk.sendWhenRoom(.note(1))
            await world.pass()
            #expect(world.log.lines == Array(repeating: "blob", count: accepted) + ["1"])
            #expect(world.deadLetters.map { "\($0.reason)" } == Array(repeating: "mailboxFull(rejectNewest)", count: 2))
        }
    }

    @Test("a slow actor slows only its own senders, and loses no accepted message", .proves("remote-12"))
    func slowActor() throws {
        try RemoteWorld.run { world in
            let slow = try world.desk(on: 2, Self.bounded(.rejectNewest))
            let quick = try world.desk()
            slow.send(.nap(seconds: 10))
            await world.pass()
            var next = 0
            while next < 100, slow.offer(.note(next)) == nil {
                next += 1
                await world.pass()
            }
            #expect(next == 4)
            _ = try await quick.ask { .ping($0) }
            for number in next..<30 { try await slow.sendWhenRoom(.note(number)) }
            await world.pass()
            #expect(world.log.lines == (0..<30).map { "\($0)" })
            #expect(world.deadLetters.count + world.losses(at: 1).count == 0)
        }
    }

    @Test(
        "a remote mailbox applies its overflow rule to sends and asks",
        .proves("remote-12"),
        arguments: [UInt64(1), 2]
    )
    func overflowRules(home: UInt64) throws {
        try RemoteWorld.run { world in
            for overflow in [Mailbox.Overflow.rejectNewest, .suspendSender, .dropOldest] {
                let desk = try world.desk(on: home, Self.bounded(overflow))
                desk.send(.nap(seconds: 2))
                await world.pass()
                for number in 1...3 { desk.send(.note(number)) }
                if overflow == .suspendSender {
                    _ = try? await desk.ask(timeout: .seconds(1)) { .tell(desk, [.note(9), .hold($0)]) }
                }
                let result = await remoteFailure { try await desk.ask { .echo(1, $0) } }
                #expect(result.hasPrefix(overflow == .rejectNewest ? AskError.mailboxFull.description : "returned 1"))
                await world.pass(.seconds(3))
            }
            #expect(world.log.lines == ["1", "2", "1", "2", "3"])
        }
    }

    @Test(
        "a sender that waits for room fails when the actor or the connection ends",
        .proves("remote-12"),
        arguments: [true, false]
    )
    func waitingSender(isCut: Bool) throws {
        try RemoteWorld.run { world in
            let desk = try world.desk(on: 2, Self.bounded(.suspendSender))
            desk.send(.nap(seconds: 100))
            await world.pass()
            for number in 1...4 { try await desk.sendWhenRoom(.note(number)) }
            await world.pass()
            if isCut { world.cut() } else { desk.kill() }
            let failure = await remoteFailure { while true { try await desk.sendWhenRoom(.note(5)) } }
            #expect(failure == "\(SendError.ended(isCut ? .noConnection : .killed))")
            await world.pass(.seconds(101))
            #expect(world.log.lines == (isCut ? ["1", "2", "3", "4"] : []))
        }
    }

    @Test("beyond the limit on open replies, an ask finds the mailbox full", .proves("remote-10"))
    func openReplies() throws {
        try RemoteWorld.run(options: Self.smallQueue) { world in
            let desk = try world.desk()
            try world.script { context in
                for _ in 0...50 { context.ask(desk, { .hold($0) }, { .log("\($0)") }) }
            }
            await world.pass()
            #expect(world.log.lines.map { $0.hasPrefix("failure(\(AskError.mailboxFull.description)") } == [true])
            await world.pass(.seconds(6))
            _ = try await desk.ask { .ping($0) }
        }
    }

    @Test(
        "beyond their limit, replies are refused one by one and the connection stays",
        .proves("remote-11"),
        arguments: [50_000, 90_000]
    )
    func refusedReplies(bytes: Int) throws {
        try RemoteWorld.run(options: Self.smallQueue) { world in
            let desk = try world.desk()
            try world.script { context in
                for _ in 0..<49 {
                    context.ask(desk) {
                        .fetch(bytes: bytes, $0)
                    } _: { result in
                        if case .failure(let error as RemoteError) = result { return .log(error.typeName) }
                        return .log("\((try? result.get())?.count ?? 0)")
                    }
                }
                context.ask(desk, { .echo(7, $0) }, { .log("\($0)") })
            }
            await world.pass()
            #expect(world.log.lines.count == 50)
            #expect(Set(world.log.lines) == ["\(bytes)", "ReplyRefused", "success(7)"])
            #expect(world.deadLetters.count == world.log.lines.count { $0 == "ReplyRefused" })
            #expect(world.losses(at: 2) == [])
            #expect(try await desk.ask { .fetch(bytes: bytes, $0) }.count == bytes)
        }
    }

    private struct Complainer: Behavior {
        func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) {
            reply(throwing: RemoteError(typeName: "Long", text: String(repeating: "x", count: 2000)))
        }
    }

    @Test("long errors are refused like values", .proves("remote-11"))
    func refusedErrors() throws {
        var options = Self.smallQueue
        options.openReplyLimit = 1000
        try RemoteWorld.run(options: options) { world in
            let complainer = world.view(try world.system(2).spawn { Complainer() })
            try world.script { context in
                for _ in 0..<1000 {
                    context.ask(complainer, { $0 }, { .log("\($0)".contains("ReplyRefused") ? "refused" : "other") })
                }
            }
            await world.pass()
            #expect(world.log.lines.count == 1000)
            #expect(world.losses(at: 2) == [])
        }
    }

    @Test("exits are never refused, but end the association at the hard limit", .proves("remote-11"))
    func hardLimit() throws {
        try RemoteWorld.run(options: Self.smallQueue) { world in
            let session = try #require(world.node(2).directory.peers[0].session)
            let reason = ExitReason.failed(RemoteError(typeName: "Long", text: String(repeating: "x", count: 2000)))
            for _ in 0..<500 { session.post(.down(export: 999, reason), .none) }
            await world.pass()
            #expect(world.losses(at: 2) == [.overloaded])
        }
    }
}
