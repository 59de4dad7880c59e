import ConclaveCluster
import ConclaveClusterState
import ConclaveSimulation
import Synchronization

/// Runs `BankLoad`, `SessionLoad`, `ProfileLoad`, `TicketLoad`, `CartLoad`, `RelayLoad` and `JobLoad`.
///
/// Limits are small and request ids expire soon, so that a light load reaches them.
///
/// Request ids are kept for 2 to 4 s. An inbox holds 4 to 16 messages, and a server has 20 to 80 in flight. Asks time
/// out after 50 ms to 20 s. A caller with a request id then retries through another server.
///
/// The checkers require:
///
/// - `linearizability`: All replies of an account agree with one history. Each call, also a read, sees all that was
///   seen before it began. The reply to a payment lists that payment as the last turn, also after a retry.
/// - `exactly once`: No payment, timer or credit is in a history twice.
/// - `late calls`: A payment never takes effect after a call that began more than 1 s after its timeout.
/// - `request ids`: A retry has no second effect, also on a key that forgets its ids. A retry is not refused. A call
///   that reuses an id with another case, or with other arguments, never succeeds.
/// - `sum`: Each balance follows from its history, and is not negative.
/// - `turns`: A turn whose handler throws, or that is refused with `limit`, changes nothing.
/// - `order`: The sends of one process to one key keep their order. A send that is committed before a timer is due is
///   handled first. So is a send that is committed before an ask begins; this is checked unless an owner of the key
///   fails meanwhile. A read or a query has each send that was committed before it began, also if its turn has failed.
/// - `timers`: No timer fires early, or after it was cancelled, replaced or deleted. Cancelling, replacing and deleting
///   also remove a timer that is set aside.
/// - `deletion`: The turn after a deletion finds the value of `init()`.
/// - `inboxes`: No healthy message is set aside, unless at least three processes have ended.
/// - `builds`: The old build keeps the new field, and runs no message with a field that it does not know. Nor does it
///   run such a job. Neither build refuses a message that both know.
/// - `queries`: Each read, page, count and sum equals a filter over the committed states of one moment within its call.
///   A page continues at the end of the previous one. The old build has no index, and stores an indexed field with
///   another type.
/// - `changes`: After each current page, the reader's copy has the states of one moment since its start. Its position
///   is refused only in the eighth of the seeds that keep no deletions.
/// - `table`: The sizes and counts of each replica's table equal a recount. Every simulation of an actor cluster checks
///   this.
/// - `migrations`: No cart loses a turn or a field. None is skipped, and only the old build refuses one. A migration
///   without old builds succeeds, and leaves no older state.
/// - `jobs`: No work begins for a turn that is not committed. Each job has one outcome, which has a cause, and is then
///   no longer stored.
/// - `slots`: No server runs more jobs of a kind than its limit. An attempt that ignores its cancellation counts too,
///   but the attempts of one job count once.
/// - `no overlap`: With a `stallGrace` of zero, an attempt is cancelled before the next one begins, unless one of their
///   servers is paused.
/// - `checkpoints`: An attempt gets only a checkpoint that an attempt of its job has saved, and no older one than an
///   earlier attempt got.
/// - `watchers`: A watcher's first state has all that was seen before it began. No later state goes back or repeats.
/// - `after the repair`: The sum of all accounts is that of the start. Each account has got exactly what the others
///   have sent, in their order. Each confirmed call has taken effect. Inboxes are empty, due timers have fired, and the
///   directory shows the expected timers. Each job has its outcome, and each watcher has the last state. While a
///   flooded key hangs, another key and another kind answer within 0.7 s, and the excess is refused.
///
/// Once a time of day has been wrong, a timer may fire 0.5 s early, and may overtake a send of the last second before
/// it.
///
/// Three crashes can set a harmless message aside. The workload retries it, as an operator would, and then ignores the
/// order of that round's stored messages. During a check, it also retries paused jobs, and cancels the jobs that no
/// member runs or can read. All other jobs must end without an operator.
final class DurableWorkload: ActorWorkload {
    static let kind = WorkloadKind.durable
    /// A long partition outlasts the retention of request ids.
    static let ownFaults: [FaultKind: Int] = [.longPartition: 2, .wrongClock: 2, .switchBuild: 2, .rollback: 1]

    private let handlerLog: HandlerLog
    private let runState: RunState
    private let limits: SmallLimits
    private let callers: Callers
    private let hangs: HungKeys
    private let bank: BankLoad
    private let sessions: SessionLoad
    private let profiles: ProfileLoad
    private let tickets: TicketLoad
    private let reader: TicketReader
    private let carts: CartLoad
    private let relays: RelayLoad
    private let jobs: JobLoad
    /// Whether a message has lost its place in an inbox since everything last worked.
    private let hasRetriedMail = Mutex(false)

    init(_ runState: RunState) {
        self.runState = runState
        var random = runState.simulation.makeRandom()
        limits = SmallLimits(&random)
        callers = Callers(runState, limits)
        hangs = HungKeys(runState.simulation)
        handlerLog = HandlerLog(runState.simulation)
        bank = BankLoad(runState, callers, hangs, limits)
        sessions = SessionLoad(runState, callers, hangs, handlerLog)
        profiles = ProfileLoad(runState, callers)
        tickets = TicketLoad(runState, callers)
        relays = RelayLoad(runState, callers)
        jobs = JobLoad(runState, callers)
        reader = TicketReader(runState, tickets)
        carts = CartLoad(runState, callers)
        prepareNextProbe()
    }

    deinit { callers.end() }

    func configure(_ options: inout ActorClusterOptions) {
        options.requestIDRetention = limits.retention
        options.durable.inboxLimit = limits.inbox
        options.durable.routerLimit = limits.router
        options.durable.delayTurns { [hangs] in hangs.remainingTime(of: $1, kind: $0) }
        jobs.configure(&options)
        reader.configure(&options)
        carts.configure(&options)
    }

    func surround(_ body: () throws -> RaftRunReport) rethrows -> RaftRunReport {
        try RelayLoad.$current.withValue(relays) {
            try TicketLoad.$current.withValue(tickets) {
                try HandlerLog.$current.withValue(handlerLog, operation: body)
            }
        }
    }

    func setUp(_ cluster: ActorCluster, in process: SimulatedProcess) throws -> DurableProgram {
        let program = try DurableProgram(cluster, process, runState.build(of: process.server))
        try jobs.setUp(program)
        callers.add(program)
        return program
    }

    func check() { callers.retryAfterCrashes() }

    func work(on program: DurableProgram, _ random: inout SimulationRandom) {
        // A write that cannot commit holds back the reads behind it, and so would hide a stale owner's answers.
        if program.cluster.id.rawValue == 2, runState.simulation.seed % 4 < 2 {
            return bank.startRead(on: program, &random)
        }
        jobs.work(on: program)
        if random.oneIn(4) { tickets.work(on: program, &random) }
        if random.oneIn(8) { reader.restart(on: program, &random) }
        if random.oneIn(4) { carts.work(on: program, &random) }
        switch random.number(1...11) {
        case 1...7: bank.work(on: program, &random)
        case 8, 9: sessions.work(on: program, &random)
        case 10: relays.work(on: program, &random)
        default: profiles.work(on: program, &random)
        }
    }

    // MARK: After a repair

    func verify(_ programs: [DurableProgram]) async throws {
        guard let first = programs.first else { return }
        jobs.repairService()
        try await retrySetAsideMessages(first.cluster.durableActors)
        let inOrder = !hasRetriedMail.withLock { $0 }
        try await bank.verify(programs, inOrder: inOrder)
        try await sessions.verify(first, inOrder: inOrder)
        try await profiles.verify(programs)
        try await tickets.verify(programs)
        try await reader.verify(programs)
        try await carts.verify(programs)
        try await jobs.verify(programs)
        hasRetriedMail.withLock { $0 = false }
        let program = programs[runState.operationCount % programs.count]
        try await IsolationProbe(program: program, hangs: hangs, limits: limits).run()
        try await sessions.tendFailingTimer(first)
        bank.endRound()
    }

    func probe(_ deployment: Deployment<DurableProgram>) async {
        guard let probe = jobs.takeProbe() else { return }
        prepareNextProbe()
        await jobs.run(probe, deployment)
    }

    private func prepareNextProbe() { if jobs.nextProbe == .fullMemory { bank.expectFullMemory() } }

    /// Neither a partition nor a full inbox may set a message aside.
    private func retrySetAsideMessages(_ directory: DurableDirectory) async throws {
        for message in try await directory.setAsideMessages() where !sessions.isFailingTimer(message) {
            // A message whose owner crashed three times is taken for the cause.
            let followsCrashes = message.reason == InboxItem.failedServerText && runState.endedProcessCount >= 3
            guard followsCrashes || ProfileLoad.needsNewBuild(message) else {
                return runState.fail("inboxes", "a message for \(message.key) was set aside: \(message.reason)")
            }
            runState.record("retry a message for \(message.key) that was set aside: \(message.reason)")
            if !message.keepsPlace { hasRetriedMail.withLock { $0 = true } }
            try await directory.retry(message)
        }
    }
}

/// The limits of one seed.
struct SmallLimits {
    /// The retention time of request ids.
    let retention: Duration
    /// Messages and timers in one inbox.
    let inbox: Int
    /// Messages in flight on one server.
    let router: Int

    init(_ random: inout SimulationRandom) {
        retention = .seconds(random.number(2...4))
        inbox = 4 << random.number(0...2)
        router = 20 * random.number(1...4)
    }
}

/// The references of one start of a server.
struct DurableProgram: Sendable {
    typealias Keyed<Actor: DurableBehavior> = ActorRef<KeyedMessage<String, Actor.Message>>

    enum Profiles {
        case old(Keyed<OldProfile>)
        case new(Keyed<NewProfile>)
    }

    enum Tickets {
        case old(Keyed<OldTicket>)
        case new(Keyed<NewTicket>, DurableIndex<NewTicket>)
    }

    enum Carts {
        case old(Keyed<OldCart>)
        case new(Keyed<NewCart>)
    }

    let cluster: ActorCluster
    let process: SimulatedProcess
    let build: Build
    let accounts: Keyed<Account>
    let sessions: Keyed<Session>
    let services: Keyed<Service>
    let marks: DurableIndex<Service>
    let customers: Keyed<Customer>
    let profiles: Profiles
    let tickets: Tickets
    let carts: Carts

    init(_ cluster: ActorCluster, _ process: SimulatedProcess, _ build: Build) throws {
        self.cluster = cluster
        self.process = process
        self.build = build
        accounts = try cluster.host(Account.self)
        sessions = try cluster.host(Session.self)
        services = try cluster.host(Service.self)
        marks = try cluster.index(Service.self, by: "mark")
        customers = try cluster.host(Customer.self)
        profiles = try build == .old ? .old(cluster.host(OldProfile.self)) : .new(cluster.host(NewProfile.self))
        tickets =
            try build == .old
            ? .old(cluster.host(OldTicket.self))
            : .new(cluster.host(NewTicket.self), cluster.index(NewTicket.self, by: "tags", "size"))
        carts = try build == .old ? .old(cluster.host(OldCart.self)) : .new(cluster.host(NewCart.self))
    }
}
