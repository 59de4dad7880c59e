// Damage that other servers may not be able to repair: misdirected writes and corrupted snapshots.

internal import Conclave
internal import ConclaveRaftLog
internal import RaftCore

extension OperatedCluster {
    /// Moves one of a server's batches to the wrong place, and restarts the server. Never moves the last batch, because
    /// its loss looks like an interrupted write (see `TornTail`).
    func misdirectWrite(_ place: NodeID) {
        guard let id = id(place), mayLose(id), hasCapacityForTask, let host = host(id) else { return }
        crash(id, losesPower: false, isFault: false)
        defer { launch(id) }
        guard let before = host.recovery(of: host.disk), before.lost == nil else { return }
        for _ in 0..<8 {
            guard let write = drawMisdirection(on: host.disk) else { return }
            let copy = host.disk.copy()
            copy.misdirect(write)
            let after = host.recovery(of: copy)
            if let after {
                if let difference = after.unreportedDifference(from: before) {
                    return simulation.fail("recovery: server \(id) \(difference); \(write)")
                }
                if after.lost == nil || host.mayForgetPeers(after, since: before) { continue }
            }
            countFault()
            recordLoss(of: id)
            site.withRecord {
                $0.misdirections += 1
                if after == nil { $0.mustRefuseToStart.insert(id) }
            }
            host.disk.misdirect(write)
            simulation.note("\(id): \(write)")
            return
        }
    }

    /// Nil if no batch can be moved.
    private func drawMisdirection(on disk: MemoryDisk) -> MisdirectedWrite? {
        let files = (try? disk.list()) ?? []
        let segments = files.filter { $0.hasPrefix("segment-") && $0.hasSuffix(".wal") }
        let batches = segments.map(disk.batches(of:))
        guard let last = batches.lastIndex(where: { !$0.isEmpty }) else { return nil }
        // A segment's last batch may be moved too, if a later segment proves that the batch was written.
        let choices = batches.indices.flatMap { segment in
            let surplus = segment == last && last == segments.count - 1 ? 1 : 0
            return batches[segment].dropLast(surplus).map { (segment, $0) }
        }
        // Overwriting a recent batch leaves little evidence of what is missing.
        let isLate = site.draw { Bool.random(using: &$0) }
        guard let (segment, batch) = site.draw({ choices.suffix(isLate ? 3 : .max).randomElement(using: &$0) }) else {
            return nil
        }
        let others = segments[..<segment] + files.filter { $0.hasSuffix(".snap") || $0 == "IDENTITY" }
        let starts = batches[segment].map(\.lowerBound).filter { $0 < batch.lowerBound }.suffix(isLate ? 3 : .max)
        return site.draw { random in
            let isElsewhere = Int.random(in: 0..<4, using: &random) == 0
            let file = isElsewhere ? others.randomElement(using: &random) ?? segments[segment] : segments[segment]
            let size = max(disk.contents(of: file)?.count ?? 0, batch.count + 8)
            var offset = Int.random(in: 0...(size - batch.count) / 8, using: &random) * 8
            if file == segments[segment], Bool.random(using: &random), let start = starts.randomElement(using: &random)
            {
                offset = start
            }
            return MisdirectedWrite(batch, of: segments[segment], to: offset, of: file)
        }
    }

    /// Flips a bit in a server's snapshot. Half the time the server restarts at once, which succeeds only if its log
    /// can replace the snapshot. Otherwise the server finds the damage at its next start, or when it must send the
    /// snapshot.
    func rotSnapshot(_ place: NodeID) {
        guard let id = id(place), mayLose(id), hasCapacityForTask, let host = host(id) else { return }
        let startsAnew = site.draw { Bool.random(using: &$0) }
        if startsAnew { crash(id, losesPower: false, isFault: false) }
        defer { if startsAnew { launch(id) } }
        guard let before = host.recovery(of: host.disk), before.lost == nil, let snapshot = before.snapshot,
            host.disk.contents(of: snapshot.fileName) != nil
        else { return }
        countFault()
        let (byte, bit) = drawBit(ofBytes: snapshot.sizeBytes)
        host.disk.flipBit(of: snapshot.fileName, byte: byte, bit: bit)
        let after = host.recovery(of: host.disk)
        if let difference = after?.unreportedDifference(from: before) {
            return simulation.fail("recovery: server \(id) \(difference); its snapshot is damaged at byte \(byte)")
        }
        recordLoss(of: id)
        site.withRecord {
            $0.rottenSnapshots += 1
            if after == nil { $0.mustRefuseToStart.insert(id) }
        }
        simulation.note("\(id): \(snapshot.fileName) is wrong at byte \(byte)")
    }

    /// A server must refuse to start if its disk is damaged beyond repair. Then operators replace it.
    func refusesToStart(_ id: NodeID, _ error: any Error) {
        guard site.withRecord({ $0.mustRefuseToStart.contains(id) }), error is LogError else {
            return simulation.fail("server \(id) cannot restart: \(error)")
        }
        simulation.note("\(id) refuses to start: \(error)")
        crash(id, losesPower: false, isFault: false)
        site.withRecord { _ = $0.retired.insert(id) }
        addReplacement(ofLost: id)
    }
}

extension Recovered {
    /// Compares this recovery with one before the damage. Returns the first unreported difference.
    fileprivate func unreportedDifference(from before: Recovered) -> String? {
        if hardState != before.hardState { return "has the hard state \(hardState), not \(before.hardState)" }
        if start.index > max(before.start.index, snapshot?.position.index ?? .zero) {
            return "begins at \(start) without a snapshot"
        }
        let last = start.index + entries.count
        let lastBefore = before.start.index + before.entries.count
        if last != lastBefore { return "has entries up to \(last), not \(lastBefore)" }
        let lost = Set(damaged.map(\.index))
        for entry in before.entries where entry.index > start.index && !lost.contains(entry.index) {
            let found = entries[entry.index - start.index - 1]
            if found != entry { return "has a different entry \(entry.index)" }
        }
        return nil
    }
}
