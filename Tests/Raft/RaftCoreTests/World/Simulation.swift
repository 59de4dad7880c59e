import ConclavePlantedBugs
import ConclaveTestSupport
import RaftScenario

@testable import RaftCore

/// A random run of a `World`: first faults, then recovery.
struct Simulation {
    /// Ticks after the faults in which a cluster must elect a leader, commit everywhere and answer all reads. Allows
    /// for repeated campaigns, a higher term, diverged logs and a snapshot, at election timeouts of at most 12 ticks.
    static let ticksToRecover = 250
    /// Servers besides the first voters, for changes of membership.
    static let spares = 2

    private(set) var world: World
    private var random: TestRandom
    private let rates: FaultMixture
    /// Changes leave at least this number of voters.
    private let fewestVoters: Int
    private let isBugPlanted: Bool
    private var clockRates: [Int]
    /// Delivered messages that can be delivered again.
    private var delivered: [RaftMessage] = []
    /// The change that waits for its roll call.
    private var pendingChange: (leader: NodeID, steps: [ConfigurationStep], rollCall: RollCall?)?

    /// - Parameter reusesIDs: the spare servers have the ids of founders.
    init(seed: UInt64, servers: Int, reusesIDs: Bool = false, bug: PlantedBug? = nil) {
        var draws = TestRandom(seed: seed)
        func upTo(_ limit: UInt64) -> Int { Int(draws.next() % limit) }
        rates = FaultMixture(drawnBy: upTo)
        // Small messages and windows, so that the limits are reached.
        var limits = RaftLimits(
            entriesPerMessage: 1 + upTo(8),
            bytesPerMessage: 1 + upTo(40),
            inflightMessages: 1 + upTo(4),
            inflightBytes: 1 + upTo(200),
            committedPerOutput: 1 + upTo(10),
            uncommittedBytes: 20 + upTo(400),
            snapshotChunkBytes: 1 + upTo(20),
            keptLogBytes: (100 + 100 * upTo(40))...4_000
        )
        // Every real server sets these. The seeds that catch planted bugs do without them.
        if bug == nil {
            limits.groupsEntries = upTo(2) == 0
            limits.bulkBytes = upTo(2) == 0 ? 1 + upTo(40) : nil
            limits.needsRollCall = upTo(2) == 0
        }
        // Short timeouts for more elections, sometimes with a small range for more rival candidates.
        let timing = RaftTiming(
            heartbeatTicks: 2,
            electionTicks: 6..<9 + upTo(2) * upTo(4),
            disconnectGraceTicks: 1..<2 + upTo(3),
            retryTicks: 2..<4 + upTo(4)
        )
        random = draws
        isBugPlanted = bug != nil
        // The survivor of two servers with a damaged disk could not be told from a lying one.
        fewestVoters = reusesIDs ? 1 : min(servers, 3)
        let members = Array(1...servers) + [1, 1 + Int(seed % 2)]
        world = World(
            servers: servers + Self.spares,
            configuration: Configuration(voters: (1...servers).map { NodeID(UInt64($0)) }),
            members: reusesIDs ? members.map { NodeID(UInt64($0)) } : nil,
            seed: seed,
            timing: timing,
            limits: limits,
            faultInjection: bug?.faultInjection ?? FaultInjection()
        )
        clockRates = Array(repeating: 8, count: servers + Self.spares)
    }

    /// Throws what the checker found.
    mutating func runFaults(steps: Int) throws(Violation) {
        for _ in 0..<steps { try step() }
    }

    /// Ends all faults. Returns the ticks until the cluster had a leader and had committed and answered everything. Nil
    /// if it did not recover.
    mutating func runPeace() throws(Violation) -> Int? {
        world.holdsOutput = false
        world.healNetwork()
        for id in world.ids {
            world[id].isDiskStalled = false
            if world[id].core == nil { world.start(id) }
        }
        var proposed: LogIndex?
        var askedTerm: Term?
        for tick in 0..<Self.ticksToRecover {
            try world.pass(ticks: 1)
            if let proposed, isWell(proposed) { return tick }
            // A leader from before may step down before it commits. Then the next one is asked.
            guard let leader = world.leader, world.core(leader).term != askedTerm else { continue }
            guard case .appended(let index, let term) = try world.propose(leader) else { continue }
            proposed = index
            askedTerm = term
            for id in members(of: leader) { try world.read(id) }
            try world.settle()
        }
        return nil
    }

    /// Whether all members have applied the entry, and no change or read is pending.
    private func isWell(_ index: LogIndex) -> Bool {
        guard let leader = world.leader, !world.core(leader).configuration.isJoint else { return false }
        return members(of: leader).allSatisfy { world[$0].machine.index >= index } && world.checker.waitingReads == 0
    }

    private func members(of leader: NodeID) -> [NodeID] {
        let configuration = world.core(leader).configuration
        guard world.hasDirectories else { return configuration.members }
        return configuration.members.compactMap { member in
            configuration.record(of: member)?.incarnation.map { NodeID($0) }
                ?? (configuration.isVoter(member) ? member : nil)
        }
    }

    // MARK: - Events

    private mutating func below(_ limit: Int) -> Int { Int(random.next() % UInt64(limit)) }

    private mutating func happens(percent: Int) -> Bool { below(100) < percent }

    private mutating func anyone() -> NodeID { world.ids[below(world.ids.count)] }

    private mutating func step() throws(Violation) {
        if below(1000) < rates.crash { try world.crash(anyone(), noticed: happens(percent: 50)) }
        if below(1000) < rates.repair { repair() }
        if below(1000) < rates.reboot { try reboot(anyone()) }
        if below(1000) < rates.partition { try cutLinks() }
        if below(1000) < (world.hasDirectories ? 100 : rates.change) { try changeMembership() }
        try continueChange()
        // A replacement takes four changes in a row, which need some calm moments.
        if world.hasDirectories, happens(percent: 5) { try world.pass(ticks: 1) }
        if below(1000) < rates.snapshot {
            try world.takeSnapshot(anyone(), keeping: LogTail(entries: below(4), bytes: 60))
        }
        if below(1000) < rates.transfer, let leader = someLeader() { try world.transfer(leader, to: anyone()) }
        if below(1000) < rates.damage { try damageDisk() }
        if below(1000) < rates.rewind { try rewindDisk() }
        if below(1000) < rates.stall {
            let id = anyone()
            world[id].isDiskStalled.toggle()
        }
        if below(1000) < rates.straggler, !delivered.isEmpty { try world.deliver(delivered[below(delivered.count)]) }
        if below(1000) < rates.clock { clockRates[below(clockRates.count)] = happens(percent: 60) ? 8 : below(8) }
        // The checker should find a planted bug before a precondition of the core does.
        world.holdsOutput = !isBugPlanted && happens(percent: rates.batching)
        let id = anyone()
        switch below(100) {
        case ..<rates.ticks: try tick(happens(percent: rates.lockstep) ? world.ids : [id])
        case ..<75: for _ in 0...below(3) { try deliverOne() }
        case ..<90: try sync(id)
        case ..<95: try proposeSome(at: happens(percent: 70) ? world.leader ?? id : id)
        case ..<98: try world.read(happens(percent: 50) ? someLeader() ?? id : id)
        default: try loseConnection(of: id)
        }
    }

    /// A random server of those that lead in their terms.
    private mutating func someLeader() -> NodeID? {
        let leaders = world.ids.filter { world[$0].core?.role == .leader }
        return leaders.isEmpty ? nil : leaders[below(leaders.count)]
    }

    private mutating func tick(_ ids: [NodeID]) throws(Violation) {
        for id in ids where below(8) < clockRates[Int(id.rawValue) - 1] { try world.tick(id) }
    }

    private mutating func sync(_ id: NodeID) throws(Violation) {
        let sentBefore = world.network.count
        try world.sync(id, outputs: happens(percent: 50) ? .max : 1 + below(2))
        // The moment at which a lost vote matters.
        let votes = world.network.dropFirst(sentBefore).contains { $0.kind == .voteResponse(granted: true) }
        if votes && happens(percent: rates.rebootAfterVote) { try reboot(id) }
    }

    private mutating func deliverOne() throws(Violation) {
        guard !world.network.isEmpty else { return }
        let place = happens(percent: rates.reorder) ? below(world.network.count) : 0
        let message = world.network[place]
        if !happens(percent: rates.duplicate) { world.network.remove(at: place) }
        if happens(percent: rates.drop) { return }
        if delivered.count < rates.memory {
            delivered.append(message)
        } else {
            delivered[below(rates.memory)] = message
        }
        try world.deliver(message)
        if happens(percent: rates.fastDisk) { try sync(message.to) }
    }

    private mutating func proposeSome(at id: NodeID) throws(Violation) {
        let payloads = (0...below(4)).map { _ in Array(repeating: UInt8(below(256)), count: below(20)) }
        let waiting = anyone()
        try world.act(id) { core in
            for payload in payloads { _ = core.propose(payload) }
            core.awaitCommit(of: core.lastIndex, for: waiting)
        }
    }

    /// Asks a leader for a valid change of one or two servers.
    private mutating func changeMembership() throws(Violation) {
        guard pendingChange == nil, let leader = someLeader() else { return }
        let configuration = world.core(leader).configuration
        var voters = configuration.voters.count
        var steps: [ConfigurationStep] = []
        for _ in 0...below(3) {
            let server = anyone()
            let id = world[server].member
            guard !steps.contains(where: { $0.id == id }) else { continue }
            if world.hasDirectories, configuration.record(of: id) == nil, happens(percent: 90),
                server == leader || world.core(leader).mayRecord(id, incarnation: server.rawValue)
            {
                steps.append(world.recording(of: server))
            } else if configuration.learners.contains(id) {
                steps.append(happens(percent: 80) ? .promote(id) : .remove(id))
            } else if !configuration.voters.contains(id) {
                world.addresses[id] = server
                steps.append(.addLearner(id))
            } else if voters > fewestVoters {
                steps.append(happens(percent: 40) ? .demote(id) : .remove(id))
                voters -= 1
            }
        }
        guard !steps.isEmpty else { return }
        pendingChange = (leader, steps, nil)
    }

    /// Makes the pending change once its roll call has succeeded, as a server does.
    private mutating func continueChange() throws(Violation) {
        guard var change = pendingChange.take(), let core = world[change.leader].core, core.role == .leader else {
            return
        }
        var outcome = RollCall.Outcome.majority
        if core.limits.needsRollCall, let changed = try? core.checkedConfiguration(after: change.steps) {
            try world.act(change.leader) { outcome = $0.call(&change.rollCall, for: changed) }
        }
        switch outcome {
        case .majority: try world.change(change.leader, change.steps)
        case .open: pendingChange = change
        case .noMajority: break
        }
    }

    /// Only one disk at a time, because only two servers may have an entry.
    private var isAnyDiskDamaged: Bool {
        world.servers.contains {
            $0.disk.lost != nil || $0.disk.hardState.lost != nil || $0.core?.isQuarantined == true
        }
    }

    /// Crashes a server and damages its last entries.
    private mutating func damageDisk() throws(Violation) {
        let id = anyone()
        guard !isAnyDiskDamaged, fewestVoters == 3, world[id].core != nil, let last = world[id].disk.entries.last else {
            return
        }
        try world.crash(id)
        world.damage(id, from: LogIndex(last.index.rawValue - min(UInt64(below(4)), last.index.rawValue - 1)))
        world.start(id)
    }

    /// Crashes a server whose disk has lost its last writes without a trace, including terms and votes.
    ///
    /// This is safe only if the leader of the last term in which the server promised anything reaches it before other
    /// servers do (see `Quarantine`). So at first only these two communicate.
    private mutating func rewindDisk() throws(Violation) {
        let id = anyone()
        guard !isAnyDiskDamaged, fewestVoters == 3, let leader = world.leader, leader != id,
            world[id].core != nil, world.core(id).term <= world.core(leader).term, !world[id].isDiskStalled,
            !world.isCut(id, leader), !world.isCut(leader, id),
            let last = world[id].disk.entries.last?.index,
            let peer = world.core(leader).peerStatus.first(where: { $0.id == id }),
            peer.match > .zero, peer.match >= world.core(leader).leading.termStart - 1
        else { return }
        let index = last - min(below(6), last - world.core(id).snapshotIndex - 1)
        try world.crash(id, noticed: true)
        world.rewind(id, before: index)
        world.start(id)
        world.holdsOutput = false
        for _ in 0..<4 where !hasHeard(leader, id, lacks: index <= peer.match) {
            let before = world.network.count
            try world.act(leader) { if $0.role == .leader { $0.sendHeartbeats() } }
            try talk(id, leader, since: before)
        }
    }

    /// Whether the server's disk has the leader's term, and the loss if there was one.
    private func hasHeard(_ leader: NodeID, _ id: NodeID, lacks: Bool) -> Bool {
        let hardState = world[id].disk.hardState
        return hardState.term == world.core(leader).term && hardState.vote != nil && (hardState.lost != nil || !lacks)
    }

    /// Delivers the messages between two servers, starting at this place in the network.
    private mutating func talk(_ id: NodeID, _ leader: NodeID, since start: Int) throws(Violation) {
        let two: Set = [id, leader]
        while let place = world.network[start...].firstIndex(where: { two == [$0.from, $0.to] }) {
            try world.deliver(world.network.remove(at: place))
            try world.sync(id)
        }
    }

    /// Restarts a stopped server. In half of the cases, repairs all links, disks and clocks too.
    private mutating func repair() {
        if let down = world.ids.first(where: { world[$0].core == nil }) { world.start(down) }
        guard happens(percent: 50) else { return }
        for id in world.ids { world[id].isDiskStalled = false }
        world.healNetwork()
        clockRates = clockRates.map { _ in 8 }
    }

    private mutating func reboot(_ id: NodeID) throws(Violation) {
        guard world[id].core != nil else { return }
        try world.crash(id)
        world.start(id)
    }

    /// Cuts off one server, cuts one direction of a link, or splits the cluster.
    private mutating func cutLinks() throws(Violation) {
        if happens(percent: rates.deafLeader) { return deafenLeader() }
        switch below(4) {
        case 0: world.isolate(anyone())
        case 1: if let leader = world.leader { world.isolate(leader) }
        case 2: world.setLink(anyone(), anyone(), cut: true)
        default:
            let side = below(1 << world.ids.count)
            for (i, from) in world.ids.enumerated() {
                for (j, to) in world.ids.enumerated() where (side >> i) & 1 != (side >> j) & 1 {
                    world.setLink(from, to, cut: true)
                }
            }
        }
    }

    /// The leader reaches no server, at most one reaches it, and its clock stands still. So it does not step down.
    private mutating func deafenLeader() {
        guard let leader = world.leader else { return }
        world.isolate(leader)
        world.setLink(anyone(), leader, cut: false)
        clockRates[Int(leader.rawValue) - 1] = 0
    }

    /// Closes a connection. Messages in flight on it are lost.
    private mutating func loseConnection(of id: NodeID) throws(Violation) {
        let other = anyone()
        guard other != id else { return }
        world.network.removeAll { ($0.from == id && $0.to == other) || ($0.from == other && $0.to == id) }
        try world.act(id) { $0.peerDisconnected(other) }
        try world.act(other) { $0.peerDisconnected(id) }
    }
}
