import ConclaveActorSimulation
import ConclaveRaft
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveRemote

@Suite(.admitted(.computing)) struct RemoteCleanupTests {
    typealias Message = RemoteDesk.Message

    @Test("a message that does not leave makes no export, and removes none", .proves("remote-17"))
    func unsentExports() throws {
        var options = RemoteOptions()
        options.messageLimitBytes = 1000
        try RemoteWorld.run(options: options) { world in
            let desk = try world.desk()
            let ended = try world.desk()
            let near = try world.system(1).spawn { RemoteDesk(log: world.log) }
            let tooLarge = Message.tell(near, [.tell(near, []), .blob(RemoteDesk.pattern(2000))])
            ended.stop()
            await world.pass()
            desk.send(tooLarge)
            ended.send(.tell(near, []))
            _ = try? PayloadCoder(world.node(1)).encode(tooLarge)
            #expect(world.node(1).exportCount == 0)

            desk.send(.tell(near, [.note(1)]))
            desk.send(tooLarge)
            await world.pass()
            #expect(world.node(1).exportCount == 1)
            #expect(world.log.lines == ["1"])
        }
    }

    @Test("a new sender does not take the credit that a waiting sender is about to get")
    func waitingInLine() throws {
        try RemoteWorld.run { world in
            var options = SpawnOptions()
            options.mailbox = .bounded(1, overflow: .suspendSender)
            let desk = try world.desk(on: 2, options)
            try await desk.sendWhenRoom(.nap(seconds: 100))
            for number in 1...2 { try await desk.sendWhenRoom(.note(number)) }
            await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await desk.sendWhenRoom(.note(3)) }
                await world.pass()
                let node = world.node(1)
                node.directory.peers[0].session?.returnCredit(at: node.export(desk).export)
                let isRefused = desk.offer(.note(4)) != nil
                #expect(isRefused)
                group.cancelAll()
            }
        }
    }

    @Test("a cancelled sender passes its credit on")
    func cancelledWithPlace() throws {
        var options = RemoteOptions()
        options.openReplyLimit = 1
        try RemoteWorld.run(options: options) { world in
            let desk = try world.desk(on: 2, SpawnOptions(mailbox: .bounded(1, overflow: .suspendSender)))
            let (replies, reply) = AsyncStream<Reply<Int>>.makeStream()
            let holder = try world.script { _ in }
            try world.script { context in
                context.ask(desk, { .hold($0) }, { _ in .log("answered") })
                context.ask(holder, { (own: Reply<Int>) in .run { _ in reply.yield(own) } }, { _ in .log("") })
            }
            await withThrowingTaskGroup(of: Void.self) { outer in
                await withThrowingTaskGroup(of: Void.self) { inner in
                    // It takes the only credit, and then waits because the peer owes a reply.
                    inner.addTask { for await own in replies { try await desk.sendWhenRoom(.hold(own)) } }
                    await world.pass()
                    outer.addTask { try await desk.sendWhenRoom(.note(1)) }
                    await world.pass()
                    #expect(world.log.lines == [])
                    inner.cancelAll()
                }
            }
            await world.pass()
            #expect(world.log.lines.contains("1"))
        }
    }

    @Test("the work for waiting senders is in proportion to their number", arguments: [false, true])
    func manyWaiters(isBounded: Bool) throws {
        var options = RemoteOptions()
        if !isBounded { options.queueLimitBytes = 1 }
        try RemoteWorld.run(options: options) { world in
            let mailbox = isBounded ? Mailbox.bounded(1, overflow: .suspendSender) : .unbounded
            let desk = try world.desk(on: 2, SpawnOptions(mailbox: mailbox))
            let count = 200
            try await withThrowingTaskGroup(of: Void.self) { group in
                for number in 0..<count { group.addTask { try await desk.sendWhenRoom(.note(number)) } }
                try await group.waitForAll()
            }
            await world.pass()
            let session = try #require(world.node(1).directory.peers[0].session)
            let (tried, left) = session.state.withLock { ($0.waitersTried, $0.blockedSenders.count) }
            #expect(world.log.lines.count == count)
            #expect(left == 0)
            #expect(tried > 0)
            #expect(tried <= 4 * count)
        }
    }

    private struct Collector: Behavior {
        let log: RemoteLog

        func receive(_ message: consuming [ActorRef<Int>], _ context: borrowing Context<[ActorRef<Int>]>) {
            log.add("\(message.count)")
        }
    }

    @Test("both servers refuse a message with too many references", .proves("remote-15"))
    func manyReferences() throws {
        try RemoteWorld.run { world in
            let near = world.node(1)
            let limit = WireLimit.referencesInMessage
            let home = world.node(2).export(try world.system(2).spawn { Collector(log: world.log) })
            let address = RemoteAddress(server: near.id, process: 0, export: 300)
            let actor = near.resolve(address, of: Int.self)
            let collector = near.resolve(home, of: [ActorRef<Int>].self)
            let tooMany = Array(repeating: actor, count: limit + 1)
            let refusal = await remoteFailure { try await collector.sendWhenRoom(tooMany) }
            #expect(refusal.hasPrefix("TooManyReferences: a message may hold at most 10000 references"))

            // These bytes are references only for the receiver.
            let forged = Array(repeating: address.bytes, count: limit + 1)
            near.resolve(home, of: [[UInt8]].self).send(forged)
            collector.send(Array(tooMany.dropLast()))
            await world.pass()
            #expect(world.log.lines == ["\(limit)"])
            let reasons = world.deadLetters.map { "\($0.reason)".contains("TooManyReferences") }
            #expect(reasons == [true, true])

            let coder = PayloadCoder(near)
            #expect(throws: RemoteError.self) { try coder.encode(tooMany) }
            let bytes = try coder.encode(forged)
            #expect(throws: RemoteError.self) { try coder.decode([ActorRef<Int>].self, from: bytes) }
        }
    }

    /// Logs when a copy that has traveled is destroyed.
    private final class Trace: Codable, Sendable, HasUnstoredProperties {
        static let unstoredProperties: Set<String> = ["hasTraveled"]
        static let log = RemoteLog()
        let number: Int
        let hasTraveled: Bool

        init(_ number: Int) {
            self.number = number
            hasTraveled = false
        }

        init(from decoder: any Decoder) throws {
            number = try Int(from: decoder)
            hasTraveled = true
        }

        deinit { if hasTraveled, number > 0 { Self.log.add("\(number)") } }

        func encode(to encoder: any Encoder) throws { try number.encode(to: encoder) }
    }

    private struct Sleeper: AsyncBehavior {
        enum Message: Codable, Sendable { case nap, trace(Trace, Reply<Int>?) }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
            try await context.sleep(for: .seconds(100))
        }
    }

    /// On real threads, the receiver can make room between two withdrawals.
    @Test("a lost connection withdraws waiting asks, from the last back to an accepted send")
    func withdrawalOrder() throws {
        try RemoteWorld.run { world in
            var options = SpawnOptions()
            options.mailbox = .bounded(2, overflow: .suspendSender)
            let sleeper = world.view(try world.system(2).spawn(options: options) { Sleeper() })
            // The sender decodes a copy of the first trace, to judge its type.
            for message in [Sleeper.Message.trace(Trace(0), nil), .nap, .nap] {
                sleeper.send(message)
                await world.pass()
            }
            try world.script { context in
                for number in [1, 3] {
                    _ = sleeper.offer(.trace(Trace(number), nil))
                    context.ask(sleeper, timeout: .seconds(60), { .trace(Trace(number + 1), $0) }, { _ in .log("") })
                }
                context.ask(sleeper, timeout: .seconds(60), { .trace(Trace(5), $0) }, { _ in .log("") })
            }
            await world.pass()
            world.cut()
            await world.pass(.seconds(4))
            #expect(Trace.log.lines == ["5", "4"])
        }
    }
}
