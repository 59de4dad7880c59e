// The actors that use plain references: each server has a `Caller`, which talks to the `Desk` of every server.

import ConclaveCluster
import ConclaveSimulation

/// Receives numbered messages, and starts visitors.
struct Desk: Behavior {
    enum Message: Codable, Sendable {
        case note(DeliveryLedger.Stamp, padding: String)
        case echo(DeliveryLedger.Stamp, Reply<Int>)
        /// The reply travels along these desks, and the last one answers.
        case pass(Int, along: [ActorRef<Message>], Reply<Int>)
        case hire(ActorRef<Caller.Message>, Reply<ActorRef<Visitor.Message>>)
    }

    let deliveries: DeliveryLedger
    let process: SimulatedProcess
    var latest: [SimulatedProcess: DeliveryLedger.Stamp] = [:]

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .note(let stamp, _): deliveries.arrived(stamp, at: process, latest: &latest)
        case .echo(let stamp, let reply):
            deliveries.arrived(stamp, at: process, latest: &latest)
            reply(stamp.number)
        case .pass(let number, var desks, let reply):
            guard let next = desks.popLast() else { return reply(number) }
            next.send(.pass(number, along: desks, reply))
        case .hire(let caller, let reply): reply(try context.spawn { Visitor(caller: caller) })
        }
    }
}

/// Has a small mailbox, so that its senders wait for capacity.
struct Clerk: Behavior {
    static let options = SpawnOptions(mailbox: .bounded(2, overflow: .suspendSender))

    let deliveries: DeliveryLedger
    let process: SimulatedProcess

    func receive(_ stamp: consuming DeliveryLedger.Stamp, _ context: borrowing Context<DeliveryLedger.Stamp>) {
        // Each task has its own stream, and tasks have no order among each other.
        var none: [SimulatedProcess: DeliveryLedger.Stamp] = [:]
        deliveries.arrived(stamp, at: process, latest: &none)
    }
}

/// Says farewell when it is told to, and ends. Also ends with the connection to its caller.
struct Visitor: Behavior {
    enum Message: Codable, Sendable {
        case stay(milliseconds: Int, visit: Int)
        case leave(visit: Int?)
    }

    let caller: ActorRef<Caller.Message>

    func started(_ context: borrowing Context<Message>) { context.monitor(caller) { _ in .leave(visit: nil) } }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .stay(let milliseconds, let visit): context.after(.milliseconds(milliseconds), send: .leave(visit: visit))
        case .leave(let visit):
            if let visit { caller.send(.farewell(visit: visit)) }
            context.stop()
        }
    }
}

/// Sends, asks, monitors and links. No ask has a timeout that could end it: only a reply or a lost connection does.
struct Caller: Behavior {
    enum Message: Codable, Sendable {
        case work(seed: UInt64)
        case farewell(visit: Int)
        /// Replies with what is not in order.
        case audit(Reply<String?>)
        case deskEnded(ActorRef<Desk.Message>)
        /// `isRight` is nil if the ask has failed.
        case answered(wait: Int, isRight: Bool?)
        case hired(wait: Int, ActorRef<Visitor.Message>?)
        case visitorEnded(visit: Int?, isNormal: Bool)
    }

    private static let never = Duration.seconds(100_000)
    /// Above the size at which a message travels in pieces.
    private static let padding = String(repeating: "x", count: 70_000)

    private let runState: RunState
    private let deliveries: DeliveryLedger
    private let process: SimulatedProcess
    private let desks: Group<Desk.Message>
    private var streams: [ActorRef<Desk.Message>: Int] = [:]
    private var farewells: Set<Int> = []
    private let links = Links()
    private var random = SimulationRandom(seed: 0)

    /// The linked visitors. A class, because the closure of `trapExits` reads it.
    private final class Links {
        var visits: [(visitor: ActorRef<Visitor.Message>, visit: Int)] = []
    }

    init(_ runState: RunState, _ deliveries: DeliveryLedger, _ process: SimulatedProcess, desks: Group<Desk.Message>) {
        self.runState = runState
        self.deliveries = deliveries
        self.process = process
        self.desks = desks
    }

    func started(_ context: borrowing Context<Message>) {
        context.trapExits { [links] exit in
            let visit = links.visits.first { exit.isFrom($0.visitor) }?.visit
            return .visitorEnded(visit: visit, isNormal: exit.reason.isNormal)
        }
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .work(let seed):
            random = SimulationRandom(seed: seed)
            if let desk = random.pick(desks.members) { call(desk, context) }
        case .farewell(let visit): farewells.insert(visit)
        case .audit(let reply): reply(finding)
        case .deskEnded(let desk): streams[desk] = nil
        case .answered(let wait, let isRight):
            runState.endWait(wait, in: process)
            guard let isRight else { return }
            runState.recordAnswer(in: process)
            if !isRight { runState.fail("replies", "an ask of \(process) got the reply to another one") }
        case .hired(let wait, let visitor):
            runState.endWait(wait, in: process)
            guard let visitor else { return }
            runState.recordAnswer(in: process)
            watch(visitor, context)
        case .visitorEnded(let visit, let isNormal):
            guard let visit else { return runState.fail("everything ends", "a link of \(process) has ended twice") }
            runState.endWait(visit, in: process)
            links.visits.removeAll { $0.visit == visit }
            if farewells.remove(visit) == nil, isNormal, runState.isRunning(process) {
                runState.fail("at most once, in order", "\(process) saw an actor's end before its last message")
            }
        }
    }

    private mutating func call(_ desk: ActorRef<Desk.Message>, _ context: borrowing Context<Message>) {
        if streams[desk] == nil {
            streams[desk] = deliveries.open(from: process)
            context.monitor(desk) { _ in .deskEnded(desk) }
        }
        guard let stream = streams[desk] else { return }
        desk.send(.note(deliveries.stamp(stream), padding: random.oneIn(25) ? Self.padding : ""))
        let wait = runState.beginWait("an ask", in: process)
        if random.oneIn(3) {
            let myself = context.myself
            context.ask(desk, timeout: Self.never, { .hire(myself, $0) }, { .hired(wait: wait, try? $0.get()) })
            return
        }
        let path = random.oneIn(3) ? (0..<2).compactMap { _ in random.pick(desks.members) } : []
        let stamp = path.isEmpty ? deliveries.stamp(stream) : nil
        let number = stamp?.number ?? wait
        context.ask(desk, timeout: Self.never) { reply in
            if let stamp { .echo(stamp, reply) } else { .pass(number, along: path, reply) }
        } _: {
            .answered(wait: wait, isRight: try? $0.get() == number)
        }
    }

    private mutating func watch(_ visitor: ActorRef<Visitor.Message>, _ context: borrowing Context<Message>) {
        let isLink = random.oneIn(2)
        let visit = runState.beginWait(isLink ? "a link" : "a monitor", in: process)
        if isLink {
            links.visits.append((visitor, visit))
            context.link(visitor)
        } else {
            context.monitor(visitor) { .visitorEnded(visit: visit, isNormal: $0.isNormal) }
        }
        visitor.send(
            .stay(milliseconds: random.oneIn(2) ? random.number(0...5) : random.number(0...2_000), visit: visit)
        )
    }

    private var finding: String? {
        if !streams.keys.allSatisfy(desks.members.contains) { return "a monitor of \(process) has not ended" }
        return streams.values.allSatisfy(deliveries.isComplete)
            ? nil : "\(process) has lost a message, but no connection"
    }
}
