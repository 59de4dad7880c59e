// Losses that a server cannot detect on its disk: missing synced writes, and old copies of the data directory.

internal import Conclave
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore

extension OperatedCluster {
    func loseWrites(_ place: NodeID) {
        lose(place) { [site] disk in
            let segments = ((try? disk.list()) ?? []).filter { $0.hasPrefix("segment-") && $0.hasSuffix(".wal") }
            // Only the last segment can lose batches unnoticed: each segment proves that earlier ones were written.
            guard let segment = segments.last else { return disk }
            let batches = disk.batches(of: segment)
            guard let last = batches.last else { return disk }
            let count = site.draw { Int.random(in: 1...min(5, batches.count), using: &$0) }
            disk.erase(segment, batches[batches.count - count].lowerBound..<last.upperBound)
            // The mark would reveal the loss.
            for name in (try? disk.list()) ?? [] where WriteAheadLog.isEndMark(name) { try? disk.remove(name) }
            return disk
        }
    }

    /// Restarts a server from the previous copy of its disk, if there is one, and makes a new copy.
    func restoreCopy(_ place: NodeID) {
        guard let id = id(place), let disk = host(id)?.disk else { return }
        if let copy = site.withRecord({ $0.copies[id] }) {
            lose(place) { _ in copy.copy() }
        } else {
            site.withRecord { $0.orders += 1 }
        }
        site.withRecord { $0.copies[id] = disk.copy() }
    }

    /// Restarts a follower on a disk that lacks entries it acknowledged. Its recovery detects no damage.
    ///
    /// The cluster survives such a loss only if the server hears from the leader first (see `Quarantine`). So at first
    /// it exchanges messages with the leader only. If that leader fails too early, operators replace the server.
    private func lose(_ place: NodeID, _ change: (MemoryDisk) -> MemoryDisk) {
        guard let id = id(place), mayLose(id), hasCapacityForTask, let host = host(id), quarantined.isEmpty,
            site.withRecord({ $0.unawareOfLoss.isEmpty })
        else { return }
        crash(id, losesPower: false, isFault: false)
        defer { launch(id) }
        let disk = change(host.disk.copy())
        guard let before = host.recovery(of: host.disk), before.missing == nil,
            let after = host.recovery(of: disk), after.missing == nil, after.last < before.last,
            let leader = leader(from: before.hardState.term), leader.id != id
        else { return }
        countFault()
        recordLoss(of: id)
        site.withRecord { _ = $0.unawareOfLoss.insert(id) }
        host.restore(disk)
        site.watch.forgot(id, talkingOnlyTo: leader.id)
        simulation.note("\(id) has entries up to \(after.last) only, and not up to \(before.last)")
        awaitLossDetection(of: id, from: leader, upTo: before.last)
    }

    private func leader(from term: Term) -> RaftStatus? {
        let leaders = ids.compactMap { server($0)?.status.current }.filter { $0.role == .leader && $0.term >= term }
        return leaders.max { $0.term < $1.term }
    }

    /// Checks every 20 ms whether the server has learned of its loss or recovered the entries.
    private func awaitLossDetection(of id: NodeID, from leader: RaftStatus, upTo last: LogIndex) {
        simulation.world.at(simulation.world.now + 20_000_000) { [weak self] in
            guard let self, let host = host(id) else { return }
            if site.withRecord({ $0.retired.contains(id) }) {
                return site.withRecord { _ = $0.unawareOfLoss.remove(id) }
            }
            let durable = host.disk.copy()
            durable.crash { _ in false }
            let found = host.recovery(of: durable)
            let hasAll = found?.last ?? .zero >= last && server(id)?.status.current.commitIndex ?? .zero >= last
            // The server may have lost its vote, too. That is harmless once it stores the leader's term and a vote.
            let knowsTerm = found.map { $0.hardState.term >= leader.term && $0.hardState.vote != nil } ?? false
            if knowsTerm, found?.hardState.lost != nil || hasAll {
                site.withRecord { _ = $0.unawareOfLoss.remove(id) }
                return site.watch.reachesAll(id)
            }
            let status = server(leader.id)?.status.current
            if status?.role == .leader, status?.term == leader.term {
                return awaitLossDetection(of: id, from: leader, upTo: last)
            }
            simulation.note("no leader knows what \(id) has lost")
            crash(id, losesPower: false, isFault: false)
            site.withRecord { record in
                record.retired.insert(id)
                record.unawareOfLoss.remove(id)
            }
            addReplacement(ofLost: id)
        }
    }
}

extension Recovered {
    fileprivate var last: LogIndex { max(start.index + entries.count, snapshot?.position.index ?? .zero) }
}
