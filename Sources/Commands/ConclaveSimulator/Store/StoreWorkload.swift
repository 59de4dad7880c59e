package import Conclave
package import ConclaveActorSimulation
package import ConclaveKeyValue
internal import ConclavePlantedBugs
package import ConclaveRaft
package import ConclaveSimulation
package import RaftCore
internal import Synchronization

/// The key-value store on a simulated cluster. Each server runs what `conclave node` runs for its clients, except for
/// the listener: the state machine, the connections, the expirer and the subscribers' watchdog.
package final class StoreWorkload: ClusterWorkload {
    package typealias Machine = KeyValueMachine
    typealias Servers = RunningServers<KeyValueMachine>

    private struct State {
        /// Both are from a server's latest start.
        var sharedStates: [NodeID: SharedStoreState] = [:]
        var services: [NodeID: KeyValueService] = [:]
        /// The subscribers that were connected when the faults ended.
        var subscribers: [StoreSubscriber] = []
        var lastNumber: Int64 = 0
        var calls = (made: 0, answered: 0)
    }

    package static let kind = WorkloadKind.store
    /// After the repairs, the time for all deadlines to pass, and for a server to drop the subscribers it cannot serve.
    private static let quietTime = Duration.seconds(60)

    let setting: WorkloadSetting
    let watch: SharedStoreChecker
    private let state = Mutex(State())

    var simulation: Simulation { setting.simulation }

    package init(_ setting: WorkloadSetting) {
        self.setting = setting
        watch = SharedStoreChecker(setting.simulation)
    }

    // MARK: Servers

    package static func configure(_ options: inout RaftNodeOptions) { options.configureForStore() }

    package func makeMachine(for id: NodeID) -> KeyValueMachine {
        let sharedState = SharedStoreState(
            clock: setting.clock(of: id, epoch: SharedStoreChecker.epoch * 1000),
            probe: WatchedStore(watch, setting.replica(id))
        )
        state.withLock { $0.sharedStates[id] = sharedState }
        return KeyValueMachine(sharedState: sharedState)
    }

    package func started(_ server: RaftServer<KeyValueMachine>, _ id: NodeID, in system: ActorSystem) throws {
        guard let sharedState = state.withLock({ $0.sharedStates[id] }) else {
            preconditionFailure("\(id) has no state machine")
        }
        let information = ServerInformation(
            of: server,
            store: sharedState,
            clientPort: 0,
            conclaveVersion: "simulated",
            clusterID: "simulated",
            incarnation: 0
        )
        let service = KeyValueService(server, information: information)
        try service.start(in: system)
        if PlantedBug.skipsMessages.fires { sharedState.hideSkippedEvents() }
        state.withLock { $0.services[id] = service }
    }

    // MARK: Clients

    /// Connects to a random server. Returns nil if it is down.
    func connect(to servers: Servers, _ random: inout SimulationRandom) -> StoreConnection? {
        servers.pick(using: &random).flatMap { connect(to: $0.id, SimulationRandom(seed: random.next())) }
    }

    private func connect(to id: NodeID, _ random: SimulationRandom) -> StoreConnection? {
        let number = UInt64(uniqueNumber())
        let stream = SimulatedStream(simulation.world, number: number, capacityBytes: number % 4 == 0 ? 32 : 4096)
        guard let service = state.withLock({ $0.services[id] }), service.serve(stream) else { return nil }
        return StoreConnection(stream, simulation, random)
    }

    func uniqueNumber() -> Int64 {
        state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
    }

    /// Counts a call, and returns whether the cluster has answered it.
    @discardableResult
    func count(_ reply: RESPReply?) -> Bool {
        let isAnswered = reply.map { !$0.isRefusal && !$0.isUnknown } ?? false
        state.withLock { $0.calls = ($0.calls.made + 1, $0.calls.answered + (isAnswered ? 1 : 0)) }
        return isAnswered
    }

    /// Every second client has a session, and the others have a subscription.
    package func work(
        as client: Int,
        on servers: RunningServers<KeyValueMachine>,
        _ random: SimulationRandom,
        until end: Duration
    ) async {
        var random = random
        let forCommands = SimulationRandom(seed: random.next())
        let forMessages = SimulationRandom(seed: random.next())
        await withTaskGroup { group in
            if client % 2 == 0 { group.addTask { await self.subscribe(on: servers, forMessages, until: end) } }
            var client = StoreClient(self, servers, forCommands, usesSession: client % 2 == 1)
            await client.work(until: end)
        }
    }

    private func subscribe(on servers: Servers, _ random: SimulationRandom, until end: Duration) async {
        var random = random
        while simulation.time < end {
            await simulation.sleep(for: .milliseconds(Int64.random(in: 1...200, using: &random)))
            guard let connection = connect(to: servers, &random),
                var subscriber = await StoreSubscriber(connection, watch, &random)
            else { continue }
            let leaving = simulation.time + .milliseconds(Int64.random(in: 100...15_000, using: &random))
            await subscriber.listen(until: min(leaving, end))
            if simulation.time >= end { return state.withLock { [subscriber] in $0.subscribers.append(subscriber) } }
            await subscriber.leave()
        }
    }

    package func write(_ value: String, on server: RaftServer<KeyValueMachine>, _ id: NodeID) async -> Bool {
        let request = StoreChecker.Request(.publish(channel: StoreCall.channels[0], value))
        var cursor = watch.with { $0.cursor }
        guard var connection = connect(to: id, SimulationRandom(seed: 0)),
            let ticket = watch.with({ $0.willSend(request) })
        else { return false }
        let reply = await connection.ask(request.calls[0].words)
        connection.close()
        if let reply { watch.check { $0.answered(request, ticket: ticket, with: reply, &cursor) } }
        return count(reply)
    }

    // MARK: The end of a run

    /// Without any traffic, all deadlines must pass, and each subscriber must get its messages or be disconnected.
    package func finish(on servers: RunningServers<KeyValueMachine>) throws {
        let end = simulation.time + Self.quietTime
        try simulation.run { [self] in
            var subscribers = state.withLock { $0.subscribers }
            while true {
                await simulation.sleep(for: .milliseconds(100))
                var violation = watch.with { checker in
                    StoreCall.Key.all.first { checker.keys[$0].deadline != nil }
                        .map { "expiry: \($0) does not expire while no client is active" }
                }
                for place in subscribers.indices {
                    await subscribers[place].listen(until: simulation.time)
                    violation = violation ?? subscribers[place].missingMessage
                }
                guard let violation else { return }
                if simulation.time >= end { return simulation.fail(violation) }
            }
        }
    }

    package var calls: (made: Int, answered: Int) { state.withLock { $0.calls } }

    /// The models name the entry and the reply instead.
    package var timeline: String? { nil }
}
