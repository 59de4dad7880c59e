package import RaftCore

/// A fault or a repair. A `NodeID` names a slot in the cluster, counted from 1, and refers to its current server.
/// The slots `leader` and `holder` find their server when the fault happens.
package enum Fault: Hashable, Sendable {
    // Network

    case frames(FrameFaults)
    /// Discards traffic from one server to another. Neither notices: the connection is half open.
    case cut(from: NodeID, to: NodeID)
    case cutBothWays(NodeID, NodeID)
    /// Cuts the links between these servers and all others. Not empty.
    case split([NodeID])
    case isolate(NodeID)
    /// Discards all traffic to a server, which can still send.
    case deafen(NodeID)
    /// Leaves only the links of the shape, which starts at this server.
    case shape(LinkShape, NodeID)
    case slowLink(from: NodeID, to: NodeID, Duration)
    case slowBothWays(NodeID, NodeID, Duration)
    /// Limits the bandwidth of each link to and from a server.
    case thinLinks(NodeID, kilobitsPerSecond: Int)
    /// Closes the connections between two servers. Both notice.
    case disconnect(NodeID, NodeID)
    case heal
    /// Repairs the links between two servers.
    case healLinks(NodeID, NodeID)

    // Machines and clocks

    case pause(NodeID, Duration)
    /// Pauses a server until `resume` or a repair.
    case suspend(NodeID)
    /// Ends a pause, or starts a server that is down.
    case resume(NodeID)
    /// Other actors occupy all workers of a server.
    case busyWorkers(NodeID, Duration)
    /// Ends a server's process. Its disk keeps all writes.
    case kill(NodeID)
    /// Cuts a server's power, which may lose any unsynced write.
    case powerCut(NodeID)
    /// Starts a server that is down.
    case restart(NodeID)
    case killAndStart(NodeID)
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

extension Fault {
    /// The servers that the fault names.
    package var places: [NodeID] {
        switch self {
        case .frames, .heal, .blackout, .join, .rollback, .repair, .check: []
        case .cut(let one, let other), .slowLink(let one, let other, _), .disconnect(let one, let other),
            .swap(let one, let other), .cutBothWays(let one, let other), .slowBothWays(let one, let other, _),
            .healLinks(let one, let other):
            [one, other]
        case .split(let side): side
        case .isolate(let place), .shape(_, let place), .thinLinks(let place, _), .pause(let place, _),
            .kill(let place), .powerCut(let place), .restart(let place), .clockRate(let place, _),
            .clockJump(let place, _), .wrongClock(let place, _), .failSync(let place), .failWrite(let place),
            .failRead(let place), .slowDisk(let place, _), .hangDisk(let place, _), .fillDisk(let place),
            .freeDisk(let place), .rot(let place), .rotIdentity(let place), .rotSnapshot(let place),
            .misdirectWrite(let place), .loseWrites(let place), .oldCopy(let place), .wipe(let place),
            .replace(let place), .demote(let place), .transfer(let place), .busyWorkers(let place, _),
            .deafen(let place), .reboot(let place), .stop(let place), .remove(let place), .switchBuild(let place),
            .suspend(let place), .resume(let place), .killAndStart(let place):
            [place]
        }
    }

    /// Whether signals and a proxy can cause the fault. Only a simulation knows the holder of a lease.
    package var isPossibleOnProcesses: Bool {
        switch self {
        case .cut, .cutBothWays, .split, .isolate, .deafen, .shape, .slowLink, .slowBothWays, .thinLinks, .disconnect,
            .heal, .healLinks, .pause, .suspend, .resume, .kill, .stop, .restart, .killAndStart, .repair:
            !places.contains(.holder)
        default: false
        }
    }

    /// Whether torture can cause the fault. It also knows the files, the clocks and the commands of the store.
    package var isPossibleInTorture: Bool {
        switch self {
        case .powerCut, .rot, .wrongClock, .replace, .transfer: !places.contains(.holder)
        default: isPossibleOnProcesses
        }
    }

    /// Why the fault names the wrong places for a cluster with `count` of them. Nil if they are right.
    package func mistake(amongPlaces count: Int, mayRepeat: Bool = false) -> String? {
        if let place = places.first(where: { !$0.isAim && ($0.rawValue == 0 || $0.rawValue > count) }) {
            return "there is no server \(place.rawValue); the servers are 1 to \(count)"
        }
        if !mayRepeat, Set(places).count < places.count {
            return "'\(unambiguousText)' names one server twice, so it would have no effect"
        }
        if case .split(let side) = self, side.count >= count {
            return "'\(unambiguousText)' leaves no server on the other side, so it would have no effect"
        }
        return nil
    }

    /// Why real processes refuse the fault, in a cluster of `count` servers. Nil if they accept it.
    package func mistake(amongProcesses count: Int, inTorture: Bool = false) -> String? {
        if inTorture ? isPossibleInTorture : isPossibleOnProcesses { return mistake(amongPlaces: count) }
        return "only a simulation \(isPossibleInTorture ? "or torture " : "")has the fault '\(unambiguousText)'"
    }

    /// Separates the two ends of a link, if both places have found the same server. An aim then keeps that server,
    /// and the other place gets another one of `all`.
    package func separating(_ servers: [NodeID], among all: [NodeID]) -> [NodeID] {
        if case .split = self { return servers }
        guard Set(servers).count < Set(places).count, let other = all.first(where: { $0 != servers[0] }) else {
            return servers
        }
        return places[1].isAim ? [other, servers[1]] : [servers[0], other]
    }
}

/// What a simulated network does to single frames. The rates count frames per 1,000.
package struct FrameFaults: Hashable, Sendable {
    package var delay: ClosedRange<Duration>
    package var drops: Int
    package var duplicates: Int
    package var reorders: Int
    package var stragglers: Int

    package init(delay: ClosedRange<Duration>, drops: Int, duplicates: Int, reorders: Int, stragglers: Int) {
        self.delay = delay
        self.drops = drops
        self.duplicates = duplicates
        self.reorders = reorders
        self.stragglers = stragglers
    }
}

extension NodeID {
    /// In a fault: the leader, or else any running server.
    package static let leader = NodeID(.max)
    /// In a fault: a server that runs a singleton under its lease, or else the leader.
    package static let holder = NodeID(.max - 1)

    package var isAim: Bool { self == .leader || self == .holder }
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
    package func joins(_ one: Int, _ other: Int, of count: Int) -> Bool {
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
