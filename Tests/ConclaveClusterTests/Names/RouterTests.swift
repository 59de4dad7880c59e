import ConclaveActorSimulation
import Testing

@testable import ConclaveCluster
@testable import ConclaveRemote

/// A router whose steward is too slow to react.
@Suite struct RouterTests {
    typealias Message = RemoteDesk.Message

    private struct IdleSteward: Behavior {
        func receive(_ message: consuming Steward.Message, _ context: borrowing Context<Steward.Message>) {}
    }

    private static func router(_ gate: RouteGate<Message>, in world: RemoteWorld) throws -> ActorRef<Message> {
        let steward = try world.system(1).spawn { IdleSteward() }
        return try world.system(1).spawn { SingletonRouter(gate: gate, steward: steward) }
    }

    @Test("a router keeps its messages if its target has ended", arguments: [UInt64(1), 2])
    func endedTarget(home: UInt64) throws {
        try RemoteWorld.run { world in
            let (gate, ended) = (RouteGate<Message>(), try world.desk(on: home))
            let router = try Self.router(gate, in: world)
            gate.setTarget(ended, of: router)
            ended.stop()
            await world.pass()
            for number in 0..<3 { router.send(.note(number)) }
            await world.pass()
            gate.setTarget(try world.desk(), of: router)
            await world.pass()
            #expect(world.log.lines == ["0", "1", "2"])
        }
    }

    @Test("a lost connection costs a router one message, not all that wait")
    func lostConnection() throws {
        try RemoteWorld.run { world in
            let gate = RouteGate<Message>()
            let router = try Self.router(gate, in: world)
            gate.setTarget(try world.desk(), of: router)
            await world.pass()
            // The session refuses messages from now on, and its proxies end only in its actor's next batch.
            world.node(1).directory.peers[0].session?.state.withLock { $0.phase = .overloaded }
            for number in 0..<4 { router.send(.note(number)) }
            await world.pass(.seconds(1))
            gate.setTarget(try world.desk(), of: router)
            await world.pass()
            #expect(world.log.lines == ["1", "2", "3"])
        }
    }
}
