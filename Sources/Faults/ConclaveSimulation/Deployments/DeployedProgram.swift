internal import Conclave
internal import ConclaveCluster
internal import RaftCore

/// What runs on each server of `Deployments`. Producers, singletons, jobs and `stopping` hooks book numbers in durable
/// actors, and tell the `Bookings` of each.
struct DeployedProgram: Sendable {
    /// What a seed chooses for all servers.
    struct Settings {
        /// The busy singleton's time for one message.
        let pace: Duration
        let mailbox: Mailbox
        /// The wait for jobs gives other messages time, and so can hide their loss.
        let hasJobs: Bool
    }

    struct Journal: DurableBehavior {
        static let kind = "journal"

        enum Message: Codable, Sendable {
            case book(Int, Reply<Done>?)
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
            case .start(let number): try turn.start(DeployedProgram.job, with: number)
            case .ended: break
            }
        }
    }

    /// Books each message, and one more number when it stops.
    private struct Clerk: AsyncBehavior {
        let desk: Desk
        let role: String
        let pace: Duration

        init(_ desk: Desk, _ role: String, pace: Duration = .zero) {
            self.desk = desk
            self.role = role
            self.pace = pace
            desk.bookings.expectHook(of: role, on: desk.server)
        }

        func receive(_ letter: consuming Letter, _ context: borrowing Context<Letter>) async {
            await desk.book(letter.number, after: pace)
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Letter>) async {
            let number = desk.bookings.nextNumber()
            desk.bookings.accept(number, .hook, from: desk.server)
            await desk.book(number, after: .milliseconds(20))
            desk.bookings.recordHook(of: role, on: desk.server)
        }
    }

    private struct Desk {
        let server: NodeID
        let system: ActorSystem
        let journals: DurableRef<Journal>
        let bookings: Bookings

        func book(_ number: Int, after delay: Duration) async {
            let key = Journal.key(of: number)
            do {
                if delay > .zero { try await system.clock.sleep(for: delay) }
                // Under faults, an answer could take longer than a singleton or a hook may.
                if number.isMultiple(of: 2), bookings.round.fault == nil {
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

    private let desk: Desk
    private let hasJobs: Bool
    private let busy: ActorRef<Letter>

    init(_ cluster: ActorCluster, _ settings: Settings, _ bookings: Bookings) async throws {
        let server = cluster.id
        bookings.recordStart(of: server)
        cluster.system.onLog { if $0.text.contains("the lease has ended") { bookings.recordLostLease(of: server) } }
        cluster.system.onEvent { event in
            guard case .deadLetter(let letter) = event else { return }
            // A server no longer knows the type of an actor that has ended.
            let types: [Any.Type] = [
                Letter.self, Journal.Message.self, KeyedMessage<String, Journal.Message>.self, Any.self,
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
        busy = try cluster.singleton("busy", options: options) { _ in Clerk(desk, "singleton", pace: settings.pace) }
        _ = try cluster.singleton("idle") { _ in Clerk(desk, "idle singleton") }
        if hasJobs, !hasOlderJobs { try Self.runJobs(on: cluster, desk) }
        let named = try cluster.system.spawn { Clerk(desk, "named actor") }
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

    /// Returns false if the server refuses the message, because it stops.
    func produce(_ kind: Bookings.Kind) async -> Bool {
        let kind = kind == .job && !hasJobs ? .send : kind
        let number = desk.bookings.nextNumber()
        let key = Journal.key(of: number)
        do {
            switch kind {
            case .letter: try await busy.sendWhenRoom(Letter(number: number))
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
