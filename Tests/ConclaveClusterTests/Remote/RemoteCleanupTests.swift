import ConclaveActorSimulation
import ConclaveRaft
import Testing

@testable import ConclaveRemote

@Suite struct RemoteCleanupTests {
    typealias Message = RemoteDesk.Message

    @Test("a message that does not leave makes no export, and removes none")
    func unsentExports() throws {
        var options = RemoteOptions()
        options.messageLimitBytes = 1000
        try RemoteWorld.run(options: options) { world in
            let (desk, ended) = (try world.desk(), try world.desk())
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

    @Test("a new sender does not take the place that a waiting sender is about to get")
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
                // The peer's actor does this in the middle of a batch, and serves the waiting senders at its end.
                let node = world.node(1)
                node.directory.peers[0].session?.freePlace(at: node.export(desk).export)
                let isRefused = desk.offer(.note(4)) != nil
                #expect(isRefused)
                group.cancelAll()
            }
            let isAccepted = desk.offer(.note(4)) == nil
            #expect(isAccepted)
        }
    }

    /// Logs when a copy that has traveled is destroyed.
    private final class Trace: Codable, Sendable {
        static let log = RemoteLog()
        let number: Int
        let hasTraveled: Bool

        init(_ number: Int) { (self.number, hasTraveled) = (number, false) }

        init(from decoder: any Decoder) throws {
            number = try Int(from: decoder)
            hasTraveled = true
        }

        deinit { if hasTraveled { Self.log.add("\(number)") } }

        func encode(to encoder: any Encoder) throws { try number.encode(to: encoder) }
    }

    private struct Sleeper: AsyncBehavior {
        enum Message: Codable, Sendable { case nap, trace(Trace, Reply<Int>?) }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
            try await context.sleep(for: .seconds(100))
        }
    }

    /// On real threads, the receiver can make room between two withdrawals.
    @Test("a lost connection withdraws waiting messages from the last to the first")
    func withdrawalOrder() throws {
        try RemoteWorld.run { world in
            var options = SpawnOptions()
            options.mailbox = .bounded(2, overflow: .suspendSender)
            let sleeper = world.view(try world.system(2).spawn(options: options) { Sleeper() })
            for _ in 0..<3 {
                sleeper.send(.nap)
                await world.pass()
            }
            try world.script { context in
                for number in [1, 3] {
                    _ = sleeper.offer(.trace(Trace(number), nil))
                    context.ask(sleeper, timeout: .seconds(60), { .trace(Trace(number + 1), $0) }, { _ in .log("") })
                }
            }
            await world.pass()
            world.cut()
            await world.pass(.seconds(4))
            #expect(Trace.log.lines == ["4", "3", "2", "1"])
        }
    }
}
