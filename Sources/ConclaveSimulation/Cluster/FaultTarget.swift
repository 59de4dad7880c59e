internal import ConclaveActorSimulation
internal import ConclaveText
internal import RaftCore

/// A simulated cluster, as `injectFaults` sees it.
protocol FaultTarget: Sendable {
    var site: ClusterSite { get }
    var networks: [SimulatedNetwork] { get }
    var allServers: [NodeID] { get }
    /// The running servers that take themselves for the leader.
    var leaders: [NodeID] { get }
    /// The running servers that hold a role by a lease, such as a singleton.
    var leaseHolders: [NodeID] { get }

    func machine(of server: NodeID) -> SimulatedMachine
    func kill(_ server: NodeID)
    func cutPower(_ server: NodeID)
    func restart(_ server: NodeID) throws
    func setDisk(of server: NodeID, isFull: Bool)
    /// Returns false if the server has no graceful stop.
    func beginGracefulStop(of server: NodeID) -> Bool
}

extension FaultTarget {
    /// Starts one lane of faults for the servers, and one for the network.
    ///
    /// - Parameter scale: the time after which the cluster replaces a silent server.
    func startFaults(for duration: Duration, scale: Duration) {
        let world = site.simulation.world
        FaultLane.start(in: world, for: duration, scale: scale) { random, length in
            try victim(using: &random).map { try harm(server: $0, using: &random, for: length) }
        }
        FaultLane.start(in: world, for: duration, scale: scale) { random, _ in
            victim(using: &random).flatMap { harmLinks(of: $0, using: &random) }
        }
    }

    private var running: [NodeID] { allServers.filter { machine(of: $0).isUp } }

    private func name(_ server: NodeID) -> String { machine(of: server).name }

    /// Draws the same amount of numbers in any state, so that the fault's kind does not depend on earlier faults.
    private func victim(using random: inout SimulationRandom) -> NodeID? {
        let (aim, number) = (Int.random(in: 0..<10, using: &random), Int(random.next() >> 1))
        let choices = [aim < 5 ? leaseHolders : [], aim < 7 ? leaders : [], running]
        let candidates = choices.first { !$0.isEmpty } ?? []
        return candidates.isEmpty ? nil : candidates[number % candidates.count]
    }

    private func harm(server: NodeID, using random: inout SimulationRandom, for length: Duration) throws
        -> InjectedFault
    {
        let name = name(server)
        let restarts: InjectedFault.Repair = ("\(name) restarts", { try restart(server) })
        switch Int.random(in: 0..<16, using: &random) {
        case 0, 1:
            cutPower(server)
            return InjectedFault("\(name) loses power", repair: restarts)
        case 2:
            cutPower(server)
            try restart(server)
            return InjectedFault("\(name) loses power and restarts at once")
        case 3:
            let all = running
            for server in all { cutPower(server) }
            let repair: InjectedFault.Repair = ("all servers restart", { for server in all { try restart(server) } })
            return InjectedFault("all servers lose power", repair: repair)
        case 4:
            setDisk(of: server, isFull: true)
            let repair: InjectedFault.Repair = ("the disk of \(name) has room", { setDisk(of: server, isFull: false) })
            return InjectedFault("the disk of \(name) is full", repair: repair)
        case 5 where beginGracefulStop(of: server):
            let replace: @Sendable () throws -> Void = {
                kill(server)
                try restart(server)
            }
            return InjectedFault("\(name) begins a graceful stop", repair: (restarts.text, replace))
        case 5, 6:
            kill(server)
            return InjectedFault("\(name) is killed", repair: restarts)
        default: return machine(of: server).disturb(using: &random, for: length)
        }
    }

    private func harmLinks(of server: NodeID, using random: inout SimulationRandom) -> InjectedFault? {
        let others = allServers.filter { $0 != server }
        guard let other = others.randomElement(using: &random) else { return nil }
        let heals: InjectedFault.Repair = ("the network heals", { for network in networks { network.healLinks() } })
        func cut(from: NodeID, to: NodeID) { for network in networks { network.cut(from: from, to: to) } }
        switch Int.random(in: 0..<8, using: &random) {
        case 0:
            cut(from: server, to: other)
            return InjectedFault("nothing from \(name(server)) reaches \(name(other))", repair: heals)
        case 1:
            for other in others { cut(from: other, to: server) }
            return InjectedFault("\(name(server)) can send, but receives nothing", repair: heals)
        case 2:
            for network in networks { network.disconnect(server, other) }
            return InjectedFault("the connections between \(name(server)) and \(name(other)) break")
        case 3:
            let (before, faults) = (site.network.faults, NetworkFaults.swarm(using: &random))
            for network in networks { network.setFaults(faults) }
            return InjectedFault(
                "the network delays frames by up to \(faults.delay.upperBound.secondsText) s, "
                    + "and loses \(faults.dropsPerMille) of 1,000",
                repair: (heals.text, { for network in networks { network.setFaults(before) } })
            )
        case 4:
            let rate = 20_000 << Int.random(in: 0...7, using: &random)
            for network in networks { network.limitBandwidth(from: server, to: other, bitsPerSecond: rate) }
            return InjectedFault("the link from \(name(server)) to \(name(other)) carries \(rate) bit/s", repair: heals)
        default:
            for other in others {
                cut(from: server, to: other)
                cut(from: other, to: server)
            }
            return InjectedFault("a partition cuts off \(name(server))", repair: heals)
        }
    }
}
