import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.computing)) struct RemoteMappingTests {
    @Test("a mapped reference travels, and its senders wait for room in the actor's mailbox")
    func room() throws {
        try RemoteWorld.run { world in
            let options = SpawnOptions(mailbox: .bounded(2, overflow: .suspendSender))
            let desk = try world.system(2).spawn(options: options) { RemoteDesk(log: world.log) }
            let numbers = world.view(desk.mapping(Int.self) { .note($0) })
            desk.send(.nap(seconds: 1))
            for number in 1...6 { try await numbers.sendWhenRoom(number) }
            await world.pass()
            #expect(world.log.lines == (1...6).map { "\($0)" })
        }
    }

    @Test("a link through another server's mapping of a remote actor gets that actor's exit")
    func linkThroughTwoServers() throws {
        try RemoteWorld.run(servers: 3) { world in
            let desk = try world.system(3).spawn { RemoteDesk(log: world.log) }
            let numbers = world.view(world.view(desk, of: 3, from: 2).mapping(Int.self) { .note($0) })
            try world.script { context in
                context.trapExits { .log("exit \($0.reason)") }
                context.link(numbers)
                numbers.send(1)
            }
            await world.pass()
            desk.stop()
            await world.pass()
            #expect(world.log.lines == ["1", "exit shutdown"])
        }
    }
}
