import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Uses references, a group, names and singletons, and checks their contract.
///
/// The servers have their default options. They send, ask, monitor, link, pass replies on and wait for capacity in
/// small mailboxes. They compete for three names, and offer two singletons. The checkers require:
///
/// - `at most once, in order`: No message arrives twice, or after a later one of its sender. An actor's end is seen
///   after its last message.
/// - `no gap`: What arrives through one connection is a prefix of what was sent. If the connection lasts, all of it
///   arrives.
/// - `everything ends`: Each monitor, link, ask and call of the cluster ends exactly once. The asks between actors have
///   no timeout, so a lost reply is noticed.
/// - `replies`: No ask gets the reply to another ask.
/// - `one owner`: No named actor or singleton still runs when its successor starts, unless its server is paused. `find`
///   returns a living owner.
/// - `tokens rise`: Each new owner of a name or a singleton gets a higher fencing token.
/// - `after the repair`: Each server reaches both singletons and all members of the group. A new name can be registered
///   and found. Only living actors have names and addresses.
struct RemoteWorkload: ActorWorkload {
    final class Program: Sendable {
        let cluster: ActorCluster
        let process: SimulatedProcess
        let desks: Group<Desk.Message>
        let clerks: Group<DeliveryLedger.Stamp>
        /// The cluster's own services, the desk, the clerk and the caller.
        let lastingExports: Int
        let caller: ActorRef<Caller.Message>
        let routers: [(name: String, router: ActorRef<Holder.Message>, stream: Int)]
        private let namesInUse = Mutex<Set<String>>([])
        /// The actors that were offered for a name. Those whose registration failed stay, and must not keep it.
        let holders = Mutex<[(name: String, actor: ActorRef<Holder.Message>)]>([])

        fileprivate init(_ cluster: ActorCluster, _ process: SimulatedProcess, _ workload: RemoteWorkload) throws {
            self.cluster = cluster
            self.process = process
            lastingExports = cluster.remote.exportCount + 3
            let runState = workload.runState
            let deliveries = workload.deliveries
            let owners = workload.owners
            let desks = try cluster.group("desks", of: Desk.Message.self)
            self.desks = desks
            desks.join(try cluster.system.spawn("desk") { Desk(deliveries: deliveries, process: process) })
            clerks = try cluster.group("clerks", of: DeliveryLedger.Stamp.self)
            let clerk = try cluster.system.spawn("clerk", options: Clerk.options) {
                Clerk(deliveries: deliveries, process: process)
            }
            clerks.join(clerk)
            caller = try cluster.system.spawn("caller") { Caller(runState, deliveries, process, desks: desks) }
            routers = try RemoteWorkload.singletons.map { name in
                let router = try cluster.singleton(name) { token in
                    let claim = OwnerLedger.Claim(owners.nextClaim(), owners)
                    let owner = OwnerLedger.Owner(name: name, token: token, process: process, claim: claim.number)
                    owners.granted(owner, after: runState.isAwake(process) ? owners.latest(name) : nil)
                    return Holder(claim: claim, deliveries: deliveries, process: process)
                }
                return (name, router, deliveries.open(from: process, allowsGaps: true))
            }
        }

        /// `unregister` frees a name whichever actor of the server has it. So no registration may run beside it.
        fileprivate func beginUsing(_ name: String) -> Bool { namesInUse.withLock { $0.insert(name).inserted } }

        fileprivate func endUsing(_ name: String) { _ = namesInUse.withLock { $0.remove(name) } }
    }

    static let kind = WorkloadKind.actors
    static let ownFaults: [FaultKind: Int] = [:]
    private static let singletons = ["singleton-a", "singleton-b"]
    private static let names = ["name-a", "name-b", "name-c"]
    private static let timeout = Duration.seconds(3)

    private let runState: RunState
    private let deliveries: DeliveryLedger
    private let owners: OwnerLedger

    init(_ runState: RunState) {
        self.runState = runState
        deliveries = DeliveryLedger(runState)
        owners = OwnerLedger(runState)
    }

    func configure(_ options: inout ActorClusterOptions) {}

    func setUp(_ cluster: ActorCluster, in process: SimulatedProcess) throws -> Program {
        try Program(cluster, process, self)
    }

    func check() { owners.check() }

    func work(on program: Program, _ random: inout SimulationRandom) {
        guard let name = random.pick(Self.names), let route = random.pick(program.routers) else { return }
        func launch(_ what: String, _ body: @escaping @Sendable () async throws -> Void) {
            runState.launch(what, on: program.cluster, in: program.process) { try? await body() }
        }
        func call(_ what: String, _ body: @escaping @Sendable () async throws -> Void) {
            launch(what) {
                try await body()
                runState.recordAnswer(in: program.process)
            }
        }
        switch random.number(1...40) {
        case 1...18: program.caller.send(.work(seed: random.next()))
        case 19, 20:
            guard let clerk = random.pick(program.clerks.members) else { return }
            let stream = deliveries.open(from: program.process)
            launch("a wait for room") { for _ in 0..<6 { try await clerk.sendWhenRoom(deliveries.stamp(stream)) } }
        case 21...26: route.router.send(.note(deliveries.stamp(route.stream)))
        case 27...29: call("an ask of a singleton") { _ = try await route.router.ask { .claim($0) } }
        case 30: route.router.send(.fail)
        case 31...34:
            launch("a registration") {
                if try await register(name, on: program) != nil { runState.recordAnswer(in: program.process) }
            }
        case 35...37: call("a search for a name") { _ = try await find(name, from: program) }
        default:
            let unregisters = random.oneIn(2)
            launch("the release of a name") { try await release(on: program, unregisters: unregisters) }
        }
    }

    // MARK: Names

    /// Returns the new claim, or nil without a call if another operation of the program uses the name.
    private func register(_ name: String, on program: Program) async throws -> Int? {
        guard program.beginUsing(name) else { return nil }
        defer { program.endUsing(name) }
        let number = owners.nextClaim()
        let process = program.process
        let actor = try program.cluster.system.spawn {
            Holder(claim: OwnerLedger.Claim(number, owners), deliveries: deliveries, process: process)
        }
        let predecessor = owners.latest(name)
        defer { program.holders.withLock { $0.append((name, actor)) } }
        do {
            let token = try await program.cluster.register(actor, as: name, timeout: Self.timeout)
            if token == predecessor?.token { runState.fail("tokens rise", "\(name) has got the token \(token) twice") }
            owners.granted(.init(name: name, token: token, process: process, claim: number), after: predecessor)
            return number
        } catch let error as ClusterError where error.reason == .nameTaken {
            actor.stop()
            throw error
        }
    }

    private func release(on program: Program, unregisters: Bool) async throws {
        let holders = program.holders.withLock { exchange(&$0, with: []) }
        defer { for holder in holders { holder.actor.stop() } }
        guard unregisters, let name = holders.last?.name, program.beginUsing(name) else { return }
        defer { program.endUsing(name) }
        // The holders that an earlier call has taken from the list may still be ending.
        for owner in owners.owners where owner.name == name && owner.process == program.process {
            owners.end(owner.claim)
        }
        try await program.cluster.unregister(name, timeout: Self.timeout)
    }

    /// Returns the claim of the actor that answers. An owner from before the search to after it must be found.
    private func find(_ name: String, from program: Program) async throws -> Int? {
        let known = owners.latest(name)
        var claim: Int?
        do {
            let actor = try await program.cluster.find(name, of: Holder.Message.self, timeout: Self.timeout)
            claim = try await actor.ask(timeout: Self.timeout) { .claim($0) }
        } catch let error as ClusterError where error.reason == .notFound {}
        if let known, claim != known.claim, owners.owners.contains(known), runState.isAwake(known.process),
            runState.isRunning(program.process)
        {
            runState.fail("one owner", "\(program.process) did not find \(name), which is on \(known.process)")
        }
        return claim
    }

    // MARK: After a repair

    func verify(_ programs: [Program]) async throws {
        let named = owners.owners.filter { Self.names.contains($0.name) }
        for program in programs {
            let process = program.process
            let count = program.cluster.status.nameCount
            if let finding = try await program.caller.ask({ .audit($0) }) { throw Unsettled(description: finding) }
            try Unsettled.unless(program.desks.count == programs.count, "\(process) has \(program.desks.count) desks")
            try Unsettled.unless(count == named.count, "\(process) knows \(count) names, not \(named.count)")
            let instances = owners.owners.count { $0.process == process && Self.singletons.contains($0.name) }
            let most = program.lastingExports + program.holders.withLock { $0.count } + instances
            let exports = program.cluster.remote.exportCount
            try Unsettled.unless(exports <= most, "\(process) exports \(exports) actors, not at most \(most)")
            for (name, router, _) in program.routers {
                let claim = try await router.ask(timeout: Self.timeout) { .claim($0) }
                try Unsettled.unless(claim == owners.latest(name)?.claim, "\(process) reaches an old \(name)")
            }
        }
        guard let first = programs.first, let last = programs.last else { return }
        let name = "probe"
        defer { first.holders.withLock { $0.last?.name == name ? $0.removeLast() : nil }?.actor.stop() }
        let claim = try await register(name, on: first)
        let found = try await find(name, from: last)
        try Unsettled.unless(claim != nil && found == claim, "\(last.process) does not find a new name")
    }
}

/// A named actor, or an instance of a singleton.
struct Holder: Behavior {
    enum Message: Codable, Sendable {
        case note(DeliveryLedger.Stamp)
        case claim(Reply<Int>)
        case fail
    }

    private struct Failure: Error {}

    let claim: OwnerLedger.Claim
    let deliveries: DeliveryLedger
    let process: SimulatedProcess
    var latest: [SimulatedProcess: DeliveryLedger.Stamp] = [:]

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .note(let stamp): deliveries.arrived(stamp, at: process, latest: &latest)
        case .claim(let reply): reply(claim.number)
        case .fail: throw Failure()
        }
    }
}
