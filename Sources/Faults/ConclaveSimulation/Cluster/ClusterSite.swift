internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
internal import ConclavePlantedBugs
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore
internal import Synchronization

/// What the servers of one simulated cluster share: the simulation, the network and the checkers.
final class ClusterSite: Sendable {
    let simulation: Simulation
    let network: SimulatedNetwork
    let watch: RaftWatch
    let story: RunStory
    /// Whether a test prescribes every event. Then all logs have the same layout, snapshots are written at once, and
    /// only a state machine's own clock is compared.
    let isScripted: Bool
    let snapshotDelays: SnapshotDelays
    /// The times of day of the servers whose state machine has no clock.
    let clocks: WrongClocks
    let wrapDisk: @Sendable (any Disk) -> any Disk
    let wrapTransport: @Sendable (NodeID, any Transport) -> any Transport
    private let random: Mutex<SimulationRandom>
    private let record = Mutex(FaultRecord())
    private let syncTimes = Mutex<[NodeID: Duration]>([:])

    /// The first violation fails `simulation`. For `linkTimeout`, see `SimulatedNetwork`.
    init(
        _ simulation: Simulation,
        linkTimeout: Duration = SimulatedNetwork.defaultLinkTimeout,
        faultInjection: FaultInjection = FaultInjection(),
        isScripted: Bool = false,
        wrapDisk: @escaping @Sendable (any Disk) -> any Disk = { $0 },
        wrapTransport: @escaping @Sendable (NodeID, any Transport) -> any Transport = { $1 }
    ) {
        self.simulation = simulation
        self.isScripted = isScripted
        self.wrapDisk = wrapDisk
        self.wrapTransport = wrapTransport
        let story = RunStory(simulation)
        self.story = story
        watch = RaftWatch(faultInjection: faultInjection, story: story) { [weak simulation] in simulation?.fail($0) }
        // A forwarded command must not arrive twice: it could be both applied and refused.
        network = SimulatedNetwork(simulation, linkTimeout: linkTimeout) { frame in
            if case .raft = try? frame.withUnsafeBytes({ try WireCodec.decode($0) }) { true } else { false }
        }
        random = Mutex(simulation.makeRandom())
        snapshotDelays = SnapshotDelays(seed: simulation.seed)
        clocks = WrongClocks(simulation, nodes: 0)
    }

    /// `body` runs under a lock.
    func withRecord<Value: Sendable>(_ body: (inout FaultRecord) -> Value) -> Value { record.withLock { body(&$0) } }

    /// Sets the least time for each sync of a server's log, from its next start on. No repair shortens it.
    func setSyncTime(_ time: Duration, of id: NodeID) { syncTimes.withLock { $0[id] = time } }

    func syncTime(of id: NodeID) -> Duration { syncTimes.withLock { $0[id] } ?? .zero }

    /// Random decisions about servers and their faults. `body` runs under a lock.
    func draw<Value: Sendable>(_ body: (inout SimulationRandom) -> Value) -> Value { random.withLock { body(&$0) } }
}
