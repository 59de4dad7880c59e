import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

/// Bugs with monitors, tasks, timers and replicas, which `explore` must find without options.
@Suite(.admitted(.computing)) struct ExploredProtocolTests {
    // MARK: A monitor that comes after the child's end

    private struct OneJob: Behavior {
        let startsItself: Bool

        func started(_ context: borrowing Context<Bool>) { if startsItself { context.myself.send(true) } }

        func receive(_ go: consuming Bool, _ context: borrowing Context<Bool>) { context.stop() }
    }

    private struct Parent: Behavior {
        enum Message { case begin, ended(ExitReason) }
        let isFixed: Bool

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .begin:
                let child = try context.spawn("job") { [isFixed] in OneJob(startsItself: !isFixed) }
                context.monitor(child) { .ended($0) }
                if isFixed { child.send(true) }
            case .ended(let reason): if !reason.isNormal { throw CheckFailure("the job ended with \(reason)") }
            }
        }
    }

    @Test("a child that ends before its parent monitors it is found")
    func monitorAfterSpawn() throws {
        let report = try exploreBug { simulation, isFixed in
            try simulation.machine("app") { _ in }.system.spawn("parent") { Parent(isFixed: isFixed) }.send(.begin)
        }
        #expect(report.tells("noProcess", "parent is interrupted", "job ends: normal", "parent continues"))
    }

    // MARK: Two tasks that write to one channel

    private struct Producer: Behavior {
        let channel: Channel<[Int]>
        let isFixed: Bool

        func receive(_ number: consuming Int, _ context: borrowing Context<Int>) {
            let number = copy number
            guard number > 0 else { return }
            let parts = isFixed ? [[number, -number]] : [[number], [-number]]
            context.run { [channel] in
                for part in parts { try await channel.send(part) }
            } then: { _ in
                0
            }
        }
    }

    @Test("two tasks whose pairs of values mix in a channel are found")
    func mixedPairs() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("app") { _ in }.system
            let channel = Channel<[Int]>(capacity: 4)
            let producer = try system.spawn("producer") { Producer(channel: channel, isFixed: isFixed) }
            for number in [1, 2] { producer.send(number) }
            try simulation.run {
                var values: [Int] = []
                while values.count < 4 { values += try await channel.receive() ?? [] }
                if values[0] != -values[1] { throw CheckFailure("the pairs are mixed: \(values)") }
            }
        }
        #expect(report.tells("the pairs are mixed", "producer's task", "sends to a channel", "is interrupted"))
    }

    // MARK: A failure detector that takes an old pong for a new one

    private struct Node: Behavior {
        typealias Message = (round: Int, detector: ActorRef<Detector.Message>)

        func receive(_ ping: consuming Message, _ context: borrowing Context<Message>) {
            ping.detector.send(.pong(ping.round))
        }
    }

    private struct Detector: Behavior {
        enum Message { case tick, pong(Int) }
        let node: ActorRef<Node.Message>
        let isFixed: Bool
        var round = 0
        var unanswered = 0

        func started(_ context: borrowing Context<Message>) { context.every(.milliseconds(500)) { .tick } }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .tick:
                round += 1
                unanswered = 1
                node.send((round, context.myself))
            case .pong(let number): if !isFixed || number == round { unanswered -= 1 }
            }
        }
    }

    @Test("a pong that is counted for the next round is found")
    func oldPong() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("app") { _ in }.system
            let node = try system.spawn("node") { Node() }
            let detector = try system.spawn("detector") { Detector(node: node, isFixed: isFixed) }
            simulation.always("each ping counts once") {
                simulation.state(of: detector, as: Detector.self)?.unanswered ?? 0 >= 0
            }
            try simulation.advance(by: .seconds(5))
        }
        #expect(report.tells("the machine is busy", "node -> detector: pong", "node -> detector: pong"))
    }

    // MARK: A chain that loses an update with its middle replica

    private struct Replica: Behavior {
        enum Message { case update(Int), connect(ActorRef<Message>) }
        let isFixed: Bool
        var next: ActorRef<Message>?
        var history: [Int] = []

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .update(let number):
                guard !history.contains(number) else { return }
                history.append(number)
                next?.send(.update(number))
            case .connect(let successor):
                next = successor
                // The bug: more than one update may have been lost.
                for number in history.suffix(isFixed ? .max : 1) { successor.send(.update(number)) }
            }
        }
    }

    @Test("a chain that repeats too few updates after a replica's end is found")
    func chainRepair() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("app") { _ in }.system
            let chain = try ["head", "middle", "tail"].map { try system.spawn($0) { Replica(isFixed: isFixed) } }
            for index in 0..<2 { chain[index].send(.connect(chain[index + 1])) }
            for number in 1...2 { chain[0].send(.update(number)) }
            try simulation.run { chain[1].stop() }
            chain[0].send(.connect(chain[2]))
            try simulation.eventually("the tail has both updates", within: .seconds(1)) {
                simulation.state(of: chain[2], as: Replica.self)?.history.count == 2
            }
        }
        #expect(report.tells("middle ends", "head -> tail: update(2)"))
    }

    // MARK: A bounded buffer that wakes the wrong kind of waiter

    private struct Buffer: Behavior {
        enum Message { case change(Int, Reply<Bool>) }
        let isFixed: Bool
        var count = 0
        var waiting: [Reply<Bool>] = []

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            guard case .change(let change, let reply) = message else { return }
            guard (0...1).contains(count + change) else { return waiting.append(reply) }
            count += change
            reply(true)
            for _ in 0..<min(waiting.count, isFixed ? .max : 1) { waiting.removeFirst()(false) }
        }
    }

    @Test("a buffer that wakes only one of its waiters is found")
    func lostWakeUp() throws {
        let report = try exploreBug { simulation, isFixed in
            let buffer = try simulation.machine("app") { _ in }.system.spawn("buffer") { Buffer(isFixed: isFixed) }
            try simulation.run {
                try await withThrowingTaskGroup(of: Void.self) { group in
                    for change in [1, 1, -1, -1] {
                        group.addTask { while try await !buffer.ask({ .change(change, $0) }) {} }
                    }
                    try await group.waitForAll()
                }
            }
        }
        #expect(report.tells("did not reply in time", "reply false", "the ask fails"))
    }
}
