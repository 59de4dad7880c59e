import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Moves money between durable accounts, with timers and request ids, and compares each reply with `BankModel`.
///
/// It uses four accounts. They pay each other, at once or from a timer. All servers read, send, ask, and repeat each
/// other's request ids. Some keys hang, get more asks than may wait, or fill each other's inboxes. Each reply lists the
/// account's latest turns, so the checker need not search for their order.
final class BankLoad: Sendable {
    private struct State {
        var model = BankModel()
        /// The latest payments that have a request id. Any server may repeat them, whatever their outcome was: they are
        /// among the ids that an account keeps while memory allows.
        var repeatable: [Int] = []
        var keepsLastIDs = true
        /// The number of ticks at the last repair. Nil before the repeating timer is started.
        var tickCount: Int?
    }

    /// How long after its timeout an ask may still be started, because clocks differ.
    private static let lateness = Duration.seconds(1)

    private let runState: RunState
    private let callers: Callers
    private let hangs: HungKeys
    private let limits: SmallLimits
    /// They depend on the seed, and so do their owners.
    private let keys: [String]
    private let state = Mutex(State())

    init(_ runState: RunState, _ callers: Callers, _ hangs: HungKeys, _ limits: SmallLimits) {
        self.runState = runState
        self.callers = callers
        self.hangs = hangs
        self.limits = limits
        keys = (0..<4).map { "account-\(runState.simulation.seed % 100)-\($0)" }
    }

    func work(on program: DurableProgram, _ random: inout SimulationRandom) {
        guard let key = random.pick(keys) else { return }
        switch random.number(1...100) {
        case 1...38: startRead(on: program, &random)
        case 39...58: startPayment(from: key, on: program, &random)
        case 59...70:
            let payment = add(from: key, &random)
            state.withLock { $0.repeatable = $0.repeatable.suffix(2) + [payment.transfer.id] }
            callers.callAndRetry(on: program) { try await self.pay(payment, hasRequestID: true, $0, timeout: $1) }
        case 71...82:
            guard let payment = pickRepeatable(&random) else { return }
            callers.call(on: program) { try await self.pay(payment, hasRequestID: true, $0, timeout: $1) }
        case 83...86: misuseRequestID(on: program, &random)
        case 87...96: for _ in 0..<2 { send(add(from: key, sentBy: program.process, &random), program) }
        case 97, 98: hangs.hang(key, kind: Account.kind, for: random.hangTime())
        case 99: fillInbox(of: key, on: program, &random)
        default: flood(key, on: program, &random)
        }
    }

    /// A full cluster forgets request ids after their retention. From now on, no older payment is repeated.
    func expectFullMemory() { state.withLock { $0.keepsLastIDs = false } }

    func startRead(on program: DurableProgram, _ random: inout SimulationRandom) {
        guard let key = random.pick(keys) else { return }
        callers.call(on: program) { _ = try await self.read(key, $0, timeout: $1) }
    }

    private func startPayment(from key: String, on program: DurableProgram, _ random: inout SimulationRandom) {
        let payment = add(from: key, &random)
        callers.call(on: program) { try await self.pay(payment, hasRequestID: false, $0, timeout: $1) }
    }

    // MARK: Overload

    /// All accounts pay a slow one more often than its inbox allows. Half of the time, it also pays them.
    private func fillInbox(of key: String, on program: DurableProgram, _ random: inout SimulationRandom) {
        hangs.hang(key, kind: Account.kind, for: random.milliseconds(0...3_000))
        let isCycle = random.oneIn(2)
        let delay = random.oneIn(2) ? random.number(0...1_000) : nil
        for other in (0..<limits.inbox + 6).compactMap({ _ in random.pick(keys) }) {
            for (payer, receiver) in [(other, key), (key, other)].prefix(isCycle ? 2 : 1) {
                send(add(from: payer, to: receiver, amount: 0, delay: delay, sentBy: program.process), program)
            }
        }
    }

    /// Asks one key more often than a server lets it wait. Half of the time, the key also hangs.
    private func flood(_ key: String, on program: DurableProgram, _ random: inout SimulationRandom) {
        if random.oneIn(2) { hangs.hang(key, kind: Account.kind, for: random.hangTime()) }
        for _ in 0..<limits.router + 10 {
            guard !random.oneIn(4) else {
                startPayment(from: key, on: program, &random)
                continue
            }
            callers.call(on: program) { _ = try await self.read(key, $0, timeout: $1) }
        }
    }

    // MARK: Payments

    private func add(from key: String, sentBy sender: SimulatedProcess? = nil, _ random: inout SimulationRandom)
        -> BankModel.Payment
    {
        let receiver = random.pick(keys) ?? key
        let delay = random.oneIn(5) ? random.number(0...2_000) : nil
        return add(from: key, to: receiver, amount: random.number(1...40), delay: delay, sentBy: sender)
    }

    private func add(from key: String, to receiver: String, amount: Int, delay: Int?, sentBy sender: SimulatedProcess?)
        -> BankModel.Payment
    {
        let start = start(on: key)
        return state.withLock { state in
            let id = state.model.payments.count
            let transfer = Account.Transfer(id: id, amount: amount, receiver: receiver, delayMilliseconds: delay)
            let payment = BankModel.Payment(payer: key, transfer: transfer, start: start, sender: sender)
            state.model.add(payment)
            return payment
        }
    }

    private func pickRepeatable(_ random: inout SimulationRandom) -> BankModel.Payment? {
        let now = runState.simulation.time
        return state.withLock { state in
            guard let id = random.pick(state.repeatable) else { return nil }
            let payment = state.model.payments[id]
            return state.keepsLastIDs || now < payment.start.time + limits.retention ? payment : nil
        }
    }

    // MARK: Calls

    private func start(on key: String) -> BankModel.Start {
        BankModel.Start(known: state.withLock { $0.model.length(of: key) }, time: runState.simulation.time)
    }

    private func send(_ payment: BankModel.Payment, _ program: DurableProgram) {
        program.accounts.send(.pay(payment.transfer, known: payment.start.known, nil), to: payment.payer)
    }

    private func pay(_ payment: BankModel.Payment, hasRequestID: Bool, _ program: DurableProgram, timeout: Duration)
        async throws
    {
        let key = payment.payer
        let id = payment.transfer.id
        let accounts = program.accounts
        let message: @Sendable (Reply<Account>) -> Account.Message = {
            .pay(payment.transfer, known: payment.start.known, $0)
        }
        // The caller's clock may be 5 % slow.
        let deadline = runState.simulation.time + timeout * 1.05 + Self.lateness
        state.withLock { $0.model.recordAttempt(id, deadline: deadline) }
        do {
            let account =
                if hasRequestID {
                    try await accounts.ask(key, requestID: "\(id)", timeout: timeout) { message($0) }
                } else {
                    try await accounts.ask(key, timeout: timeout) { message($0) }
                }
            observe(account, of: key, start: payment.start, payment: id)
        } catch let error as RemoteError where error.typeName.hasSuffix("Overdrawn") {
            if !hasRequestID { update { (model) throws(Violation) in try model.refuse(id) } }
        } catch let error as ClusterError where error.reason == .limit && !hasRequestID {
            update { (model) throws(Violation) in try model.refuse(id) }
            throw error
        } catch let error as ClusterError where [.invalid, .incompatible, .requestIDReused].contains(error.reason) {
            runState.fail("request ids", "payment \(id) was refused: \(error)")
        }
    }

    /// Uses the request id of a payment that has taken effect for a read, or for another amount.
    private func misuseRequestID(on program: DurableProgram, _ random: inout SimulationRandom) {
        guard let payment = pickRepeatable(&random), state.withLock({ $0.model.hasTakenEffect(payment.transfer.id) })
        else { return }
        let transfer = payment.transfer
        let isRead = random.oneIn(2)
        let other = Account.Transfer(
            id: transfer.id,
            amount: transfer.amount + 1,
            receiver: transfer.receiver,
            delayMilliseconds: transfer.delayMilliseconds
        )
        callers.call(on: program) { [runState] program, timeout in
            _ = try await program.accounts.ask(payment.payer, requestID: "\(transfer.id)", timeout: timeout) {
                isRead ? .read($0) : .pay(other, known: payment.start.known, $0)
            }
            runState.fail("request ids", "another message with the id of payment \(transfer.id) has succeeded")
        }
    }

    private func read(_ key: String, _ program: DurableProgram, timeout: Duration) async throws -> Account {
        let start = start(on: key)
        let account = try await program.accounts.ask(key, timeout: timeout) { .read($0) }
        observe(account, of: key, start: start, payment: nil)
        return account
    }

    private func observe(_ account: Account, of key: String, start: BankModel.Start, payment: Int?) {
        let now = runState.simulation.time
        let tolerance = runState.clockTolerance
        update { (model) throws(Violation) in
            model.clockTolerance = tolerance
            try model.observe(account, of: key, start: start, payment: payment, at: now)
        }
    }

    private func update(_ change: (inout BankModel) throws(Violation) -> Void) {
        runState.check { () throws(Violation) in
            try state.withLock { (state) throws(Violation) in try change(&state.model) }
        }
    }

    // MARK: After a repair

    /// - Parameter inOrder: false if an operator has put a message back at the end of its inbox.
    func verify(_ programs: [DurableProgram], inOrder: Bool) async throws {
        let first = programs[0]
        let timeout = Callers.usualTimeout
        if state.withLock({ $0.tickCount == nil }) {
            _ = try await first.accounts.ask(keys[0], timeout: timeout) { .startTicking($0) }
            state.withLock { $0.tickCount = 0 }
        }
        var sum = 0
        for (place, key) in keys.enumerated() {
            sum += try await read(key, programs[place % programs.count], timeout: timeout).balance
        }
        let total = keys.count * Account.openingBalance
        try Unsettled.unless(sum == total, "the accounts have \(sum) in all, not \(total)")
        for key in keys {
            let actor = try await first.cluster.durableActors.actor(key, of: Account.kind)
            let isEmpty = actor.waitingMessages == 0 && actor.timers == (key == keys[0] ? ["tick"] : [])
            try Unsettled.unless(isEmpty, "\(key) has \(actor.waitingMessages) messages and the timers \(actor.timers)")
        }
        try state.withLock { state in
            try Unsettled.unless(state.model.tickCount > state.tickCount ?? 0, "the repeating timer has stopped")
            try state.model.settleSends(inOrder: inOrder)
        }
    }

    /// Everything works. The repeating timer must fire again before the end of the next round.
    func endRound() { state.withLock { $0.tickCount = $0.model.tickCount } }
}
