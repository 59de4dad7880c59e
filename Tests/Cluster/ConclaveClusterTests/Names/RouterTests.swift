import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveRemote

/// A router whose membership actor is too slow to react.
@Suite(.admitted(.computing)) struct RouterTests {
    typealias Message = RemoteDesk.Message

    private struct IdleMembershipActor: Behavior {
        func receive(
            _ message: consuming MembershipActor.Message,
            _ context: borrowing Context<MembershipActor.Message>
        ) {}
    }

    private static func router(_ destination: RouteDestination<Message>, in world: RemoteWorld) throws -> ActorRef<
        Message
    > {
        let membershipActor = try world.system(1).spawn { IdleMembershipActor() }
        let remote = world.node(1)
        return try world.system(1).spawn {
            SingletonRouter(
                destination: destination,
                leftMail: LeftMail(),
                remote: remote,
                membershipActor: membershipActor
            )
        }
    }

    @Test("a router keeps its messages if its target has ended", .proves("unique-15"), arguments: [UInt64(1), 2])
    func endedTarget(home: UInt64) throws {
        try RemoteWorld.run { world in
            let destination = RouteDestination<Message>()
            let ended = try world.desk(on: home)
            let router = try Self.router(destination, in: world)
            destination.setTarget(ended, of: router)
            ended.stop()
            await world.pass()
            for number in 0..<3 { router.send(.note(number)) }
            await world.pass()
            destination.setTarget(try world.desk(), of: router)
            await world.pass()
            #expect(world.log.lines == ["0", "1", "2"])
        }
    }

    @Test("a lost connection costs a router one message, not all that wait", .proves("unique-15"))
    func lostConnection() throws {
        try RemoteWorld.run { world in
            let destination = RouteDestination<Message>()
            let router = try Self.router(destination, in: world)
            destination.setTarget(try world.desk(), of: router)
            await world.pass()
            // The session refuses messages from now on, and its proxies end only in its actor's next batch.
            world.node(1).directory.peers[0].session?.state.withLock { $0.phase = .overloaded }
            for number in 0..<4 { router.send(.note(number)) }
            await world.pass(.seconds(1))
            destination.setTarget(try world.desk(), of: router)
            await world.pass()
            #expect(world.log.lines == ["1", "2", "3"])
        }
    }
}
