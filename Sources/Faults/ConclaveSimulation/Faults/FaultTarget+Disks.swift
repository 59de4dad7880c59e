// Faults of disks that a cluster survives without operators, and the limits on lost data.

internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore

extension FaultTarget {
    func harmDisk(of id: NodeID, _ fault: Fault) -> String? {
        guard let host = host(id) else { return nil }
        let disk = "the disk of \(name(id))"
        switch fault {
        case .rot: return rot(host)
        case .rotIdentity: return rotIdentity(host)
        default: countFault()
        }
        switch fault {
        case .failSync:
            host.diskFaults.failNext(.sync)
            return "\(disk) fails its next sync"
        case .failWrite:
            host.diskFaults.failNext(.write)
            return "\(disk) fails its next write"
        case .failRead:
            // The server does not treat the error as damage: it stops and is restarted.
            crash(id, losesPower: false, isFault: false)
            host.diskFaults.failNext(.read, after: site.draw { Int.random(in: 0..<12, using: &$0) })
            launch(id)
            return "\(name(id)) restarts, and its disk fails a read"
        case .fillDisk:
            undo(.freeDisk(id))
            host.diskFaults.isFull = true
            return "\(disk) is full"
        default:
            host.diskFaults.isFull = false
            return "\(disk) has free space"
        }
    }

    /// Whether this server may lose data. Each run limits losses to fewer than half of the places.
    func mayLose(_ id: NodeID) -> Bool {
        let places = places
        let known = site.withRecord { $0.losses }
        let losses = places.filter { known.contains($0) || lacksData($0) }
        let isMinority = losses.contains(id) || losses.count < (places.count - 1) / 2
        return allows(isMinority, else: "half of the servers would have lost data")
            && allows(operatorsAllowLoss(of: id), else: "a repair or a change of members may be under way")
    }

    func recordLoss(of id: NodeID) { site.withRecord { _ = $0.losses.insert(id) } }

    /// Unknown operators may be changing the members.
    func operatorsAllowLoss(of id: NodeID) -> Bool { hasStableVoters }

    /// Whether all servers are whole, and know each other as voters.
    var hasStableVoters: Bool {
        let places = places
        return places.count >= 3 && hasAllData
            && places.allSatisfy { place in
                guard let known = server(place)?.status.current.configuration else { return false }
                return !known.isJoint && Set(known.voters) == Set(places)
            }
    }

    var quarantined: [NodeID] { currentServers.filter { server($0)?.status.current.isQuarantined == true } }

    /// Whether no server knows or would find that it lacks entries.
    var hasAllData: Bool {
        quarantined.isEmpty && !places.contains(where: lacksData)
            && currentServers.compactMap(host).allSatisfy {
                $0.recovery(of: $0.disk).map { $0.missing == nil } ?? false
            }
    }

    /// A server that lost power before its first sync has no data, as if its disk were wiped.
    private func lacksData(_ id: NodeID) -> Bool { host(id)?.hasEntries == false }

    func drawBit(ofBytes size: Int) -> (byte: Int, bit: Int) {
        site.draw { (Int.random(in: 0..<size, using: &$0), Int.random(in: 0..<8, using: &$0)) }
    }

    /// Flips a bit in a server's log. Never changes the last complete batch, because damage there looks like an
    /// interrupted write (see `TornTail`). After a power failure, an incomplete batch may follow the last complete one.
    private func rot(_ host: SimulatedServer<Replica>) -> String? {
        let id = host.id
        let restarts = "\(name(host.id)) crashes and restarts"
        guard mayLose(id) else { return nil }
        crash(id, losesPower: site.draw { Bool.random(using: &$0) }, isFault: false)
        defer { launch(id) }
        guard let before = host.recovery(of: host.disk) else { return restarts }
        let files = ((try? host.disk.list()) ?? []).filter { $0.hasPrefix("segment-") }
        for _ in 0..<8 {
            guard let file = site.draw({ files.randomElement(using: &$0) }),
                let size = host.disk.contents(of: file)?.count, size > 0
            else { break }
            let (byte, bit) = drawBit(ofBytes: size)
            let copy = host.disk.copy()
            copy.flipBit(of: file, byte: byte, bit: bit)
            guard let after = host.recovery(of: copy), after.lost != nil,
                after.entries.count == before.entries.count, after.tornTail == before.tornTail,
                !host.mayForgetPeers(after, since: before)
            else { continue }
            countFault()
            recordLoss(of: id)
            host.disk.flipBit(of: file, byte: byte, bit: bit)
            simulation.note("\(id) has a wrong bit: \(after.corruptions.first.map { "\($0)" } ?? "")")
            return restarts + " with a damaged log"
        }
        return restarts
    }

    /// Flips a bit in the identity file. No data is lost, because the segments also store the identity.
    private func rotIdentity(_ host: SimulatedServer<Replica>) -> String {
        let id = host.id
        let disk = host.disk
        let restarts = "\(name(host.id)) crashes and restarts"
        crash(id, losesPower: false, isFault: false)
        defer { launch(id) }
        guard let size = disk.contents(of: "IDENTITY")?.count, size > 0 else { return restarts }
        countFault()
        let (byte, bit) = drawBit(ofBytes: size)
        disk.flipBit(of: "IDENTITY", byte: byte, bit: bit)
        return restarts + " with a damaged identity file"
    }
}
