import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveRemote

@Suite(.admitted(.computing)) struct MappedSubscriptionTests {
    private struct Publisher: Behavior {
        enum Message: Codable, Sendable {
            case subscribe(ActorRef<Int>)
            case publish(Int)
        }

        let topic = Topic<Int>()
        let group = Group<Int>()

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .subscribe(let subscriber):
                topic.subscribe(subscriber) { $0 }
                group.join(subscriber)
            case .publish(let number):
                topic.publish(number)
                group.broadcast(-number)
            }
        }
    }

    private struct Subscriber: Behavior {
        let publisher: ActorRef<Publisher.Message>
        let names: [String]
        let log: RemoteLog

        func started(_ context: borrowing Context<String>) {
            for name in names { publisher.send(.subscribe(context.myself.mapping(Int.self) { "\(name) \($0)" })) }
        }

        func receive(_ line: consuming String, _ context: borrowing Context<String>) { log.add(line) }
    }

    @Test("a restarted actor's mappings replace its earlier ones on another server", .proves("remote-6"))
    func restart() throws {
        try RemoteWorld.run { world in
            let publisher = world.view(try world.system(2).spawn { Publisher() })
            let subscribers = try [["a", "b"], ["c"]].map { names in
                try world.system(1).spawn(options: .permanent) {
                    Subscriber(publisher: publisher, names: names, log: world.log)
                }
            }
            for _ in 0..<2 {
                subscribers[0].stop()
                await world.pass(.seconds(1))
            }
            publisher.send(.publish(1))
            await world.pass()
            #expect(world.log.lines.sorted() == ["a -1", "a 1", "b -1", "b 1", "c -1", "c 1"])
            #expect(world.traffic(at: 2).proxies == 3)
        }
    }
}
