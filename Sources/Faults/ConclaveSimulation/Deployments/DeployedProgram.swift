internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveCluster
internal import RaftCore

/// What runs on each server of `Deployments`. Producers, singletons, jobs and `stopping` hooks book numbers in durable
/// actors, and tell the `Bookings` of each.
struct DeployedProgram: Sendable {
    /// What a seed chooses for all servers.
    struct Settings: CustomStringConvertible {
        /// The number of further singletons, which fail at each start. The others are then quick.
        let brokenCount: Int
        /// The busy singleton's time for one message.
        let pace: Duration
        let mailbox: Mailbox
        /// The wait for jobs gives other messages time, and so can hide their loss.
        let hasJobs: Bool
        /// Whether the busy singleton asks another one, the stock, for each message.
        let asksStock: Bool
        /// The time of the `stopping` hooks of these two. The stock needs half of it to start.
        let saveTime: Duration
        /// See `SlowWork`.
        let hasSlowWork: Bool

        init(using random: inout SimulationRandom) {
            brokenCount = Int.random(in: 0..<8, using: &random) == 0 ? 4 : 0
            pace = brokenCount > 0 ? .zero : .milliseconds(10 * Int.random(in: 0...2, using: &random))
            mailbox = Bool.random(using: &random) ? .unbounded : .bounded(8, overflow: .suspendSender)
            hasJobs = Int.random(in: 0..<3, using: &random) > 0
            asksStock = Bool.random(using: &random)
            let isQuick = brokenCount > 0 || Bool.random(using: &random)
            saveTime = isQuick ? quickSave : .seconds(Int.random(in: 2...4, using: &random))
            hasSlowWork = brokenCount == 0 && Bool.random(using: &random)
        }

        var description: String {
            let asks = asksStock ? " and asks the stock" : ""
            return "a singleton that takes \(pace.milliseconds) ms\(asks), hooks of \(saveTime.milliseconds) ms, "
                + "\(hasSlowWork ? "slow work, " : "")\(brokenCount) broken singletons, and \(hasJobs ? "jobs" : "no jobs")"
        }
    }

    struct Journal: DurableBehavior {
        static let kind = "journal"

        enum Message: Codable, Sendable {
            case book(Int, Reply<Done>?)
            /// Sends the number to the busy singleton.
            case tell(Int)
            case confirm(Reply<Done>)
            /// Starts a job, which books the number.
            case start(Int)
            case ended(JobOutcome<Done>)
        }

        var numbers: [Int] = []

        /// New numbers move on to new keys, so that the states stay small.
        static func key(of number: Int) -> String { "\(number / 200)-\(number % 5)" }

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
            switch consume message {
            case .book(let number, let reply):
                numbers.append(number)
                reply?()
            case .tell(let number): try turn.send(Letter(number: number), toSingleton: "busy")
            case .confirm(let reply): reply()
            case .start(let number): try turn.start(DeployedProgram.job, with: number)
            case .ended: break
            }
        }
    }

    /// Books each message, and one more number when it stops.
    private struct Clerk: AsyncBehavior {
        let desk: Desk
        let hook: Hook
        var pace = Duration.zero
        var stock: ActorRef<Reply<Done>>?

        func receive(_ letter: consuming Letter, _ context: borrowing Context<Letter>) async {
            let number = letter.number
            do {
                if desk.mayAsk { _ = try await stock?.ask(timeout: .seconds(30)) { $0 } }
                await desk.book(number, after: pace)
            } catch {
                desk.bookings.recordError(about: number)
            }
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Letter>) async { await hook.run() }
    }

    /// Is idle unless the busy singleton asks it.
    private struct Stock: AsyncBehavior {
        typealias Message = Reply<Done>

        let desk: Desk
        let saveTime: Duration
        var hook: Hook?

        // A start that is cancelled owes no hook.
        mutating func started(_ context: borrowing Context<Message>) async throws {
            try await desk.system.clock.sleep(for: saveTime / 2)
            hook = Hook(desk, "stock", time: saveTime)
        }

        func receive(_ reply: consuming Message, _ context: borrowing Context<Message>) async { reply() }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) async { await hook?.run() }
    }

    /// Its mailbox is empty while its work is still open.
    private struct Teller: Behavior {
        enum Message: Codable, Sendable {
            case bill(Int)
            case answered(Int, isConfirmed: Bool)
        }

        let desk: Desk

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .bill(let number):
                context.ask(desk.journals, timeout: .seconds(30), { .to(Journal.key(of: number), .confirm($0)) }) {
                    .answered(number, isConfirmed: (try? $0.get()) != nil)
                }
            case .answered(let number, true): desk.journals.send(.book(number, nil), to: Journal.key(of: number))
            case .answered(let number, false): desk.bookings.recordError(about: number)
            }
        }
    }

    private struct Broken: Behavior {
        struct Failure: Error {}

        init() throws { throw Failure() }

        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
    }

    /// The `stopping` hook that an actor owes from now on. It books a number.
    private struct Hook {
        let desk: Desk
        let role: String
        let time: Duration

        init(_ desk: Desk, _ role: String, time: Duration) {
            self.desk = desk
            self.role = role
            self.time = time
            desk.bookings.expectHook(of: role, on: desk.server)
        }

        func run() async {
            let number = desk.bookings.nextNumber()
            desk.bookings.accept(number, .hook, from: desk.server)
            await desk.book(number, after: time)
            desk.bookings.recordHook(of: role, on: desk.server)
        }
    }

    private struct Desk {
        let server: NodeID
        let system: ActorSystem
        let journals: DurableRef<Journal>
        let bookings: Bookings

        /// Under faults, an answer could take longer than a singleton or a hook may.
        var mayAsk: Bool { bookings.round.fault == nil }

        func book(_ number: Int, after delay: Duration) async {
            let key = Journal.key(of: number)
            do {
                if delay > .zero { try await system.clock.sleep(for: delay) }
                if number.isMultiple(of: 2), mayAsk {
                    _ = try await journals.ask(key) { .book(number, $0) }
                } else {
                    try await journals.sendWhenRoom(.to(key, .book(number, nil)))
                }
            } catch {
                bookings.recordError(about: number)
            }
        }
    }

    struct Letter: Codable, Sendable { let number: Int }

    private static let job = JobKind("booking", input: Int.self, outcome: Journal.Message.ended)

    private static let quickSave = Duration.milliseconds(20)

    /// Nil unless the settings have it.
    var slowWork: SlowWork.Actors?
    private let desk: Desk
    private let hasJobs: Bool
    private let busy: ActorRef<Letter>
    private let teller: ActorRef<Teller.Message>
    private let broken: [ActorRef<Int>]

    init(_ cluster: ActorCluster, _ settings: Settings, _ bookings: Bookings) async throws {
        let server = cluster.id
        bookings.recordStart(of: server)
        cluster.system.onLog { if $0.text.contains("the lease has ended") { bookings.recordLostLease(of: server) } }
        cluster.system.onEvent { event in
            guard case .deadLetter(let letter) = event else { return }
            // A server no longer knows the type of an actor that has ended.
            let types: [Any.Type] = [
                Letter.self, Teller.Message.self, Journal.Message.self, KeyedMessage<String, Journal.Message>.self,
                Any.self,
            ]
            if types.contains(where: { $0 == letter.messageType }) { bookings.recordDeadLetter() }
        }
        let desk = try Desk(
            server: server,
            system: cluster.system,
            journals: cluster.host(Journal.self),
            bookings: bookings
        )
        self.desk = desk
        hasJobs = settings.hasJobs
        var options = SpawnOptions.permanent
        options.mailbox = settings.mailbox
        // A shutdown stops the younger of these two first.
        let hasOlderJobs = server.rawValue.isMultiple(of: 2)
        if hasJobs, hasOlderJobs { try Self.runJobs(on: cluster, desk) }
        let stock = try cluster.singleton("stock") { _ in Stock(desk: desk, saveTime: settings.saveTime) }
        busy = try cluster.singleton("busy", options: options) { _ in
            let hook = Hook(desk, "singleton", time: settings.saveTime)
            return Clerk(desk: desk, hook: hook, pace: settings.pace, stock: settings.asksStock ? stock : nil)
        }
        teller = try cluster.singleton("teller") { _ in Teller(desk: desk) }
        broken = try (0..<settings.brokenCount).map { try cluster.singleton("broken-\($0)") { _ in try Broken() } }
        if hasJobs, !hasOlderJobs { try Self.runJobs(on: cluster, desk) }
        let named = try cluster.system.spawn {
            Clerk(desk: desk, hook: Hook(desk, "named actor", time: Self.quickSave))
        }
        try await cluster.register(named, as: "clerk-\(server)", timeout: .seconds(600))
    }

    private static func runJobs(on cluster: ActorCluster, _ desk: Desk) throws {
        let busy = try cluster.singleton("busy", of: Letter.self)
        try cluster.run(job) { number, _ in
            desk.bookings.recordAttempt(of: number)
            try await desk.system.clock.sleep(for: .milliseconds(number % 7 * 250))
            let letter = Letter(number: desk.bookings.nextNumber())
            try await busy.sendWhenRoom(letter)
            desk.bookings.accept(letter.number, .letter, from: desk.server)
            return try await desk.journals.ask(Journal.key(of: number), requestID: "\(number)", timeout: .seconds(25)) {
                .book(number, $0)
            }
        }
    }

    /// These messages cannot arrive, and must not hold a stop for long.
    func sendToBrokenSingletons() { for singleton in broken { singleton.send(0) } }

    /// Returns false if the server refuses the message, because it stops.
    func produce(_ kind: Bookings.Kind) async -> Bool {
        let kind = kind == .job && !hasJobs || kind == .bill && !desk.mayAsk ? .send : kind
        let number = desk.bookings.nextNumber()
        let key = Journal.key(of: number)
        do {
            switch kind {
            case .letter: try await busy.sendWhenRoom(Letter(number: number))
            case .notice: try await desk.journals.sendWhenRoom(.to(key, .tell(number)))
            case .bill: try await teller.sendWhenRoom(.bill(number))
            case .job: try await desk.journals.sendWhenRoom(.to(key, .start(number)))
            case .send, .hook: try await desk.journals.sendWhenRoom(.to(key, .book(number, nil)))
            }
        } catch {
            return false
        }
        desk.bookings.accept(number, kind, from: desk.server)
        return true
    }
}
