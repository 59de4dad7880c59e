internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import ConclaveText
internal import RaftCore

/// A simulated cluster, as faults see it. All kinds of clusters share the code that applies a `Fault`.
protocol FaultTarget: Sendable {
    associatedtype Replica: StateMachine

    var site: ClusterSite { get }
    var networks: [SimulatedNetwork] { get }
    /// The servers of `places`, and those that join or have left.
    var ids: [NodeID] { get }
    /// The running servers that hold a role by a lease, such as a singleton.
    var leaseHolders: [NodeID] { get }
    /// The length of a pause that names none. Clients wait for a paused server, so the run could not end otherwise.
    var timeLeftForFaults: Duration { get }

    func host(_ id: NodeID) -> SimulatedServer<Replica>?
    /// Returns false if the server has no graceful stop.
    func beginGracefulStop(of id: NodeID) -> Bool
    /// Whether the cluster's membership lets it survive if this server loses data now.
    func operatorsAllowLoss(of id: NodeID) -> Bool
    /// Handles the faults that need operators.
    func operate(_ fault: Fault)
}

extension FaultTarget {
    var simulation: Simulation { site.simulation }
    var leaseHolders: [NodeID] { [] }
    var timeLeftForFaults: Duration { preconditionFailure("this cluster has no pause without a length") }

    /// The servers that a plan numbers from 1.
    var places: [NodeID] { site.withRecord { $0.places } }

    /// The servers of `places`, and those that are about to replace some of them.
    var currentServers: [NodeID] { site.withRecord { $0.places + $0.newcomers } }

    /// Restarts a server that is down, as soon as its disk allows it.
    func launch(_ id: NodeID) { if !site.withRecord({ $0.retired.contains(id) }) { host(id)?.launch() } }
    func beginGracefulStop(of id: NodeID) -> Bool { false }
    func operate(_ fault: Fault) {}

    func server(_ id: NodeID) -> RaftServer<Replica>? { host(id)?.running }

    /// The server in a place. If the cluster has fewer places, counting continues at its first one.
    func id(_ place: NodeID) -> NodeID? {
        let places = places
        guard place.isAim else {
            return place.rawValue == 0 ? nil : places[Int((place.rawValue - 1) % UInt64(places.count))]
        }
        let running = places.compactMap { server($0)?.status.current }
        let leader = running.filter { $0.role == .leader }.max { $0.term < $1.term }
        let choices = [place == .holder ? leaseHolders : [], leader.map { [$0.id] } ?? [], running.map(\.id)]
        // Draws no number, so that all calls at one moment agree.
        return choices.first { !$0.isEmpty }.map { $0[Int(simulation.time.milliseconds) % $0.count] }
    }

    func countFault() { site.withRecord { $0.count += 1 } }

    func crash(_ id: NodeID, losesPower: Bool, isFault: Bool = true) {
        guard let host = host(id), host.isUp else { return }
        if isFault { countFault() }
        if losesPower { host.cutPower() } else { host.kill() }
    }

    /// Called when the test ends a server's process. No repair restarts it then.
    func keepDown(_ id: NodeID) { site.withRecord { $0.repairs.removeAll { $0 == .restart(id) } } }

    /// Applies a fault, unless it is impossible or the cluster could not survive it.
    /// - Returns: what happened, for a story; nil if nothing did or if operators handle the fault.
    @discardableResult
    func inject(_ fault: Fault) -> String? {
        guard fault == .repair || fault == .check else {
            let servers = fault.places.compactMap(id)
            guard servers.count == fault.places.count else { return nil }
            return apply(fault, to: fault.separating(servers, among: places))
        }
        for id in ids { host(id)?.diskFaults.forgetFailures() }
        let repairs = site.withRecord { exchange(&$0.repairs, with: []) }
        var texts: [String] = []
        for repair in repairs.reversed() {
            if let text = apply(repair, to: repair.places, isRepair: true), !texts.contains(text) { texts.append(text) }
        }
        for id in places where host(id)?.hasFailed == true && host(id)?.isUp == true {
            crash(id, losesPower: false, isFault: false)
            launch(id)
        }
        site.withRecord { $0.repairs = [] }
        return texts.isEmpty ? nil : texts.joined(separator: "; ")
    }

    /// Schedules a random plan from now on, and a repair at its end.
    ///
    /// - Parameter lease: the time after which the cluster replaces a silent server.
    @discardableResult
    func startFaults(_ weights: [FaultKind: Int], for duration: Duration, lease: Duration) -> FaultDriver {
        assert(duration == duration.asFaultLength, "the caller has not limited \(duration)")
        let driver = FaultDriver(in: simulation.world, for: duration)
        var random = simulation.makeRandom()
        let knobs = FaultKnobs(weights, lease: max(.milliseconds(10), min(lease, duration / 8)), using: &random)
        var plan = FaultPlan(knobs, nodes: places, until: duration, using: &random)
        plan.steps.append(FaultPlan.Step(time: duration, fault: .repair))
        let faults = ClusterFaults(plan, from: simulation.world.now) { step in
            // Damage would restart a server that the test has killed.
            if let victim = step.fault.places.first.flatMap(id), host(victim)?.isUp != true { return nil }
            let (outcome, text) = attempt(step.fault)
            return text.map { InjectedFault($0, kind: outcome.kind(of: step.fault)) }
        }
        driver.start(faults)
        return driver
    }

    // MARK: Single faults

    /// - Parameter servers: the servers in the fault's places.
    func apply(_ fault: Fault, to servers: [NodeID], isRepair: Bool = false) -> String? {
        switch fault {
        case .frames(let frames):
            let faults = NetworkFaults(frames)
            undo(.network(site.network.faults))
            for network in networks { network.setFaults(faults) }
            if faults == NetworkFaults() { return "the network is fast and reliable" }
            return "the network delays frames by up to \(faults.delay.upperBound.secondsText) s, "
                + "and loses \(faults.dropsPerMille) of 1,000"
        case .heal:
            for network in networks { network.healLinks() }
            return "the network heals"
        case .blackout:
            let texts = places.compactMap { apply(.powerCut($0), to: [$0]) }
            return texts.isEmpty ? nil : "all servers lose power"
        case .cut, .isolate, .deafen, .shape, .slowLink, .thinLinks, .disconnect:
            return harmLinks(of: servers[0], to: servers[servers.count - 1], fault)
        case .cutBothWays, .slowBothWays, .healLinks, .split: return changeBothWays(of: servers, fault)
        case .kill, .powerCut, .reboot, .stop, .restart: return changeProcess(of: servers[0], fault)
        case .killAndStart:
            crash(servers[0], losesPower: false)
            return changeProcess(of: servers[0], .restart(servers[0])).map { _ in
                "\(name(servers[0])) is killed and restarts"
            }
        case .suspend: return suspend(servers[0])
        case .resume: return resume(servers[0]) ?? changeProcess(of: servers[0], .restart(servers[0]))
        case .pause, .busyWorkers, .clockRate, .clockJump, .slowDisk, .hangDisk:
            return isRepair || host(servers[0])?.isUp == true ? disturbMachine(of: servers[0], fault) : nil
        case .failSync, .failWrite, .failRead, .fillDisk, .freeDisk, .rot, .rotIdentity:
            return harmDisk(of: servers[0], fault)
        default:
            operate(fault)
            return nil
        }
    }

    func undo(_ repair: Fault) { site.withRecord { $0.repairs.append(repair) } }

    func name(_ id: NodeID) -> String { host(id)?.machine?.name ?? "\(id)" }

    private func harmLinks(of id: NodeID, to peer: NodeID, _ fault: Fault) -> String? {
        let others = ids.filter { $0 != id }
        let link = "the link from \(name(id)) to \(name(peer))"
        func cut(from: NodeID, to: NodeID) { for network in networks { network.cut(from: from, to: to) } }
        func bothWays(_ body: (NodeID, NodeID) -> Void) {
            for other in others {
                body(id, other)
                body(other, id)
            }
        }
        if case .disconnect = fault {
            for network in networks { network.disconnect(id, peer) }
            return "the connections between \(name(id)) and \(name(peer)) break"
        }
        undo(.heal)
        switch fault {
        case .isolate:
            bothWays(cut)
            return "a partition cuts off \(name(id))"
        case .deafen:
            for other in others { cut(from: other, to: id) }
            return "\(name(id)) can send, but receives nothing"
        case .shape(let shape, _):
            for network in networks { network.healLinks() }
            let places = places
            let start = places.firstIndex(of: id) ?? 0
            let ordered = Array((places[start...] + places[..<start]).enumerated())
            var pairs: [String] = []
            for (one, from) in ordered {
                for (other, to) in ordered where one != other && !shape.joins(one, other, of: places.count) {
                    cut(from: from, to: to)
                    if one < other { pairs.append("\(name(from)) from \(name(to))") }
                }
            }
            return "a partition separates " + (pairs.isEmpty ? "no servers" : pairs.joined(separator: ", "))
        case .slowLink(_, _, let delay):
            for network in networks { network.slow(from: id, to: peer, by: delay) }
            return "\(link) is slower by \(delay.secondsText) s"
        case .thinLinks(_, let rate):
            for network in networks {
                bothWays { network.limitBandwidth(from: $0, to: $1, bitsPerSecond: rate * 1000) }
            }
            return "the links of \(name(id)) carry \(rate) kbit/s"
        default:
            cut(from: id, to: peer)
            return "nothing from \(name(id)) reaches \(name(peer))"
        }
    }

    private func changeProcess(of id: NodeID, _ fault: Fault) -> String? {
        if case .restart = fault {
            if site.withRecord({ $0.stopping.remove(id) != nil }) { crash(id, losesPower: false, isFault: false) }
            guard host(id)?.isUp == false else { return nil }
            launch(id)
            return "\(name(id)) restarts"
        }
        guard host(id)?.isUp == true else { return nil }
        if case .reboot = fault {
            crash(id, losesPower: true)
            launch(id)
            return "\(name(id)) loses power and restarts at once"
        }
        undo(.restart(id))
        switch fault {
        case .stop where beginGracefulStop(of: id):
            site.withRecord { _ = $0.stopping.insert(id) }
            return "\(name(id)) begins a graceful stop"
        case .stop, .kill:
            crash(id, losesPower: false)
            return "\(name(id)) is killed"
        default:
            crash(id, losesPower: true)
            return "\(name(id)) loses power"
        }
    }

    private func disturbMachine(of id: NodeID, _ fault: Fault) -> String? {
        guard let machine = host(id)?.machine else { return nil }
        countFault()
        switch fault {
        case .pause(_, let duration):
            machine.pause(for: duration)
            return "\(machine.name) pauses for \(duration.secondsText) s"
        case .busyWorkers(_, let duration):
            machine.occupyWorkers(for: duration)
            return "the workers of \(machine.name) are busy for \(duration.secondsText) s"
        case .clockRate(_, let rate):
            undo(.clockRate(id, partsPerMillion: machine.clockRate))
            machine.setClockRate(partsPerMillion: rate)
            let error = rate == 0 ? "exact" : "\(abs(rate)) ppm too \(rate > 0 ? "fast" : "slow")"
            return "the clock of \(machine.name) is \(error)"
        case .clockJump(_, let duration):
            machine.jumpClock(by: duration)
            return "the clock of \(machine.name) jumps ahead by \(duration.secondsText) s"
        case .slowDisk(_, let delay):
            undo(.slowDisk(id, .zero))
            machine.slowDisk(by: delay)
            return "the disk of \(machine.name) is " + (delay == .zero ? "fast" : "slower by \(delay.secondsText) s")
        case .hangDisk(_, let duration):
            machine.hangDisk(for: duration)
            return "the disk of \(machine.name) hangs for \(duration.secondsText) s"
        default: preconditionFailure("'\(fault)' is not a fault of a machine")
        }
    }
}

extension FaultTarget where Self: AnyObject {
    /// Aims faults at the connections that the program opens on the current servers.
    func startConnectionFaults(with driver: FaultDriver, for duration: Duration) {
        for id in ids {
            host(id)?.machine?.injectConnectionFaults(with: driver, for: duration) { [weak self] in
                self?.crash(id, losesPower: false)
                self?.launch(id)
            }
        }
    }
}
