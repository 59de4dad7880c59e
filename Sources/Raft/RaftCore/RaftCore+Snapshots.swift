// Snapshots for followers (Raft §7).

// MARK: - Leader

extension RaftCore {
    /// Whether the entry before `peer.next` has been compacted and no transfer has started yet (rule P14).
    func needsSnapshot(_ peer: Progress) -> Bool { peer.next - 1 < log.start.index && peer.transfer == nil }

    mutating func beginSnapshot(toPeerAt place: Int) {
        guard let snapshot else { preconditionFailure("\(id) forgot its log up to \(log.start) without a snapshot") }
        leading.peers[place].needsSnapshot(snapshot, now: now)
        // Send a heartbeat now, because the first chunk must wait until the caller has read it from disk.
        leading.peers[place].messageDue = true
    }

    mutating func sendDueChunks(toPeerAt place: Int) {
        guard var transfer = leading.peers[place].transfer else { return }
        let chunkBytes = limits.snapshotChunkBytes
        let limit = limits.inflightChunks
        let horizon = UInt64(timing.electionTicks.upperBound)
        while let offset = transfer.takeDueOffset(chunkBytes: chunkBytes, limit: limit, horizon: horizon, now: now) {
            output.chunksToSend.append(
                SnapshotChunkRequest(
                    from: id,
                    term: term,
                    session: leading.peers[place].session,
                    to: leading.peers[place].id,
                    receiver: expectedDirectory(of: leading.peers[place].id),
                    snapshot: transfer.snapshot,
                    offset: offset,
                    sizeBytes: chunkBytes,
                    isAhead: offset > transfer.stored
                )
            )
        }
        leading.peers[place].transfer = transfer
    }

    mutating func chunkAnswered(byPeerAt place: Int, _ last: LogPosition, offset: UInt64, nextOffset: UInt64) {
        guard var transfer = leading.peers[place].transfer, transfer.snapshot.last == last else { return }
        if transfer.answered(offset: offset, nextOffset: nextOffset, now: now) { replicationDue = true }
        leading.peers[place].transfer = transfer
    }

    mutating func resendChunkIfOverdue(toPeerAt place: Int) {
        guard var transfer = leading.peers[place].transfer else { return }
        if transfer.resend(now: now, timeout: UInt64(timing.electionTicks.lowerBound)) { replicationDue = true }
        leading.peers[place].transfer = transfer
    }

    /// The snapshot of this request cannot be read. The peer is sent a newer one, if there is any. Otherwise the chunk
    /// is requested again later, when the caller may have replaced the snapshot.
    package mutating func snapshotUnreadable(_ request: SnapshotChunkRequest) {
        guard role == .leader, request.term == term, let place = place(of: request.to),
            leading.peers[place].transfer?.snapshot == request.snapshot, snapshot != request.snapshot
        else { return }
        leading.peers[place].snapshotLost()
        replicationDue = true
    }
}

// MARK: - Follower

extension RaftCore {
    mutating func receive(_ chunk: SnapshotChunk, from sender: NodeID) {
        // This server won this term, so a message from another leader is damaged or hostile.
        guard role != .leader else { return }
        recordLeaderContact(sender)
        let last = chunk.snapshot.last
        if last.index <= commitIndex || log.contains(last) {
            // The log already has all the entries that the snapshot covers, and snapshots cover only committed entries.
            commitIndex = max(commitIndex, last.index)
            following.receipt = nil
            return sendAfterPersist(
                .appendAccepted(match: commitIndex, readRound: .zero, session: chunk.session),
                to: sender
            )
        }
        following.goal.raise(to: last.index)
        let present = following.receipt.flatMap { $0.leader == sender && $0.term == term ? $0 : nil }
        // A leader never returns to an older snapshot, so this chunk is late.
        if let present, present.snapshot.last.index > last.index { return }
        let continued = present?.snapshot == chunk.snapshot ? present : nil
        var receipt = continued ?? newReceipt(of: chunk, from: sender)
        if !receipt.isStoring(chunk.offset) { answer(chunk, nextOffset: receipt.stored, to: sender) }
        for ready in receipt.take(chunk) {
            output.chunksToStore.append(ReceivedChunk(from: sender, receipt: receipt.number, chunk: ready))
        }
        following.receipt = receipt
    }

    private mutating func newReceipt(of chunk: SnapshotChunk, from sender: NodeID) -> SnapshotReceipt {
        receiptCount += 1
        return SnapshotReceipt(leader: sender, term: term, snapshot: chunk.snapshot, number: receiptCount)
    }

    private mutating func answer(_ chunk: SnapshotChunk, nextOffset: UInt64, to leader: NodeID) {
        send(
            .snapshotStored(
                last: chunk.snapshot.last,
                offset: chunk.offset,
                nextOffset: nextOffset,
                session: chunk.session
            ),
            to: leader
        )
    }

    /// A chunk is stored. For a complete but damaged snapshot, call `chunkRefused(_:)` instead.
    package mutating func chunkStored(_ received: ReceivedChunk) {
        guard isCurrent(received) else { return }
        if received.chunk.isLast {
            following.receipt = nil
            install(received.chunk, from: received.from)
        } else {
            following.receipt?.didStore(received.chunk)
            answer(received.chunk, nextOffset: received.chunk.end, to: received.from)
        }
    }

    /// A chunk cannot be stored, or the whole snapshot is damaged. The leader then restarts the transfer.
    package mutating func chunkRefused(_ received: ReceivedChunk) {
        guard isCurrent(received) else { return }
        let receipt = newReceipt(of: received.chunk, from: received.from)
        following.receipt = receipt
        answer(received.chunk, nextOffset: 0, to: received.from)
    }

    private func isCurrent(_ received: ReceivedChunk) -> Bool {
        guard let receipt = state.follower?.receipt else { return false }
        return receipt.number == received.receipt && receipt.stored == received.chunk.offset
    }

    /// Replaces the configuration (rule P4) and the whole log, whose later entries conflict (rule P29).
    private mutating func install(_ chunk: SnapshotChunk, from sender: NodeID) {
        let installed = chunk.snapshot
        // The log may have received these entries meanwhile.
        if installed.last.index > commitIndex && !log.contains(installed.last) {
            // The leader cannot have entries of a later term before the snapshot's end. Others may be in the snapshot.
            let bound = min(log.lastIndex, installed.last.index - 1)
            reportDiscardedEntries(
                from: log.lastPosition(atOrBefore: bound, termAtMost: installed.last.term).index.next
            )
            log = EntryLog([], behind: installed.last)
            configurations = ConfigurationHistory(installed.configuration, at: installed.last.index)
            snapshot = installed
            // The snapshot is not durable yet, and entries on disk after the old commit index may conflict with it.
            persistedIndex = min(persistedIndex, commitIndex)
            commitIndex = installed.last.index
            handedToDisk = installed.last.index
            beginApplying(behind: installed.last.index)
            output.snapshotToInstall = installed
            configurationChanged()
        }
        let match = installed.last.index
        sendAfterPersist(.appendAccepted(match: match, readRound: .zero, session: chunk.session), to: sender)
    }
}
