internal import Conclave
package import ConclaveActorSimulation
package import RaftCore

/// A fault or a repair. A `NodeID` names a slot in the cluster, counted from 1, and refers to its current server.
/// The slots `leader` and `holder` find their server when the fault happens.
package enum Fault: Hashable, Sendable {
    // Network

    case network(NetworkFaults)
    /// Discards traffic from one server to another. Neither notices: the connection is half open.
    case cut(from: NodeID, to: NodeID)
    case isolate(NodeID)
    /// Discards all traffic to a server, which can still send.
    case deafen(NodeID)
    /// Leaves only the links of the shape, which starts at this server.
    case shape(LinkShape, NodeID)
    case slowLink(from: NodeID, to: NodeID, Duration)
    /// Limits the bandwidth of each link to and from a server.
    case thinLinks(NodeID, kilobitsPerSecond: Int)
    /// Closes the connections between two servers. Both notice.
    case disconnect(NodeID, NodeID)
    case heal

    // Machines and clocks

    case pause(NodeID, Duration)
    /// Other actors occupy all workers of a server.
    case busyWorkers(NodeID, Duration)
    /// Ends a server's process. Its disk keeps all writes.
    case kill(NodeID)
    /// Cuts a server's power, which may lose any unsynced write.
    case powerCut(NodeID)
    case restart(NodeID)
    /// Cuts a server's power, and restarts it at once.
    case reboot(NodeID)
    /// Cuts the power of all servers.
    case blackout
    case clockRate(NodeID, partsPerMillion: Int)
    case clockJump(NodeID, Duration)
    /// Sets a server's time of day ahead of the true time, or behind it. 0 corrects it.
    case wrongClock(NodeID, seconds: Int)

    // Disks

    case failSync(NodeID)
    case failWrite(NodeID)
    /// Restarts a server and fails one of its first reads.
    case failRead(NodeID)
    case slowDisk(NodeID, Duration)
    case hangDisk(NodeID, Duration)
    case fillDisk(NodeID)
    case freeDisk(NodeID)
    /// Flips a bit in entries that a server has acknowledged, and restarts the server (rule P34).
    case rot(NodeID)
    /// Flips a bit in a server's identity file, and restarts the server.
    case rotIdentity(NodeID)
    /// Flips a bit in a server's snapshot. Half the time, also restarts the server.
    case rotSnapshot(NodeID)
    /// Writes an acknowledged batch to the wrong place on a server's disk, and restarts the server.
    case misdirectWrite(NodeID)
    /// Removes the last synced batches from a server's disk, and restarts the server (rule P34).
    case loseWrites(NodeID)
    /// Copies a server's data directory. If there is an earlier copy, restarts the server from it (rule P34).
    case oldCopy(NodeID)

    // Membership

    /// Restarts a server without its data. The others must refuse it (rule P28), and operators replace it.
    case wipe(NodeID)
    /// Operators add a new server, and remove this one once the new server is a voter.
    case replace(NodeID)
    /// Operators replace two servers in one change, by joint consensus.
    case swap(NodeID, NodeID)
    /// Operators demote a server and promote it again up to 3 s later.
    case demote(NodeID)
    case transfer(to: NodeID)

    // Actor clusters

    /// Begins a graceful stop, which moves the server's actors.
    case stop(NodeID)
    /// Operators add a server, whose time of day is this far ahead.
    case join(seconds: Int)
    case remove(NodeID)
    /// Restarts a server with the other build of its program.
    case switchBuild(NodeID)
    /// Restarts all servers with the old build.
    case rollback

    // Repairs

    /// Ends the earlier faults of links, disks and clock rates, and restarts the servers that faults have ended.
    case repair
    /// Repairs, and waits until the workload finds that everything works. The plan's time stands still meanwhile.
    case check
}

extension NodeID {
    /// In a fault: the leader, or else any running server.
    static let leader = NodeID(.max)
    /// In a fault: a server that runs a singleton under its lease, or else the leader.
    static let holder = NodeID(.max - 1)

    var isAim: Bool { self == .leader || self == .holder }
}

/// The links that are left in a partition. The shape starts at one server, and the others follow in order.
package enum LinkShape: String, CaseIterable, Sendable {
    /// The first servers, fewer than half, are separated from the others.
    case halves
    /// The first server is the only link between two halves.
    case bridge
    /// Each server reaches only the one before it and the one after it.
    case chain
    /// All servers reach only the first one.
    case hub

    /// Whether two of `count` servers can reach each other. Places are zero-based.
    func joins(_ one: Int, _ other: Int, of count: Int) -> Bool {
        let near = min(one, other)
        let far = max(one, other)
        switch self {
        case .halves: return near >= (count - 1) / 2 || far < (count - 1) / 2
        case .bridge: return near == 0 || near > (count - 1) / 2 || far <= (count - 1) / 2
        case .chain: return far == near + 1
        case .hub: return near == 0
        }
    }
}

package struct FaultPlan: Hashable, Sendable {
    package struct Step: Hashable, Sendable {
        package var time: Duration
        package var fault: Fault

        package init(time: Duration, fault: Fault) {
            self.time = time
            self.fault = fault
        }
    }

    package var steps: [Step]

    package init(_ steps: [Step] = []) { self.steps = steps }

    /// The weights are drawn first, so that the mixture of faults differs between runs.
    package init(
        _ profile: FaultProfile,
        nodes: [NodeID],
        until end: Duration,
        using random: inout SimulationRandom
    ) {
        self.init(FaultKnobs(profile, using: &random), nodes: nodes, until: end, using: &random)
    }

    package init(
        _ knobs: FaultKnobs,
        nodes: [NodeID],
        until end: Duration,
        using random: inout SimulationRandom
    ) {
        steps = []
        if knobs.weights[.network] != nil, knobs.lease == nil {
            steps.append(Step(time: .zero, fault: .network(.swarm(using: &random))))
        }
        let kinds = FaultKind.allCases.flatMap { Array(repeating: $0, count: knobs.weights[$0] ?? 0) }
        guard !kinds.isEmpty || knobs.hasChecks else { return }
        var time = Duration.zero
        var last = FaultKind.check
        while true {
            time += knobs.wait(after: last, &random)
            guard time < end else { return }
            last = knobs.repair(after: last, &random) ?? kinds.randomElement(using: &random) ?? .heal
            let fault = Self.draw(last, knobs, nodes, left: end - time, using: &random)
            // Only the largest difference between clocks tests the margin of a lease.
            if knobs.lease != nil, case .clockRate(_, let rate) = fault {
                steps += nodes.map { Step(time: time, fault: .clockRate($0, partsPerMillion: -rate)) }
            }
            steps.append(Step(time: time, fault: fault))
        }
    }

    private static func draw(
        _ kind: FaultKind,
        _ knobs: FaultKnobs,
        _ nodes: [NodeID],
        left: Duration,
        using random: inout SimulationRandom
    ) -> Fault {
        let node = knobs.aim(&random) ?? nodes.randomElement(using: &random) ?? nodes[0]
        let other = nodes.filter { $0 != node }.randomElement(using: &random) ?? node
        func length(_ range: ClosedRange<Duration>) -> Duration {
            knobs.span(&random).map { min($0, .milliseconds(left.milliseconds)) } ?? range.draw(&random)
        }
        func shift() -> Int { knobs.clockShiftsSeconds.randomElement(using: &random) ?? 0 }
        switch kind {
        case .network: return .network(.swarm(using: &random))
        case .cut: return .cut(from: node, to: other)
        case .isolate, .longPartition: return .isolate(node)
        case .shape: return .shape(LinkShape.allCases.randomElement(using: &random) ?? .hub, node)
        case .slowLink: return .slowLink(from: node, to: other, knobs.slowLink.draw(&random))
        case .thinLinks: return .thinLinks(node, kilobitsPerSecond: knobs.thinLinks.randomElement(using: &random) ?? 64)
        case .disconnect: return .disconnect(node, other)
        case .heal: return .heal
        case .pause: return .pause(node, length(knobs.pause))
        case .kill: return .kill(node)
        case .powerCut: return .powerCut(node)
        case .restart: return .restart(node)
        case .clockRate where knobs.lease != nil:
            return .clockRate(node, partsPerMillion: (Bool.random(using: &random) ? 1 : -1) * FaultKnobs.leaseDrift)
        case .clockRate:
            return .clockRate(node, partsPerMillion: Int.random(in: knobs.clockRate, using: &random))
        case .clockJump: return .clockJump(node, knobs.clockJump.draw(&random))
        case .failSync: return .failSync(node)
        case .failWrite: return .failWrite(node)
        case .failRead: return .failRead(node)
        case .slowDisk: return .slowDisk(node, knobs.slowDisk.draw(&random))
        case .hangDisk: return .hangDisk(node, length(knobs.hangDisk))
        case .fillDisk: return .fillDisk(node)
        case .freeDisk: return .freeDisk(node)
        case .rot: return .rot(node)
        case .rotIdentity: return .rotIdentity(node)
        case .rotSnapshot: return .rotSnapshot(node)
        case .misdirectWrite: return .misdirectWrite(node)
        case .loseWrites: return .loseWrites(node)
        case .oldCopy: return .oldCopy(node)
        case .wipe: return .wipe(node)
        case .replace: return .replace(node)
        case .swap: return .swap(node, other)
        case .demote: return .demote(node)
        case .transfer: return .transfer(to: node)
        case .deafen: return .deafen(node)
        case .distantLinks: return .network(.distant)
        case .busyWorkers: return .busyWorkers(node, length(knobs.pause))
        case .wrongClock: return .wrongClock(node, seconds: shift())
        case .reboot: return .reboot(node)
        case .blackout: return .blackout
        case .stop: return .stop(node)
        case .join: return .join(seconds: shift())
        case .remove: return .remove(node)
        case .switchBuild: return .switchBuild(node)
        case .rollback: return .rollback
        case .repair: return .repair
        case .check: return .check
        }
    }
}
