import Conclave
import ConclaveSimulation

/// Actors that send to each other, ask, fail and restart, while the checkers watch.
struct ContractWorld {
    /// Bugs to plant in a mailbox.
    enum Planted: Hashable, Sendable {
        /// Delivers the newest message first.
        case newestFirst
    }

    private static let workers = 4
    private static let clients = 3
    private static let rounds = 12

    /// The checkers. Used on the simulation's thread only.
    final class Watchers: Sendable {
        private struct State {
            var delivery = DeliveryChecker()
            var lives = LifecycleChecker()
            var asksOpen = 0
            var restarts = 0
        }
        private let state = Mutexed(State())
        private let simulation: Simulation

        init(_ simulation: Simulation) { self.simulation = simulation }

        func number(from sender: Int, to receiver: Int) -> Int {
            var number = 0
            state.change { number = $0.delivery.sent(from: sender, to: receiver) }
            return number
        }
        func received(_ number: Int, from sender: Int, by receiver: Int) {
            check { $0.lives.received(receiver) }
            check { $0.delivery.received(number, from: sender, by: receiver) }
        }
        func delivered(_ number: Int, from sender: Int, by receiver: Int) {
            check { $0.delivery.received(number, from: sender, by: receiver) }
        }
        func started(_ actor: Int) { check { $0.lives.started(actor) } }
        func failing(_ actor: Int) {
            state.change {
                $0.lives.failing(actor)
                $0.restarts += 1
            }
        }
        func stopping(_ actor: Int) { check { $0.lives.stopping(actor) } }
        func asked() { state.change { $0.asksOpen += 1 } }
        func answered() { state.change { $0.asksOpen -= 1 } }

        /// Call this when no message is in transit.
        func finish() {
            check { $0.delivery.missing() }
            let open = state.value.asksOpen
            if open != 0 { simulation.fail("\(open) asks were neither answered nor failed, or ended twice") }
            let (starts, restarts) = (0..<workers).reduce(into: (0, state.value.restarts)) {
                $0.0 += state.value.lives.starts(of: $1)
            }
            if starts != workers + restarts {
                simulation.fail("\(restarts) failures, but \(starts) starts of \(workers)")
            }
        }
        var restarts: Int { state.value.restarts }

        private func check(_ body: (inout State) -> String?) {
            var violation: String?
            state.change { violation = body(&$0) }
            if let violation { simulation.fail(violation) }
        }
    }

    /// Fails now and then, and answers only some requests.
    private struct Worker: Behavior {
        enum Message {
            case work(sender: Int, number: Int, fails: Bool)
            case question(Reply<Int>, answers: Bool)
        }
        let id: Int
        let watchers: Watchers
        private var kept: [Reply<Int>] = []

        init(id: Int, watchers: Watchers) {
            self.id = id
            self.watchers = watchers
        }

        mutating func started(_ context: borrowing Context<Message>) { watchers.started(id) }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { watchers.stopping(id) }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch consume message {
            case .work(let sender, let number, let fails):
                watchers.received(number, from: sender, by: id)
                guard fails else { return }
                watchers.failing(id)
                throw Planned()
            case .question(let reply, let answers):
                if answers { reply(id) } else { kept.append(reply) }
            }
        }
    }

    private struct Planned: Error {}

    /// Handlers that hang and ignore their cancellation until the end of the run.
    private final class HungHandlers: Sendable {
        private let asleep = Mutexed<[UnsafeContinuation<Void, Never>]>([])
        /// The sleeper's incarnation. Effects of earlier ones must not show.
        let incarnation = Mutexed(0)

        func sleep() async {
            await withUnsafeContinuation { continuation in asleep.change { $0.append(continuation) } }
        }

        func wakeAll() {
            var woken: [UnsafeContinuation<Void, Never>] = []
            asleep.change { swap(&$0, &woken) }
            for continuation in woken { continuation.resume() }
        }
    }

    /// Is in a group with a child that fails. If it hangs then, it is abandoned after its shutdown time.
    private struct Sleeper: AsyncBehavior {
        enum Message {
            case work(sender: Int, number: Int)
            case sleep
        }
        static let id = ContractWorld.workers
        let watchers: Watchers
        let hungHandlers: HungHandlers
        let victim: ActorRef<Worker.Message>
        private var incarnation = 0

        init(watchers: Watchers, hungHandlers: HungHandlers, victim: ActorRef<Worker.Message>) {
            self.watchers = watchers
            self.hungHandlers = hungHandlers
            self.victim = victim
        }

        mutating func started(_ context: borrowing Context<Message>) {
            hungHandlers.incarnation.change { $0 += 1 }
            incarnation = hungHandlers.incarnation.value
        }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async {
            switch consume message {
            case .work(let sender, let number): watchers.delivered(number, from: sender, by: Self.id)
            case .sleep:
                await hungHandlers.sleep()
                // Must never arrive, so the checker does not know this message.
                if incarnation != hungHandlers.incarnation.value {
                    victim.send(.work(sender: Self.id, number: 0, fails: false))
                }
            }
        }
    }

    /// Fails on request, and wakes the sleepers at the end.
    private struct Partner: Behavior {
        enum Message { case fail, wakeAll }
        let hungHandlers: HungHandlers

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            guard case .wakeAll = consume message else { throw Planned() }
            hungHandlers.wakeAll()
        }
    }

    /// Wakes the sleepers repeatedly when the clients are done.
    private struct WakeUpTimer: Behavior {
        let partner: ActorRef<Partner.Message>

        mutating func started(_ context: borrowing Context<Void>) {
            for round in 0..<50 { context.after(.milliseconds(500 + 10 * round), send: ()) }
        }
        mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) { partner.send(.wakeAll) }
    }

    private static func spawnSleeper(
        in system: ActorSystem,
        _ watchers: Watchers,
        _ hungHandlers: HungHandlers,
        victim: ActorRef<Worker.Message>
    ) throws -> (ActorRef<Sleeper.Message>, ActorRef<Partner.Message>) {
        let started = Mutexed<(ActorRef<Sleeper.Message>, ActorRef<Partner.Message>)?>(nil)
        try system.spawn("pair") {
            Supervisor(strategy: .oneForAll, intensity: RestartIntensity(10_000, per: .seconds(1))) { context in
                let options = SpawnOptions(restart: .permanent, shutdown: .timeout(.milliseconds(2)))
                let sleeper = try context.spawn("sleeper", options: options) {
                    Sleeper(watchers: watchers, hungHandlers: hungHandlers, victim: victim)
                }
                let partner = try context.spawn("partner", options: .permanent) { Partner(hungHandlers: hungHandlers) }
                started.change { $0 = (sleeper, partner) }
            }
        }
        guard let pair = started.value else { preconditionFailure("a supervisor's children start with it") }
        return pair
    }

    /// A mailbox in front of a worker, which may have a planted bug.
    private struct Relay: Behavior {
        enum Message {
            case pass(Worker.Message)
            case drain
        }
        let worker: ActorRef<Worker.Message>
        let planted: Planted?
        private var held: [Worker.Message] = []

        init(worker: ActorRef<Worker.Message>, planted: Planted?) {
            self.worker = worker
            self.planted = planted
        }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .pass(let message):
                held.append(message)
                context.myself.send(.drain)
            case .drain:
                guard !held.isEmpty else { return }
                worker.send(planted == .newestFirst ? held.removeLast() : held.removeFirst())
            }
        }
    }

    /// Sends messages and requests to workers at random times.
    private struct Client: Behavior {
        enum Message {
            case tick
            case outcome
        }
        let id: Int
        let workers: [ActorRef<Worker.Message>]
        let relays: [ActorRef<Relay.Message>]
        let sleeper: ActorRef<Sleeper.Message>
        let partner: ActorRef<Partner.Message>
        let watchers: Watchers
        var random: SimulationRandom
        var roundsLeft = ContractWorld.rounds

        mutating func started(_ context: borrowing Context<Message>) { schedule(context) }

        private mutating func schedule(_ context: borrowing Context<Message>) {
            context.after(.milliseconds(Int.random(in: 0...3, using: &random)), send: .tick)
        }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            guard case .tick = consume message else { return watchers.answered() }
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                let index = Int.random(in: workers.indices, using: &random)
                // Messages through the relay have their own order, so they count as another pair.
                let isDirect = Bool.random(using: &random)
                let sender = isDirect ? id : id + ContractWorld.clients
                let work = Worker.Message.work(
                    sender: sender,
                    number: watchers.number(from: sender, to: index),
                    fails: Int.random(in: 0..<12, using: &random) == 0
                )
                if isDirect { workers[index].send(work) } else { relays[index].send(.pass(work)) }
            }
            if Bool.random(using: &random) {
                let index = Int.random(in: workers.indices, using: &random)
                let answers = Int.random(in: 0..<3, using: &random) > 0
                watchers.asked()
                context.ask(workers[index], timeout: .milliseconds(20)) {
                    .question($0, answers: answers)
                } _: { _ in
                    .outcome
                }
            }
            switch Int.random(in: 0..<6, using: &random) {
            case 0: sleeper.send(.sleep)
            case 1: partner.send(.fail)
            default: sleeper.send(.work(sender: id, number: watchers.number(from: id, to: Sleeper.id)))
            }
            roundsLeft -= 1
            if roundsLeft > 0 { schedule(context) }
        }
    }

    /// Runs one seed to its end.
    ///
    /// - Returns: the number of failures, and the run's signature.
    /// - Throws: `SimulationError.violation` if a checker finds one.
    @discardableResult
    static func run(seed: UInt64, planted: Planted? = nil) throws -> (failures: Int, signature: UInt64) {
        var configuration = Simulation.Configuration()
        if seed % 2 == 1 { configuration.schedule = .priorities(changePoints: 3, expectedSteps: 400) }
        let simulation = Simulation(seed: seed, configuration)
        simulation.allowFailures { _, error in error is Planned }
        let watchers = Watchers(simulation)
        let randoms = (0..<clients).map { _ in simulation.makeRandom() }
        _ = try simulation.machine("one") { machine in
            let intensity = RestartIntensity(10_000, per: .seconds(1))
            let workers = Mutexed<[ActorRef<Worker.Message>]>([])
            try machine.system.spawn("workers", options: SpawnOptions(intensity: intensity)) {
                Supervisor { context in
                    for id in 0..<ContractWorld.workers {
                        let options = SpawnOptions(restart: .permanent)
                        let worker = try context.spawn("worker-\(id)", options: options) {
                            Worker(id: id, watchers: watchers)
                        }
                        workers.change { $0.append(worker) }
                    }
                }
            }
            let all = workers.value
            let relays = try all.indices.map { index in
                try machine.system.spawn("relay-\(index)") { Relay(worker: all[index], planted: planted) }
            }
            let (sleeper, partner) = try spawnSleeper(in: machine.system, watchers, HungHandlers(), victim: all[0])
            for id in 0..<clients {
                try machine.system.spawn("client-\(id)") {
                    Client(
                        id: id,
                        workers: all,
                        relays: relays,
                        sleeper: sleeper,
                        partner: partner,
                        watchers: watchers,
                        random: randoms[id]
                    )
                }
            }
            try machine.system.spawn("morning") { WakeUpTimer(partner: partner) }
        }
        try simulation.advance(by: .seconds(2))
        watchers.finish()
        try simulation.settle()
        return (watchers.restarts, simulation.signature)
    }
}
