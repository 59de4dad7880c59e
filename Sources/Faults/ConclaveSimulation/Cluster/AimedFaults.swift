internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import ConclaveText
internal import RaftCore
internal import Synchronization

/// Aims faults at the commands of a `SimulatedCluster`, while its random faults last. Those rarely hit these moments.
///
/// Each kind happens in about two of three seeds.
final class AimedFaults<Machine: StateMachine>: Sendable {
    private enum Kind: String, CaseIterable {
        case repeatedCommand = "repeated-command"
        case crashAfterCommit = "crash-after-commit"
        case deposedLeader = "deposed-leader"
    }

    private struct Period {
        weak var cluster: SimulatedCluster<Machine>?
        let driver: FaultDriver
        let duration: Duration
        let end: UInt64
    }

    private struct State {
        var random: SimulationRandom
        var period: Period?
        /// When each kind may happen next, in nanoseconds. Lacks the kinds that this seed leaves out.
        var dueAt: [Kind: UInt64] = [:]
        var offers: [Kind: Int] = [:]
    }

    private let world: SimulatedWorld
    private let state: Mutex<State>

    init(_ simulation: Simulation) {
        world = simulation.world
        state = Mutex(State(random: SimulationRandom(seed: ~simulation.seed &+ 4 << 40)))
    }

    func begin(on cluster: SimulatedCluster<Machine>, with driver: FaultDriver, for duration: Duration) {
        let now = world.now
        let period = Period(cluster: cluster, driver: driver, duration: duration, end: now + duration.nanoseconds)
        state.withLock { state in
            guard period.end > state.period?.end ?? 0 else { return }
            state.period = period
            for kind in Kind.allCases { state.dueAt[kind] = state.random.happens(perMille: 667) ? now : nil }
        }
    }

    /// Called when a command is submitted. May cut the leader off so that the others notice at once. They then commit
    /// the command while the old leader still believes that it leads.
    func commandIsSubmitted() {
        guard let period = currentPeriod, let cluster = period.cluster, cluster.nodes.count >= 3,
            let leader = cluster.id(.leader), cluster.status(of: leader)?.role == .leader
        else { return }
        let length = min(.seconds(1), Duration.nanoseconds(period.end - world.now))
        let pauses = cluster.simulation.seed.isMultiple(of: 2)
        let text =
            "the leader \(cluster.name(leader)) \(pauses ? "pauses and " : "")is cut off for \(length.secondsText) s"
        guard happens(.deposedLeader, in: period, text) else { return }
        let others = cluster.nodes.filter { $0 != leader }
        let cuts = [Fault.isolate(leader)] + others.map { .disconnect(leader, $0) }
        inject(cuts + (pauses ? [.pause(leader, length)] : []), after: .zero, in: period)
        // This also ends other faults of these links, so the story must tell it.
        let repair = "all links of \(cluster.name(leader)) heal"
        inject(others.map { .healLinks(leader, $0) }, after: length, in: period, telling: repair)
    }

    /// Called when a node has applied a command of its own client. May kill the node.
    func losesResponse(on id: NodeID) -> Bool {
        guard let period = currentPeriod, let name = period.cluster?.name(id) else { return false }
        guard happens(.crashAfterCommit, in: period, "\(name) crashes between a commit and its response, and restarts")
        else {
            return happens(.repeatedCommand, in: period, "a response on \(name) is lost, so its command is repeated")
        }
        inject([.killAndStart(id)], after: .zero, in: period)
        return true
    }

    private var currentPeriod: Period? { state.withLock { $0.period }.flatMap { world.now < $0.end ? $0 : nil } }

    /// A fault cannot begin within the step that offers it.
    private func inject(_ faults: [Fault], after delay: Duration, in period: Period, telling text: String? = nil) {
        period.driver.completeSurprise(at: world.now + delay.nanoseconds, telling: text) {
            guard let cluster = period.cluster else { return }
            for fault in faults {
                // The test may have killed the node meanwhile.
                if case .killAndStart(let id) = fault, !cluster.member(id).isUp { continue }
                cluster.inject(fault)
            }
        }
    }

    private func happens(_ kind: Kind, in period: Period, _ text: @autoclosure () -> String) -> Bool {
        let now = world.now
        let (offer, isDrawn) = state.withLock { state in
            let offer = state.offers[kind, default: 0]
            state.offers[kind] = offer + 1
            guard now >= state.dueAt[kind] ?? .max, state.random.happens(perMille: 300) else { return (offer, false) }
            // The gaps let the cluster work. A repeated command hardly delays it.
            let longest = min(period.duration, .seconds(20)) / (kind == .repeatedCommand ? 10 : 2)
            state.dueAt[kind] = now + (longest / 8...longest).draw(&state.random).nanoseconds
            return (offer, true)
        }
        let place = UInt64(Kind.allCases.prefix { $0 != kind }.count) << 48
        return period.driver.causesSurprise(at: place, offer: offer, isDrawn: isDrawn) {
            InjectedFault(text(), kind: kind.rawValue)
        }
    }
}
