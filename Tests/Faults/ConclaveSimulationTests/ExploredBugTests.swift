import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Synchronization
import Testing

/// Explores a program that must pass. `CONCLAVE_SEEDS` or `CONCLAVE_STRESS_SECONDS` sets for how long.
@discardableResult
func exploreCorrect(_ program: (Simulation) throws -> Void) throws -> Int {
    let time = stressDuration(0)
    if time > .zero { return try Simulation.explore(for: time, program) }
    return try Simulation.explore(seeds: Int(TestSettings.seedCount ?? testSize(quick: 50, full: 1_000)), program)
}

/// Explores a program with a planted bug and its corrected version. Returns the report on the bug.
///
/// `CONCLAVE_MEASURE` prints the report and a row of a table.
func exploreBug(
    name: String = #function,
    sourceLocation: SourceLocation = #_sourceLocation,
    _ program: (Simulation, _ isFixed: Bool) throws -> Void
) throws -> String {
    let start = ContinuousClock.now
    let failure = try #require(throws: ExplorationFailure.self, sourceLocation: sourceLocation) {
        try Simulation.explore(seeds: 3_000) { try program($0, false) }
    }
    let elapsed = start.duration(to: .now)
    let lines = failure.description.split(separator: "\n").count
    #expect(lines <= 30, sourceLocation: sourceLocation)
    let runs = try exploreCorrect { try program($0, true) }
    if TestSettings.measures {
        let seconds = (elapsed / .milliseconds(10)).rounded() / 100
        print(failure)
        print("| \(name) | run \(failure.seed + 1) | \(seconds) s | \(lines) lines | \(runs) corrected runs |")
        #expect(elapsed < .seconds(10), sourceLocation: sourceLocation)
    }
    return failure.description
}

struct CheckFailure: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}

extension String {
    /// Whether the parts occur in this order.
    func tells(_ parts: String...) -> Bool {
        var rest = self[...]
        for part in parts {
            guard let place = rest.firstRange(of: part) else { return false }
            rest = rest[place.upperBound...]
        }
        return true
    }
}

/// Small programs with one bug each, which `explore` must find without options.
@Suite(.admitted(.computing)) struct ExploredBugTests {
    // MARK: Two sends of one handler

    private struct Books: Behavior {
        enum Message: Sendable { case post([Int]), audit }
        var sum = 0

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .post(let amounts): sum += amounts.reduce(0, +)
            case .audit: if sum != 0 { throw CheckFailure("off by \(sum)") }
            }
        }
    }

    /// Sends its messages when it gets any.
    private struct Sender<Sent: Sendable>: Behavior {
        let target: ActorRef<Sent>
        let messages: [Sent]

        func receive(_ go: consuming Bool, _ context: borrowing Context<Bool>) {
            for message in messages { target.send(message) }
        }
    }

    @Test("an audit between a debit and its credit is found")
    func splitSends() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("office") { _ in }.system
            let posts: [Books.Message] = isFixed ? [.post([-5, 5])] : [.post([-5]), .post([5])]
            try simulation.run {
                let books = try system.spawn("books") { Books() }
                try system.spawn("clerk") { Sender(target: books, messages: posts) }.send(true)
                try system.spawn("auditor") { Sender(target: books, messages: [.audit]) }.send(true)
            }
        }
        #expect(report.tells("clerk -> books: post([-5])", "auditor -> books: audit", "books fails: off by -5"))
    }

    // MARK: A name for an actor that may have ended

    private struct Helper: Behavior {
        func receive(_ job: consuming Int, _ context: borrowing Context<Int>) { context.stop() }
    }

    @Test("a helper that ends before it gets its name is found")
    func registerAfterSpawn() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("app") { _ in }.system
            try simulation.run {
                let helper = try system.spawn { Helper() }
                if !isFixed { helper.send(1) }
                try system.registry.register("helper", helper)
                if isFixed { helper.send(1) }
            }
        }
        #expect(report.tells("the actor has ended", "test -> Helper: 1", "test is interrupted", "Helper ends"))
    }

    // MARK: Check, then create

    private struct Table: Behavior {
        enum Message { case has(String, Reply<Bool>), insert(String, Reply<Bool>) }
        var names: Set<String> = []

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .has(let name, let reply): reply(names.contains(name))
            case .insert(let name, let reply): reply(names.insert(name).inserted)
            }
        }
    }

    private struct SignUp: AsyncBehavior {
        let table: ActorRef<Table.Message>
        let isFixed: Bool

        func receive(_ reply: consuming Reply<Bool>, _ context: borrowing Context<Reply<Bool>>) async throws {
            if try await table.ask({ .has("ann", $0) }) { return reply(false) }
            let isNew = try await table.ask { .insert("ann", $0) }
            reply(isFixed ? isNew : true)
        }
    }

    @Test("two sign-ups that both find a name free are found")
    func checkThenCreate() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("web") { _ in }.system
            try simulation.run {
                let table = try system.spawn("table") { Table() }
                async let one = system.spawn("one") { SignUp(table: table, isFixed: isFixed) }.ask { $0 }
                async let two = system.spawn("two") { SignUp(table: table, isFixed: isFixed) }.ask { $0 }
                if try await one == two { throw CheckFailure("the name has two owners") }
            }
        }
        #expect(report.tells("two owners", "has(\"ann\")", "has(\"ann\")", "insert(\"ann\")", "insert(\"ann\")"))
    }

    // MARK: An alarm that rings before it is cancelled

    private struct Alarm: Behavior {
        enum Message { case set(Int, ActorRef<Caller.Message>), cancel, ring(Int, ActorRef<Caller.Message>) }
        var timer: ActorTimer?

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .set(let round, let caller): timer = context.after(.milliseconds(100), send: .ring(round, caller))
            case .cancel: if let timer { context.cancel(timer) }
            case .ring(let round, let caller): caller.send(.timeout(round))
            }
        }
    }

    private struct Echo: Behavior {
        typealias Message = (round: Int, caller: ActorRef<Caller.Message>)

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            message.caller.send(.answer(message.round))
        }
    }

    private struct Caller: Behavior {
        enum Message { case answer(Int), timeout(Int) }
        let alarm: ActorRef<Alarm.Message>
        let echo: ActorRef<Echo.Message>
        let isFixed: Bool
        var round = 0

        mutating func started(_ context: borrowing Context<Message>) { next(context) }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .answer(let number):
                guard number == round else { return }
                alarm.send(.cancel)
            case .timeout(let number):
                if isFixed, number != round { return }
                if number != round { throw CheckFailure("request \(round) was given up for the alarm of \(number)") }
            }
            next(context)
        }

        private mutating func next(_ context: borrowing Context<Message>) {
            guard round < 5 else { return context.stop() }
            round += 1
            alarm.send(.set(round, context.myself))
            echo.send((round, context.myself))
        }
    }

    @Test("an old alarm that is taken for the timeout of the next request is found")
    func lateTimeout() throws {
        let report = try exploreBug { simulation, isFixed in
            _ = try simulation.machine("app") { machine in
                let alarm = try machine.system.spawn("alarm") { Alarm() }
                let echo = try machine.system.spawn("echo") { Echo() }
                try machine.system.spawn("caller") { Caller(alarm: alarm, echo: echo, isFixed: isFixed) }
            }
            try simulation.advance(by: .seconds(10))
        }
        #expect(report.tells("the machine is busy", "alarm gets from its timer: ring", "alarm -> caller: timeout"))
    }

    // MARK: A whole update between two reads

    private struct Cells: Behavior {
        enum Message { case get(Int, ActorRef<Int>), set(Int, to: Int, ActorRef<Int>) }
        /// A flag, two fields, and a cell for other work.
        var values = [0, 0, 0, 0]

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .get(let cell, let client): client.send(values[cell])
            case .set(let cell, let value, let client):
                values[cell] = value
                client.send(value)
            }
        }
    }

    /// Reads or writes one cell after another.
    private struct Client: Behavior {
        typealias Step = (cell: Int, value: Int?)
        static let otherWork = [Step](repeating: (3, nil), count: 10)
        let cells: ActorRef<Cells.Message>
        let steps: [Step]
        var seen: [Int] = []

        func started(_ context: borrowing Context<Int>) { context.myself.send(0) }

        mutating func receive(_ value: consuming Int, _ context: borrowing Context<Int>) {
            seen.append(value)
            guard seen.count <= steps.count else { return }
            let (cell, value) = steps[seen.count - 1]
            cells.send(value.map { .set(cell, to: $0, context.myself) } ?? .get(cell, context.myself))
        }

        /// Whether the last four reads found the flag unchanged and clear, around two different fields.
        var hasTornPair: Bool {
            let last = Array(seen.suffix(4))
            return seen.count > steps.count && last[0] == last[3] && last[0] != 1 && last[1] != last[2]
        }
    }

    @Test("a whole update between two reads of a pair is found")
    func deepOrder() throws {
        let report = try exploreBug { simulation, isFixed in
            let write = [(0, 1), (1, 7)] + Client.otherWork + [(2, 7), (0, isFixed ? 2 : 0)]
            let read = Client.otherWork + [(0, nil), (1, nil), (2, nil), (0, nil)]
            _ = try simulation.machine("app") { machine in
                let cells = try machine.system.spawn("cells") { Cells() }
                try machine.system.spawn("writer") { Client(cells: cells, steps: write) }
                let reader = try machine.system.spawn("reader") { Client(cells: cells, steps: read) }
                simulation.always("no torn pair") { simulation.state(of: reader, as: Client.self)?.hasTornPair != true }
            }
        }
        #expect(report.tells("\"no torn pair\" does not hold", "reader -> cells: get(1", "set(2, to: 7", "get(2"))
    }
}

/// More bugs, of other kinds.
extension ExploredBugTests {
    private final class Disk: Sendable { let saved = Mutex(0) }

    private struct Saver: Behavior {
        let disk: Disk
        let isFixed: Bool

        func receive(_ reply: consuming Reply<Bool>, _ context: borrowing Context<Reply<Bool>>) {
            if isFixed { disk.saved.withLock { $0 = 1 } }
            reply(true)
            disk.saved.withLock { $0 = 1 }
        }
    }

    @Test("a reply that comes before its write is found")
    func earlyReply() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("app") { _ in }.system
            let disk = Disk()
            try simulation.run {
                _ = try await system.spawn("saver") { Saver(disk: disk, isFixed: isFixed) }.ask { $0 }
                if disk.saved.withLock({ $0 }) == 0 { throw CheckFailure("confirmed, but not saved") }
            }
        }
        #expect(report.tells("saver -> test: reply true", "saver is interrupted", "test runs"))
    }

    private struct Announcer: Behavior {
        let topic: Topic<Int>

        func receive(_ number: consuming Int, _ context: borrowing Context<Int>) { topic.publish(number) }
    }

    @Test("a subscription that may come after the event is found")
    func lateSubscription() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("app") { _ in }.system
            let topic = Topic<Int>()
            let books = try system.spawn("books") { Books() }
            try simulation.run {
                if isFixed { topic.subscribe(books) { .post([$0]) } }
                try system.spawn("announcer") { Announcer(topic: topic) }.send(3)
                if !isFixed { topic.subscribe(books) { .post([$0]) } }
            }
            try simulation.eventually("it is booked", within: .seconds(1)) {
                simulation.state(of: books, as: Books.self)?.sum == 3
            }
        }
        #expect(report.tells("\"it is booked\" does not hold", "test is interrupted"))
    }

    private struct Batcher: Behavior {
        let books: ActorRef<Books.Message>
        let isFixed: Bool
        var pending: [Int] = []

        mutating func receive(_ amount: consuming Int, _ context: borrowing Context<Int>) {
            pending = (isFixed ? pending : []) + [amount]
        }

        mutating func batchEnded(_ context: borrowing Context<Int>) { books.send(.post(exchange(&pending, with: []))) }
    }

    @Test("an actor that keeps only the last message of a batch is found")
    func lostInBatch() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("app") { _ in }.system
            let books = try system.spawn("books") { Books() }
            let batcher = try system.spawn("batcher") { Batcher(books: books, isFixed: isFixed) }
            for amount in [1, 2] { batcher.send(amount) }
            try simulation.eventually("all is booked", within: .seconds(1)) {
                simulation.state(of: books, as: Books.self)?.sum == 3
            }
        }
        #expect(report.tells("test -> batcher: 1", "test -> batcher: 2", "batcher -> books: post([2])"))
    }

    private struct Opener: Behavior {
        let isFixed: Bool

        func receive(_ name: consuming String, _ context: borrowing Context<String>) throws {
            let name = copy name
            let registry = context.system.registry
            guard registry.lookup(name, of: Books.Message.self) == nil else { return }
            do { try registry.register(name, try context.spawn { Books() }) } catch RegistryError.nameTaken
                where isFixed
            {}
        }
    }

    @Test("two actors that both find a name free in the registry are found")
    func lookupThenRegister() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("app") { _ in }.system
            for name in ["one", "two"] { try system.spawn(name) { Opener(isFixed: isFixed) }.send("books") }
        }
        #expect(report.tells("is registered by another actor", "is interrupted"))
    }

    private struct Peer: AsyncBehavior {
        enum Message { case greet(ActorRef<Message>), hello(Reply<Bool>), done }
        let isFixed: Bool

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
            switch message {
            case .greet(let other) where isFixed:
                context.run {
                    try await other.ask { .hello($0) }
                } then: { _ in
                    .done
                }
            case .greet(let other): _ = try await other.ask { .hello($0) }
            case .hello(let reply): reply(true)
            case .done: break
            }
        }
    }

    @Test("two handlers that ask each other are found")
    func mutualAsks() throws {
        let report = try exploreBug { simulation, isFixed in
            let system = try simulation.machine("app") { _ in }.system
            let one = try system.spawn("one") { Peer(isFixed: isFixed) }
            let two = try system.spawn("two") { Peer(isFixed: isFixed) }
            one.send(.greet(two))
            two.send(.greet(one))
            try simulation.advance(by: .seconds(10))
        }
        #expect(report.contains("one -> two: hello") && report.contains("two -> one: hello"))
    }
}
