import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Moves money between durable accounts, with timers and request ids, and compares each reply with `BankModel`.
final class DurableWorkload: ActorWorkload {
    struct Program: Sendable {
        let cluster: ActorCluster
        let process: SimulatedProcess
        let accounts: ActorRef<KeyedMessage<String, Account.Message>>
    }

    private struct State {
        var model = BankModel()
        /// The latest payments that have a request id. Any server may repeat them, whatever their outcome was.
        var repeatable: [Int] = []
        /// As of the last repair. Nil before the repeating timer is started.
        var tickCount: Int?
        var hasRetriedMail = false
    }

    private static let timeout = Duration.seconds(4)

    private let stage: Stage
    private let bug: ActorBug?
    /// They depend on the seed, and so do their owners.
    private let keys: [String]
    private let state = Mutex(State())

    init(_ stage: Stage, bug: ActorBug?) {
        (self.stage, self.bug) = (stage, bug)
        keys = (0..<4).map { "account-\(stage.simulation.seed % 100)-\($0)" }
    }

    func configure(_ options: inout ActorClusterOptions) {
        options.durable.plantedBug = bug.flatMap { DurableOptions.PlantedBug(rawValue: $0.rawValue) }
    }

    func setUp(_ cluster: ActorCluster, in process: SimulatedProcess) throws -> Program {
        Program(cluster: cluster, process: process, accounts: try cluster.host(Account.self))
    }

    func check() {}

    func work(on program: Program, _ dice: inout SimulationRandom) {
        guard let key = dice.pick(keys) else { return }
        func launch(_ body: @escaping @Sendable () async throws -> Void) {
            stage.launch("an ask of an account", on: program.cluster, in: program.process) { try? await body() }
        }
        // A write that cannot commit holds back the reads behind it, and so would hide a stale owner's answers.
        let onlyReads = program.cluster.id.rawValue == 2 && stage.simulation.seed % 4 < 2
        switch onlyReads ? 1 : dice.number(1...10) {
        case 1...4: launch { _ = try await self.read(key, program) }
        case 5, 6:
            let payment = makePayment(from: key, &dice)
            launch { try await self.pay(payment, hasRequestID: false, program) }
        case 7:
            let payment = makePayment(from: key, &dice)
            state.withLock { $0.repeatable = $0.repeatable.suffix(2) + [payment.transfer.id] }
            launch { try await self.pay(payment, hasRequestID: true, program) }
        case 8, 9:
            guard let id = dice.pick(state.withLock { $0.repeatable }) else { return }
            launch { try await self.pay(self.state.withLock { $0.model.payments[id] }, hasRequestID: true, program) }
        default:
            for _ in 0..<2 {
                let payment = makePayment(from: key, sentBy: program.process, &dice)
                program.accounts.send(.pay(payment.transfer, known: payment.known, nil), to: key)
            }
        }
    }

    // MARK: Calls

    private func makePayment(from key: String, sentBy sender: SimulatedProcess? = nil, _ dice: inout SimulationRandom)
        -> BankModel.Payment
    {
        let (amount, receiver, now) = (dice.number(1...40), dice.pick(keys) ?? key, stage.simulation.time)
        let delay = dice.oneIn(5) ? dice.number(0...2_000) : nil
        return state.withLock { state in
            let (id, known) = (state.model.payments.count, state.model.length(of: key))
            let transfer = Account.Transfer(id: id, amount: amount, receiver: receiver, delayMilliseconds: delay)
            let payment = BankModel.Payment(
                payer: key,
                transfer: transfer,
                known: known,
                startedAt: now,
                sender: sender
            )
            state.model.add(payment)
            return payment
        }
    }

    private func pay(_ payment: BankModel.Payment, hasRequestID: Bool, _ program: Program) async throws {
        let (key, id, accounts) = (payment.payer, payment.transfer.id, program.accounts)
        let message: @Sendable (Reply<Account>) -> Account.Message = {
            .pay(payment.transfer, known: payment.known, $0)
        }
        do {
            let account =
                if hasRequestID {
                    try await accounts.ask(key, requestID: "\(id)", timeout: Self.timeout) { message($0) }
                } else {
                    try await accounts.ask(key, timeout: Self.timeout) { message($0) }
                }
            observe(account, of: key, known: payment.known, payment: id)
        } catch let error as RemoteError where !hasRequestID && error.typeName.hasSuffix("Overdrawn") {
            update { (model) throws(BankModel.Violation) in try model.refuse(id) }
        }
    }

    private func read(_ key: String, _ program: Program) async throws -> Account {
        let known = state.withLock { $0.model.length(of: key) }
        let account = try await program.accounts.ask(key, timeout: Self.timeout) { .read($0) }
        observe(account, of: key, known: known, payment: nil)
        return account
    }

    private func observe(_ account: Account, of key: String, known: Int, payment: Int?) {
        let now = stage.simulation.time
        update { (model) throws(BankModel.Violation) in
            try model.observe(account, of: key, known: known, payment: payment, at: now)
        }
    }

    private func update(_ change: (inout BankModel) throws(BankModel.Violation) -> Void) {
        do { try state.withLock { (state) throws(BankModel.Violation) in try change(&state.model) } } catch {
            stage.fail(error.checker, error.finding)
        }
    }

    // MARK: After a repair

    func verify(_ programs: [Program]) async throws {
        guard let first = programs.first else { return }
        let directory = first.cluster.durableActors
        // A message whose owner failed three times is taken for the cause.
        for message in try await directory.setAsideMessages() {
            guard message.reason.contains("failed three times") else {
                return stage.fail("inboxes", "a message for \(message.key) was set aside: \(message.reason)")
            }
            stage.note("retry a message that was set aside: \(message.reason)")
            state.withLock { $0.hasRetriedMail = true }
            try await directory.retry(message)
        }
        if state.withLock({ $0.tickCount == nil }) {
            _ = try await first.accounts.ask(keys[0], timeout: Self.timeout) { .startTicking($0) }
            state.withLock { $0.tickCount = 0 }
        }
        var sum = 0
        for (place, key) in keys.enumerated() { sum += try await read(key, programs[place % programs.count]).balance }
        let total = keys.count * Account.openingBalance
        try Unsettled.unless(sum == total, "the accounts have \(sum) in all, not \(total)")
        for key in keys {
            let actor = try await directory.actor(key, of: Account.kind)
            let isEmpty = actor.waitingMessages == 0 && actor.timers == (key == keys[0] ? ["tick"] : [])
            try Unsettled.unless(isEmpty, "\(key) has \(actor.waitingMessages) messages and the timers \(actor.timers)")
        }
        try state.withLock { state in
            try Unsettled.unless(state.model.tickCount > state.tickCount ?? 0, "the repeating timer has stopped")
            try state.model.settleSends(inOrder: !state.hasRetriedMail)
            (state.tickCount, state.hasRetriedMail) = (state.model.tickCount, false)
        }
    }
}
